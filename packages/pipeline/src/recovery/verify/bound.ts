import type { ColumnValue, HistoryEntry, OrderedRows, RecordedId } from '@strandline/core';
import { isDiscarded } from '../../delivery/history/generations.js';
import type { Stretch } from '../../delivery/history/stretches.js';
import type { Timeline } from '../../delivery/history/timeline.js';
import { inLog } from '../../support/position.js';
import type { OpenGap } from '../coverage/gaps.js';
import { hasSameRows, markAmong, type TableMark } from '../repair/table-mark.js';
import type { VerifyContext } from './context.js';
import type { RemainingLog } from './remaining-log.js';

/** Milliseconds by which the server's clock may have fallen behind since the mark. The marker leaves that margin. */
const CLOCK_MARGIN = 1_000;
/** Microseconds by which a row's time may precede that of a row that committed earlier. */
const MAX_DISORDER = 60_000_000n;
/** The same for its own commit. A local time west of Greenwich is behind by more, and goes back when summer time ends. */
const MAX_AGE = 3_000_000_000n;

/** The comparison has to begin again, and read everything. The message says why. */
export class Unbounded extends Error {}

/**
 * The limits of a comparison that relies on the table mark: it reads the rows above the mark, and the end of the history. Each
 * method throws `Unbounded` at anything that the mark does not account for.
 */
export class Bound {
  readonly mark: TableMark;
  readonly above: ReadonlyMap<string, ColumnValue>;
  /** Set by `locate`: the part of the history that has every recorded row above the mark. */
  stretches: readonly Stretch[] = [];
  readonly #context: VerifyContext;
  #compare: Timeline['compare'] = () => 0;

  static async read(context: VerifyContext): Promise<Bound> {
    const { lists, outbox, pipeline } = context;
    const mark = markAmong(await lists.notes(pipeline));
    const askedAt = Date.now();
    const frontier = mark === null || mark.tables.length === 0 ? undefined : await outbox.frontier?.();
    if (mark === null || frontier === undefined) throw new Unbounded('there is no table mark');
    for (const { table, column, kind } of mark.tables) {
      const now = frontier.tables.find((one) => one.table === table);
      if (now !== undefined && ('reason' in now || now.top?.column !== column))
        throw new Unbounded(`${table} has changed since the table mark`);
      if (kind === 'time' && Number(frontier.clock / 1_000n) - askedAt < mark.clockAhead - CLOCK_MARGIN)
        throw new Unbounded("the server's clock has gone back since the table mark");
    }
    if (!(await hasSameRows(outbox, mark.tables)))
      throw new Unbounded('the row at the table mark is gone or has changed');
    return new Bound(context, mark);
  }

  private constructor(context: VerifyContext, mark: TableMark) {
    this.#context = context;
    this.mark = mark;
    this.above = new Map(mark.tables.map((one) => [one.table, one]));
  }

  /**
   * Finds the mark in the history. It reaches a segment further back than it has to, so that enough delivered rows show whether
   * the outbox deletes its rows, and which column follows their order.
   */
  async locate(
    timeline: Timeline | null,
    { offset, gap }: RemainingLog,
    gaps: readonly OpenGap[],
  ): Promise<void> {
    const { after, span, through } = this.mark;
    const isPassed =
      timeline !== null &&
      through.identity['outboxes'] === timeline.state.identity['outboxes'] &&
      !(await isDiscarded(this.#context.source, this.#context, through)) &&
      timeline.compare(through.watermark, inLog(offset).watermark) <= 0;
    if (!isPassed) throw new Unbounded('the offset or the log has gone back behind the table mark');
    // A repair notes every open gap as repaired.
    if (gap !== null && gaps.some((open) => !open.isCovered || open.span <= span))
      throw new Unbounded('an earlier gap is open');
    const { compare } = timeline;
    const stretches: Stretch[] = [];
    let hasEnough = false;
    for (const step of timeline.steps.filter(({ generation }) => generation === 0).toReversed()) {
      const whole = { step, after: step.isTable ? step.span.after : step.start, through: step.end };
      if (step.span.id > span) stretches.unshift(whole);
      if (step.span.id > span || step.isTable || hasEnough) continue;
      const segment = await timeline.segmentBefore(
        step.span,
        compare(after, step.end) < 0 ? after : step.end,
      );
      hasEnough = segment !== undefined && compare(segment.after, step.start) >= 0;
      stretches.unshift(hasEnough && segment ? { ...whole, after: segment.after } : whole);
    }
    this.stretches = stretches;
    this.#compare = compare;
  }

  /** For a row above the mark that no entry has matched. If it was recorded earlier, its value was updated or its id reused. */
  checkUnmatched(id: string, recorded: RecordedId | undefined): void {
    const isRead = recorded?.entries?.some(({ span, position }) =>
      this.stretches.some(
        ({ step, after }) => step?.span.id === span && (step.isTable || this.#compare(position, after) > 0),
      ),
    );
    if (recorded !== undefined && isRead !== true)
      throw new Unbounded(`row ${id} was recorded before the table mark`);
  }

  /**
   * Looks for values that were not taken in their transaction. The marker has not seen the last events before the gap, nor those
   * before its first mark.
   *
   * @param entries the newest ones of the log, in commit order
   */
  checkValues(entries: readonly HistoryEntry[], tables: readonly OrderedRows[]): void {
    for (const { table, rows } of tables) {
      const marked = this.above.get(table);
      if (marked === undefined) continue;
      let highest = 0n;
      for (const { id, position, transaction } of entries) {
        const value = rows.get(id)?.[marked.column];
        if (value === undefined) continue;
        const committed = BigInt(Date.parse(transaction.commitTime)) * 1_000n;
        const isStale =
          marked.kind === 'time' && (value < highest - MAX_DISORDER || value < committed - MAX_AGE);
        if (isStale || (value <= marked.value && this.#isAfterMark(position)))
          throw new Unbounded(`row ${id} has arrived with an old value in ${marked.column}`);
        if (value > highest) highest = value;
      }
    }
  }

  #isAfterMark(position: string): boolean {
    return this.#compare(position, this.mark.through.watermark) > 0;
  }
}
