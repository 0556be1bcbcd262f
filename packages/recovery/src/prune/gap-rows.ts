import { isReusableId, type IdListStore, type LogReaderRequest } from '@strandline/core';
import { isIdentical, type CompleteHistory, type CompleteSource } from '@strandline/delivery';
import { recordsOfId } from '../history/entries.js';
import { HistoryNotes } from '../history/notes.js';
import { recordedRows } from '../history/recorded-rows.js';

interface GapRowsOptions {
  readonly source: CompleteSource;
  readonly opening: Omit<LogReaderRequest, 'from'>;
  readonly store: CompleteHistory;
  readonly lists: IdListStore;
}

/**
 * Finds the rows that may be of a gap, and have taken the ids of recorded events.
 *
 * Suppose that event 7 was delivered, the table was truncated, and a new row 7 committed during a gap. The history has
 * the id 7, so the new row would be pruned although it was never delivered. So a row is kept unless it has the whole
 * fingerprint of a record. That also keeps the rows of a pipeline with another mapping, until its gap is repaired.
 *
 * That is needed only for ids that were recorded before an open gap, so pruning usually reads no row.
 */
export class GapRows {
  readonly #options: GapRowsOptions;

  constructor(options: GapRowsOptions) {
    this.#options = options;
  }

  /**
   * Returns the ids whose rows must be kept.
   *
   * @param isMoved whether its offset has changed since its owner last ran, which may have left a gap that has no note
   *   yet
   * @param idOf gives a row's id in that pipeline
   */
  async among(
    pipeline: string,
    isMoved: boolean,
    ids: readonly string[],
    idOf: (id: string) => string,
  ): Promise<ReadonlySet<string>> {
    const { source, opening, store, lists } = this.#options;
    const notes = await HistoryNotes.read(lists, pipeline);
    const gapAt = isMoved ? Infinity : latestOpenGap(notes);
    if (gapAt === -Infinity) return new Set();
    const reusable = ids.filter(isReusableId);
    const known = await store.lookUp(pipeline, reusable.map(idOf), { entries: true });
    const records = reusable.flatMap((id) => {
      const recorded = known.get(idOf(id));
      const ofId = recorded === undefined ? [] : recordsOfId(id, recorded);
      return ofId.some(({ stamp }) => (stamp?.committedAt ?? 0) <= gapAt) ? ofId : [];
    });
    const found = new Set(records.map(({ id }) => id));
    const outbox = found.size === 0 ? null : await source.outbox(opening);
    try {
      for await (const [record, row] of recordedRows({ outbox, history: store, pipeline }, records))
        if (row === null || isIdentical(record, row)) found.delete(record.id);
    } finally {
      await outbox?.close();
    }
    return found;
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
