import type { OutboxEvent, Transaction } from './event.js';
import { LazyEvent, NO_COLUMNS, type DecodedPart } from './lazy-event.js';
import type { Position } from '../position.js';

/**
 * An event that user code may change in any way. Handlers consume arrays with `shift()`, delete secrets and add headers. On
 * the pipeline's own event, such a change would reach the next attempt, the dead letter and the history.
 *
 * The copy shares the texts, which are immutable, and decodes them at the first access in place of the original. So a call
 * still parses a payload at most once.
 */
export function copyEvent(event: OutboxEvent): OutboxEvent {
  const hasLazyPlace = event instanceof LazyEvent && !Object.hasOwn(event, 'position');
  const copy = hasLazyPlace ? new LazyCopy(event) : new RecordCopy(event);
  // The loop costs more than the copy, and has nothing to find in an event that our sources have read from a log.
  if (hasLazyPlace && !(event instanceof EventCopy)) return copy;
  // A custom source or a wrapping handler may have made or extended this one.
  for (const name in event) if (!Object.hasOwn(copy, name)) adopt(copy, event, name);
  return copy;
}

/** The event from which this one was copied, which is the same object in every attempt. Any other event is its own original. */
export function originalOf(event: OutboxEvent): OutboxEvent {
  const source = EventCopy.sourceOf(event);
  return source === undefined ? event : originalOf(source);
}

/** The event that has decoded the payload: this one, or one from which it was copied. Undefined while the payload is only text. */
export function firstReaderOf(event: OutboxEvent): OutboxEvent | undefined {
  const source = EventCopy.sourceOf(event);
  return (source && firstReaderOf(source)) ?? (LazyEvent.isUndecoded(event, 'payload') ? undefined : event);
}

abstract class EventCopy extends LazyEvent {
  readonly key: string;
  override readonly columns: OutboxEvent['columns'];
  declare readonly reuse?: string;
  readonly #source: OutboxEvent;

  constructor(source: OutboxEvent) {
    super(source, source.table, source.payloadFormat);
    this.key = source.key;
    this.columns = source.columns === NO_COLUMNS ? NO_COLUMNS : { ...source.columns };
    this.#source = source;
    if (source.reuse !== undefined) this.reuse = source.reuse;
  }

  static sourceOf(event: OutboxEvent): OutboxEvent | undefined {
    return event instanceof EventCopy && #source in event ? event.#source : undefined;
  }

  protected get source(): OutboxEvent {
    return this.#source;
  }

  /** A value that exists already may differ from its text, as when a wrapping handler has added to it. */
  protected override decode(part: DecodedPart): unknown {
    for (let at: OutboxEvent | undefined = this.#source; at !== undefined; at = EventCopy.sourceOf(at))
      if (!LazyEvent.isUndecoded(at, part)) return deepCopy(at[part], new Map());
    return super.decode(part);
  }
}

/** Formats its position and transaction on demand, like the event of a log. */
class LazyCopy extends EventCopy {
  get position(): Position {
    return this.source.position;
  }

  get transaction(): Transaction {
    return this.source.transaction;
  }
}

class RecordCopy extends EventCopy {
  readonly position: Position = this.source.position;
  readonly transaction: Transaction = { ...this.source.transaction };
}

/** Gives the copy an enumerable property of the event, so that both spread alike. */
function adopt(copy: EventCopy, event: object, name: string): void {
  const assign = (value: unknown): void => {
    Object.defineProperty(copy, name, { value, enumerable: true, writable: true, configurable: true });
  };
  const get = (): unknown => Reflect.get(LazyEvent.prototype, name, copy);
  if (name !== 'payload' && name !== 'headers') assign(Reflect.get(event, name));
  else Object.defineProperty(copy, name, { get, set: assign, enumerable: true, configurable: true });
}

/** Copies arrays, plain objects and Buffers. `structuredClone` would strip a Buffer, or a schema's output, of its class. */
function deepCopy(value: unknown, copies: Map<object, object>): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Buffer.isBuffer(value)) return Buffer.from(value);
  if (!Array.isArray(value) && Object.getPrototypeOf(value) !== Object.prototype) return value;
  const known = copies.get(value);
  if (known !== undefined) return known;
  const copy = Array.isArray(value) ? [...(value as unknown[])] : { ...value };
  copies.set(value, copy);
  for (const [name, member] of Object.entries(copy)) Reflect.set(copy, name, deepCopy(member, copies));
  return copy;
}
