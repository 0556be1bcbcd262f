import { keyFields, type OutboxTable } from '../options/outbox-options.js';

export interface OrderCandidate {
  readonly name: string;
  /** `counter`: an identity, serial or auto-increment column with a step and a cache of 1. */
  readonly kind: 'counter' | 'integer' | 'time' | 'other';
}

export interface OrderFacts {
  readonly columns: readonly OrderCandidate[];
  /** The columns of each unique index. */
  readonly uniqueKeys: readonly (readonly string[])[];
}

export interface KnownOrder {
  /** Null if nothing gives the order. */
  readonly basis: 'snapshotOrder' | 'version' | 'counter' | null;
  /** The columns that give the order of a key's rows. */
  readonly columns: readonly string[];
  /** The table's counter, whether or not it is among them. */
  readonly counter: string | null;
  /** The columns that sort the rows whose order is unknown, if an operator accepts that. The id follows them. */
  readonly proposed: readonly string[];
}

export const NO_ORDER =
  'It has no counter with a step and a cache of 1, no version within the key, and no outbox.snapshotOrder.';

/** The names that event stores give to an event's number within its stream. */
const VERSION = /(version|revision|sequence|seq|position|playhead)_?(number|num|no|nr)?$/i;
/** Names of a column that holds the time of the insert, unlike `processed_at` or `updated_at`. */
const CREATION_TIME = /^(date_?)?(creat|insert|occurr|added)|^(time_?stamp|ts)$/i;
/** Names that merely begin like a creation time, such as `created_by` and `creator_id`. */
export const NOT_A_TIME = /creator|occurrences|by(_?user)?$|id$|count$/i;

/**
 * The order of a key's rows, for everything that reads events from the table instead of the log.
 *
 * A time gives none: `now()` is the start of a transaction, which precedes the lock of the key, and clocks differ. Neither does an id
 * that the application assigns: two instances that take blocks of 50 give a key's events the ids 1, 51, 2 and 52.
 */
export function knownOrder(
  outbox: Pick<OutboxTable, 'id' | 'key' | 'snapshotOrder' | 'selectors'>,
  table: OrderFacts,
): KnownOrder {
  const id = named(table.columns, outbox.id);
  const counter = (id?.kind === 'counter' ? id : table.columns.find(({ kind }) => kind === 'counter'))?.name;
  const found = { counter: counter ?? null, proposed: [] };
  if (outbox.snapshotOrder !== undefined) {
    const given = outbox.snapshotOrder.map((name) => named(table.columns, name)?.name ?? name);
    const isUnique = [[id?.name ?? ''], ...table.uniqueKeys].some((key) =>
      key.every((name) => given.includes(name)),
    );
    const breaksTies = counter !== undefined && !isUnique;
    return {
      ...found,
      basis: 'snapshotOrder',
      columns: [...new Set(breaksTies ? [...given, counter] : given)],
    };
  }
  const version = versionOf(outbox, table);
  if (version !== undefined) return { ...found, basis: 'version', columns: [version] };
  const time =
    id?.kind === 'counter' || id?.kind === 'integer' ? undefined : table.columns.find(isCreationTime);
  const proposed = time === undefined ? [] : [time.name];
  return counter === undefined
    ? { ...found, basis: null, columns: [], proposed }
    : { ...found, basis: 'counter', columns: [counter], proposed };
}

/**
 * An integer that is unique together with the key, as in `unique (stream_id, version)`. The name must fit too, because a unique index
 * on the key and any other number, such as an id or a type, says nothing about order.
 */
function versionOf(outbox: Parameters<typeof knownOrder>[0], table: OrderFacts): string | undefined {
  const key = keyFields(outbox).flatMap(({ column, path }) =>
    path === undefined ? (named(table.columns, column) ?? []) : [],
  );
  for (const names of table.uniqueKeys) {
    const [other, ...more] = names
      .map((name) => named(table.columns, name))
      .filter((one) => !key.some((part) => part === one));
    if (names.length < 2 || more.length > 0 || other?.kind !== 'integer') continue;
    if (VERSION.test(other.name) && other !== named(table.columns, outbox.id)) return other.name;
  }
  return undefined;
}

export function isCreationTime({ name, kind }: OrderCandidate): boolean {
  return kind !== 'other' && CREATION_TIME.test(name) && !NOT_A_TIME.test(name);
}

function named(columns: readonly OrderCandidate[], name: string): OrderCandidate | undefined {
  return (
    columns.find((column) => column.name === name) ??
    columns.find((column) => column.name.toLowerCase() === name.toLowerCase())
  );
}
