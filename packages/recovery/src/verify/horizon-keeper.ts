import type { Logger, Position } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { errorFields, isLogPosition, type PipelineConfig, type Session } from '@strandline/delivery';
import { HORIZON, type HorizonState } from '../ledger/records.js';
import { PagedList } from '../ledger/ledger.js';
import { listsOf } from '../history/notes.js';
import { HorizonAdvance, NotYet } from './advance-horizon.js';
import { openContext } from './context.js';
import { NoShortcut, readSetting, type Setting } from './horizon.js';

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

const NEVER: HorizonState = { horizon: null, at: 0, restsUntil: { recent: 0, all: 0 } };

/**
 * Decides when the owner advances the horizon, and stores it. `horizon.ts` explains what a horizon is for.
 *
 * An advance has two stages. When a check is due, the keeper takes the server's present horizon and the end of the log
 * as a `Candidate`. Once the pipeline has settled the log up to there, `HorizonAdvance` compares the rows.
 *
 * A failure here only makes the next failover's comparison longer.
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

  constructor(config: PipelineConfig, session: Session, signal: AbortSignal, log: Logger) {
    [this.#config, this.#session, this.#signal, this.#log] = [config, session, signal, log];
    this.#record = new PagedList(listsOf(config), config.name, HORIZON);
  }

  /** Never rejects. */
  async run(): Promise<void> {
    if (this.#config.deadLetters?.checkpoints?.instance === undefined) return;
    await this.#pause(HORIZON_SCHEDULE.settle);
    for (let isPossible = true; isPossible && (await this.#pause(HORIZON_SCHEDULE.tick));) {
      try {
        if (!isLogPosition(this.#session.executor.progress.watermark)) continue;
        await this.#reload();
        const isDue =
          this.#candidate === null
            ? this.#unchecked === null || this.#isDue()
            : this.#isReady(this.#candidate);
        if (isDue) isPossible = await this.#look();
      } catch (error) {
        if (this.#signal.aborted) return;
        this.#log.debug(
          { err: errorFields(error) },
          'cannot check the outbox ahead of a failover; will retry',
        );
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
    const context = await openContext(this.#config, this.#signal, this.#log);
    try {
      const setting = await readSetting(context);
      if (setting === null || typeof setting === 'string') return false;
      const { stored, present, server } = setting;
      if (candidate?.server === server) {
        await this.#advance({ ...setting, present: candidate.present }, candidate);
        return true;
      }
      if (this.#unchecked === null || (stored === null && this.#state.horizon !== null)) {
        const rows = ((await context.outbox.sizes?.()) ?? []).reduce((sum, table) => sum + table.rows, 0);
        this.#unchecked = { rows: Math.max(0, rows - (stored?.rows ?? 0)), events };
      }
      this.#state = { ...this.#state, horizon: stored };
      if (!this.#isDue()) return true;
      // A long transaction has kept the server's horizon where it was. A check now would be useless: the rows that it
      // added would still look recent, and be compared one by one.
      if (String(present) === stored?.transaction)
        this.#state = {
          ...this.#state,
          restsUntil: { ...this.#state.restsUntil, recent: Date.now() + HORIZON_SCHEDULE.reload },
        };
      else this.#candidate = { present, server, end: await context.outbox.logEnd() };
      return true;
    } finally {
      await context.outbox.close();
    }
  }

  async #advance(setting: Setting, { end, passed }: Candidate): Promise<void> {
    const [advance, began, events] = [
      new HorizonAdvance(setting, end),
      performance.now(),
      passed?.events ?? 0,
    ];
    const { stored } = setting;
    const result = await advance.run().then(
      (horizon) => ({ horizon }),
      (error: unknown) => {
        if (!(error instanceof NoShortcut)) throw error;
        return { horizon: error instanceof NotYet ? stored : null, problem: error.message };
      },
    );
    const [took, at, { rest }] = [performance.now() - began, Date.now(), HORIZON_SCHEDULE];
    const isAdvanced = !('problem' in result);
    const restsUntil = {
      recent: at + rest * (isAdvanced ? advance.scanTime : took),
      all: stored === null ? at + rest * took : this.#state.restsUntil.all,
    };
    const state = { ...result, at, restsUntil };
    this.#signal.throwIfAborted();
    await this.#record.writeNote(state);
    // Without a horizon, all rows are unchecked again.
    [this.#state, this.#unchecked] = [state, isAdvanced ? { rows: 0, events } : null];
    const fields = { rows: result.horizon?.rows ?? 0, duration: Math.round(took) };
    if ('problem' in result)
      this.#log.info({ ...fields, reason: result.problem }, 'cannot check the outbox ahead of a failover');
    else this.#log[stored === null ? 'info' : 'debug'](fields, 'checked the outbox ahead of a failover');
  }

  /** False if the session is ending. */
  async #pause(milliseconds: number): Promise<boolean> {
    await pause(milliseconds, this.#signal);
    return !this.#signal.aborted;
  }
}
