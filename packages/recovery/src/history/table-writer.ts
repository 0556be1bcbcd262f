import type { HistoryEntry, HistorySpan, OutboxEvent, Position, RecordedEntry } from '@strandline/core';
import { differs, repairOf, UNKNOWN_KEY, type Compare } from '@strandline/delivery';
import { changedChecksumOf, expiredRecordOf, wasUndeliverable } from './entries.js';
import type { EntryList } from './entry-queue.js';
import { isVoid } from './generations.js';
import type { OwnedHistory } from './owned-history.js';
import { isLogSpan, planOf, reachesLog } from './spans.js';

/**
 * Records the rows of a start snapshot or a repair, without recording any of them twice.
 *
 * A session that resumes after a crash reads some rows again. A repair can also deliver an event that was read from the
 * log, and recorded, before the log was lost. The positions of table rows cannot be compared, so such repeats are found
 * by looking up their ids.
 */
export class TableWriter {
  readonly #history: OwnedHistory;
  readonly #compare: Compare;
  readonly #isRepair: boolean;
  /** By id, the types of a repair's rows until they are written. */
  readonly #types = new Map<string, string | null>();
  #span: HistorySpan;
  /** Whether the span may have some of the rows already. */
  #mayRepeat: boolean;

  constructor(history: OwnedHistory, span: HistorySpan, compare: Compare) {
    this.#history = history;
    this.#compare = compare;
    this.#isRepair = planOf(span) !== null;
    this.#span = span;
    this.#mayRepeat = span.through !== span.after;
  }

  /** Remembers the type of a repair's row for the comparison with recorded entries. The row's own entry has no type. */
  noteType({ id, type }: OutboxEvent): void {
    if (this.#isRepair) this.#types.set(id, type);
  }

  async write(entries: EntryList): Promise<void> {
    if (entries.length === 0) return;
    const mayRepeat = this.#mayRepeat;
    // Stays set if the write fails.
    this.#mayRepeat = true;
    const { store, spans, fence } = this.#history;
    const history = { store, spans, pipeline: fence.pipeline, compare: this.#compare };
    const own = { span: this.#span.id, isRepair: this.#isRepair, types: this.#types };
    const fresh = mayRepeat || this.#isRepair ? await withoutRecorded(history, [...entries], own) : entries;
    if (fresh.length < entries.length) await this.#history.late?.add(Array.from(entries, ({ id }) => id));
    const last = fresh.at(-1);
    if (last !== undefined) await this.#extend(fresh, last.position);
    if (this.#isRepair) for (const { id } of entries) this.#types.delete(id);
    this.#mayRepeat = mayRepeat;
  }

  /** The span is complete, and the log continues after this position. */
  finish(logStart: Position): Promise<void> {
    return this.#extend([], logStart);
  }

  async #extend(entries: EntryList, through: Position): Promise<void> {
    const end = reachesLog(this.#span) ? this.#span.through : through;
    this.#span = await this.#history.extend(this.#span, entries, end);
  }
}

/** The spans in which a row may be recorded already. */
interface Recorded extends Pick<OwnedHistory, 'store' | 'spans'> {
  readonly pipeline: string;
  readonly compare: Compare;
}

interface NewRows {
  /** The span that the rows go into, if it may have some of them already. */
  readonly span: number | null;
  readonly isRepair: boolean;
  /** By id. */
  readonly types: ReadonlyMap<string, string | null>;
}

/** The rows that need an entry. */
export async function withoutRecorded(
  history: Recorded,
  entries: readonly HistoryEntry[],
  { span, isRepair, types }: NewRows,
): Promise<readonly HistoryEntry[]> {
  const recorded = await history.store.lookUp(
    history.pipeline,
    entries.map(({ id }) => id),
    { entries: isRepair },
  );
  const accepted =
    isRepair && recorded.size > 0
      ? await history.store.accepted(history.pipeline, [...recorded.keys()])
      : null;
  const entriesOfKey = readingOnce(history, recorded);
  const own = isRepair ? history.spans.find(({ id }) => id === span) : undefined;
  const lastRow = own !== undefined && reachesLog(own) ? Infinity : (repairOf(own?.through)?.row ?? 0);
  const fresh: HistoryEntry[] = [];
  for (const entry of entries) {
    const { spans = [], entries: stored = [], pending } = recorded.get(entry.id) ?? {};
    // An operator has said that the row is the recorded event.
    if (recorded.has(entry.id) && accepted?.get(entry.id) === changedChecksumOf(entry)) continue;
    // An entry without a key may belong to this row, which has been corrected since. That is certain only while the
    // entry is pending. A settled one could belong to an earlier row with the same id.
    const known = stored.map((one) =>
      pending && one.key === UNKNOWN_KEY ? { ...one, key: entry.key } : one,
    );
    // The span already reaches past this row, so an earlier session has found or written its entry. If the row was
    // updated since, it still gets no new entry, because that would be out of order.
    const isPassed = (repairOf(entry.position)?.row ?? NaN) <= lastRow;
    if (isPassed && known.some(({ key }) => key === entry.key)) continue;
    // If the row's first entry has expired, a new one would follow the entries of its key's later events. So the row
    // counts as recorded unless it differs from the expired record, or that record has no checksum.
    const expired = expiredRecordOf(entry.id, recorded.get(entry.id));
    if (expired.checksum !== null && !differs(expired, entry)) continue;
    if (
      !spans.some((id) => id === span) &&
      !(isRepair && (await isInLog(history, entriesOfKey, entry, types.get(entry.id) ?? undefined, known)))
    )
      fresh.push(entry);
  }
  return fresh;
}

type StoredRow = Pick<HistoryEntry, 'id' | 'checksum'> & {
  readonly content: Pick<OutboxEvent, 'type'> | null;
};

/** By position. */
type EntriesOfKey = (span: number, key: string) => Promise<ReadonlyMap<Position, StoredRow>>;

/** Reads the entries with these ids, once for all rows of a key. */
function readingOnce({ store, pipeline }: Recorded, ids: ReadonlyMap<string, unknown>): EntriesOfKey {
  const read = new Map<string, Map<Position, StoredRow>>();
  return async (span, key) => {
    const name = `${String(span)} ${key}`;
    const found = read.get(name) ?? new Map<Position, StoredRow>();
    if (!read.has(name))
      for await (const page of store.read(pipeline, { span, key, content: true }))
        for (const { id, position, checksum, content } of page)
          if (ids.has(id)) found.set(position, { id, checksum, content: content && { type: content.type } });
    read.set(name, found);
    return found;
  };
}

/**
 * Whether a repair's row already has an entry, in commit order. That is so if its event had been read, but not yet
 * handled, when the log was lost.
 */
async function isInLog(
  { spans, compare }: Recorded,
  entriesOfKey: EntriesOfKey,
  entry: HistoryEntry,
  type: string | undefined,
  recorded: readonly RecordedEntry[],
): Promise<boolean> {
  const { id, key } = entry;
  for (const { checksum, position, ...other } of recorded) {
    const span = spans.find((one) => one.id === other.span);
    if (span === undefined || other.key !== key || isVoid(span, spans)) continue;
    // A span that was cut keeps the entries after its end.
    if (isLogSpan(span) && compare(position, span.through) > 0) continue;
    const indexed = { id, checksum };
    const stored = wasUndeliverable(indexed)
      ? ((await entriesOfKey(span.id, key)).get(position) ?? indexed)
      : indexed;
    // An undeliverable row may have been corrected in between, so only its type is compared.
    if (stored.id === id && !differs(stored, { ...entry, type })) return true;
  }
  return false;
}
