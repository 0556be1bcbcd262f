import { isReusableId, type IdListStore, type LogReaderRequest } from '@strandline/core';
import type { CompleteHistory, CompleteSource } from '@strandline/delivery';
import { HistoryNotes } from '../history/notes.js';
import { recordedRows } from '../history/recorded-rows.js';
import { recordsOfId, RowMatcher } from '../history/row-matcher.js';

interface GapRowsOptions {
  readonly source: CompleteSource;
  readonly opening: Omit<LogReaderRequest, 'from'>;
  readonly store: CompleteHistory;
  readonly lists: IdListStore;
}

/**
 * Finds the rows of a gap that have taken the ids of recorded events.
 *
 * Suppose that event 7 was delivered, the table was truncated, and a new row 7 committed during a gap. The history has
 * the id 7, so the new row would be pruned although it was never delivered. Only comparing the row with the record
 * shows the difference.
 *
 * That is needed only for ids that were recorded before an open gap, so pruning usually reads no row.
 */
export class GapRows {
  readonly #options: GapRowsOptions;
  /** By pipeline. */
  readonly #matchers = new Map<string, RowMatcher>();

  constructor(options: GapRowsOptions) {
    this.#options = options;
  }

  /**
   * Returns the ids whose rows must be kept.
   *
   * @param pipeline a pipeline with the same key mapping as the source
   * @param isMoved whether its offset has changed since its owner last ran, which may have left a gap that has no note
   *   yet
   */
  async among(pipeline: string, isMoved: boolean, ids: readonly string[]): Promise<ReadonlySet<string>> {
    const { source, opening, store, lists } = this.#options;
    const notes = await HistoryNotes.read(lists, pipeline);
    const gapAt = isMoved ? Infinity : latestOpenGap(notes);
    if (gapAt === -Infinity) return new Set();
    const known = await store.lookUp(pipeline, ids.filter(isReusableId), { entries: true });
    const records = [...known]
      .map(([id, recorded]) => recordsOfId(id, recorded))
      .filter((ofId) => ofId.some(({ stamp }) => (stamp?.committedAt ?? 0) <= gapAt))
      .flat();
    const matcher =
      this.#matchers.get(pipeline) ?? new RowMatcher({ store, lists, pipeline }, notes, source.keyMapping);
    this.#matchers.set(pipeline, matcher);
    const found = new Set(records.map(({ id }) => id));
    const withoutKey: string[] = [];
    const outbox = found.size === 0 ? null : await source.outbox(opening);
    try {
      for await (const [record, row] of recordedRows({ outbox, history: store, pipeline }, records)) {
        if (row !== null && !matcher.matches(record, row)) continue;
        found.delete(record.id);
        if (row === null || !matcher.lacksKey(record) || known.get(record.id)?.spans.length !== 0) continue;
        withoutKey.push(record.id);
        await matcher.lookForReuse(record, row);
      }
    } finally {
      await outbox?.close();
    }
    return matcher.hasFoundReuse || found.size > 0 ? new Set([...found, ...withoutKey]) : found;
  }
}

/**
 * When the latest open gap was noted, in Unix milliseconds; -Infinity if there is none. A gap with an unaccepted doubt
 * about reused ids counts as open: its repair could not tell new rows from old ones, and the operator needs the rows to
 * decide.
 */
function latestOpenGap({ gaps }: HistoryNotes): number {
  const open = [...gaps.values()].filter(
    ({ state, doubts, isAccepted }) =>
      state === 'open' || (!isAccepted && doubts.some(({ code }) => code === 'reused-ids')),
  );
  return Math.max(...open.map(({ at }) => Date.parse(at)));
}
