import {
  advise,
  databaseOf,
  asSentence,
  givingUp,
  identityKey,
  needsStore,
  REPAIR_STEPS,
  strandline,
  StrandlineError,
  UNCHECKED_SERVERS,
  type LogDoubt,
  type GapKind,
  type Logger,
  type LogRecovery,
  type Offset,
  type OperationCheckpoints,
  compareIdentities,
  type SourceIdentity,
} from '@strandline/core';
import {
  decodeProgress,
  errorFields,
  inLog,
  checkpointsOf,
  storedAs,
  loadProgress,
  PipelineError,
  problemOf,
  type PipelineConfig,
  type SavedProgress,
} from '@strandline/delivery';
import { LogDoubts } from '../coverage/log-doubts.js';
import { listsOf } from '../history/notes.js';
import { writeRepairRecord } from '../repair/record.js';
import { addToProblem, setRemedy } from '../support/add-to-problem.js';
import { asGap, isUnproven, refuteLog } from './change-of-server.js';
import { Comparison, type Compared } from './comparison.js';
import {
  isInSnapshot,
  openContext,
  withRepairLock,
  type LockedContext,
  type VerifyContext,
} from './context.js';
import {
  describeLostEvents,
  reportUnnoticedLoss,
  withdrawUnnoticedLoss,
  type LostEventsRequest,
  type ReadEvents,
} from './lost-events.js';
import { planRepair } from './plan-repair.js';
import { restartSnapshot } from './restart-snapshot.js';
import { mayBeRestored, whyUnsafe, whyUnusable } from './safety.js';
import { chooseGapRemedy } from './gap-remedy.js';

/** The most consecutive attempts to repair a gap that changes during each attempt. */
const ATTEMPTS = 3;

/** Whether a comparison with the outbox table can show that a log has all events. */
export function isComparable(config: PipelineConfig): boolean {
  return listsOf(config) !== undefined && databaseOf(config.source)?.settings().hasMessages !== true;
}

/** The doubt of a pipeline that is not comparable. */
export const NO_COMPARISON: LogDoubt = {
  name: 'no comparison',
  problem:
    "Without a history and an outbox row for every event, a new server's log cannot be checked for omitted events.",
  remedy: '',
};
const UNCOMPARED_SERVER: LogDoubt = {
  ...NO_COMPARISON,
  problem: `The server has changed. ${NO_COMPARISON.problem}`,
};

class NoGap extends Error {
  override readonly message = 'A second reader finds no gap in the log.';
}

/**
 * Implements the `onGap` option. When the source cannot continue the offset, as after the loss of a slot, this plans
 * the same repair as `verify --repair`, provided that `onGap` is `'repair'` and `whyUnsafe` has no objection. Otherwise
 * the pipeline stops, and this adds the reason and the remedy to its error.
 *
 * It also runs the check of a new server's log, which can reveal a gap that the source has not noticed. See
 * `change-of-server.ts`.
 */
export class OnGap {
  readonly #config: PipelineConfig;
  readonly #signal: AbortSignal;
  readonly #log: Logger;
  #attempts = 0;
  /** The offset and the server of the last check that passed. */
  #checked: string | null = null;
  /** The rows and history entries that the latest comparison has read. */
  compared = 0;

  constructor(config: PipelineConfig, signal: AbortSignal, log: Logger) {
    this.#config = config;
    this.#signal = signal;
    this.#log = log;
  }

  /** Whether the server has changed, and `check` has not passed for it yet. */
  async mustCheck(progress: SavedProgress): Promise<boolean> {
    // Without a comparison, setting the offset confirms the new server, so the checkpoint's server does not count.
    const saved = listsOf(this.#config) === undefined ? { ...progress, owner: null } : progress;
    if (!needsStore(this.#config.source.given) || !(await isUnproven(await this.#recovery(), saved)))
      return false;
    return (await this.#subjectOf(progress)) !== this.#checked;
  }

  /**
   * Checks a new server's log. Throws `PIPELINE_LOG_INCOMPLETE`, which counts as a gap, if the table shows that the log
   * does not continue the offset. The check takes the repair lock, so that a standby does not hold the slot while
   * another process replaces it.
   *
   * A log that cannot be checked is not read. The error is transient if its cause can pass, and otherwise a `DoubtError`.
   *
   * @param isStart the caller runs the pipeline, and so may replace a start snapshot, whose log cannot be checked
   */
  async check(isStart = true): Promise<void> {
    const progress = await loadProgress(this.#config);
    const subject = await this.#subjectOf(progress);
    if (listsOf(this.#config) === undefined) await new LogDoubts(this.#config).refuse(uncompared(progress));
    else {
      if (!isComparable(this.#config)) await new LogDoubts(this.#config).refuse(UNCOMPARED_SERVER);
      const refutation = await this.#withContext((context) =>
        withRepairLock(context, async (locked) => {
          if (isStart && this.#config.onGap === 'repair') await replaceUnprovenSnapshot(locked);
          return refuteLog(context, 'start');
        }),
      ).catch((cause: unknown) => this.#unlessAccepted(cause));
      if (refutation !== null) throw refutation;
    }
    // If another process has repaired meanwhile, nothing was compared, and a restore can bring this offset back.
    if (subject === (await this.#subjectOf(await loadProgress(this.#config)))) this.#checked = subject;
  }

  /**
   * For a command, which can come before any owner has checked a new server.
   *
   * @param present the server's identity, which usually saves the logins of asking the source
   */
  async checkIfNew(present?: SourceIdentity): Promise<void> {
    if (listsOf(this.#config) === undefined || (present && (await this.#hasRunOn(present)))) return;
    if (await this.mustCheck(await loadProgress(this.#config))) await this.check(false);
  }

  /** Always false on a Galera node, whose log a restart can break. */
  async #hasRunOn(server: SourceIdentity): Promise<boolean> {
    const [config, name] = [this.#config, storedAs(this.#config)];
    const checkpoints: OperationCheckpoints | undefined = checkpointsOf(config);
    const saved = [
      await config.offsets.load(name),
      (await checkpoints?.load(name, 'any server'))?.checkpoint,
    ];
    const isHere = ({ identity }: Pick<Offset, 'identity'>): boolean =>
      compareIdentities(identity, server, 'log', 'server', 'timeline', 'origin') === 'same';
    return server['galeraGtids'] === undefined && saved.every((one) => !one || isHere(one));
  }

  /** Whether the table shows that the pipeline lacks no row. False if it cannot be compared. */
  async lacksNoRow(): Promise<boolean> {
    return this.#withContext(async (context) => {
      const comparison = new Comparison(context);
      try {
        const { report } = await comparison.run(undefined);
        return report.gap === null && report.missing === 0 && report.unknown === 0;
      } finally {
        await comparison.close();
      }
    }).catch((cause: unknown) => {
      if (!(cause instanceof StrandlineError)) throw cause;
      if (cause.transient) throw waitsToCheck(cause as StrandlineError);
      return false;
    });
  }

  async #unlessAccepted(thrown: unknown): Promise<null> {
    if (!(thrown instanceof StrandlineError)) throw thrown;
    const cause = thrown as StrandlineError;
    if (cause.transient) throw waitsToCheck(cause);
    // A repair without its list cannot continue, whatever an operator accepts.
    if (cause.code === 'VERIFY_PLAN_LOST') throw cause;
    // A reader wraps the error of a start in one for a replay, whose remedy would skip the gap.
    for (const gap of [cause.cause, cause])
      if (gap instanceof StrandlineError && (await this.#kindOf(gap as StrandlineError)) !== null) throw gap;
    const hasTable = databaseOf(this.#config.source)?.settings().tables.length !== 0;
    const doubt = hasTable ? uncheckedServer(cause, await this.#server()) : UNCOMPARED_SERVER;
    await new LogDoubts(this.#config).refuse(doubt);
    return null;
  }

  /**
   * Whether to try a repair for this error. That normally needs `onGap: 'repair'`. But a new server's log can begin
   * after the offset without lacking any event, so there the table is compared whatever `onGap` says. Without
   * `'repair'`, the pipeline then continues only if no row is missing.
   */
  async mayRepair(error: StrandlineError): Promise<boolean> {
    if ((await this.#kindOf(error)) !== 'lost') return false;
    const { onGap, source, name: pipeline } = this.#config;
    if (onGap === 'repair' || error.code === 'PIPELINE_LOG_INCOMPLETE') return onGap === 'repair';
    if (listsOf(this.#config) === undefined) return false;
    if (!(await isUnproven(await this.#recovery(), await loadProgress(this.#config)))) return false;
    return (await source.inspect({ pipeline, signal: this.#signal, log: this.#log })).earliest !== null;
  }

  /**
   * Resolves when the pipeline should be opened again: with the rows to deliver, or with null if another process has dealt
   * with the gap. Throws a transient error, or the given one with the reason why it was not repaired.
   *
   * @param failedAt the saved offset with which the source failed to open
   */
  async repair(error: StrandlineError, failedAt: Offset | null): Promise<number | null> {
    try {
      return await this.#withContext((context) =>
        withRepairLock(context, (locked) => this.#plan(locked, error, failedAt)),
      );
    } catch (cause) {
      if (!(cause instanceof StrandlineError) || cause.transient || cause === error) throw cause;
      throw this.#config.onGap === 'repair' ? notRepaired(error, problemOf(cause)) : error;
    }
  }

  /**
   * A dry run of the comparison that a start makes on a new server, or at a gap that it may repair. Throws the error
   * that the start would throw, and plans no repair. The source's own checks report the other gaps.
   */
  async rehearse(): Promise<void> {
    const { source, name: pipeline } = this.#config;
    const opening = { pipeline, signal: this.#signal, log: this.#log };
    const { offset } = await loadProgress(this.#config);
    if (offset === null || listsOf(this.#config) === undefined || isInSnapshot(offset)) return;
    if ((await source.inspect(opening)).isOwned === true) return;
    const { watermark: after, identity } = inLog(offset);
    const gap = await source.reader({ ...opening, from: { after, identity }, isOffset: true }).then(
      (reader) => reader.close().then(() => null),
      (cause: unknown) => (cause instanceof StrandlineError ? (cause as StrandlineError) : null),
    );
    if (gap !== null && !(await this.mayRepair(gap))) return;
    await this.#withContext(async (context) => {
      const refutation = await (gap === null
        ? refuteLog(context, 'start').catch((cause: unknown) => this.#unlessAccepted(cause))
        : refuteLog(context, 'repair'));
      const error = gap ?? refutation;
      if (error === null) return;
      if (!(await this.mayRepair(error))) throw error;
      const refuted = { ...context, refuted: refutation && asGap(refutation, 'lost') };
      const comparison = new Comparison(refuted);
      try {
        const compared = await comparison.run(undefined);
        // A reader's own remedy is for a replay, and would skip the gap.
        if (gap !== null) setRemedy(gap, asSentence(REPAIR_STEPS));
        if (compared.report.gap !== null) await this.#approve(refuted, error, compared);
      } finally {
        await comparison.close();
      }
    });
  }

  /** Adds the known facts about a gap, and its remedy, to the error that stops the pipeline. Never rejects. */
  async explain(error: StrandlineError, read: ReadEvents | null): Promise<void> {
    // If the stores cannot be read, the error keeps the source's remedy.
    await this.#chooseRemedy(error).catch(() => undefined);
    await this.#withHistory(async (request) => {
      if ((await this.#kindOf(error)) !== 'unusable') return;
      if (request.onGap === 'repair') {
        const { offset } = await loadProgress(request);
        if (offset !== null)
          notRepaired(error, await whyUnusable(request.source, request.opening, read?.offset ?? offset));
      }
      addToProblem(error, await describeLostEvents(request, read));
      if (read !== null) await withdrawUnnoticedLoss(request, read);
    });
  }

  /**
   * Called when the pipeline has continued after a session of this process lost its ownership. Reports any of that
   * session's events that a failover has discarded. Never rejects.
   */
  continued(read: ReadEvents): Promise<void> {
    return this.#withHistory((request) => reportUnnoticedLoss(request, read));
  }

  async #chooseRemedy(error: StrandlineError): Promise<void> {
    // The choice needs only the stores, so it is made even if the source does not answer.
    await chooseGapRemedy(this.#config, error, await this.#kindOf(error).catch(() => null));
  }

  async #subjectOf({ offset }: SavedProgress): Promise<string> {
    return JSON.stringify([offset?.watermark, await this.#server()]);
  }

  async #server(): Promise<string> {
    const { source, name: pipeline } = this.#config;
    const { identity } = await source.inspect({ pipeline, signal: this.#signal, log: this.#log });
    return identityKey(identity, 'timeline', 'server', 'origin');
  }

  async #withContext<T>(work: (context: VerifyContext) => Promise<T>): Promise<T> {
    this.compared = 0;
    const context = await openContext(this.#config, this.#signal, this.#log);
    try {
      return await work({ ...context, isUrgent: true, onRead: (count) => (this.compared = count) });
    } finally {
      await context.outbox.close();
    }
  }

  /** Never rejects. */
  async #withHistory(work: (request: LostEventsRequest) => Promise<void>): Promise<void> {
    const { history, name: pipeline } = this.#config;
    const [signal, log] = [this.#signal, this.#log];
    try {
      if (history !== undefined) await work({ ...this.#config, history, opening: { pipeline, signal, log } });
    } catch (cause) {
      if (!signal.aborted)
        log.warn({ err: errorFields(cause) }, 'cannot list the events that the database may have lost');
    }
  }

  async #plan(
    context: LockedContext,
    error: StrandlineError,
    failedAt: Offset | null,
  ): Promise<number | null> {
    const { offsets, lists, pipeline, log } = context;
    const saved = await offsets.load(pipeline);
    if (saved?.epoch !== failedAt?.epoch || saved?.watermark !== failedAt?.watermark) return null;
    const [{ code }, repairs] = [error, this.#config.onGap === 'repair'];
    log.warn({ code, problem: problemOf(error) }, 'the log has a gap; comparing the outbox with the history');
    try {
      if (repairs && isInSnapshot((await loadProgress(this.#config)).offset)) {
        // A gap that a new snapshot does not remove would recur for ever.
        this.#attempts += 1;
        const reason = this.#attempts > ATTEMPTS ? 'The gap has recurred.' : await restartSnapshot(context);
        if (reason !== null) throw notRepaired(error, reason);
        return 0;
      }
      const refutation = code === 'PIPELINE_LOG_INCOMPLETE' ? error : await refuteLog(context, 'repair');
      const refuted = refutation && asGap(refutation, 'lost');
      const { found, at, rows, isBounded } = await planRepair(
        { ...context, refuted },
        {
          approve: async (compared) => {
            if (compared.report.gap === null) throw new NoGap();
            await this.#approve(context, error, compared);
          },
          // A refuted log still has events, and is given up only after the approval.
          mayRestartFirst: async (lost) =>
            repairs && refuted === null && !(await mayBeRestored(context, lost)),
          planned: (count, after) => writeRepairRecord(lists, pipeline, { code, rows: count, after }),
        },
      );
      if (at === null || found.gap === null) throw new NoGap();
      log.warn(
        { code, rows, order: found.order, isBounded, position: at.log },
        'repairing the gap: the missing rows are delivered from the table, and then the log continues',
      );
      this.#attempts = 0;
      return rows;
    } catch (cause) {
      if (cause === error) throw error;
      if (cause instanceof StrandlineError && cause.code === 'PIPELINE_OFFSET_MOVED') {
        await fenceFormerOwner(context, saved);
        return null;
      }
      // The log was lost again, or the address has resolved to two different servers.
      const hasChanged = cause instanceof NoGap || context.recovery.gapOf(cause) === 'lost';
      if (!hasChanged || !(cause instanceof Error)) throw cause;
      this.#attempts += 1;
      if (this.#attempts < ATTEMPTS) return null;
      throw notRepaired(error, cause instanceof StrandlineError ? problemOf(cause) : cause.message);
    }
  }

  async #approve(context: VerifyContext, error: StrandlineError, compared: Compared): Promise<void> {
    const reason = await whyUnsafe(context, compared);
    if (this.#config.onGap !== 'repair' && (reason !== null || compared.report.missing > 0)) throw error;
    if (reason !== null) throw notRepaired(error, reason);
  }

  async #kindOf(error: StrandlineError): Promise<GapKind | null> {
    if (error.code === 'PIPELINE_LOG_INCOMPLETE') return 'lost';
    return (
      (await this.#recovery())?.gapOf(error.code === 'PIPELINE_STORE_BEHIND' ? error.cause : error) ?? null
    );
  }

  async #recovery(): Promise<LogRecovery | undefined> {
    const { source, name: pipeline } = this.#config;
    return source.recovery?.({ pipeline, signal: this.#signal, log: this.#log });
  }
}

/** If that is refused, the check finds that it cannot be made. */
async function replaceUnprovenSnapshot(context: LockedContext): Promise<void> {
  const progress = await loadProgress(context.config);
  if (isInSnapshot(progress.offset) && (await isUnproven(context.recovery, progress)))
    await restartSnapshot(context);
}

function waitsToCheck(cause: StrandlineError): StrandlineError {
  return new PipelineError(
    'PIPELINE_LOG_UNCHECKED',
    `Delivery waits until the log has been compared with the table. ${problemOf(cause)}`,
    cause,
    { cause, causeCode: cause.code, transient: true },
  );
}

/** A privilege is lacking on every server, so that acceptance lasts. Any other covers only this server. */
function uncheckedServer(cause: StrandlineError, server: string): LogDoubt {
  const isLasting = cause.code.endsWith('_PRIVILEGE');
  return {
    name: isLasting ? UNCHECKED_SERVERS : `unchecked server ${server}`,
    problem: `The server has changed, and its log may omit events, but cannot be checked. ${problemOf(cause)}`,
    // The remedies of that code need a running pipeline.
    remedy:
      cause.code === 'VERIFY_UNAVAILABLE'
        ? advise`Once the pipeline runs again, ${strandline('verify')} lists any missed rows.`
        : cause,
  };
}

/** A user's own store may be unable to keep an acceptance. */
function uncompared({ offset }: SavedProgress): LogDoubt {
  return {
    ...UNCOMPARED_SERVER,
    remedy: givingUp(
      advise`To continue on this server only, run ${strandline('offsets', 'set', offset?.watermark ?? 'now')}.`,
      'any events that its log omits',
    ),
  };
}

function notRepaired(error: StrandlineError, reason: string): StrandlineError {
  return addToProblem(error, `The automatic repair was refused. ${reason}`);
}

/**
 * Raises the epoch if the former owner is still saving its offset. An owner that is cut off from the database can still
 * reach the offset store, and each save would make the repair's replacement of the offset fail.
 */
async function fenceFormerOwner({ offsets, pipeline }: VerifyContext, saved: Offset | null): Promise<void> {
  const latest = await offsets.load(pipeline);
  if (latest !== null && decodeProgress(latest).isCommitted && latest.epoch === saved?.epoch)
    await offsets.claim(pipeline, latest);
}
