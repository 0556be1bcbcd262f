import type { OutboxEvent, PayloadFormat, Transaction } from './event.js';
import { parseEventJson } from './invalid-json.js';
import { withoutBigints } from './json-bigints.js';
import type { Position } from '../position.js';

/** By key column, a name for its type. Types that print a value alike have one name, such as `integer` or `text`. */
export type KeyTypes = Readonly<Record<string, string>>;

/** The texts of an event, as the server prints them. */
export interface EventTexts {
  readonly id: string;
  readonly type: string | null;
  readonly payloadText: string | null;
  readonly headersText: string | null;
  readonly columns: Readonly<Record<string, string | null>>;
  readonly bytes: number;
  /** The payload is the whole value of a column whose type accepts only valid JSON. */
  readonly isValidJson?: boolean;
  /** Only for a row of the log. The same object for all rows of one table layout. */
  readonly keyTypes?: KeyTypes | undefined;
}

/**
 * What an event costs beside its texts, in bytes: the event and its entry, about 200, and up to as much again for its
 * share of a strand (measured on Node 20 with 200,000 admitted events: 205 with 5,000 keys, 380 with a key each).
 */
export const EVENT_OVERHEAD = 400;

/** An event without mapped extra columns has this record, and no other. */
export const NO_COLUMNS: Readonly<Record<string, string | null>> = Object.freeze({});

const NO_HEADERS: Readonly<Record<string, unknown>> = Object.freeze({});

export type DecodedPart = 'payload' | 'headers';

/**
 * An outbox event whose payload and headers are made at the first access: most handlers read one of them, and
 * parsing is the dearest part of a small event. A source adds where the event lies.
 */
export abstract class LazyEvent implements OutboxEvent {
  readonly id: string;
  readonly type: string | null;
  readonly payloadText: string | null;
  readonly headersText: string | null;
  readonly columns: Readonly<Record<string, string | null>>;
  readonly bytes: number;
  /** The text itself and not a flag, because a handler can assign another `payloadText`. */
  readonly #validJson: string | null;
  readonly #keyTypes: KeyTypes | undefined;
  #payload: unknown = undefined;
  #decodedText: string | null | undefined = undefined;
  #headers: Readonly<Record<string, unknown>> | undefined = undefined;

  constructor(
    texts: EventTexts | OutboxEvent,
    readonly table: string,
    readonly payloadFormat: PayloadFormat,
  ) {
    this.id = texts.id;
    this.type = texts.type;
    this.payloadText = texts.payloadText;
    this.columns = texts.columns;
    this.bytes = texts.bytes;
    this.headersText = texts.headersText;
    this.#keyTypes = (texts as EventTexts).keyTypes;
    if (#validJson in texts) this.#validJson = texts.#validJson;
    else this.#validJson = (texts as EventTexts).isValidJson === true ? texts.payloadText : null;
  }

  /** Whether the database has validated the event's `payloadText` as JSON. False for an event that was spread or stored. */
  static hasValidJson(event: OutboxEvent): boolean {
    return #validJson in event && event.#validJson !== null && event.#validJson === event.payloadText;
  }

  /** Undefined unless a SQL source has read the event from its log. */
  static keyTypesOf(event: OutboxEvent): KeyTypes | undefined {
    return #keyTypes in event ? event.#keyTypes : undefined;
  }

  /** Whether this part of the event exists only as text so far. */
  static isUndecoded(event: OutboxEvent, part: DecodedPart): boolean {
    if (!(#payload in event) || Object.hasOwn(event, part)) return false;
    return (part === 'payload' ? event.#payload : event.#headers) === undefined;
  }

  /** The `payloadText` that the event had when its payload was decoded. Undefined before that, and for an event that was spread. */
  static decodedTextOf(event: OutboxEvent): string | null | undefined {
    return #decodedText in event ? event.#decodedText : undefined;
  }

  abstract readonly key: string;
  abstract readonly position: Position;
  abstract readonly transaction: Transaction;

  get payload(): unknown {
    if (this.#payload === undefined) {
      this.#payload = this.decode('payload');
      this.#decodedText = this.payloadText;
    }
    return this.#payload;
  }

  /** Outside strict mode, an assignment without a setter would do nothing, and a webhook would send the field that it was to remove. */
  set payload(value: unknown) {
    Object.defineProperty(this, 'payload', { value, enumerable: true, writable: true, configurable: true });
  }

  get headers(): Readonly<Record<string, unknown>> {
    this.#headers ??= this.decode('headers') as OutboxEvent['headers'];
    return this.#headers;
  }

  protected decode(part: DecodedPart): unknown {
    return part === 'payload' ? decodePayload(this) : parseHeaders(this);
  }

  /** Getters are not own properties: without this, JSON and loggers would miss them. `JSON.stringify` refuses bigints, so they become strings. */
  toJSON(): Omit<OutboxEvent, 'bytes' | 'payloadFormat' | 'headersText'> {
    const { id, key, type, payloadText, columns, position, table, transaction } = this;
    const payload = this.payloadFormat === 'json' ? withoutBigints(this.payload, payloadText) : this.payload;
    const headers = withoutBigints(this.headers, this.headersText) as OutboxEvent['headers'];
    return { id, key, type, payload, payloadText, headers, columns, position, table, transaction };
  }
}

/** The headers for a use that can do without them, such as a trace. Those of a text column need not be JSON. */
export function readableHeadersOf(event: OutboxEvent): Readonly<Record<string, unknown>> {
  try {
    return event.headers;
  } catch {
    return NO_HEADERS;
  }
}

function decodePayload({ id, payloadText: text, payloadFormat: format }: LazyEvent): unknown {
  if (text === null) return null;
  if (format === 'json') return parseEventJson(text, id, 'payload');
  // Bytes have a mark of two characters (`\x` of Postgres, `0x` of MySQL), then two digits a byte.
  if (format === 'bytes') return Buffer.from(text.slice(2), 'hex');
  return text;
}

function parseHeaders({ id, headersText: text }: LazyEvent): Readonly<Record<string, unknown>> {
  if (text === null) return NO_HEADERS;
  const headers = parseEventJson(text, id, 'headers');
  return typeof headers === 'object' && headers !== null && !Array.isArray(headers)
    ? (headers as Record<string, unknown>)
    : NO_HEADERS;
}
