import {
  backoff,
  StrandlineError,
  warning,
  type HorizonOutbox,
  type Logger,
  type Position,
} from '@strandline/core';
import { pause } from '@strandline/core/timing';
import {
  errorFields,
  isLogPosition,
  isRetryable,
  problemOf,
  REPAIR_ROWS,
  type PipelineConfig,
  type Session,
} from '@strandline/delivery';
import { HORIZON, type Horizon, type HorizonState } from '../ledger/records.js';
import { PagedList } from '../ledger/ledger.js';
import { listsOf } from '../history/notes.js';
import { HorizonAdvance, NotYet, RowsUndelivered, TooEarly } from './advance-horizon.js';
import { openContext } from './context.js';
import { NoShortcut, readSetting, type Setting } from './horizon.js';
import { isStillUndelivered } from './undelivered-rows.js';

/** Times are milliseconds. Tests change these values, so that small tables get a horizon too. */
export const HORIZON_SCHEDULE = {
  /**
   * A check is due when the unchecked rows number at least `rows`, and at least `share` of the checked ones. Comparing
   * that many takes about as long as the scan of the table.
   */
  rows: 10_000,
  share: 1 / 200,
  /** A check is also due when the horizon is this old, so that an altered table is noticed. */
  age: 3_600_000,
  /** After a scan, the next one waits this many times as long as it took. The same holds for checks of all rows. */
  rest: 50,
  /**
   * The time within which a settled event reaches the checkpoint. A new session also waits this long before its first
   * check.
   */
  settle: 5_000,
  /** The intervals at which the session's progress is polled (`tick`), and the stored horizon is read again (`reload`). */
  tick: 1_000,
  reload: 60_000,
};

/**
 * A transaction id that becomes the next horizon once the checkpoint has reached `end`. Every transaction below that id
 * had ended before the log reached `end`.
 */
interface Candidate extends Pick<Setting, 'present' | 'server'> {
  readonly end: Position;
  /** When the watermark was first seen at or beyond `end`, and the session's number of events by then. */
  passed?: { readonly at: number; readonly events: number };
}

type Failure = NonNullable<HorizonState['failure']>;

const CANNOT_CHECK = 'cannot check the outbox ahead of a failover';
/** Giving way is reported only if it happens more often in a row. */
const QUIET_ATTEMPTS = 5;

const NEVER: HorizonState = { horizon: null, at: 0, restsUntil: { recent: 0, all: 0 } };

/**
 * Decides when the owner advances the horizon, and stores it. `horizon.ts` explains what a horizon is for.
 *
 * An advance has two stages. When a check is due, the keeper takes the server's present horizon and the end of the log
 * as a `Candidate`. Once the pipeline has settled the log up to there, `HorizonAdvance` compares the rows.
 *
 * An error here only makes the next failover's comparison longer. It is logged and stored for `doctor`, and the check rests. Rows that
 * were never delivered are stored too, so that each later owner reports them until they are repaired.
 */
export class HorizonKeeper {
  readonly #config: PipelineConfig;
  readonly #session: Session;
  readonly #signal: AbortSignal;
  readonly #log: Logger;
  readonly #record: PagedList<HorizonState | null, unknown>;
  #state = NEVER;
  /** The server's estimate of the rows that were unchecked when the session had this many events. Null until it is read. */
  #unchecked: { readonly rows: number; readonly events: number } | null = null;
  #candidate: Candidate | null = null;
  #loadedAt = -Infinity;
  #undelivered: number | undefined;
  /** When the stored undelivered rows were last looked for. */
  #recheckedAt = -Infinity;
  /** The checks in a row that an error has ended. Their rest is not stored, so that a restart with the remedy checks at once. */
  #failures = 0;
  #failsUntil = 0;
  /** The problem that was logged last. */
  #logged: string | null = null;

  constructor(config: PipelineConfig, session: Session, signal: AbortSignal, log: Logger) {
    [this.#config, this.#session, this.#signal, this.#log] = [config, session, signal, log];
    this.#record = new PagedList(listsOf(config), config.name, HORIZON);
  }

  /** The number of rows that were never delivered, if a check has found any. */
  get undelivered(): number | undefined {
    return this.#signal.aborted ? undefined : this.#undelivered;
  }

  /** Never rejects. */
  async run(): Promise<void> {
    if (this.#config.deadLetters?.checkpoints?.instance === undefined) return;
    const notBefore = performance.now() + HORIZON_SCHEDULE.settle;
    for (let isPossible = true; isPossible && (await this.#pause(HORIZON_SCHEDULE.tick));) {
      try {
        if (!isLogPosition(this.#session.executor.progress.watermark)) continue;
        await this.#reload();
        await this.#recheck();
        if (performance.now() < Math.max(notBefore, this.#failsUntil)) continue;
        const isDue =
          this.#candidate === null
            ? this.#unchecked === null || this.#isDue()
            : this.#isReady(this.#candidate);
        if (isDue) isPossible = await this.#look();
      } catch (error) {
        if (this.#signal.aborted) return;
        // The pipeline cannot be verified yet, as while its baseline is being recorded.
        if (codeOf(error) === 'VERIFY_UNAVAILABLE')
          this.#log.debug({ err: errorFields(error) }, 'the outbox cannot be checked yet');
        else this.#warn(error);
        await this.#pause(HORIZON_SCHEDULE.reload);
      }
    }
  }

  get #events(): number {
    return this.#session.executor.progress.settled + this.#session.counters.filtered;
  }

  /** Reads the stored horizon again from time to time, because an erasure removes it. */
  async #reload(): Promise<void> {
    if (performance.now() - this.#loadedAt < HORIZON_SCHEDULE.reload) return;
    const state = (await this.#record.readNote()) ?? NEVER;
    if (state.at !== this.#state.at) [this.#state, this.#unchecked] = [state, null];
    this.#loadedAt = performance.now();
  }

  /** Reports the stored undelivered rows only after a look at them, because they may have been repaired since. */
  async #recheck(): Promise<void> {
    const { undelivered, problem: _, ...rest } = this.#state;
    if (undelivered === undefined) this.#undelivered = undefined;
    if (undelivered === undefined || performance.now() - this.#recheckedAt < HORIZON_SCHEDULE.settle) return;
    const remains = await this.#withSetting((setting) => isStillUndelivered(setting, undelivered));
    this.#recheckedAt = performance.now();
    this.#undelivered = remains === true ? undelivered.rows : undefined;
    if (remains !== false) return;
    // The sample may not have had all of them, so the next check is due at once.
    await this.#store({ ...rest, at: 0, restsUntil: NEVER.restsUntil });
    this.#log.info({}, 'the rows that the check of the outbox had found are no longer missing');
  }

  #isDue(): boolean {
    const [{ horizon, at, restsUntil }, { rows, share, age }] = [this.#state, HORIZON_SCHEDULE];
    if (Date.now() < (horizon === null ? restsUntil.all : restsUntil.recent)) return false;
    const unchecked = (this.#unchecked?.rows ?? 0) + this.#events - (this.#unchecked?.events ?? 0);
    if (unchecked >= Math.max(rows, share * (horizon?.rows ?? 0))) return true;
    // Entries must be checked well before they expire. A row whose entry has expired is taken for a checked one, and
    // the tally would then not match.
    return horizon !== null && Date.now() - at >= Math.min(age, (this.#config.history?.retention ?? age) / 4);
  }

  /**
   * Whether the checkpoint has reached the candidate, or the watermark did so `settle` ago. A checkpoint can take
   * longer than that if there were no events, but then it has no row to pass.
   */
  #isReady(candidate: Candidate): boolean {
    const { stream, executor, confirmed } = this.#session;
    if (stream.compare(executor.progress.watermark, candidate.end) < 0) return false;
    candidate.passed ??= { at: performance.now(), events: this.#events };
    return (
      (isLogPosition(confirmed) && stream.compare(confirmed, candidate.end) >= 0) ||
      performance.now() - candidate.passed.at >= HORIZON_SCHEDULE.settle
    );
  }

  /**
   * Advances the horizon to the waiting candidate, or takes a new candidate if a check is due. Returns false if the
   * pipeline can have no horizon. Each call opens its own connection, because a held key can keep a candidate waiting
   * for a long time.
   */
  async #look(): Promise<boolean> {
    const [candidate, events] = [this.#candidate, this.#events];
    this.#candidate = null;
    const looked = await this.#withSetting((setting) =>
      candidate?.server === setting.server
        ? this.#advance({ ...setting, present: candidate.present }, candidate)
        : this.#takeCandidate(setting, events),
    );
    return looked !== null;
  }

  /** Null if the pipeline can have no horizon. */
  async #withSetting<T>(work: (setting: Setting) => Promise<T>): Promise<T | null> {
    const context = await openContext(this.#config, this.#signal, this.#log);
    try {
      await (context.outbox as Partial<HorizonOutbox>).giveWay?.();
      const setting = await readSetting(context);
      return setting === null || typeof setting === 'string' ? null : await work(setting);
    } finally {
      await context.outbox.close();
    }
  }

  async #takeCandidate({ context, stored, present, server }: Setting, events: number): Promise<void> {
    if (this.#unchecked === null || (stored === null && this.#state.horizon !== null)) {
      const rows = ((await context.outbox.sizes?.()) ?? []).reduce((sum, table) => sum + table.rows, 0);
      this.#unchecked = { rows: Math.max(0, rows - (stored?.rows ?? 0)), events };
    }
    this.#state = { ...this.#state, horizon: stored };
    if (!this.#isDue()) return;
    // A long transaction has kept the server's horizon where it was. A check now would be useless: the rows that it
    // added would still look recent, and be compared one by one.
    if (String(present) === stored?.transaction)
      this.#state = {
        ...this.#state,
        restsUntil: { ...this.#state.restsUntil, recent: Date.now() + HORIZON_SCHEDULE.reload },
      };
    else this.#candidate = { present, server, end: await context.outbox.logEnd() };
  }

  async #advance(setting: Setting, { end, passed }: Candidate): Promise<void> {
    const [advance, began, { stored }] = [new HorizonAdvance(setting, end), performance.now(), setting];
    let result: Horizon | NoShortcut;
    try {
      result = await advance.run();
    } catch (error) {
      if (!(error instanceof NoShortcut)) return this.#fail(error, performance.now() - began);
      result = error;
    }
    const [took, at, { rest }] = [performance.now() - began, Date.now(), HORIZON_SCHEDULE];
    const restsUntil = {
      recent: at + rest * (result instanceof NoShortcut ? took : advance.scanTime),
      all: stored === null ? at + rest * took : this.#state.restsUntil.all,
    };
    [this.#failures, this.#logged] = [0, null];
    if (result instanceof NoShortcut) {
      const undelivered = result instanceof RowsUndelivered ? result.undelivered : this.#state.undelivered;
      const horizon = result instanceof NotYet ? stored : null;
      await this.#store({ horizon, problem: result.message, undelivered, at, restsUntil });
      // Without a horizon, all rows are unchecked again.
      this.#unchecked = null;
      this.#logProblem(result, {
        rows: horizon?.rows ?? 0,
        duration: Math.round(took),
        reason: result.message,
      });
      return;
    }
    await this.#store({ horizon: result, at, restsUntil });
    this.#unchecked = { rows: 0, events: passed?.events ?? 0 };
    const fields = { rows: result.rows, duration: Math.round(took) };
    this.#log[stored === null ? 'info' : 'debug'](fields, 'checked the outbox ahead of a failover');
  }

  #logProblem(problem: NoShortcut, fields: object): void {
    if (problem instanceof RowsUndelivered) {
      const { rows: undelivered, ids } = problem.undelivered;
      const advice = warning(
        /** The owner's check of the outbox has found rows that were never delivered. Repair them. */
        'VERIFY_UNDELIVERED',
        REPAIR_ROWS,
      );
      this.#log.error(
        { ...fields, undelivered, example: ids[0], ...advice },
        'found undelivered rows while checking the outbox ahead of a failover',
      );
    } else if (problem instanceof TooEarly) this.#log.debug(fields, 'the check of the outbox came too early');
    else this.#log.info(fields, CANNOT_CHECK);
  }

  /**
   * Rests after an error in a check, which may have read the whole table. Each rest is twice as long as the one before, up to `age`. A
   * check that has given way to a migration begins with a short one, and an error that will not pass with the longest.
   */
  async #fail(error: unknown, took: number): Promise<void> {
    this.#signal.throwIfAborted();
    const { settle, reload, age, rest } = HORIZON_SCHEDULE;
    const hasGivenWay = codeOf(error) === 'PG_TABLE_CHANGED' && isRetryable(error);
    const first = hasGivenWay ? settle : Math.max(rest * took, isRetryable(error) ? 3 * reload : age);
    this.#failsUntil = performance.now() + Math.max(first, backoff(first, age, this.#failures));
    this.#failures += 1;
    if (hasGivenWay && this.#failures <= QUIET_ATTEMPTS)
      this.#log.debug({}, 'the check of the outbox has given way to a schema change');
    else await this.#store({ ...this.#state, failure: this.#warn(error) });
  }

  /** Logs a problem that repeats only once. */
  #warn(error: unknown): Failure {
    const failure = failureOf(error);
    const fields = { err: errorFields(error), ...warning(codeOf(error) ?? 'VERIFY_UNAVAILABLE', failure) };
    if (failure.problem !== this.#logged) this.#log.warn(fields, CANNOT_CHECK);
    this.#logged = failure.problem;
    return failure;
  }

  async #store(state: HorizonState): Promise<void> {
    this.#signal.throwIfAborted();
    await this.#record.writeNote(state);
    this.#state = state;
  }

  /** False if the session is ending. */
  async #pause(milliseconds: number): Promise<boolean> {
    await pause(milliseconds, this.#signal);
    return !this.#signal.aborted;
  }
}

function codeOf(error: unknown): string | null {
  return error instanceof StrandlineError ? String(error.code) : null;
}

function failureOf(error: unknown): Failure {
  if (!(error instanceof StrandlineError))
    return { problem: errorFields(error).message, remedy: 'Correct the cause, and restart the pipeline.' };
  const next = isRetryable(error) ? 'The check is repeated later.' : 'A restart repeats the check at once.';
  return { problem: `${String(error.code)}: ${problemOf(error)}`, remedy: `${error.remedy} ${next}` };
}
