import { addTallies, NO_ROWS, type Position, type RowTally } from '@strandline/core';
import { isLogPosition, loadProgress, ROWS_PER_QUERY } from '@strandline/delivery';
import { openGaps } from '../coverage/gaps.js';
import { Erasures } from '../history/erasures.js';
import { rowsWithIds } from '../history/recorded-rows.js';
import { Timeline } from '../history/timeline.js';
import type { Horizon, Undelivered } from '../ledger/records.js';
import { idsOf } from '../repair/baseline.js';
import { IdJoin } from '../support/id-join.js';
import { loadBaseline, loadOffset } from './context.js';
import { NoShortcut, type HorizonContext, type Setting } from './horizon.js';
import { IdTypes } from './id-types.js';
import { areMany, RecentRows, requireUnchanged } from './recent-rows.js';
import { RowCheck, wholeHistory, type HistoryPart } from './row-check.js';
import { confirmUndelivered } from './undelivered-rows.js';

/** The new horizon is not possible yet, and the stored one is as good as before. */
export class NotYet extends NoShortcut {}

/** The check has come before the checkpoint. Nothing is wrong, and the next one will pass. */
export class TooEarly extends NotYet {}

export class RowsUndelivered extends NotYet {
  constructor(readonly undelivered: Undelivered) {
    super('the outbox has rows that were not delivered');
  }
}

/** The tally of all rows in the table, and whether the baseline has an id whose row is gone. */
type Found = Pick<Horizon, 'lacksOlderRows'> & { readonly all: RowTally };

/**
 * Computes a new horizon beside a running session. `horizon.ts` explains what a horizon is for.
 *
 * Suppose that the table has the rows 1 to 1,002, and the checkpoint is at event 1,000. The rows 1 to 1,000 are
 * compared with the history, and their tally is stored with the horizon. The other two stay unchecked, so they must be
 * recent, or a later scan would not list them. `run` throws `NoShortcut` unless each row up to the checkpoint is
 * delivered or older than the history, and no recorded row is gone or has changed.
 *
 * The horizon's transaction id, `setting.present`, was read before any row, so a row that is updated during the check
 * becomes recent. The caller first waits until the checkpoint has passed the transactions below that id. Without the
 * wait the check could fail, but could not give a wrong result.
 */
export class HorizonAdvance {
  /** Milliseconds of the server's passes over whole tables. */
  scanTime = 0;
  readonly #setting: Setting;
  readonly #end: Position;
  readonly #join = new IdJoin();

  /**
   * @param setting without a stored horizon, all rows are compared
   * @param end the end of the log just after the present horizon was read
   */
  constructor(setting: Setting, end: Position) {
    [this.#setting, this.#end] = [setting, end];
  }

  async run(): Promise<Horizon> {
    try {
      return await this.#run();
    } finally {
      await this.#join.close();
    }
  }

  async #run(): Promise<Horizon> {
    const { context, present, subject, stored } = this.#setting;
    const { config, source, outbox, pipeline, signal, log } = context;
    const opening = { pipeline, signal, log };
    const settled = await settledUpTo(context);
    const timeline = await Timeline.read({ ...config, opening }, await source.inspect(opening));
    // The check stops at `end`. Rows that committed after it would look recent anyway, so checking them would save
    // nothing.
    const watermark = timeline.compare(settled, this.#end) < 0 ? settled : this.#end;
    if (openGaps(timeline, await loadBaseline(context), settled, false).length > 0)
      throw new NotYet('an earlier gap is not repaired');
    const check = new RowCheck(context, timeline, [], null);
    const history = upTo(timeline, watermark);
    const { all, lacksOlderRows } =
      stored === null
        ? await this.#compareAll(check, history)
        : await this.#compareRecent(stored, { timeline, watermark, gaps: [], check, history });
    // A deleted or changed row rules out a horizon, but must not hide the rows that were never delivered.
    const later = await this.#laterRows(new Erasures(config, timeline.state.identity)).catch(
      (error: unknown) => {
        if (error instanceof TooEarly) requireUnchanged(check);
        throw error;
      },
    );
    requireUnchanged(check);
    const checked = addTallies(all, later, -1);
    // A horizon is useless if many of its checked rows look recent. Counting those takes another scan, which is needed
    // only if this check has listed many rows, because no others can look recent.
    if (
      areMany(this.#join.rows, checked.rows) &&
      areMany(checked.rows - (await this.#olderRows()), checked.rows)
    )
      throw new NotYet('a transaction has stayed open while many rows were written');
    return {
      transaction: String(present),
      rows: checked.rows,
      sum: String(checked.sum),
      watermark,
      span: timeline.nextSpan - 1,
      logEnd: { identity: timeline.state.identity, watermark: await outbox.logEnd() },
      subject,
      hasEvents: check.counts.kept > 0,
      lacksOlderRows,
      newest: (await newestOf(context, check)) ?? stored?.newest ?? null,
    };
  }

  async #compareRecent(
    stored: Horizon,
    accounting: Omit<Parameters<RecentRows['account']>[0], 'onKnown'>,
  ): Promise<Found> {
    const rows = new RecentRows(this.#setting.context, stored);
    try {
      for await (const ids of this.#timed(rows.scan(), (page) => page)) await this.#join.addRows(ids);
      await rows.account({ ...accounting, onKnown: (reason, ids) => this.#join.addKnown(reason, ids) });
      return { all: addTallies(rows.older, rows.recent), lacksOlderRows: stored.lacksOlderRows };
    } finally {
      await rows.close();
    }
  }

  async #compareAll(check: RowCheck, part: HistoryPart): Promise<Found> {
    const { context } = this.#setting;
    const { outbox, history, lists, pipeline } = context;
    const [rowTypes, knownTypes] = [new IdTypes(), new IdTypes()];
    let [all, lacksOlderRows] = [NO_ROWS, false];
    for await (const { ids, recent } of this.#timed(outbox.scanSince(null), (page) => page.ids)) {
      all = addTallies(all, recent);
      rowTypes.add(ids);
      await this.#join.addRows(ids);
    }
    for await (const ids of check.settledIds(knownTypes.add.bind(knownTypes), undefined, part))
      await this.#join.addKnown('delivered', ids);
    const unsettled = new Set(await history.pendingIds(pipeline));
    for (const { list } of await loadBaseline(context))
      for await (const ids of idsOf(lists, pipeline, list)) {
        knownTypes.add(ids);
        lacksOlderRows ||= (await outbox.existing(ids)).length < ids.length;
        await this.#join.addKnown(
          'preexisting',
          ids.filter((id) => !unsettled.has(id)),
        );
      }
    if (rowTypes.replaces(knownTypes)) throw new NoShortcut('the type of the id column has changed');
    return { all, lacksOlderRows };
  }

  async *#timed<Page>(
    pages: AsyncIterable<Page>,
    idsIn: (page: Page) => readonly string[],
  ): AsyncGenerator<Page> {
    let began = performance.now();
    for await (const page of pages) {
      if (idsIn(page).length === 0) this.scanTime += performance.now() - began;
      yield page;
      began = performance.now();
    }
  }

  /** How many rows a scan with the new horizon would leave out. */
  async #olderRows(): Promise<number> {
    const { context, present } = this.#setting;
    let rows = 0;
    for await (const { older } of this.#timed(context.outbox.scanSince(present), ({ ids }) => ids))
      rows += older.rows;
    return rows;
  }

  /**
   * The tally of the rows that follow the checkpoint, and so stay unchecked. Throws `NotYet` unless they are recent,
   * because a later scan must list them. An erased row that is not recent counts as checked instead.
   */
  async #laterRows(erasures: Erasures): Promise<RowTally> {
    const { context, present } = this.#setting;
    await this.#join.join(context.signal);
    let tally = NO_ROWS;
    for await (const ids of this.#join.unmatched(ROWS_PER_QUERY)) {
      const recent = await context.outbox.tally(ids, present);
      tally = addTallies(tally, recent);
      if (recent.rows === ids.length) continue;
      const owed = new Set(ids);
      for await (const [rows] of rowsWithIds(context.outbox, ids))
        for (const { id } of await erasures.among(rows.filter((row) => row !== null))) owed.delete(id);
      if (owed.size === 0 || (await context.outbox.tally([...owed], present)).rows === owed.size) continue;
      const found = await confirmUndelivered(this.#setting, () => this.#join.unmatched(ROWS_PER_QUERY));
      throw found === null
        ? new TooEarly('some rows had not settled at the last check')
        : new RowsUndelivered(found);
    }
    return tally;
  }
}

/**
 * The checkpoint's watermark. The offset can be newer, but after a failover the pipeline may have to resume from the
 * checkpoint.
 */
async function settledUpTo(context: HorizonContext): Promise<Position> {
  await loadOffset(context);
  const watermark = (await loadProgress(context.config)).owner?.checkpoint?.watermark;
  if (watermark === undefined || !isLogPosition(watermark)) throw new NotYet('a repair is unfinished');
  return watermark;
}

function upTo(timeline: Timeline, watermark: Position): HistoryPart {
  const isLater = (position: Position): boolean => timeline.compare(position, watermark) > 0;
  const stretches = wholeHistory(timeline).stretches.flatMap((stretch) => {
    const { generation, start, end } = stretch.step;
    if (generation < 0 || !isLater(end)) return stretch;
    return isLater(start) ? [] : { ...stretch, through: watermark };
  });
  return { stretches, hasExpiredIds: true };
}

async function newestOf({ history, pipeline }: HorizonContext, check: RowCheck): Promise<Horizon['newest']> {
  const entry = check.beforeRecent;
  if (entry === undefined) return null;
  const { entries = [] } =
    (await history.lookUp(pipeline, [entry.id], { entries: true })).get(entry.id) ?? {};
  const span = entries.find(({ position }) => position === entry.position)?.span;
  return span === undefined ? null : { span, after: entry.position };
}
