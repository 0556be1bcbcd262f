import {
  advise,
  strandline,
  UNDELIVERABLE_CHECKSUM,
  type DeadLetter,
  type HistoryEntry,
  type OutboxEvent,
  type RowErasure,
} from '@strandline/core';
import { matchByKey, pages, parkable } from '@strandline/delivery';
import { entryOf } from '../history/entries.js';
import { rowsWithIds } from '../history/recorded-rows.js';
import { recordsOfId } from '../history/row-matcher.js';
import { refusal, type EraseContext } from './context.js';
import type { Reader } from './readers.js';

/** Dead letters in each page. */
const PAGE = 1_000;

/** The events of a key at one moment, without their content. All ids are in the form that the erasing pipeline uses. */
export interface Listing {
  readonly key: string;
  readonly ids: ReadonlySet<string>;
  /** The key's outbox rows, by id. */
  readonly rows: ReadonlyMap<string, HistoryEntry>;
  /** The key's history entries and dead letters, whose rows may be gone. */
  readonly records: readonly HistoryEntry[];
  /** The ids in `records` that now belong to a row of another key. */
  readonly taken: ReadonlySet<string>;
  readonly erasure: RowErasure;
}

/**
 * Lists a key's events from the histories, the dead letters and the outbox table. It reads the whole table instead of
 * filtering in SQL, because the key can be a JSON path, several columns or a function of the row.
 */
export async function listEvents(
  context: EraseContext,
  readers: readonly Reader[],
  key: string,
): Promise<Listing> {
  const { outbox, pruner, signal } = context;
  const hidden = await outbox.hiddenTables();
  if (hidden !== null)
    throw refusal('Some outbox tables may be hidden from this user, with rows of the key.', hidden);
  if (await outbox.hasRowsWithoutId())
    throw refusal(
      'The outbox has rows without an id, which cannot be listed.',
      'Give them ids, or delete them.',
    );
  // The records are read before the table. Otherwise an event that commits in between would be listed without its row.
  const records: HistoryEntry[] = [];
  for (const reader of readers.filter(({ hasSameKeys }) => hasSameKeys))
    for await (const record of recordsOfKey(context, reader, key))
      records.push({ ...record, id: reader.ownIdOf(record.id) });
  // The scan needs a reader of its own, because it occupies its connection while the rows are fetched.
  const second = await context.config.source.outbox({
    pipeline: context.config.name,
    signal,
    log: context.log,
  });
  const found: string[] = [];
  try {
    for await (const ids of second?.scan('all') ?? [])
      for await (const row of rowsOf(context, ids)) if (row.key === key) found.push(row.id);
  } finally {
    await second?.close();
  }
  const erasure = await pruner.erasure(found);
  if (erasure.sharedId !== null)
    throw refusal(
      `Several outbox rows have the id ${erasure.sharedId}, so it does not name one event.`,
      'Give them different ids, or delete them.',
    );
  // `pruner.erasure` has fixed which version of each row it will delete. The rows are read again, because one may have
  // changed before that.
  const rows = new Map<string, HistoryEntry>();
  for await (const row of rowsOf(context, found))
    if (row.key === key) rows.set(row.id, { ...entryOf(row, false), content: null });
  const ids = new Set([...rows.keys(), ...records.map(({ id }) => id)]);
  const taken = new Set<string>();
  for await (const row of rowsOf(
    context,
    [...ids].filter((one) => !rows.has(one)),
  )) {
    await requireOtherEvent(context, readers.at(-1), row);
    taken.add(row.id);
  }
  return { key, ids, rows, records, taken, erasure };
}

/**
 * Checks a row that has a listed id but another key. If Ann's event had the id 7, and row 7 is now Bob's, the row may
 * be a later event that has reused the id. It may also be Ann's row with its key overwritten, which still has her
 * payload. The erasure is refused if the history has that id, but never with Bob's key.
 */
async function requireOtherEvent(
  { config, store }: EraseContext,
  own: Reader | undefined,
  { id, key }: OutboxEvent,
): Promise<void> {
  const recorded = (await store.lookUp(config.name, [id], { entries: true })).get(id);
  const rules = { keysChangedAt: own?.keysChangedAt ?? '' };
  if (!recorded || recordsOfId(id, recorded).some((one) => matchByKey(one, key, rules) !== 'other')) return;
  throw refusal(
    `The key has had an event, but the row with its id ${id} has another key, which the history does not know.`,
    advise`If the row's key was overwritten, restore it or delete the row. If it is a new row, let the pipeline deliver it. After a gap, that may need ${strandline('verify', '--repair')}.`,
  );
}

export function lettersOf(
  { letters }: EraseContext,
  pipeline: string,
  key?: string,
): AsyncGenerator<readonly DeadLetter[]> {
  return pages((after) => letters.list(pipeline, key === undefined ? {} : { key }, { after, limit: PAGE }));
}

export function entryOfLetter({ event, reason }: DeadLetter): HistoryEntry {
  const entry = { ...entryOf(event, false), content: null };
  return reason === 'undeliverable' ? { ...entry, checksum: UNDELIVERABLE_CHECKSUM } : entry;
}

/**
 * The key's history entries and dead letters in one pipeline. Those from before a change of the key mapping are left
 * out, because the same text then meant another key, such as order 42 instead of customer 42.
 */
async function* recordsOfKey(
  context: EraseContext,
  { pipeline, keysChangedAt }: Reader,
  key: string,
): AsyncGenerator<HistoryEntry> {
  const { store } = context;
  const isOfKey = (entry: HistoryEntry): boolean =>
    entry.key === key && entry.transaction.commitTime > keysChangedAt;
  for (const { id: span } of (await store.state(pipeline))?.spans ?? [])
    for await (const page of store.read(pipeline, { span, key, content: false })) yield* page.filter(isOfKey);
  // The store finds a dead letter under its key even if the key's text is damaged there.
  for await (const page of lettersOf(context, pipeline, key))
    yield* page.map((letter) => ({ ...entryOfLetter(letter), key })).filter(isOfKey);
}

async function* rowsOf(
  { outbox, signal }: EraseContext,
  ids: readonly string[],
): AsyncGenerator<OutboxEvent> {
  for await (const [rows] of rowsWithIds(outbox, ids)) {
    signal.throwIfAborted();
    yield* rows.filter((row) => row !== null).map(parkable);
  }
}
