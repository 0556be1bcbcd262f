import {
  advise,
  databaseOf,
  gapWaysOf,
  makePasteable,
  movedOrCopied,
  strandline,
  StrandlineError,
  type LogDoubt,
} from '@strandline/core';
import { pause } from '@strandline/core/timing';
import {
  inOperation,
  PipelineError,
  problemOf,
  SILENT_LOG,
  Tasks,
  type OperationsContext,
  type PipelineConfig,
  type Standing,
} from '@strandline/delivery';
import {
  acceptChanged,
  acceptLostStore,
  acceptReformatted,
  answerReuses,
  asGap,
  CHANGED_IDS,
  Comparison,
  distinct,
  noteLeftIds,
  findOnlyInLog,
  hasEventsBeforeGap,
  HistoryNotes,
  LogDoubts,
  isStoreLost,
  noteRepairOfStore,
  OnGap,
  openContext,
  openReuses,
  planEmptyRepair,
  planRepair,
  refuteLog,
  REPEATS_TABLE,
  setRemedy,
  verdictOf,
  verifyLostStore,
  withRepairLock,
  type Doubt,
  type OpenGap,
  type PlannedRepair,
  type PlanRequest,
  type RepairOptions,
  type RepairReport,
  type VerifyContext,
  type VerifyOptions,
  type VerifyReport,
} from '@strandline/recovery';
import { deliverLog, deliverRepair, deliverUpToGap, type Delivery } from './deliver-repair.js';
import { activeReports, mustNotRun, type IsHarmless } from './offsets.js';
import { findStartRefusal, isRefusedLogin } from './start-refusal.js';
import {
  asDoubt,
  findStartDoubts,
  remainingLogDoubts,
  uncomparedReport,
  withLogDoubts,
} from './verify-doubts.js';
import { withAdvice, withPasteable, withRepairAdvice, withReuses } from './verify-advice.js';

/** Milliseconds. */
const REPORTS_EXPIRE_WITHIN = 15_000;
const POLL = 250;

const DECLARE_MOVE = advise`run ${strandline('verify', '--repair', '--failover')}, which records the move without a comparison.`;
const MOVE_RISK = 'The repair moves the pipeline here, and stops it there.';
const LOG_FIRST =
  'It first delivers the log up to the gap, which has events whose rows are gone. If the table has older rows of their keys, those follow them.';

type Approval = Pick<Parameters<PlanRequest['approve']>[0], 'report' | 'orderProblem' | 'hasOlderInLog'>;

/** Ends the planning of a repair, which begins again when the events before its gap are delivered. */
class EventsBeforeGap extends Error {}
/** The same for a log without a gap, whose events are older than missing rows of their keys. */
class OlderEvents extends Error {}

/** `verify` and `repair`. Both end when the pipeline stops. */
export class VerifyOperations {
  readonly #context: OperationsContext;
  readonly #config: PipelineConfig;
  readonly #tasks = new Tasks();

  constructor(context: OperationsContext, config: PipelineConfig) {
    this.#context = context;
    this.#config = { ...config, offsets: context.offsets };
  }

  async verify({ acceptReused, ...options }: VerifyOptions): Promise<VerifyReport> {
    if (acceptReused === undefined) return this.#verify(options, false);
    await this.#context.identity.check();
    const { accepted, isAnswered } = await answerReuses(this.#config, acceptReused);
    const report = await this.#verify(options, isAnswered);
    return accepted.length === 0
      ? report
      : { ...report, accepted: [...accepted, ...(report.accepted ?? [])] };
  }

  /** @param isAnswered a stop has got its answer. A pipeline can stop where no comparison is possible, as in its start snapshot. */
  async #verify(options: VerifyOptions, isAnswered: boolean): Promise<VerifyReport> {
    const signal = this.#signalOf(options.signal);
    const doubts = new LogDoubts(this.#config);
    const accept = options.accept === true;
    if (accept) await findStartDoubts(this.#config, doubts, { signal, log: SILENT_LOG });
    const compared = await this.#compare(options, doubts).catch(async (error: unknown) => {
      const accepted = accept ? doubts.found : [];
      if ((accepted.length === 0 && !isAnswered) || !(error instanceof StrandlineError) || error.transient)
        throw error;
      if (accept) await this.#accept(doubts, await doubts.load(), true);
      return uncomparedReport(problemOf(error), accepted);
    });
    if (compared.uncompared !== undefined) return compared;
    const open = await remainingLogDoubts(doubts, compared, compared.missing > 0);
    if (accept) await this.#accept(doubts, open);
    const known = withLogDoubts(compared, open.map(asDoubt), accept);
    const report = withDoubt(known, (await this.#config.environment?.look())?.doubt ?? null);
    const advised = withAdvice(report, await refusalAt(report, this.#config, signal), this.#context.name);
    return withReuses(advised, await openReuses(this.#config), this.#context.name);
  }

  async #accept(doubts: LogDoubts, open: readonly LogDoubt[], isLasting = false): Promise<void> {
    if (open.length > 0) await this.#context.identity.check();
    for (const doubt of open) await doubts.accept(doubt, isLasting);
  }

  #compare(
    { onMissing, accept = false, signal, ...options }: VerifyOptions,
    logDoubts: LogDoubts,
  ): Promise<VerifyReport> {
    return this.#with('read', signal, logDoubts, async (context) => {
      const lost = await verifyLostStore(context);
      if (lost !== null) {
        if (!accept) return lost;
        await this.#context.identity.check();
        await acceptLostStore(context);
        return { ...lost, doubts: [], verdict: 'complete' };
      }
      if (options.acceptChanged !== undefined) {
        // It precedes a repair, so it must work wherever that does.
        await this.#context.identity.checkEnvironment('repair');
        await acceptChanged(context, options.acceptChanged);
      }
      if (options.acceptReformatted === true) await this.#context.identity.check();
      const reformatted = options.acceptReformatted === true && {
        reformatted: await acceptReformatted(context),
      };
      const comparison = new Comparison(context);
      try {
        const { report: found, gaps } = await comparison.run(onMissing);
        const report = { ...found, ...reformatted };
        if (!accept || report.doubts.length === 0 || report.gap !== null) return report;
        await this.#context.identity.check();
        if (report.unknown > 0) await comparison.acceptUnknown();
        await remainingDoubts(context, true, gaps);
        const doubts = report.doubts.filter(({ code }) => code === 'hidden-tables');
        return { ...report, doubts, verdict: verdictOf(report.missing > 0, doubts) };
      } finally {
        await comparison.close();
      }
    });
  }

  async repair({ failover = false, ...options }: RepairOptions): Promise<RepairReport> {
    const report = await (failover ? this.#failOver(options) : this.#repair(options));
    const { name } = this.#context;
    return withReuses(withRepairAdvice(report, name), await openReuses(this.#config), name);
  }

  /** A supervisor may restart a refused process, which takes over as soon as the failover is declared, and makes the repair itself. */
  async #failOver(options: RepairOptions): Promise<RepairReport> {
    const { name: pipeline, source, offsets, log } = this.#context;
    const request = { pipeline, signal: this.#signalOf(options.signal), log };
    const { environment } = this.#config;
    // No failover leads to another database, so the repair confirms that move after its comparison, if it can make one.
    if ((await environment?.look())?.doubt?.kind === 'moved') {
      const report = await this.#repair(options).catch((error: unknown) => {
        if (error instanceof StrandlineError && error.code === 'VERIFY_UNAVAILABLE') return null;
        throw error;
      });
      if (report !== null) return report;
    }
    if ((await environment?.move()) === true)
      log.warn({}, 'Declared a failover. The former owner is fenced.');
    const former = await activeReports(offsets, pipeline);
    // The reports of the former owner were replicated to this server, and have yet to expire.
    for (let waited = 0; waited < REPORTS_EXPIRE_WITHIN; waited += POLL) {
      if ((await activeReports(offsets, pipeline)).length === 0) break;
      if ((await source.inspect(request)).isOwned === true) {
        const found = await this.verify(options);
        return {
          verdict: found.verdict,
          doubts: found.doubts,
          found,
          rows: 0,
          settled: 0,
          state: 'completed',
        };
      }
      await pause(POLL, request.signal);
    }
    // A process that has not taken this server's lock by now waits for the former server, and learns of the fence when that returns.
    return this.#repair(options, ({ id }) => former.some((one) => one.id === id), noteLeftIds);
  }

  #repair(
    options: RepairOptions,
    isFenced: IsHarmless = () => false,
    prepare?: (context: VerifyContext) => Promise<void>,
  ): Promise<RepairReport> {
    const logDoubts = new LogDoubts(this.#config);
    return this.#with('repair', options.signal, logDoubts, async (context) => {
      // A repair accepts a source that has moved, even under other names, because the history identifies the offset's
      // pipeline.
      await this.#context.identity.checkReplacement(true);
      const isLost = await isStoreLost(context.config);
      if (isLost) await context.deadLetters.migrate?.({ apply: true });
      else await prepare?.(context);
      const first = await this.#repairOnce({ ...context, isStoreLost: isLost }, options, isFenced);
      const { found } = first;
      let { rows, settled, state } = first;
      if (first.continued && state === 'completed' && found.verdict !== 'complete') {
        // These rows went missing after the unfinished repair was planned.
        const second = await this.#repairOnce(context, { ...options, onMissing: undefined }, isFenced);
        [rows, settled, state] = [rows + second.rows, settled + second.settled, second.state];
      }
      const accept = options.accept === true && state === 'completed';
      const open = await remainingLogDoubts(logDoubts, found, false);
      if (accept) await this.#accept(logDoubts, open);
      const doubts = [
        ...(accept ? [] : open.map(asDoubt)),
        ...(await remainingDoubts(context, accept)),
        ...(found.unknown > 0 && !accept ? [CHANGED_IDS] : []),
      ];
      const verdict = verdictOf(state !== 'completed' || found.undeliverable > 0, doubts);
      return { verdict, doubts, found, rows, settled, state };
    });
  }

  /** Resolves when no repair needs the stores any more. */
  idle(): Promise<void> {
    return this.#tasks.idle();
  }

  async #repairOnce(
    context: VerifyContext,
    { review = refuseRisks, ...options }: RepairOptions,
    isFenced: IsHarmless,
  ): Promise<Delivery & Omit<PlannedRepair, 'at'>> {
    const { environment } = this.#config;
    const { doubt, isStoreShared } = (await environment?.look()) ?? {};
    const move = doubt?.kind === 'moved' ? [`${problemOf(doubt.error)} ${MOVE_RISK}`] : [];
    let isApproved = false;
    const isLost = context.isStoreLost === true;
    // The log must not be delivered before a move is recorded.
    let hasReadLog = move.length > 0;
    // The parked events of a lost store precede the log, so that comes first only if it would be lost.
    const needsLog = async ({ gap }: VerifyReport): Promise<boolean> =>
      !hasReadLog &&
      gap?.kind === 'unusable' &&
      ((!isLost && (await hasEventsBeforeGap(context))) || (await findOnlyInLog(context)) !== null);
    const storeRisks = isLost ? [REPEATS_TABLE] : [];
    let reviewed: string | undefined;
    const confirm = async (report: VerifyReport): Promise<void> => {
      const risks = [...move, ...storeRisks, ...report.risks];
      if (reviewed !== risks.join()) await review(withPasteable({ ...report, risks }, context.pipeline));
      reviewed = risks.join();
    };
    let isOrderAccepted = false;
    const approve = async (
      { report, orderProblem, hasOlderInLog }: Approval,
      isAgain: boolean,
    ): Promise<void> => {
      // The second comparison also has the rows that were committed since the first.
      if (isAgain && orderProblem !== null && !isOrderAccepted) await confirm(report);
      if (isAgain) return;
      [isApproved, isOrderAccepted] = [true, orderProblem !== null];
      // A supervisor may keep starting processes that stop at the gap.
      const isHarmless: IsHarmless = (one) =>
        isFenced(one) || (report.gap !== null && one.state === 'starting');
      await mustNotRun(this.#context, isHarmless);
      const isLogFirst = await needsLog(report);
      if (isLogFirst && isLost) storeRisks.push(LOG_FIRST);
      await confirm(report);
      // The review may have taken long.
      await mustNotRun(this.#context, isHarmless);
      if (isLogFirst) throw new EventsBeforeGap();
      if (!hasReadLog && hasOlderInLog) throw new OlderEvents();
    };
    // Planning writes to the SQL store, which is production's if this is a copy. A comparison that only reads therefore comes first.
    if (move.length > 0 && isStoreShared === true)
      await confirm(await this.#compare({ signal: context.signal }, new LogDoubts(this.#config)));
    const noteStore = (): Promise<void> => noteRepairOfStore(context);
    const planWith = (onMissing: RepairOptions['onMissing'], isStoreLost: boolean): Promise<PlannedRepair> =>
      withRepairLock({ ...context, isStoreLost }, async (locked) => {
        const error = await refuteLog(locked, 'repair');
        const refuted = error && asGap(error, 'unusable');
        hasReadLog ||= refuted !== null;
        const ofStore = isStoreLost && { planned: noteStore };
        return planRepair({ ...locked, refuted }, { ...options, onMissing, approve, ...ofStore });
      });
    const { at, ...plan } = await planWith(options.onMissing, isLost).catch(async (error: unknown) => {
      if (error instanceof EventsBeforeGap) {
        if (isLost) await withRepairLock(context, (locked) => planEmptyRepair(locked, noteStore));
        await deliverUpToGap(this.#config, { ...context, isStoreLost: false });
      } else if (error instanceof OlderEvents) await deliverLog(this.#config, context).catch(unlessDoubt);
      else throw error;
      hasReadLog = true;
      return planWith(undefined, false);
    });
    // The move is recorded last, because a copy looks the same until the operator has confirmed it.
    if (move.length > 0) {
      if (!(isApproved as boolean))
        await approve({ report: plan.found, orderProblem: null, hasOlderInLog: false }, false);
      await environment?.move();
    }
    const planned = { ...plan, found: withPasteable(plan.found, context.pipeline) };
    if (at === null) return { ...planned, rows: 0, settled: 0, state: 'completed' };
    return { ...planned, ...(await deliverRepair(this.#config, context, at, options)) };
  }

  /** Throws `PIPELINE_STATE` after a stop. */
  #signalOf(given: AbortSignal | undefined): AbortSignal {
    const { signal: closing, lifecycle } = this.#context;
    const { state } = lifecycle;
    if (state === 'stopping' || state === 'stopped' || state === 'failed')
      throw new PipelineError(
        'PIPELINE_STATE',
        `The pipeline ${this.#context.name} is ${state}, and its connections are closed.`,
        'Define it again to verify or repair it.',
      );
    return given === undefined ? closing : AbortSignal.any([closing, given]);
  }

  async #with<T>(
    intent: 'read' | 'repair',
    given: AbortSignal | undefined,
    doubts: LogDoubts,
    work: (context: VerifyContext) => Promise<T>,
  ): Promise<T> {
    const { log, identity } = this.#context;
    const signal = this.#signalOf(given);
    const ended = new AbortController();
    const config = inOperation(this.#config, () => ended.signal, doubts.note);
    const result = identity
      .checkEnvironment(intent, ended.signal)
      .then(async () => {
        const context = await openContext(config, signal, log);
        try {
          return await work(context);
        } finally {
          await context.outbox.close();
        }
      })
      .catch(async (thrown: unknown) => {
        const error = await withStartRemedy(thrown, this.#config, signal);
        makePasteable(error, this.#context.name);
        throw error;
      });
    const end = (): void => {
      ended.abort();
    };
    this.#tasks.add(result.then(end, end));
    return result;
  }
}

/** In a copy, the comparison is with the original's progress. */
function withDoubt(report: VerifyReport, doubt: Standing['doubt']): VerifyReport {
  if (doubt === null || doubt.kind === 'unfinished') return report;
  const doubts = [...report.doubts, { code: 'other-environment' as const, problem: problemOf(doubt.error) }];
  return { ...report, doubts, verdict: verdictOf(report.verdict === 'missing', doubts) };
}

/** Delivery stops where the log may lack rows, which is the place of the repair. */
function unlessDoubt(error: unknown): void {
  if (!(error instanceof StrandlineError) || error.code !== 'PIPELINE_LOG_DOUBT') throw error;
}

function refuseRisks({ gap, risks }: VerifyReport): void {
  if (risks.length === 0) return;
  throw new PipelineError(
    'VERIFY_CONFIRMATION',
    `The repair needs confirmation. ${[...risks, ...(gap?.kind === 'unusable' ? [gap.problem] : [])].join(' ')}`,
    'Check that this is the right database, and pass a review function to confirm.',
  );
}

/** The doubts that repairs have left. With `accept` there are none afterwards, also for the given gaps. */
async function remainingDoubts(
  { lists, pipeline }: VerifyContext,
  accept: boolean,
  gaps: readonly OpenGap[] = [],
): Promise<readonly Doubt[]> {
  const notes = await HistoryNotes.read(lists, pipeline);
  if (!accept) return distinct(notes.openDoubts);
  await notes.acceptDoubts();
  for (const { name, endsAt } of gaps)
    await notes.setGap(name, { isAccepted: true, ...(endsAt !== undefined && { endsAt }) });
  return [];
}

/** The error with which a start would stop at the gap, or at the missing rows. */
async function refusalAt(
  { gap, missing, doubts }: VerifyReport,
  config: PipelineConfig,
  signal: AbortSignal,
): Promise<StrandlineError | null> {
  if (
    (gap === null && missing === 0 && !doubts.some(({ code }) => code === 'other-environment')) ||
    databaseOf(config.source) === undefined
  )
    return null;
  // A copy has a gap in production's offset, which is not its to repair.
  const refusal = await findStartRefusal(config, signal);
  if (refusal !== null || gap !== null) return refusal;
  // Only the table shows that a new server's log omits rows.
  return new OnGap(config, signal, SILENT_LOG).rehearse().then(
    () => null,
    (error: unknown) =>
      error instanceof StrandlineError && !error.transient ? (error as StrandlineError) : null,
  );
}

/**
 * What keeps `verify` from working often stops a start too, whose error knows the way out. For example, a database that has moved
 * without its SQL store has no offset, and setting one would lead nowhere.
 */
async function withStartRemedy(
  error: unknown,
  config: PipelineConfig,
  signal: AbortSignal,
): Promise<unknown> {
  if (!(error instanceof StrandlineError) || error.transient || signal.aborted) return error;
  const { code } = error as StrandlineError;
  const isUnavailable = code === 'VERIFY_UNAVAILABLE';
  if (!isUnavailable && !/^(PG|MYSQL|LETTERS)_/.test(code)) return error;
  const refusal = await findStartRefusal(config, signal);
  if (refusal === null) return error;
  if (refusal.code === code) return gapWaysOf(error) === undefined ? refusal : error;
  if (isRefusedLogin(code) && isRefusedLogin(refusal.code))
    return Object.assign(setRemedy(error as StrandlineError, refusal), { causeCode: refusal.code });
  if (!isUnavailable) return error;
  const isMove = (await config.environment?.look())?.doubt?.kind === 'moved';
  return new PipelineError(
    code,
    `${problemOf(error)} ${problemOf(refusal)}`,
    isMove ? movedOrCopied(config.name, DECLARE_MOVE) : refusal,
    {
      cause: refusal,
      causeCode: refusal.causeCode ?? refusal.code,
    },
  );
}
