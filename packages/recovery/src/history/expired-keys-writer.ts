import type { ExpiredSegment, HistoryEntry, HistorySpan, OutboxReader, RememberedId } from '@strandline/core';
import {
  differs,
  discardedAmong,
  isErasedKey,
  parkable,
  UNKNOWN_KEY,
  type Compare,
} from '@strandline/delivery';
import { recordedRows } from './recorded-rows.js';
import { EXPIRED_DIGESTS, EXPIRED_KEYS, type ExpiredKeysNote } from '../ledger/records.js';
import {
  digestOf,
  digestsOf,
  isCurrent,
  latestNote,
  nextSeedPage,
  NO_PAGE,
  pagesOf,
  segmentPage,
  type ListAddress,
} from './expired-keys.js';
import { gapName, HistoryNotes } from './notes.js';
import { sequenceOf } from './sequence.js';
import { entriesOfSegment } from './spans.js';
import { ErasedKeys, sinceErasure } from './erased-keys.js';
import { withoutErased } from './erasure-marks.js';

/**
 * The most digests that are cached in memory, at about 50 bytes each. A key that has left the cache is listed a second
 * time.
 */
const MAX_LISTED = 250_000;
/** The digests in each page of the seed. */
const SEED_PAGE = 10_000;

interface WriterOptions extends ListAddress {
  readonly epoch: number;
  readonly compare: Compare;
  readonly outbox: () => Promise<OutboxReader | null>;
  readonly signal: AbortSignal;
}

/** Writes the list of expired keys for one owner. `expired-keys.ts` explains the list and its pages. */
export class ExpiredKeysWriter {
  readonly #options: WriterOptions;
  /**
   * A cache of the digests in the pages up to `#listedThrough`. It is reloaded if the list ends elsewhere, as after a
   * restore of the store.
   */
  readonly #listed = new Set<string>();
  #listedThrough = '';
  #maySeed = true;

  constructor(options: WriterOptions) {
    this.#options = options;
  }

  /**
   * Brings the list up to date, unless that is impossible.
   *
   * @param segment the segment that is deleted next; null when none is left to delete
   */
  async update(segment: ExpiredSegment | null): Promise<void> {
    const { lists, store, pipeline, epoch } = this.#options;
    const notes = await HistoryNotes.read(lists, pipeline);
    const state = await store.state(pipeline);
    if (state === null || state.epoch > epoch) return;
    const { spans } = state;
    const stored = latestNote(notes);
    let note = stored !== null && isCurrent(stored, notes, spans) ? stored : await this.#seed(notes, spans);
    if (note === null) return;
    if (segment !== null) {
      const entries = await entriesOfSegment(store, pipeline, segment);
      if (entries === null) return;
      await this.#load(note, notes);
      note = await this.#append(note, segmentPage(segment.id), await this.#keysOf(entries, notes), notes);
    }
    const starts = spans.map(({ id, after }) => [id, id === segment?.span ? [after, segment.last] : [after]]);
    await this.#save({ ...note, starts: Object.fromEntries(starts) as ExpiredKeysNote['starts'] }, notes);
  }

  /**
   * Begins a list for the events that have already expired, by reading the key of each remembered id from its outbox
   * row. Returns null if those rows may not account for every expired event.
   */
  async #seed(notes: HistoryNotes, spans: readonly HistorySpan[]): Promise<ExpiredKeysNote | null> {
    const { store, pipeline, epoch, compare, signal } = this.#options;
    if (!this.#maySeed || notes.origin === undefined || notes.hasDeletedRows) return null;
    // Version 0.2.0 noted no gaps, so one of its gaps leaves no trace when the spans around it expire.
    if (
      sequenceOf(spans, compare).some(({ span, followsGap }) => followsGap && !notes.gaps.has(gapName(span)))
    )
      return null;
    const list = EXPIRED_DIGESTS.name + String(epoch);
    const earlier = latestNote(notes);
    if (earlier !== null) await digestsOf(notes, earlier).remove();
    let note: ExpiredKeysNote = { list, page: NO_PAGE, keysChangedAt: notes.keysChangedAt, starts: null };
    await this.#save(note, notes);
    this.#listed.clear();
    const keys: string[] = [];
    const flush = (): Promise<ExpiredKeysNote> =>
      this.#append(note, nextSeedPage(note.page), keys.splice(0), notes);
    for await (const remembered of store.rememberedChecksums(pipeline)) {
      signal.throwIfAborted();
      const found = await this.#presentKeys(remembered, notes);
      this.#maySeed = !found.includes(null);
      if (!this.#maySeed) return null;
      const present = found.filter((key) => key !== null);
      keys.push(...present, ...(await this.#sinceErasures(present, [], notes)));
      if (keys.length >= SEED_PAGE) note = await flush();
    }
    return flush();
  }

  /** An event that was recorded without a key, or by another mapping, also belongs to the key that its row has now. */
  async #keysOf(entries: readonly HistoryEntry[], notes: HistoryNotes): Promise<readonly string[]> {
    const { store, pipeline } = this.#options;
    const unsure = entries.filter(
      ({ key, transaction }) => key === UNKNOWN_KEY || transaction.commitTime < notes.keysChangedAt,
    );
    // An event that may have been discarded counts as discarded.
    const discarded = await discardedAmong(store, pipeline, unsure);
    const present = await this.#presentKeys(
      unsure.filter((entry) => !discarded.has(entry)),
      notes,
    );
    return [
      ...entries.flatMap(({ key }) => (key === UNKNOWN_KEY ? [] : key)),
      ...present.map((key) => key ?? UNKNOWN_KEY),
      ...(await this.#sinceErasures(
        present.filter((key) => key !== null),
        entries,
        notes,
      )),
    ];
  }

  /**
   * `sinceErasure` for those keys that were erased, and now lose a later event.
   *
   * @param keys of events that are not erased
   * @param entries may be erased, because such an entry keeps its key while its row exists
   */
  async #sinceErasures(
    keys: readonly string[],
    entries: readonly HistoryEntry[],
    notes: HistoryNotes,
  ): Promise<readonly string[]> {
    const { lists, store, pipeline } = this.#options;
    const withKeys = entries.filter(({ key }) => !isErasedKey(key));
    const records = await new ErasedKeys(lists, pipeline, notes).read(
      new Set([...keys, ...withKeys.map(({ key }) => key)]),
    );
    if (records.size === 0) return [];
    const later = await withoutErased(
      store,
      pipeline,
      withKeys.filter(({ key }) => records.has(key)),
    );
    const losing = new Set([...keys, ...later.map(({ key }) => key)]);
    return [...records].flatMap(([key, record]) => (losing.has(key) ? sinceErasure(key, record) : []));
  }

  /**
   * The key that each record's row has now. It is null if the row is gone, or may be another row with the same id.
   * Erased events are left out.
   */
  async #presentKeys(all: readonly RememberedId[], notes: HistoryNotes): Promise<readonly (string | null)[]> {
    const records = await withoutErased(this.#options.store, this.#options.pipeline, all);
    const outbox = records.length === 0 ? null : await this.#options.outbox();
    const { store, pipeline } = this.#options;
    const changes = notes.mappingChanges(undefined);
    const keys: (string | null)[] = [];
    for await (const [record, row] of recordedRows({ outbox, history: store, pipeline }, records)) {
      const isSame = row !== null && !differs(record, row, changes);
      keys.push(isSame ? parkable(row).key : null);
    }
    return keys;
  }

  async #append(
    note: ExpiredKeysNote,
    page: number,
    keys: readonly string[],
    notes: HistoryNotes,
  ): Promise<ExpiredKeysNote> {
    // Each event of an unordered row has a key of its own, which no replay asks for.
    const ordered = [...new Set(keys)].filter((key) => key === UNKNOWN_KEY || !key.startsWith('unordered:'));
    const digests = ordered.map(digestOf).filter((digest) => !this.#listed.has(digest));
    if (digests.length === 0) return note;
    const list = digestsOf(notes, note);
    // The page exists if an earlier attempt has failed to delete its segment.
    const earlier = page === note.page ? await list.readLinked(page) : { previous: note.page, items: [] };
    if (earlier === null) return note;
    await list.writeLinked(page, { ...earlier, items: [...earlier.items, ...digests] });
    if (this.#listed.size > MAX_LISTED) this.#listed.clear();
    for (const digest of digests) this.#listed.add(digest);
    const extended = { ...note, page };
    this.#listedThrough = endOf(extended);
    return extended;
  }

  async #load(note: ExpiredKeysNote, notes: HistoryNotes): Promise<void> {
    if (this.#listedThrough === endOf(note)) return;
    this.#listed.clear();
    this.#listedThrough = '';
    for await (const digests of pagesOf(notes, note)) {
      for (const digest of digests ?? []) this.#listed.add(digest);
      if (this.#listed.size > MAX_LISTED / 2) break;
    }
    this.#listedThrough = endOf(note);
  }

  async #save(note: ExpiredKeysNote, { all }: HistoryNotes): Promise<void> {
    const epoch = String(this.#options.epoch);
    await all.set(EXPIRED_KEYS, note, epoch);
    for (const other of all.ids(EXPIRED_KEYS))
      if (other !== epoch) await all.list(EXPIRED_KEYS, other).remove();
  }
}

function endOf({ list, page }: ExpiredKeysNote): string {
  return `${list} ${String(page)}`;
}
