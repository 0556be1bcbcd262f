import { isSameCommitTime, type HistoryEntry } from '@strandline/core';
import { isErasedKey } from '@strandline/delivery';
import { TABLE_PREFIX } from '@strandline/recovery';
import { commitTimeOf, type EventOutcome } from './event-outcome.js';
import type { EventDescription, KeyReader, KeyRecord, OutboxName } from './key-reader.js';

/** The member of a `HistoryClient` that has its `KeyReader`. It is the same in any copy of Strandline. */
export const KEY_READER = Symbol.for('strandline.keyReader');

/** What one pipeline has done with an event. */
export interface ConsumerOutcome extends Omit<EventOutcome, 'state'> {
  readonly pipeline: string;
  /** Null if the event lies outside the pipeline's history, as when it has expired there or precedes the first start. */
  readonly state: EventOutcome['state'] | null;
  /** Set if the pipeline gives the event another key. */
  readonly key?: string;
}

export interface StoryEvent extends EventDescription {
  /** In the order of the pipelines. One that reads another outbox is left out. */
  readonly consumers: readonly ConsumerOutcome[];
}

export interface KeyStory {
  readonly key: string;
  /** The pipelines whose histories were read. */
  readonly pipelines: readonly string[];
  /** The newest events, in commit order. */
  readonly events: readonly StoryEvent[];
  /** Whether a history has older events of the key. */
  readonly more: boolean;
  /** The pipelines whose histories could not be read. The story is incomplete if there are any. */
  readonly failures: readonly { readonly pipeline: string; readonly error: unknown }[];
}

interface Consumer {
  readonly name: string;
  readonly history: object | null;
}

interface Row {
  /** Equal for the records that different pipelines have of one outbox row. */
  readonly name: string;
  readonly outbox: OutboxName | null;
  entry: HistoryEntry;
  event: EventDescription;
  readonly consumers: Map<string, ConsumerOutcome>;
}

/**
 * The events of a key, and what each pipeline has done with them. Pipelines without a history are left out.
 *
 * Each history is first searched for the key. A pipeline that lacks one of the events found is then asked for it by id, because it may be
 * behind, or may give the row another key.
 */
export async function storyOf(all: readonly Consumer[], key: string, limit = 100): Promise<KeyStory> {
  const failures = new Map<string, unknown>();
  const readers = all.flatMap(({ name, history }) =>
    history === null ? [] : { name, reader: Reflect.get(history, KEY_READER) as KeyReader },
  );
  const orFail = <T>(name: string, reading: Promise<T>): Promise<T | []> =>
    reading.catch((error: unknown) => (failures.set(name, error), []));
  const read = await Promise.all(
    readers.map(({ name, reader }) =>
      orFail(
        name,
        reader
          .ofKey(key, limit, true)
          .then(async (own) => ({ name, reader, ...own, outbox: await reader.outbox() })),
      ),
    ),
  ).then((results) => results.flat());
  const merged = read.reduce<Row[]>((rows, one) => merge(rows, one.name, one.outbox, one.records), []);
  const rows = merged.slice(-limit);
  await Promise.all(
    read.map(({ name, reader, outbox }) => orFail(name, complete(rows, key, name, reader, outbox))),
  );
  const pipelines = read.map(({ name }) => name).filter((name) => !failures.has(name));
  return {
    key,
    pipelines,
    events: rows.map(({ event, consumers }) => ({
      ...event,
      consumers: pipelines.flatMap((name) => consumers.get(name) ?? []),
    })),
    more: merged.length > limit || read.some(({ more }) => more),
    failures: [...failures].map(([pipeline, error]) => ({ pipeline, error })),
  };
}

/**
 * Adds a pipeline's records to the rows, and keeps the order of both. Times cannot decide alone: a transaction has one for all its
 * events, and a row that was read from the table has none. So a new row goes between its neighbours that the rows already have, and only
 * there by its time.
 */
function merge(
  rows: readonly Row[],
  pipeline: string,
  outbox: OutboxName | null,
  records: readonly KeyRecord[],
): Row[] {
  const byName = Map.groupBy(rows.entries(), ([, { name }]) => name);
  const merged: Row[] = [];
  let next = 0;
  let added: Row[] = [];
  const advanceTo = (end: number): void => {
    for (const row of added) {
      for (let old = rows[next]; next < end && old !== undefined && !isBefore(row, old); old = rows[++next])
        merged.push(old);
      merged.push(row);
    }
    for (const old of rows.slice(next, end)) merged.push(old);
    [next, added] = [Math.max(next, end), []];
  };
  for (const { entry, event, outcome } of records) {
    const id = outbox?.hasOutboxes === true ? entry.id.replace(TABLE_PREFIX, '') : entry.id;
    const name = JSON.stringify([outbox?.log ?? pipeline, entry.table, id]);
    const [index, row] =
      byName
        .get(name)
        ?.find(
          ([, one]) =>
            !one.consumers.has(pipeline) && isSameCommitTime(commitTimeOf(one.entry), commitTimeOf(entry)),
        ) ?? [];
    if (index === undefined || row === undefined) {
      added.push({ name, outbox, entry, event, consumers: new Map([[pipeline, { pipeline, ...outcome }]]) });
      continue;
    }
    advanceTo(index);
    advanceTo(index + 1);
    row.consumers.set(pipeline, { pipeline, ...outcome });
    const [{ type, group }, isBetter] = [
      row.event,
      row.event.fromTable === true && (event.fromTable !== true || event.committedAt < row.event.committedAt),
    ];
    const { row: missing, ...own } = isBetter ? event : row.event;
    // One pipeline can have the content of a row that is gone, and only one may have groups.
    const known = type === undefined ? event.type : type;
    const inGroup = group ?? event.group;
    row.event = {
      ...own,
      ...(known === undefined ? missing && { row: missing } : { type: known }),
      ...(inGroup !== undefined && { group: inGroup }),
    };
    if (isBetter) row.entry = { ...entry, id: row.entry.id };
  }
  advanceTo(rows.length);
  return merged;
}

/** The rows of a start snapshot precede the log. */
function isBefore(a: Row, b: Row): boolean {
  return (commitTimeOf(a.entry) ?? 0) < (commitTimeOf(b.entry) ?? 0);
}

async function complete(
  rows: readonly Row[],
  key: string,
  pipeline: string,
  reader: KeyReader,
  outbox: OutboxName | null,
): Promise<void> {
  // A pipeline that has never run may be meant for any outbox.
  const lacking = rows.filter(
    (row) => !row.consumers.has(pipeline) && (outbox === null || row.outbox?.tables === outbox.tables),
  );
  if (lacking.length === 0) return;
  const found = await reader.among(lacking.map(({ entry }) => entry));
  for (const { entry, consumers } of lacking) {
    const record = found.get(entry);
    if (typeof record !== 'object') consumers.set(pipeline, { pipeline, state: record ? 'pending' : null });
    else {
      const own = record.entry.key;
      consumers.set(pipeline, {
        pipeline,
        ...record.outcome,
        ...(own !== key && !isErasedKey(own) && { key: own }),
      });
    }
  }
}

/** For expanding an abbreviated key, which any one pipeline may know. If none does, it rejects as the first. */
export function firstResolved<T>(attempts: readonly Promise<T>[]): Promise<T> {
  return Promise.any(attempts).catch((error: unknown) => {
    throw (error as AggregateError).errors[0];
  });
}
