import {
  advise,
  keyChecksumOf,
  strandline,
  type DeadLetter,
  type HistoryEntry,
  type RowErasure,
} from '@strandline/core';
import { fingerprintOf, pages, parkable } from '@strandline/delivery';
import { entryOf, entryOfStored } from '../history/entries.js';
import { sinceErasure } from '../history/erased-keys.js';
import { expiredAmong } from '../history/expired-keys.js';
import { HistoryNotes } from '../history/notes.js';
import { recordsOfId } from '../history/entries.js';
import { entriesOfKeys } from '../history/stretches.js';
import type { ErasedKey } from '../ledger/records.js';
import { refusal, type EraseContext } from './context.js';
import type { Reader } from './readers.js';

/** Dead letters in each page. */
const PAGE = 1_000;

/** The events of some keys at one moment, without their content. All ids are in the form that the erasing pipeline uses. */
export interface Listing {
  /** The ids of each key that has or has had events. One whose events have all expired and been pruned has none. */
  readonly keys: ReadonlyMap<string, ReadonlySet<string>>;
  readonly ids: ReadonlySet<string>;
  /** The keys' outbox rows, by id. */
  readonly rows: ReadonlyMap<string, HistoryEntry>;
  /** The keys' history entries and dead letters, whose rows may be gone. */
  readonly records: readonly HistoryEntry[];
  /** The ids in `records` that now belong to a row of another key. */
  readonly taken: ReadonlySet<string>;
  /** By key, what earlier erasures have noted in the erasing pipeline. */
  readonly earlier: ReadonlyMap<string, ErasedKey>;
  /** The keys that may have had events of which no trace is left. */
  readonly pruned: ReadonlySet<string>;
  /** Those of them for which no earlier erasure has covered these events. */
  readonly newlyPruned: ReadonlySet<string>;
  /** The pipelines as they were before the list was made. Each had recorded the keys' events up to its offset. */
  readonly readers: readonly [...Reader[], Reader];
  readonly erasure: RowErasure;
}

/**
 * Lists the events of the keys from the histories, the dead letters and the outbox. It reads each whole table instead of
 * filtering in SQL, because the key can be a JSON path, several columns or a function of the row.
 */
export async function listEvents(
  context: EraseContext,
  readers: Listing['readers'],
  wanted: ReadonlySet<string>,
): Promise<Listing> {
  const { config, outbox, pruner, store, lists } = context;
  const own = readers.at(-1) ?? readers[0];
  const hidden = await outbox.hiddenTables();
  if (hidden !== null)
    throw refusal('Some outbox tables may be hidden from this user, with rows of the key.', hidden);
  // The records are read before the table. Otherwise an event that commits in between would be listed without its row.
  const records: HistoryEntry[] = [];
  for (const reader of readers.filter(({ hasSameKeys }) => hasSameKeys))
    for await (const record of recordsOfKeys(context, reader, wanted))
      records.push({ ...record, id: reader.ownIdOf(record.id) });
  const recorded = new Set(records.map(({ id }) => id));
  const [rows, taken] = [new Map<string, HistoryEntry>(), new Map<string, string>()];
  const erasure = await pruner.erasure((read) => {
    const row = parkable(read);
    if (wanted.has(row.key)) rows.set(row.id, { ...entryOf(row, false), content: null });
    else if (recorded.has(row.id)) taken.set(row.id, row.key);
    return wanted.has(row.key);
  });
  if (erasure.hasRowsWithoutId)
    throw refusal(
      'The outbox has rows without an id, which cannot be listed.',
      'Give them ids, or delete them.',
    );
  if (erasure.sharedId !== null)
    throw refusal(
      `Several outbox rows have the id ${erasure.sharedId}, so it does not name one event.`,
      'Give them different ids, or delete them.',
    );
  await requireOtherEvents(context, own, taken);
  const earlier = await own.erasedKeys.read(wanted);
  const names = [...wanted, ...[...earlier].map(([key, record]) => sinceErasure(key, record))];
  const expired = await expiredAmong({ lists, store, pipeline: config.name }, new Set(names));
  const keys = new Map([...wanted].map((key) => [key, new Set<string>()]));
  const ids = new Set<string>();
  const formerly = [...earlier].flatMap(([key, record]) => record.ids.map((id) => ({ key, id })));
  for (const { key, id } of [...rows.values(), ...records, ...formerly]) {
    keys.get(key)?.add(id);
    ids.add(id);
  }
  for (const [key, { size }] of keys)
    if (size === 0 && !earlier.has(key) && expired?.has(key) !== true) keys.delete(key);
  const { hasDeletedRows } = await HistoryNotes.read(lists, config.name);
  const [pruned, newlyPruned] = [new Set<string>(), new Set<string>()];
  for (const [key, { size }] of keys) {
    // The owner notices a deleted row only after a while. An expired key without any row shows one too.
    if (expired === null ? !hasDeletedRows : !expired.has(key) || (!hasDeletedRows && size > 0)) continue;
    pruned.add(key);
    const record = earlier.get(key);
    if (!record?.through || expired?.has(sinceErasure(key, record)) === true) newlyPruned.add(key);
  }
  return {
    keys,
    ids,
    rows,
    records,
    taken: new Set(taken.keys()),
    earlier,
    pruned,
    newlyPruned,
    readers,
    erasure,
  };
}

/**
 * Checks the rows that have a listed id but another key. If Ann's event had the id 7, and row 7 is now Bob's, the row may
 * be a later event that has reused the id. It may also be Ann's row with its key overwritten, which still has her
 * payload. The erasure is refused if the history has that id, but never with Bob's key.
 */
async function requireOtherEvents(
  { config, store }: EraseContext,
  { keysChangedAt }: Reader,
  keysById: ReadonlyMap<string, string>,
): Promise<void> {
  if (keysById.size === 0) return;
  for (const [id, recorded] of await store.lookUp(config.name, [...keysById.keys()], { entries: true })) {
    const key = keysById.get(id) ?? '';
    const known = recordsOfId(id, recorded).map((one) => fingerprintOf(one, { keysChangedAt }).key);
    if (known.includes(null) || known.includes(keyChecksumOf(key))) continue;
    throw refusal(
      `The key has had an event, but the row with its id ${id} has another key, which the history does not know.`,
      advise`If the row's key was overwritten, restore it or delete the row. If it is a new row, let the pipeline deliver it. After a gap, that may need ${strandline('verify', '--repair')}.`,
    );
  }
}

/** Every dead letter of a pipeline, with its key. That is the true one even if its text is damaged, provided that it is among `keys`. */
export async function* lettersOf(
  { letters }: EraseContext,
  pipeline: string,
  keys: Iterable<string>,
): AsyncGenerator<readonly [DeadLetter, key: string]> {
  const list = (filter: { key?: string }): AsyncGenerator<readonly DeadLetter[]> =>
    pages((after) => letters.list(pipeline, filter, { after, limit: PAGE }));
  let trueKeys: Map<string, string> | undefined;
  for await (const page of list({}))
    for (const letter of page) {
      if (trueKeys === undefined) {
        trueKeys = new Map();
        // The store finds a dead letter by the hash of its key. A pipeline without any is spared these queries.
        for (const key of keys)
          for await (const ofKey of list({ key })) for (const { id } of ofKey) trueKeys.set(id, key);
      }
      yield [letter, trueKeys.get(letter.id) ?? letter.event.key];
    }
}

export function entryOfLetter({ event, reason }: DeadLetter, key: string): HistoryEntry {
  return { ...entryOfStored(event, reason === 'undeliverable'), key, content: null };
}

/**
 * The history entries and dead letters of the keys in one pipeline. Those from before a change of the key mapping are
 * left out, because the same text then meant another key, such as order 42 instead of customer 42.
 */
export async function* recordsOfKeys(
  context: EraseContext,
  { pipeline, keysChangedAt }: Reader,
  keys: ReadonlySet<string>,
): AsyncGenerator<HistoryEntry> {
  const isWanted = ({ key, transaction }: Pick<HistoryEntry, 'key' | 'transaction'>): boolean =>
    keys.has(key) && transaction.commitTime > keysChangedAt;
  for await (const page of entriesOfKeys(context.store, pipeline, [...keys])) yield* page.filter(isWanted);
  for await (const [letter, key] of lettersOf(context, pipeline, keys))
    if (isWanted({ key, transaction: letter.event.transaction })) yield entryOfLetter(letter, key);
}
