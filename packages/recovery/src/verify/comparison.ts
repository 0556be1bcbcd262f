import {
  databaseOf,
  advise,
  compareIdentities,
  isReusableId,
  isUndeliverable,
  parseIdentity,
  strandline,
  type Boundaries,
  type HistoryEntry,
  type OffsetChange,
  type OutboxEvent,
  type Position,
} from '@strandline/core';
import { deadLetterPages, inLog, isLogPosition, repairOf, ROWS_PER_QUERY } from '@strandline/delivery';
import { Erasures } from '../history/erasures.js';
import { isVoid } from '../history/generations.js';
import { HistoryNotes, type Doubt } from '../history/notes.js';
import { Timeline } from '../history/timeline.js';
import { acceptRows, idsOf, sampleOf, type BaselineList } from '../repair/baseline.js';
import { StartPlan } from '../repair/start-plan.js';
import type { OnIds } from '../repair/unread-ids.js';
import { replacedAmong } from '../reuse/earlier-inserts.js';
import { hasReusedIds } from '../reuse/stops.js';
import { IdJoin, type Reason } from '../support/id-join.js';
import { searchRows } from '../support/search-rows.js';
import { distinct, openGaps, type OpenGap } from '../coverage/gaps.js';
import { verdictOf } from '../coverage/coverage.js';
import { applyBoundaries } from '../history/boundaries.js';
import { NAME_THE_ORDER, RowOrder } from '../coverage/row-order.js';
import { rowsWithIds } from '../history/recorded-rows.js';
import { findEarlyRow } from './before-gap.js';
import type { CheckProgress } from './check-progress.js';
import { loadBaseline, loadOffset, unavailable, type VerifyContext } from './context.js';
import { otherAddress } from './gap-remedy.js';
import { CHANGED_IDS, gapDoubts, risksOf, unsureRows, type Findings } from './findings.js';
import { NoShortcut, readSetting } from './horizon.js';
import { IdTypes } from './id-types.js';
import { LateRows } from './late-rows.js';
import { lostIdsDoubt } from './lost-ids.js';
import { recordOfLetter, waitingLetters } from './parked-keys.js';
import { RecentRows, requireUnchanged } from './recent-rows.js';
import { readAfter, readRemainingLog, type RemainingLog } from './remaining-log.js';
import { renamedTables, type Renamed } from './renamed-rows.js';
import type { MissingRow, VerifyOptions, VerifyReport } from './report.js';
import { RowCheck, wholeHistory } from './row-check.js';
import { deletedAhead, unfinishedRepair, unrepeatedIds } from './unfinished-repair.js';

const REPORTED_ROWS = 100;
/** Milliseconds between the log lines of a long comparison. */
const PROGRESS_INTERVAL = 5_000;

interface ComparisonOptions {
  readonly progress?: CheckProgress;
  /**
   * Set for the check of a new server's log, which accepts less evidence that a row is accounted for:
   *
   * - A dead letter does not account for its row. Unless the history has the event, the log must have it.
   * - A recorded id does not account for a row until their contents have been compared. Event 7 may have been
   *   delivered, and the log may omit a new row 7. That is spared only if all ids are UUIDs and no commit was lost.
   */
  readonly isStrict?: boolean;
}

export interface Compared {
  readonly report: VerifyReport;
  readonly log: RemainingLog;
  readonly gaps: readonly OpenGap[];
  /** The losses that a repair of the gaps cannot rule out. */
  readonly gapDoubts: readonly Doubt[];
  /** Why a new server's log may omit rows, although it has no gap and no row was found missing. */
  readonly serverDoubt: Doubt | null;
  /** Whether a missing row may be older than a recorded event of its key, or newer than an unread one. */
  readonly isLate: boolean;
  /** Whether the log has no gap, and an unsettled event in it is known to be older than a missing row of its key. */
  readonly hasOlderInLog: boolean;
  /** Whether the rows were compared with their records, and not only by their ids. */
  readonly hasCheckedRows: boolean;
  /** Why the missing rows of a key may be delivered out of order; null if their order is known. */
  readonly orderProblem: string | null;
}

export type Restarted = RemainingLog & { readonly resume: OffsetChange };

/** The result of reading the table and everything that accounts for its rows. */
interface Read extends Pick<Compared, 'log' | 'gaps'> {
  /** Whether there is a gap, after the saved offset or before it. */
  readonly hasGap: boolean;
  readonly isStrict: boolean;
  readonly baseline: readonly BaselineList[];
  readonly isBaselineUnsure: boolean;
  readonly isRetyped: boolean;
  readonly renamed: Renamed;
  readonly late: LateRows;
  readonly boundaries: Boundaries;
  readonly counts: Record<Reason, number>;
}

type Listed = Pick<VerifyReport, 'missing' | 'undeliverable' | 'missingRows'> & { readonly changed: number };

/**
 * One comparison of the outbox table with everything that accounts for a row: the history, the unread log, an
 * unfinished repair, the dead letters and the baseline. A row that none of them has is missing.
 *
 * For example, the table has the rows 1 to 6. The baseline has 1, the history has 2 and 3, and 6 waits in the log. The
 * rows 4 and 5 are missing.
 *
 * Usually only ids are compared. After a gap a new row may have taken a recorded id, so `RowCheck` also compares the
 * contents. `searchRows` explains why the result is exact while the pipeline runs.
 */
export class Comparison {
  readonly #context: VerifyContext;
  readonly #options: ComparisonOptions;
  #join = new IdJoin();
  #knownTypes = new IdTypes();
  #check: RowCheck | null = null;
  /** Null if all rows are compared. */
  #recentRows: RecentRows | null = null;
  /** By id, the events that are dead letters which an operator can still deliver. */
  readonly #unresolved = new Map<string, 'parked' | 'skipped'>();
  #erasures: Erasures | undefined;
  #hasReusableIds = false;
  #records = 0;
  #loggedAt = performance.now();

  constructor(context: VerifyContext, options: ComparisonOptions = {}) {
    this.#context = context;
    this.#options = options;
  }

  /** @param restarted the checked offset, and the start of a new log that replaces what follows it */
  async run(onMissing: VerifyOptions['onMissing'], restarted?: Restarted): Promise<Compared> {
    const read = (await this.#readRecent(restarted)) ?? (await this.#read(restarted));
    const orderProblem = await this.#checkOrder(read);
    const { report, ...judged } = await this.#judge(read, onMissing);
    const risk = `${orderProblem ?? ''} ${NAME_THE_ORDER} Otherwise a repair delivers them in the order of ${report.order}.`;
    const risks = orderProblem === null ? report.risks : [...report.risks, risk];
    return { ...judged, report: { ...report, risks }, orderProblem, hasCheckedRows: this.#check !== null };
  }

  /** Whether delivery is waiting for this comparison. Only then may it use the horizon. */
  get isUrgent(): boolean {
    return this.#context.isUrgent === true;
  }

  /** After `run`: whether the horizon was used, so that only the recent rows were compared. */
  get isBounded(): boolean {
    return this.#recentRows !== null;
  }

  /** A new comparison like this one, which uses no horizon. The tests compare the two. */
  whole(): Comparison {
    return new Comparison(
      { ...this.#context, isUrgent: false },
      { isStrict: this.#options.isStrict === true },
    );
  }

  /**
   * After `run`: the history's newest entries whose rows still exist. Empty unless a gap or lost commits have required
   * a `RowCheck`.
   */
  get recent(): readonly HistoryEntry[] {
    return this.#check?.recent ?? [];
  }

  /** The ids of all rows, in the order of a repair. */
  scan(): AsyncIterable<readonly string[]> {
    return this.#context.outbox.scan('insertion');
  }

  /** Compares only the rows that are recent for the stored horizon. Null if all rows must be read. */
  async #readRecent(restarted: Restarted | undefined): Promise<Read | null> {
    const setting = this.isUrgent ? await readSetting(this.#context) : null;
    if (setting === null || typeof setting === 'string' || setting.stored === null) return null;
    this.#recentRows = new RecentRows(setting.context, setting.stored);
    try {
      return await this.#read(restarted);
    } catch (error) {
      if (!(error instanceof NoShortcut)) throw error;
      this.#context.log.info({ reason: error.message }, 'the recent rows are not enough; comparing all rows');
      await this.#forget();
      return null;
    }
  }

  /**
   * The context for the passes over the missing rows. With a horizon, its history skips the ids that are already known
   * to be absent, because one look-up of random ids can take as long as a scan of the table.
   */
  get #afterRead(): VerifyContext {
    return { ...this.#context, history: this.#recentRows?.history ?? this.#context.history };
  }

  async #forget(): Promise<void> {
    await this.close();
    [this.#join, this.#knownTypes] = [new IdJoin(), new IdTypes()];
    this.#recentRows = null;
  }

  async #read(restarted: Restarted | undefined): Promise<Read> {
    const context = this.#context;
    const rowTypes = new IdTypes();
    // Fail early if there is no usable offset or baseline, to save a useless scan. Both are checked again below.
    await loadOffset(context);
    const earlier = await loadBaseline(context);
    const onIds: OnIds = (ids, state) => this.#join.addKnown(state, ids);
    const boundaries = await applyBoundaries(context.outbox, context.lists, context.pipeline);
    const { found, counts } = await searchRows(context, this.#join, {
      rows: this.#recentRows?.scan() ?? this.scan(),
      onRows: (ids) => {
        this.#count(ids.length, 'table');
        rowTypes.add(ids);
        this.#hasReusableIds ||= ids.some(isReusableId);
      },
      log: async () => {
        if (restarted !== undefined) await readAfter(context, restarted.resume, onIds);
        return restarted ?? readRemainingLog(context, onIds);
      },
      stored: (log) => this.#addStored(log, earlier),
    });
    // The rows that the horizon has left out all count as delivered, including those of the baseline. No caller of an
    // urgent comparison reports that count.
    counts.delivered += this.#recentRows?.older.rows ?? 0;
    this.#erasures = new Erasures(context.config, found.log.offset.identity);
    const formers =
      parseIdentity(found.log.offset.identity).outboxes === undefined
        ? []
        : this.#knownTypes.tablesMissingIn(rowTypes);
    const renamed = await renamedTables(context, this.#join, formers);
    return { ...found, counts, boundaries, renamed, isRetyped: rowTypes.replaces(this.#knownTypes) };
  }

  async #addStored(
    log: RemainingLog,
    earlier: readonly BaselineList[],
  ): Promise<Omit<Read, 'counts' | 'boundaries' | 'isRetyped' | 'renamed'>> {
    const context = this.#context;
    const { gap } = log;
    if (gap === null)
      for await (const ids of unfinishedRepair(context, log.offset))
        await this.#join.addKnown('pending', ids);
    const timeline = await this.#timeline(gap !== null);
    // The config's `outboxes` differs from the offset's. Only a start can find out whether the new entries name
    // existing tables.
    if (
      gap === null &&
      timeline !== null &&
      compareIdentities(log.offset.identity, timeline.state.identity, 'outboxes') !== 'same'
    )
      throw unavailable('outboxes has changed since it last ran', 'Start it with this config first.');
    const gaps = timeline === null ? [] : openGaps(timeline, earlier, log.offset.watermark, gap !== null);
    const hasGap = gap !== null || gaps.length > 0;
    // An id of the unread log that is also recorded has usually just been delivered. It is a new row's if the history has
    // nothing beyond the offset, and may be after a reuse.
    if (timeline !== null && (endsAt(timeline, log.offset.watermark) || hasReusedIds(timeline.notes)))
      this.#join.first = 'pending';
    const lost = gap && {
      offset: log.offset,
      waiting: new Set((await waitingLetters(context)).map(({ event }) => event.id)),
      unrepeated: await unrepeatedIds(context, log.offset),
    };
    // `verify` can come before the owner has checked a new server.
    const isStrict =
      this.#options.isStrict === true ||
      (!hasGap && timeline !== null && (await context.recovery.isUnproven(inLog(log.offset))));
    // During any repair, lost commits are assumed, because the span that shows them may expire before their repair has
    // ended.
    const mayHaveOldIds =
      isStrict &&
      (this.#hasReusableIds || timeline?.hasLostCommits === true || repairOf(log.offset.watermark) !== null);
    this.#check =
      timeline !== null && (hasGap || mayHaveOldIds) ? new RowCheck(context, timeline, gaps, lost) : null;
    if (this.#recentRows === null) await this.#addSettled();
    else await this.#addRecent(this.#recentRows, timeline, gaps, log.offset.watermark);
    if (!isStrict || !this.isUrgent)
      await this.#addDeadLetters(timeline !== null && hasReusedIds(timeline.notes), isStrict);
    if (gap?.kind === 'lost') await this.#check?.checkUnsettled();
    await this.#check?.checkOthers((await waitingLetters(context)).map(recordOfLetter));
    const hasOtherSample = (await this.#check?.checkOthers(earlier.flatMap(sampleOf))) === true;
    // The horizon counts the baseline's rows as checked without reading them, so it cannot list a changed one.
    if (this.#recentRows !== null && this.#check !== null) requireUnchanged(this.#check);
    const baseline = this.#recentRows === null ? await this.#addBaseline() : earlier;
    const isBaselineUnsure =
      hasGap &&
      (hasOtherSample ||
        (this.#hasReusableIds && mayListLostRows(timeline, baseline)) ||
        baseline.some(({ mayHaveUnread }) => mayHaveUnread));
    const late = new LateRows(this.#afterRead, gaps, gap !== null, timeline, log.offset.watermark);
    return { log, gaps, hasGap, isStrict, baseline, isBaselineUnsure, late };
  }

  async #checkOrder({ log, gaps, boundaries }: Read): Promise<string | null> {
    const [context, order] = [this.#afterRead, new RowOrder(boundaries)];
    const followHistory = log.gap !== null && gaps.every(({ isCovered }) => isCovered);
    await order.learn(context.outbox, this.recent);
    // A repair also takes from the table whether an unsettled row precedes the dead letters of its key. See `ParkedKeys`.
    const pending = new Set(await context.history.pendingIds(context.pipeline));
    let letters: ReadonlyMap<string | null, string> | undefined;
    for await (const rows of this.missing()) {
      await order.check(context.outbox, rows, followHistory ? context : undefined);
      for (const { id, key } of rows.filter((row) => pending.has(row.id))) {
        letters ??= new Map(
          (await waitingLetters(context)).toReversed().map(({ event }) => [event.key, event.id]),
        );
        const letter = letters.get(key);
        if (letter !== undefined && order.problem === null)
          await order.checkPair(context.outbox, [id, letter]);
      }
    }
    return order.problem;
  }

  #count(records: number, reading: 'table' | 'history'): void {
    this.#context.signal.throwIfAborted();
    this.#records += records;
    this.#context.onRead?.(this.#records);
    if (performance.now() - this.#loggedAt < PROGRESS_INTERVAL) return;
    this.#loggedAt = performance.now();
    const fields = { reading, rows: this.#join.rows, read: this.#records };
    this.#context.log.info(fields, 'still comparing the outbox with the history');
  }

  async #judge(
    {
      log,
      gaps,
      hasGap,
      isStrict,
      baseline,
      isBaselineUnsure,
      isRetyped,
      renamed,
      late,
      boundaries,
      counts,
    }: Read,
    onMissing: VerifyOptions['onMissing'],
  ): Promise<Omit<Compared, 'orderProblem' | 'hasCheckedRows'>> {
    const context = this.#context;
    const { outbox, lists, pipeline } = context;
    const { gap } = log;
    // After the id column has changed its type or a table its name, the old rows match no record, and are reported as
    // unknown instead of missing. With a gap, or beside another table's, they count as missing, because some of them really are.
    const isUnknown = (isRetyped || renamed === 'all') && !hasGap;
    const { changed, ...listed } = await this.#listMissing(isUnknown ? undefined : onMissing, late);
    const missing = isUnknown
      ? { missing: 0, undeliverable: 0, missingRows: [], unknown: listed.missing }
      : { ...listed, unknown: 0 };
    // The rows of a lost log or store precede the unread log, and the check of a new server plans no repair.
    const mayBypass = gap === null && context.isStoreLost !== true && this.#options.isStrict !== true;
    const found =
      mayBypass && missing.missing > 0 && counts.pending > 0
        ? await findEarlyRow(context, this.missing(), new RowOrder(boundaries))
        : null;
    // The rows of an earlier gap precede it too, so only an order that contradicts this is a risk.
    const early = hasGap && found?.isNewer !== true ? null : found;
    const notes = await HistoryNotes.read(lists, pipeline);
    const hidden = await outbox.hiddenTables();
    const rows = this.#join.rows + (this.#recentRows?.older.rows ?? 0);
    const isUnusable = gap?.kind === 'unusable';
    // Before the first event, only the counter can show that the rows of a gap were not deleted.
    const isBare = rows === counts.pending && !(hasGap && (await outbox.hasFirstRow()));
    const findings: Findings = {
      gap,
      isKept: log.kept !== undefined,
      gaps,
      // The baseline hides nothing if the history or the log has all of its rows.
      isBaselineUnsure: isBaselineUnsure && counts.preexisting + changed > 0,
      isRetyped,
      isRenamed: renamed !== 'none',
      abandonsStart:
        gap !== null && StartPlan.among(notes.all)?.hasEntriesAfter(log.offset.watermark) === true,
      hasRowsWithoutId: hasGap && (await outbox.hasRowsWithoutId()),
      hasMessages: hasGap && databaseOf(context.config.source)?.settings().hasMessages === true,
      changed,
      hasGoneBack: isUnusable && log.offset.behind === 'SQL store',
      lostIds: isUnusable ? await lostIdsDoubt(context, log.offset.saved) : null,
      savedFrom: isUnusable ? otherAddress(context.config, log.offset.saved) : null,
      hidden,
      check: this.#check,
      late: isUnknown ? null : late.example,
      early: early?.id ?? null,
      // Pruning keeps the rows of a gap, so it is no reason to suspect a loss. The exception is a SQL store that has
      // gone back in time, because pruning may have relied on records that are now lost.
      looksEmptied:
        log.offset.behind === 'SQL store' ||
        (context.config.prune === undefined && (isBare || notes.hasDeletedRows)),
    };
    const isWhole = log.kept?.isComplete === true && gaps.length === 0 && listed.missing === 0;
    const ofGaps = isWhole ? [] : gapDoubts(findings);
    const isAccepted = gap === null && gaps.every((open) => open.isAccepted);
    const unsure = isStrict && !hasGap ? (this.#check?.unsure ?? null) : null;
    const serverDoubt = unsure === null ? null : unsureRows(unsure);
    const ahead = gap === null && !this.isUrgent ? await deletedAhead(context, log.offset) : null;
    const doubts = distinct([
      ...notes.openDoubts,
      ...(ahead === null ? [] : [ahead]),
      ...(serverDoubt === null ? [] : [serverDoubt]),
      ...(isAccepted ? [] : ofGaps),
      ...(missing.unknown > 0 ? [CHANGED_IDS] : []),
      ...(hidden === null ? [] : [{ code: 'hidden-tables', problem: hidden } as const]),
    ]);
    const report = {
      verdict: verdictOf(missing.missing > 0 || gap !== null, doubts),
      doubts,
      table: outbox.table,
      // Unmatched rows that were settled or deleted while the comparison ran are not counted.
      rows: Object.values(counts).reduce((sum, count) => sum + count, listed.missing),
      ...counts,
      ...(await this.#countUnresolved()),
      preexistingAt:
        baseline
          .map(({ takenAt }) => takenAt ?? '')
          .toSorted()
          .at(-1) ?? '',
      ...missing,
      ...(changed > 0 && { changed }),
      order: outbox.order,
      gap,
      risks: risksOf(findings, missing.missing),
    };
    const [isLate, hasOlderInLog] = [
      findings.late !== null || early !== null,
      !hasGap && early?.isNewer === true,
    ];
    return { report, log, gaps, gapDoubts: ofGaps, isLate, hasOlderInLog, serverDoubt };
  }

  /** After `run`: the missing rows as they are now, in the order of the scan. */
  async *missing(): AsyncGenerator<readonly MissingRow[]> {
    for await (const events of this.missingEvents())
      yield events.map((event) => ({
        ...missingRowOf(event, this.#context.config),
        ...(this.isChanged(event.id) && { changed: true }),
      }));
  }

  /** After `run`: false if the row with this id has fitted all of its records, or was accepted. It may have been updated since. */
  readonly mayBeReused = (id: string): boolean => this.#check?.reused.has(id) ?? true;

  /** After `run`: whether the rows were compared with their records, and none has differed. */
  get hasNoReuse(): boolean {
    return this.#check?.reused.size === 0;
  }

  /** After `run`: whether a row that fits its record may be a new one all the same. */
  get suspectsReuse(): boolean {
    return this.#check !== null && (this.#check.changed.size > 0 || this.#check.unsure !== null);
  }

  /** After `run`: whether the row with this id differs from every record of the id. */
  isChanged(id: string): boolean {
    return this.#check?.changed.has(id) === true;
  }

  /** Like `missing`, but yields the rows as events, with their content. */
  async *missingEvents(): AsyncGenerator<readonly OutboxEvent[]> {
    const { outbox, history, pipeline } = this.#afterRead;
    for await (const candidates of this.#join.unmatched(ROWS_PER_QUERY)) {
      // The history is not read in one snapshot: an entry can have expired or settled between two of its pages.
      const recorded = await history.lookUp(pipeline, candidates);
      const isMissing = (id: string): boolean =>
        recorded.get(id)?.pending !== false || this.#check?.isRefuted(id, recorded.get(id)) === true;
      const ids = [...new Set(candidates)].filter(isMissing);
      for await (const [events, from] of rowsWithIds(outbox, ids)) {
        // A row that was missing at the scan, and has been deleted since.
        const gone = ids.filter(
          (id, at) => events[at - from] === null && recorded.get(id)?.pending !== false,
        );
        if (this.#check !== null)
          this.#check.counts.deleted += ((await this.#erasures?.unexplained(gone)) ?? gone).length;
        const rows = events.filter((event) => event !== null);
        yield (await this.#erasures?.without(rows)) ?? rows;
      }
    }
  }

  /**
   * After `run`: adds the rows that were counted as unknown to the baseline, so that later comparisons do not judge
   * them.
   */
  acceptUnknown(): Promise<void> {
    return acceptRows(this.#context.lists, this.#context.pipeline, this.#join.unmatched(20 * ROWS_PER_QUERY));
  }

  async close(): Promise<void> {
    await Promise.all([this.#join.close(), this.#recentRows?.close()]);
  }

  /** Null if the gap keeps the source from describing its log, as a missing publication does. */
  async #timeline(hasGap: boolean): Promise<Timeline | null> {
    const { config, source, recovery, pipeline, signal, log } = this.#context;
    const opening = { pipeline, signal, log };
    try {
      return await Timeline.read({ ...config, opening }, await source.inspect(opening));
    } catch (error) {
      if (hasGap && recovery.gapOf(error) !== null) return null;
      throw error;
    }
  }

  readonly #onRecorded = (ids: readonly string[]): void => {
    this.#knownTypes.add(ids);
    this.#count(ids.length, 'history');
  };

  async #addSettled(): Promise<void> {
    const { history, pipeline } = this.#context;
    const checked = this.#check?.settledIds(this.#onRecorded, this.#options.progress);
    for await (const ids of checked ?? history.settledIds(pipeline)) {
      if (checked === undefined) this.#onRecorded(ids);
      await this.#join.addKnown('delivered', ids);
    }
  }

  #addRecent(
    rows: RecentRows,
    timeline: Timeline | null,
    gaps: readonly OpenGap[],
    watermark: Position,
  ): Promise<void> {
    if (timeline === null) throw new NoShortcut('the log cannot be inspected');
    return rows.account({
      timeline,
      watermark,
      gaps,
      check: this.#check ?? new RowCheck(this.#context, timeline, gaps, null),
      history: wholeHistory(timeline),
      onKnown: (reason, ids) => this.#join.addKnown(reason, ids),
      onRecorded: this.#onRecorded,
    });
  }

  /** @param isStrict a dead letter accounts for no row, and is only counted */
  async #addDeadLetters(mayBeReplaced: boolean, isStrict: boolean): Promise<void> {
    const { deadLetters, pipeline, signal } = this.#context;
    const check = this.#check;
    for await (const page of deadLetterPages(deadLetters, pipeline, signal)) {
      const events = page.map(({ event }) => event);
      const replaced = new Set(mayBeReplaced ? await replacedAmong(this.#context, events) : []);
      const letters = page.filter(({ event }) => !replaced.has(event));
      // Only an operator reads these counts, so delivery does not wait for them.
      for (const { event, state } of this.isUrgent ? [] : letters)
        if (state === 'waiting' || state === 'skipped')
          this.#unresolved.set(event.id, state === 'waiting' ? 'parked' : state);
      if (isStrict) continue;
      await this.#join.addKnown(
        'deadLetters',
        (await check?.deadLetterIds(letters)) ?? letters.map(({ event }) => event.id),
      );
    }
  }

  /** A dead letter counts only if its row is among the compared ones. It may be newer, or its row may be deleted. */
  async #countUnresolved(): Promise<Pick<VerifyReport, 'parked' | 'skipped'>> {
    const counts: { parked?: number; skipped?: number } = {};
    if (this.#unresolved.size > 0)
      for await (const id of this.#join.matchedAmong(this.#unresolved)) {
        const state = this.#unresolved.get(id) ?? 'parked';
        counts[state] = (counts[state] ?? 0) + 1;
      }
    return counts;
  }

  async #addBaseline(): Promise<readonly BaselineList[]> {
    const { lists, history, pipeline } = this.#context;
    // An event that was read and never settled must be delivered, even if the baseline lists its row.
    const unsettled = new Set(await history.pendingIds(pipeline));
    const baseline = await loadBaseline(this.#context);
    for (const { list } of baseline) {
      for await (const ids of idsOf(lists, pipeline, list)) {
        this.#knownTypes.add(ids);
        await this.#join.addKnown(
          'preexisting',
          ids.filter((id) => !unsettled.has(id) && !this.isChanged(id)),
        );
      }
    }
    const names = (all: readonly BaselineList[]): string =>
      all
        .map(({ list }) => list)
        .sort()
        .join();
    if (names(await loadBaseline(this.#context)) !== names(baseline))
      throw unavailable(
        'it has just recorded the existing rows again',
        advise`Run ${strandline('verify')} again.`,
      );
    return baseline;
  }

  async #listMissing(onMissing: VerifyOptions['onMissing'], late: LateRows): Promise<Listed> {
    const found = {
      missing: 0,
      undeliverable: 0,
      missingRows: [] as MissingRow[],
      changed: 0,
    };
    for await (const rows of this.missing()) {
      found.missing += rows.length;
      found.undeliverable += rows.filter(({ undeliverable }) => undeliverable !== null).length;
      found.missingRows.push(...rows.slice(0, REPORTED_ROWS - found.missingRows.length));
      found.changed += rows.filter(({ changed }) => changed).length;
      await late.check(rows, this.#check);
      if (rows.length > 0) await onMissing?.(rows);
    }
    return found;
  }
}

/** Whether a failover has lost commits from before a baseline, so that new rows may have ids that it lists. */
function mayListLostRows(timeline: Timeline | null, baseline: readonly BaselineList[]): boolean {
  const lost = timeline?.spans.filter((span) => isVoid(span, timeline.spans)) ?? [];
  return baseline.some(({ takenAt }) => lost.some(({ since }) => (since ?? '') <= (takenAt ?? '')));
}

function endsAt({ steps, compare }: Timeline, watermark: Position): boolean {
  const last = steps.at(-1);
  return last?.generation === 0 && isLogPosition(watermark) && compare(last.end, watermark) <= 0;
}

/** A row that the pipeline would park is missing like any other: a repair stores it as a dead letter. */
export function missingRowOf(event: OutboxEvent, { onUndeliverable }: VerifyContext['config']): MissingRow {
  const { id, key, type } = event;
  if (isUndeliverable(event) && onUndeliverable === 'stop')
    return { id, key: null, type, undeliverable: event.undeliverable('').code };
  // An unordered row's key is made from its position, which it has only in a repair.
  return { id, key: key === `unordered:${event.position}` ? null : key, type, undeliverable: null };
}
