import type { HistoryEntry, HistorySpan, Position, RecordedEntry } from '@strandline/core';
import { UNKNOWN_KEY, type Compare } from '@strandline/delivery';
import { wasUndeliverable } from './entries.js';
import type { EntryList } from './entry-queue.js';
import { isVoid } from './generations.js';
import type { OwnedHistory } from './owned-history.js';
import { isLogSpan, planOf, reachesLog } from './spans.js';

/** Records the rows of a start snapshot or a repair. Their positions have no order of their own, so ids reveal repeats. */
export class TableWriter {
  readonly #history: OwnedHistory;
  readonly #compare: Compare;
  readonly #isRepair: boolean;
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

  async write(entries: EntryList): Promise<void> {
    if (entries.length === 0) return;
    const mayRepeat = this.#mayRepeat;
    // Stays set if the write fails.
    this.#mayRepeat = true;
    const { store, spans, fence } = this.#history;
    const history = { store, spans, pipeline: fence.pipeline, compare: this.#compare };
    const own = { span: this.#span.id, isRepair: this.#isRepair };
    const fresh = mayRepeat || this.#isRepair ? await withoutRecorded(history, [...entries], own) : entries;
    const last = fresh.at(-1);
    if (last !== undefined) await this.#extend(fresh, last.position);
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

/**
 * The rows that need an entry.
 *
 * @param span the one that they are for, if it may have some of them
 */
export async function withoutRecorded(
  history: Recorded,
  entries: readonly HistoryEntry[],
  { span, isRepair }: { readonly span: number | null; readonly isRepair: boolean },
): Promise<readonly HistoryEntry[]> {
  const recorded = await history.store.lookUp(
    history.pipeline,
    entries.map(({ id }) => id),
    { entries: isRepair },
  );
  const fresh: HistoryEntry[] = [];
  for (const entry of entries) {
    const {
      spans = [],
      entries: stored = [],
      expiredChecksum = null,
      pending,
    } = recorded.get(entry.id) ?? {};
    // A row that was read without a key has been corrected since. Only an unsettled one is surely no earlier row with this id.
    const known = stored.map((one) =>
      pending && one.key === UNKNOWN_KEY ? { ...one, key: entry.key } : one,
    );
    // A new entry for a row whose first one has expired would follow those of the later events of its key.
    if (expiredChecksum !== null && isSameRow({ id: entry.id, checksum: expiredChecksum }, entry)) continue;
    if (!spans.some((id) => id === span) && !(isRepair && (await isInLog(history, entry, known))))
      fresh.push(entry);
  }
  return fresh;
}

/** An event that was read, and not yet handled when the log was lost, already has its entry in commit order. */
async function isInLog(
  { store, pipeline, spans, compare }: Recorded,
  entry: HistoryEntry,
  recorded: readonly RecordedEntry[],
): Promise<boolean> {
  const { id, key } = entry;
  for (const { checksum, position, ...other } of recorded) {
    const span = spans.find((one) => one.id === other.span);
    if (span === undefined || other.key !== key || isVoid(span, spans)) continue;
    // A span that was cut keeps the entries after its end.
    if (isLogSpan(span) && compare(position, span.through) > 0) continue;
    if (checksum === undefined) {
      for await (const page of store.read(pipeline, { span: span.id, key, content: false }))
        if (page.some((one) => one.position === position && isSameRow(one, entry))) return true;
    } else if (isSameRow({ id, checksum }, entry)) return true;
  }
  return false;
}

/** An undeliverable row may have been corrected in between. */
function isSameRow(recorded: Pick<HistoryEntry, 'id' | 'checksum'>, entry: HistoryEntry): boolean {
  return recorded.id === entry.id && (recorded.checksum === entry.checksum || wasUndeliverable(recorded));
}
