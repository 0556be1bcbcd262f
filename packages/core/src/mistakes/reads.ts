import { inspect, types } from 'node:util';

const EVENT_FIELDS = new Set<PropertyKey>(
  'id key type payload payloadText headers columns position table transaction'.split(' '),
);

/** No object is observed twice at once, as when a handler gives its context to several routes. */
const OBSERVED = new WeakSet<object>();

/**
 * Observes whether one call reads its input, and whether it looks for a property that only another kind of argument has, such as
 * `type` on an array.
 *
 * The arguments must behave as ever. A proxy around them could not be cloned or sent to a worker, and a getter for `type` would
 * make `'type' in batch` true. So a proxy becomes their prototype, where it sees the reads of the properties that they lack. The
 * input's own properties are accessors until one of them is read. That first use ends the observation and restores everything.
 */
export class Reads {
  /** The arguments for the call. */
  readonly args: readonly unknown[];
  isUsed = false;
  /** A batch was serialized, which may be the call's work or only a log line. `misread` then covers what follows. */
  isPrinted = false;
  /** The first property that was read in vain, and whether that was on the input. */
  misread: { readonly name: string; readonly isOnInput: boolean } | null = null;
  readonly #undo: (() => void)[] = [];

  constructor(args: readonly unknown[], input: object) {
    this.args = args.map((arg) => (canObserve(arg) ? this.#observe(arg, arg === input) : arg));
    for (const name of Object.keys(input)) this.#intercept(input, name);
  }

  end(): void {
    for (const undo of this.#undo.splice(0)) undo();
  }

  #observe(arg: object, isInput: boolean): object {
    const isArray = isInput && Array.isArray(arg);
    const events = isArray ? [...(arg as unknown[])] : null;
    const print = (): unknown => {
      [this.isPrinted, this.misread] = [true, null];
      return events;
    };
    const get = (target: object, name: string | symbol, receiver: unknown): unknown => {
      if (isArray && (name === 'toJSON' || name === inspect.custom)) return print;
      const value: unknown = Reflect.get(target, name, receiver);
      if (isInput && (name in target || name === inspect.custom)) this.#use();
      else if (value === undefined && !(name in target) && isMisplaced(name, isInput, isArray))
        this.misread ??= { name: typeof name === 'string' ? name : 'the iterator', isOnInput: isInput };
      return value;
    };
    // An ORM's transaction can be a proxy of the shared client, whose prototype must stay.
    if (types.isProxy(arg)) return new Proxy(arg, { get });
    const prototype = Reflect.getPrototypeOf(arg);
    Reflect.setPrototypeOf(arg, new Proxy(Object.create(prototype) as object, { get }));
    OBSERVED.add(arg);
    this.#undo.push(() => {
      Reflect.setPrototypeOf(arg, prototype);
      OBSERVED.delete(arg);
    });
    return arg;
  }

  #intercept(input: object, name: string): void {
    const original = Reflect.getOwnPropertyDescriptor(input, name) ?? {};
    const get = (): unknown => {
      this.#use();
      return original.get === undefined ? original.value : original.get.call(input);
    };
    const set = (value: unknown): void => {
      this.#use();
      if (!Object.isFrozen(input)) Reflect.set(input, name, value);
    };
    Reflect.defineProperty(input, name, { get, set });
    this.#undo.push(() => {
      // The handler may have deleted the property.
      if (Reflect.getOwnPropertyDescriptor(input, name)?.get === get)
        Reflect.defineProperty(input, name, original);
    });
  }

  #use(): void {
    this.isUsed = true;
    this.end();
  }
}

export function canObserve(arg: unknown): arg is object {
  return Object(arg) === arg && Object.isExtensible(arg) && !OBSERVED.has(arg as object);
}

function isMisplaced(name: string | symbol, isInput: boolean, isArray: boolean): boolean {
  const isOfArray = name === '0' || name in Array.prototype;
  return isInput && !isArray ? isOfArray : EVENT_FIELDS.has(name) || (!isInput && isOfArray);
}
