import type { OutboxEvent } from '../../events/event.js';

/** How a source derives `event.key`. Dead letters hold back only events with the same key, so they depend on it. */
export interface KeyMapping {
  /** Stored, compared and shown in errors: `column order_id of outbox`. */
  readonly description: string;
  /** A function computes the key, so the same description does not prove the same keys. */
  readonly isComputed: boolean;
  /** Those functions. Pipelines that share them have the same keys. */
  readonly functions?: readonly unknown[];
  /** By table, a text that changes with the mapping of the type or the payload. */
  readonly contents?: Readonly<Record<string, string>>;
  /** No type is mapped, so that of every event is null. */
  readonly lacksTypes?: boolean;
  /** Known once the source has opened a stream or a reader. Null if every spelling is a key of its own. */
  collation?(): KeyCollation | null;
}

/** Whether both are known to give each row the same key. Two functions with the same text may use different variables. */
export function givesSameKeys(one: KeyMapping | undefined, other: KeyMapping | undefined): boolean {
  if (one === undefined || one.description !== other?.description) return false;
  return !one.isComputed || one.functions?.every((key, at) => key === other.functions?.[at]) === true;
}

/** The database treats several spellings of a key as equal, and the config does not say whether they are one key. */
export interface KeyCollation {
  /** The same for spellings that may be equal. */
  fold(key: string): string;
  /** The error for an event whose key has unsettled events in another spelling. */
  conflict(event: OutboxEvent): Error;
}

/** Records the key mapping of each pipeline. Both calls throw `LETTERS_SCHEMA` if its table cannot be created or used. */
export interface KeyMappingStore {
  /** The recorded description; null if there is none. Creates the table, unless `readOnly` is set. */
  load(pipeline: string, options?: { readonly readOnly: boolean }): Promise<string | null>;
  /** Does nothing if a later epoch has saved one. */
  save(fence: { readonly pipeline: string; readonly epoch: number }, description: string): Promise<void>;
}
