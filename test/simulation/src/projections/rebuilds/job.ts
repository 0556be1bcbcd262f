import { SNAPSHOT_PREFIX } from '@strandline/core';
import type { RebuildOptions, Replay, ReplaySummary } from '@strandline/pipeline';
import type { Pipeline } from '@strandline/pipeline/parsed';
import { exempt } from '../../exemptions.js';
import type { Row } from '../../recovery/database.js';
import { nameOf, PIPELINE } from '../../recovery/oracle.js';
import { positionOf } from '../../recovery/positions.js';
import type { Process } from '../../recovery/process.js';
import { KEYS } from '../../recovery/scenario.js';
import type { Outcome } from '../../recovery/world.js';
import type { Command, Interruption, Selection } from './scenario.js';
import { isOrdered, type Generation, type Table } from './table.js';
import type { Bookmark, RebuildWorld } from './world.js';

/** Milliseconds. */
const COMMAND_TIMEOUT = 90_000;
const OWNER_FINISHES = 30_000;
const RETRY_DELAY = 1_500;
const DAYS = 3 * 86_400_000;
const ATTEMPTS = 25;

/** The errors that promise to have changed nothing. */
const REFUSALS: ReadonlySet<string> = new Set([
  'REPLAY_BUSY',
  'REPLAY_CONFIG',
  'REPLAY_INCOMPLETE',
  'REPLAY_UNFINISHED',
]);

/** How often the operator tries the other advice before the last resort, which loses effects. */
const PATIENCE = 12;

const LOST_LOG = /verify --repair|Let it finish|See the runbook/;
const MEND = /Fix the cause|Correct (the|its) row|Restore (the row|what the key lacks)/;
const REPEAT = /To leave them held|Wait for it|Follow the replay|shows who holds them|[sS]ame replay again/;

type Failure = Extract<Outcome<unknown>, { kind: 'failed' }>;

/** One rebuild or replay. The operator repeats it, or follows the advice of its errors, until it has completed or is refused. */
export class Job {
  readonly #stage: RebuildWorld;
  readonly #command: Command;
  readonly #table: Table;
  readonly #bookmark: Bookmark | null;
  /** The state of the world at the first attempt. */
  readonly #rows: readonly Row[];
  readonly #discarded: ReadonlySet<Row>;
  #deleted: readonly Row[] = [];
  /** Whether the log had the only copy of a deleted row when the command began. */
  #needsLog = false;
  #wasCalled = false;
  #kind: Command['kind'];
  #selection: Selection;
  #restart = false;
  #fromTable = false;
  #allowIncomplete = false;
  #lastResorts = 0;
  #mayRepeatFirst = false;
  readonly #processes: Process[] = [];
  /** The lost logs before the latest attempt. */
  #lossesBefore = 0;
  /** Whether the saved offset was in a repair when that attempt began. */
  #beganInRepair = false;

  constructor(stage: RebuildWorld, command: Command) {
    this.#stage = stage;
    this.#command = command;
    this.#table = stage.application.tables[command.handler];
    this.#bookmark = stage.bookmark;
    this.#rows = [...stage.rows];
    this.#discarded = new Set(stage.discarded);
    this.#noteDeletedRows();
    this.#kind = command.kind;
    this.#selection = command.selection;
  }

  #noteDeletedRows(): void {
    const { world, rows, lost } = this.#stage;
    this.#deleted = rows.filter((row) => !world.isInTable(row) && !lost.has(row));
    this.#needsLog = this.#deleted.some((row) => !world.scenario.setup.payloads || !world.isRecorded(row));
  }

  async run(): Promise<void> {
    const stage = this.#stage;
    for (let [attempt, limit] = [0, ATTEMPTS]; attempt < limit; attempt += 1) {
      const interruption = attempt === 0 ? this.#command.interruption : null;
      this.#lossesBefore = stage.losses.count;
      this.#beganInRepair =
        stage.world.offsets.saved(PIPELINE)?.watermark.startsWith(SNAPSHOT_PREFIX) === true;
      // The repair cannot finish while another operator leaves a failed rebuild's keys held.
      if (this.#beganInRepair && stage.waitingOperators > 0) limit += 1;
      stage.attempts += 1;
      const { outcome, process } = await this.#attempt(interruption);
      stage.attempts -= 1;
      this.#processes.push(process);
      if (outcome.kind === 'done' && outcome.value?.state === 'completed') {
        stage.seen.resumed += Number(attempt > 0);
        stage.seen.rebuiltInRepair += Number(stage.world.isInRepair);
        this.#judge(outcome.value, process);
        return;
      }
      if (outcome.kind === 'failed' && !(await this.#followAdvice(outcome, process))) return;
      if (interruption !== null && !(await this.#react(interruption))) return;
    }
    stage.broken('a rebuild does not finish', this.#command.name);
  }

  /** The value is null if Ctrl-C came while the replay was opening. */
  async #attempt(
    interruption: Interruption | null,
  ): Promise<{ outcome: Outcome<ReplaySummary | null>; process: Process }> {
    const { world, application } = this.#stage;
    const state: { calls: number; replay?: Replay; failing?: Row; isStopped?: true; isKilled?: true } = {
      calls: 0,
    };
    let kill = (): void => undefined;
    const killed = new Promise<Outcome<null>>((resolve) => {
      kill = () => {
        resolve({ kind: 'killed' });
      };
    });
    const interrupt = (): void => {
      if (interruption?.calls !== state.calls || interruption.by === 'failure') return;
      world.clock.answer(process, interruption.delay, () => {
        world.say(() => `${process.name} gets ${interruption.by}`);
        if (interruption.by === 'stop') {
          state.isStopped = true;
          void (state.replay ?? pipeline).stop();
          return;
        }
        process.isDead = true;
        state.isKilled = true;
        world.clock.after(0, kill);
      });
    };
    const { process, pipeline } = application.define(this.#command.name, {
      called: () => {
        // Entries can expire, and rows be pruned, until the replay has pinned them, which it does before its first call. None may go later.
        if (!this.#wasCalled) this.#noteDeletedRows();
        this.#wasCalled = true;
        state.calls += 1;
        interrupt();
      },
      fails: (row) =>
        interruption?.by === 'failure' &&
        state.calls >= interruption.calls &&
        (state.failing ??= row) === row,
    });
    interrupt();
    const running = world.runIn({ process, pipeline }, COMMAND_TIMEOUT, async () => {
      try {
        state.replay = await this.#start(pipeline, process);
      } catch (error) {
        if (state.isStopped === true) return null;
        throw error;
      }
      return state.replay.finished;
    });
    const outcome = await Promise.race([running, killed]);
    if (outcome.kind === 'killed' && state.isKilled !== true)
      this.#stage.broken('a command hangs', process.name);
    return { outcome, process };
  }

  #start(pipeline: Pipeline, process: Process): Promise<Replay> {
    const { world } = this.#stage;
    const { name, handler, partial } = this.#command;
    const options = {
      ...this.#keyOptions(),
      ...(handler === 'named' && { handler }),
      as: name,
      restart: this.#restart,
    };
    world.say(() => `${process.name} RUNS ${this.#kind} ${JSON.stringify({ ...options, partial })}`);
    if (this.#kind === 'rebuild') return pipeline.rebuild(options);
    const point = { position: positionOf(this.#rows[0]?.point ?? world.database.end) };
    const range = partial === 'type' ? { type: 'row-0' } : partial && { [partial]: point };
    return pipeline.replay({
      from: 'earliest',
      ...range,
      fromTable: this.#fromTable,
      allowIncomplete: this.#allowIncomplete,
      ...options,
    });
  }

  #keyOptions(): RebuildOptions {
    const selection = this.#selection;
    if (typeof selection !== 'string') return selection;
    if (selection === 'all' || this.#bookmark === null) return {};
    return { keysChangedSince: { bookmark: this.#bookmark.name } };
  }

  /** The keys that a completed command must have rebuilt or reported. */
  #wantedKeys(): readonly string[] {
    const { key, keys, keysChangedSince } = this.#keyOptions();
    if (keysChangedSince === undefined) return keys ?? (key === undefined ? KEYS : [key]);
    const changed = this.#rows
      .slice(this.#bookmark?.rows)
      .filter((row) => isOrdered(row) && !this.#stage.lost.has(row));
    return KEYS.filter((one) => changed.some((row) => row.key === one));
  }

  /** Judges the error, and does only what its text says. Returns whether the operator tries again. */
  async #followAdvice({ code, message, isTransient }: Failure, process: Process): Promise<boolean> {
    const stage = this.#stage;
    if (REFUSALS.has(code)) {
      stage.seen.refusals += 1;
      const metRepair = !this.#beganInRepair && message.includes('has not finished reading rows');
      const hasBegun =
        stage.losses.count > this.#lossesBefore ||
        metRepair ||
        message.includes('cannot finish one of its keys');
      if (this.#table.writers.has(process) && !exempt('refusedOnTheWay', hasBegun))
        stage.broken('a refused command changes the projection', message);
      if (this.#command.partial !== null) return false;
    }
    if (code === 'REPLAY_INCOMPLETE') {
      // A bookmark can precede events that were handled but not saved, so the changed keys can be more than the wanted ones.
      const cleared = KEYS.filter(
        (key) =>
          this.#selection === 'changed' && this.#table.current(key).clearedBy?.replay === this.#command.name,
      );
      if (
        stage.losses.count === 0 &&
        ![...this.#wantedKeys(), ...cleared].some((key) => this.#mayBeIncomplete(key))
      )
        stage.broken('a rebuild is refused needlessly', message);
      if (!(await stage.isHeldBy(this.#command.name))) return false;
    }
    // An attempt that was killed before its refusal has left only its hold. Other advice comes first, as for the last resort.
    const isUntouched = !this.#processes.some((one) => this.#table.writers.has(one));
    if (isUntouched && this.#lastResorts === PATIENCE && message.includes('keys release replay:')) {
      await stage.world.runIn(stage.application.define('release'), COMMAND_TIMEOUT, ({ control }) =>
        control.release(`replay:${this.#command.name}`),
      );
      return false;
    }
    // `Losses.watch` runs the repair that the errors of a lost log ask for.
    const isLostLog = stage.losses.count > 0 && (isTransient || LOST_LOG.test(message));
    const isAdvised = await this.#takeAdvice(message);
    if (!isAdvised && !isLostLog && !REPEAT.test(message)) stage.broken('a rebuild fails', message);
    await stage.world.sleep(RETRY_DELAY);
    return true;
  }

  /** Returns whether the message has advised a change. */
  async #takeAdvice(message: string): Promise<boolean> {
    const stage = this.#stage;
    const [mends, restarts] = [MEND.test(message), message.includes('--restart')];
    const addsTable = message.includes('add --from-table');
    const isMistyped = message.includes('Write the key exactly');
    if (isMistyped) this.#selection = this.#command.selection;
    if (mends) await stage.mend();
    if (message.includes('rebuild all keys')) this.#selection = 'all';
    if (message.includes('strandline rebuild --restart')) this.#kind = 'rebuild';
    this.#restart ||= restarts;
    this.#fromTable ||= addsTable;
    stage.seen.advised += Number(restarts);
    const isLastResort = message.includes('#keys-that-cannot-be-rebuilt');
    // Other keys may lack events. The error that advised a rebuild of all keys, or a restart, also offered to repeat the first request.
    this.#mayRepeatFirst ||= /Repeat (its|the original) request/.test(message);
    if (isLastResort && this.#mayRepeatFirst && this.#lastResorts === PATIENCE / 2)
      [this.#kind, this.#selection] = [this.#command.kind, this.#command.selection];
    if (isLastResort && (this.#lastResorts += 1) > PATIENCE) this.#takeLastResort(message);
    return mends || restarts || addsTable || isMistyped || isLastResort;
  }

  #takeLastResort(message: string): void {
    const stage = this.#stage;
    const isDoubted = this.#deleted.length > 0 && message.includes('rows get deleted from the outbox');
    const isEmptied = stage.losses.hasEmptiedTable && message.includes('nothing shows that the outbox keeps');
    const lacksProof = (this.#needsLog || isDoubted || isEmptied) && stage.losses.count > 0;
    if (!exempt('onlyInLog', lacksProof)) stage.broken('a rebuild can only be given up', message);
    for (const row of this.#deleted) stage.skipped.add(row);
    [this.#kind, this.#fromTable, this.#allowIncomplete] = ['replay', true, true];
  }

  /** Returns whether the operator tries again. */
  async #react({ by, pause, next, isLong }: Interruption): Promise<boolean> {
    const stage = this.#stage;
    const { name, handler } = this.#command;
    if (isLong === true && stage.attempts === 0) stage.world.store.history.agePins(PIPELINE, DAYS);
    await stage.world.sleep(pause);
    if (next === 'restart') this.#restart = true;
    else if (typeof next === 'object') this.#selection = next.selection;
    else if (next === 'leave' && by === 'kill' && handler === 'live') {
      for (let waited = 0; waited < OWNER_FINISHES; waited += RETRY_DELAY) {
        if (!(await stage.isHeldBy(name))) return false;
        stage.waitingOperators += 1;
        await stage.world.sleep(RETRY_DELAY);
        stage.waitingOperators -= 1;
      }
    }
    return true;
  }

  /** Whether the key can lack events: they have expired, are lost with the log, cannot be delivered, or do not exist. */
  #mayBeIncomplete(key: string): boolean {
    const { rows, discarded, world, losses } = this.#stage;
    return (
      world.scenario.setup.expires ||
      losses.count > 0 ||
      rows.some((row) => row.key === key && row.fate === 'unreadable') ||
      !this.#rows.some((row) => row.key === key && isOrdered(row) && !discarded.has(row))
    );
  }

  #judge({ complete, incompleteKeys = [], unsettledKeys = [] }: ReplaySummary, process: Process): void {
    const stage = this.#stage;
    const { name, partial } = this.#command;
    const wanted = this.#wantedKeys();
    if (partial !== null) stage.broken('a partial replay is not refused', name);
    if (complete && incompleteKeys.length > 0) stage.broken('an incomplete rebuild says complete', name);
    for (const key of KEYS) {
      const generation = this.#table.generations(key).findLast(({ clearedBy }) => clearedBy?.replay === name);
      const isClearedNow = generation?.clearedBy?.process === process;
      const reason = incompleteKeys.find((one) => one.key === key)?.reason;
      if (reason !== undefined) {
        stage.seen.incomplete += 1;
        if (isClearedNow) stage.broken('an incomplete key is cleared', `key ${key}`);
        if (!this.#mayBeIncomplete(key) && !(reason.includes('holds this key') && stage.everHeld.has(key)))
          stage.broken('a complete key is listed as incomplete', `key ${key}: ${reason}`);
      } else if (generation === undefined) {
        if (wanted.includes(key)) stage.broken('a key is left out', `key ${key} by ${name}`);
      } else if (isClearedNow || wanted.includes(key))
        this.#judgeKey(key, generation, unsettledKeys.includes(key));
    }
  }

  /** Another command may have cleared the key since it was released, so this judges what the key held until then. */
  #judgeKey(key: string, generation: Generation, isUnsettled: boolean): void {
    const stage = this.#stage;
    const { name } = this.#command;
    // A row without a key belongs to the key once the handler has had it.
    const missing = this.#table
      .missing(key, generation, this.#rows.length)
      .filter((row) => isOrdered(row) || generation.earlier.has(row));
    // The live pipeline delivers the rest of an unsettled key, which the end of the schedule checks. Nothing does for a named handler.
    const isLive = this.#command.handler === 'live';
    const lost = missing.find((row) => !isUnsettled || (!isLive && generation.earlier.has(row)));
    const byOwner = stage.application.tables.live
      .generations(key)
      .flatMap(({ entries }) => entries.flatMap(({ row, by }) => (by.replay === null ? [row] : [])));
    const discarded = generation.entries.find(
      ({ row }) => this.#discarded.has(row) && !exempt('ranMeanwhile', byOwner.includes(row)),
    );
    if (lost !== undefined)
      stage.broken(
        isUnsettled ? 'an unsettled key has lost an event' : 'a completed rebuild lacks an event',
        `${nameOf(lost)} in ${name}`,
      );
    if (discarded !== undefined)
      stage.broken('a rebuild applies a discarded event', `${nameOf(discarded.row)} in ${name}`);
    if (isUnsettled) stage.reportedUnsettled.add(generation);
    stage.seen[isUnsettled ? 'unsettled' : 'rebuilt'] += 1;
  }
}
