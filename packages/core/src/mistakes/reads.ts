import { inspect, types } from 'node:util';

const EVENT_FIELDS: ReadonlySet<PropertyKey> = new Set(
  'id key type payload payloadText headers columns position table transaction'.split(' '),
);

/** No object is observed twice at once, as when a handler gives its context to several routes. */
const OBSERVED = new WeakSet<object>();

/** A property that was read in vain, and whether that was on the input. */
export interface Misread {
  readonly name: string;
  readonly isOnInput: boolean;
}

/**
 * Observes whether one call reads its input, and whether it looks for a property that only another kind of argument has, such as
 * `type` on an array.
 *
 * The arguments must behave as ever. A proxy around them could not be cloned or sent to a worker, and a getter for `type` would
 * make `'type' in batch` true. Either would fail a correct handler. So a proxy becomes their prototype, where it sees the reads of the properties that they lack. The
 * input's own properties are accessors until one of them is read. That first use ends the observation and restores everything.
 */
export class Reads {
  /** The arguments for the call. */
  readonly args: readonly unknown[];
  /** Printing or serializing the input counts, because that may be the call's work. */
  isUsed = false;
  /** Each name once, in the order of the reads. */
  readonly misreads: Misread[] = [];
  readonly #input: object;
  readonly #prototypes: (() => void)[] = [];
  readonly #fields: (() => void)[] = [];

  /** @param context the call's own context, to which the views that routes and inboxes get pass their reads */
  constructor(args: readonly unknown[], inputAt: number, context: object) {
    this.#input = args[inputAt] as object;
    this.args = args.map((arg, at) => {
      if (!canObserve(arg)) return arg;
      // An ORM's transaction can be a proxy of the shared client, whose prototype must stay.
      if (types.isProxy(arg) && at < inputAt) return new Proxy(arg, this.#traps(false));
      this.#observe(types.isProxy(arg) ? context : arg);
      return arg;
    });
    this.#interceptFields();
  }

  end(): void {
    for (const undo of [...this.#prototypes.splice(0), ...this.#fields.splice(0)]) undo();
  }

  #observe(arg: object): void {
    if (!canObserve(arg)) return;
    OBSERVED.add(arg);
    this.#prototypes.push(trapInherited(arg, this.#traps(arg === this.#input)), () => OBSERVED.delete(arg));
  }

  #traps(isInput: boolean): ProxyHandler<object> {
    const isBatch = isInput && Array.isArray(this.#input);
    return {
      get: (target, name, receiver: unknown): unknown => {
        if (isInput && (name in target || name === 'toJSON' || name === inspect.custom)) this.#use();
        const value: unknown = Reflect.get(target, name, receiver);
        if (value !== undefined || name in target) return value;
        // Freezing has made the accessors permanent, and Node would print them without their values.
        if (isInput && name === inspect.custom && Object.isSealed(receiver))
          return () => Object.assign(isBatch ? [] : {}, receiver);
        if (isMisplaced(name, isInput, isBatch))
          this.#miss({ name: typeof name === 'string' ? name : 'the iterator', isOnInput: isInput });
        return undefined;
      },
      // `console.dir` asks for no custom printer, but it looks for the class before it lists the fields.
      getOwnPropertyDescriptor: (target, name): PropertyDescriptor | undefined => {
        if (isInput && name === 'constructor') this.#use();
        return Reflect.getOwnPropertyDescriptor(target, name);
      },
    };
  }

  #interceptFields(): void {
    const input = this.#input;
    // Only a data property tells a frozen object from a sealed one, so one stays as it is.
    const witness = Array.isArray(input) ? 'length' : 'payloadFormat';
    const isFrozen = (): boolean => Reflect.getOwnPropertyDescriptor(input, witness)?.writable !== true;
    for (const name of Object.keys(input))
      if (name !== witness) this.#fields.push(intercept(input, name, this.#use, isFrozen));
  }

  #miss(misread: Misread): void {
    if (this.#prototypes.length === 0 || this.misreads.some(({ name }) => name === misread.name)) return;
    this.misreads.push(misread);
  }

  readonly #use = (): void => {
    this.isUsed = true;
    this.end();
  };
}

export function canObserve(arg: unknown): arg is object {
  return Object(arg) === arg && Object.isExtensible(arg) && !OBSERVED.has(arg as object);
}

/** Lets the traps see the reads of the properties that an object does not own. Returns the function that ends this. */
export function trapInherited(object: object, traps: ProxyHandler<object>): () => void {
  const prototype = Reflect.getPrototypeOf(object);
  const proxy = new Proxy(Object.create(prototype) as object, traps);
  Reflect.setPrototypeOf(object, proxy);
  return () => {
    // The handler may have given it a prototype of its own.
    if (Reflect.getPrototypeOf(object) === proxy) Reflect.setPrototypeOf(object, prototype);
  };
}

/** Replaces a property with an accessor that acts like it. Returns the function that restores it. */
function intercept(input: object, name: string, onUse: () => void, isFrozen: () => boolean): () => void {
  const original = Reflect.getOwnPropertyDescriptor(input, name) ?? {};
  function get(this: object): unknown {
    onUse();
    return original.get === undefined ? original.value : original.get.call(this);
  }
  // `this` can be an object that inherits from the input, or that has copied its descriptors.
  function set(this: object, value: unknown): void {
    onUse();
    if (original.set !== undefined) original.set.call(this, value);
    else if (Reflect.defineProperty(this, name, { ...original, value })) return;
    else if (this === input && !isFrozen()) original.value = value;
    else throw new TypeError(`Cannot assign to read only property '${name}' of object`);
  }
  const isWritable = original.writable ?? original.set !== undefined;
  Reflect.defineProperty(input, name, isWritable ? { get, set } : { get });
  return () => {
    const { get: current, enumerable = true } = Reflect.getOwnPropertyDescriptor(input, name) ?? {};
    // The handler may have deleted the property, or hidden it from a logger.
    if (current === get) Reflect.defineProperty(input, name, { ...original, enumerable });
  };
}

function isMisplaced(name: string | symbol, isInput: boolean, isArray: boolean): boolean {
  const isOfArray = name === '0' || name in Array.prototype;
  return isInput && !isArray ? isOfArray : EVENT_FIELDS.has(name) || (!isInput && isOfArray);
}
