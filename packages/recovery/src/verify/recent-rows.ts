import { addTallies, NO_ROWS, type Position, type RecordedId, type RowTally } from '@strandline/core';
import { differs, overlay, ROWS_PER_QUERY, type CompleteHistory } from '@strandline/delivery';
import type { OpenGap } from '../coverage/gaps.js';
import { rowsWithIds } from '../history/recorded-rows.js';
import { recordsOfId } from '../history/entries.js';
import type { Timeline } from '../history/timeline.js';
import type { Horizon } from '../ledger/records.js';
import { idsOf } from '../repair/baseline.js';
import { IdJoin, type Reason } from '../support/id-join.js';
import { loadBaseline } from './context.js';
import { CheckedHistory, NoShortcut, type HorizonContext } from './horizon.js';
import type { HistoryPart, RowCheck } from './row-check.js';

/**
 * Ids in one look-up of the history. The batches are large because each look-up reads a good part of the history's
 * index.
 */
const LOOK_UP = 20_000;
/** Checked rows that look recent are compared one by one. Beyond this number and this share of them, reading all is faster. */
const MANY = { rows: 10_000, share: 0.1 };
/** The limit on recent rows without a history entry, whose ids are held in memory to search the baseline for them. */
const MAX_UNRECORDED = 200_000;

const CHANGED = 'a delivered row was updated, or its id was reused';

type OnKnown = (reason: Reason, ids: readonly string[]) => Promise<void>;

interface Accounting {
  readonly timeline: Timeline;
  /** Where a start would resume. */
  readonly watermark: Position;
  readonly gaps: readonly OpenGap[];
  readonly check: RowCheck;
  /** The part of the history that a comparison without a horizon would read. */
  readonly history: HistoryPart;
  /** Gets the ids of the rows that are accounted for. */
  readonly onKnown: OnKnown;
  readonly onRecorded?: (ids: readonly string[]) => void;
}

/**
 * Lists the rows that are recent for a horizon, and proves that the table's other rows are exactly those that the
 * horizon has checked. `horizon.ts` explains the terms, with an example.
 */
export class RecentRows {
  /** After `scan`: the tallies of the recent rows, and of all other rows. */
  recent = NO_ROWS;
  older = NO_ROWS;
  readonly #context: HorizonContext;
  readonly #horizon: Horizon;
  readonly #transaction: bigint;
  /** Joins the recent rows with the history entries that the horizon has not checked. */
  readonly #join = new IdJoin();
  /** The ids of the recent rows of which the history has no record. */
  readonly #unrecorded = new Set<string>();

  constructor(context: HorizonContext, horizon: Horizon) {
    [this.#context, this.#horizon, this.#transaction] = [context, horizon, BigInt(horizon.transaction)];
  }

  async *scan(): AsyncGenerator<readonly string[]> {
    for await (const { ids, recent, older } of this.#context.outbox.scanSince(this.#transaction)) {
      [this.recent, this.older] = [addTallies(this.recent, recent), addTallies(this.older, older)];
      await this.#join.addRows(ids);
      yield ids;
    }
  }

  /**
   * Call it after `scan`, instead of reading the whole history and the baseline. It leaves `check` with the same
   * findings as a whole reading would. Throws `NoShortcut` if a recorded row is gone or has changed, because only a
   * comparison of all rows can judge that.
   */
  async account(accounting: Accounting): Promise<void> {
    const { timeline, watermark, gaps, check, onKnown } = accounting;
    const checked = CheckedHistory.at(this.#horizon, timeline, watermark, gaps);
    for await (const ids of check.settledIds(() => undefined, undefined, checked.newest))
      await onKnown('delivered', ids);
    await this.#addUnchecked(accounting, checked.rest(accounting.history));
    requireUnchanged(check);
    await this.#proveOthers(timeline, checked, onKnown);
    if (!this.#horizon.hasEvents) return;
    // The checked rows are still there. Callers only test these counts against 0, so one row stands for all.
    check.counts.kept += 1;
    check.counts.keptBeforeGaps += 1;
    check.counts.hasIdentical = true;
  }

  /**
   * A view of the history whose `lookUp` skips the ids that `account` has just found absent. It is valid only while
   * nothing is delivered.
   */
  get history(): CompleteHistory {
    const { history } = this.#context;
    return overlay(history, {
      lookUp: (pipeline, ids, options) =>
        history.lookUp(
          pipeline,
          ids.filter((id) => !this.#unrecorded.has(id)),
          options,
        ),
    });
  }

  close(): Promise<void> {
    return this.#join.close();
  }

  async #addUnchecked({ check, onKnown, onRecorded }: Accounting, part: HistoryPart): Promise<void> {
    const { outbox, history, pipeline } = this.#context;
    const owed = new Set(await history.pendingIds(pipeline));
    const recorded: (readonly string[])[] = [];
    const note = (ids: readonly string[]): void => {
      onRecorded?.(ids);
      recorded.push(ids);
      for (const id of ids) owed.add(id);
    };
    const addRecorded = async (): Promise<void> => {
      for (const ids of recorded.splice(0)) await this.#join.addKnown('delivered', ids);
    };
    for await (const ids of check.settledIds(note, undefined, part)) {
      for (const id of ids) owed.delete(id);
      await addRecorded();
      await onKnown('delivered', ids);
    }
    await addRecorded();
    // These events must be delivered again, so their rows must be found missing. That is possible only for rows that
    // the scan has listed as recent.
    for (const ids = [...owed]; ids.length > 0;) {
      const some = ids.splice(0, ROWS_PER_QUERY);
      if ((await outbox.tally(some, this.#transaction)).rows !== (await outbox.tally(some, null)).rows)
        throw new NoShortcut('an event is due again');
    }
  }

  /**
   * Proves that the table still has exactly the checked rows, by comparing their tally with the stored one.
   *
   * The rows that the scan has left out need not be all of them. A checked row is listed as recent if it was updated,
   * if its transaction id has wrapped around, or if it committed while an older transaction was open. Such rows are
   * compared again and added to the tally.
   */
  async #proveOthers(timeline: Timeline, checked: CheckedHistory, onKnown: OnKnown): Promise<void> {
    const { history, pipeline, signal } = this.#context;
    const { rows, sum, lacksOlderRows } = this.#horizon;
    const isProven = (tally: RowTally): boolean => tally.rows === rows && tally.sum === BigInt(sum);
    if (areMany(rows - this.older.rows, rows))
      throw new NoShortcut('many rows were updated, rewritten or deleted');
    let tally = this.older;
    const unrecorded = this.#unrecorded;
    await this.#join.join(signal);
    for await (const ids of this.#join.unmatched(LOOK_UP)) {
      const known = await history.lookUp(pipeline, ids, { entries: true });
      const own = [...known].filter(
        ([, { entries = [], expiredChecksum }]) =>
          expiredChecksum !== undefined || entries.some((entry) => checked.has(entry)),
      );
      tally = addTallies(tally, await this.#compareAgain(timeline, new Map(own), onKnown));
      for (const id of ids) if (!known.has(id) && unrecorded.size <= MAX_UNRECORDED) unrecorded.add(id);
    }
    // Recent rows that the baseline lists are checked rows too. If a baseline row was gone when the horizon was stored,
    // and a new row has taken its id, adding that row makes the tally differ. The comparison of all rows then judges
    // it.
    if (lacksOlderRows || !isProven(tally))
      tally = addTallies(tally, await this.#inBaseline(unrecorded, onKnown));
    if (!isProven(tally)) throw new NoShortcut('rows were deleted or attached, or the table was altered');
  }

  async #compareAgain(
    { notes }: Timeline,
    known: ReadonlyMap<string, RecordedId>,
    onKnown: OnKnown,
  ): Promise<RowTally> {
    const { outbox, config } = this.#context;
    const changes = notes.mappingChanges(config.source.keyMapping);
    const ids = [...known.keys()];
    let tally = NO_ROWS;
    for await (const [rows, from] of rowsWithIds(outbox, ids)) {
      const some = ids.slice(from, from + rows.length);
      for (const [index, id] of some.entries()) {
        const [row, recorded] = [rows[index], known.get(id)];
        if (
          !row ||
          recorded?.pending !== false ||
          recordsOfId(id, recorded).some((one) => differs(one, row, changes))
        )
          throw new NoShortcut(CHANGED);
      }
      tally = addTallies(tally, await outbox.tally(some, this.#transaction));
      await onKnown('delivered', some);
    }
    return tally;
  }

  async #inBaseline(ids: ReadonlySet<string>, onKnown: OnKnown): Promise<RowTally> {
    const { outbox, lists, pipeline } = this.#context;
    if (ids.size > MAX_UNRECORDED) throw new NoShortcut('too many rows are recent');
    const found = new Set<string>();
    for (const { list } of ids.size === 0 ? [] : await loadBaseline(this.#context))
      for await (const page of idsOf(lists, pipeline, list))
        for (const id of page) if (ids.has(id)) found.add(id);
    await onKnown('preexisting', [...found]);
    return found.size === 0 ? NO_ROWS : outbox.tally([...found], this.#transaction);
  }
}

/** Whether so many of the checked rows look recent that a horizon is of no use. */
export function areMany(recent: number, checked: number): boolean {
  return recent > Math.max(MANY.rows, MANY.share * checked);
}

export function requireUnchanged(check: RowCheck): void {
  if (check.counts.gone > 0) throw new NoShortcut('a delivered row was deleted');
  if (check.reused.size > 0) throw new NoShortcut(CHANGED);
}
