import { SNAPSHOT_PREFIX } from '@strandline/core';
import type { Replay } from '@strandline/pipeline';
import type { Pipeline } from '@strandline/pipeline/parsed';
import { exempt } from '../../exemptions.js';
import type { Row } from '../../recovery/database.js';
import { PIPELINE } from '../../recovery/oracle.js';
import { positionOf } from '../../recovery/positions.js';
import type { Process } from '../../recovery/process.js';
import { KEYS } from '../../recovery/scenario.js';
import type { Outcome } from '../../recovery/world.js';
import { attempt, COMMAND_TIMEOUT, type Attempted } from './attempt.js';
import { rebuildIn, type KeyOptions, type Request } from './request.js';
import type { Command, Interruption, Selection } from './scenario.js';
import type { Table } from './table.js';
import { Verdict } from './verdict.js';
import type { RebuildWorld } from './world.js';

/** Milliseconds. */
const OWNER_FINISHES = 30_000;
const RETRY_DELAY = 1_500;
const DAYS = 3 * 86_400_000;
const ATTEMPTS = 25;

/** The errors that promise to have changed nothing. */
const REFUSALS: ReadonlySet<string> = new Set([
  'REPLAY_BUSY',
  'REPLAY_CONFIG',
  'REPLAY_INCOMPLETE',
  'REPLAY_REFUSED',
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
  readonly #verdict: Verdict;
  #deleted: readonly Row[] = [];
  /** Whether the log had the only copy of a deleted row when the command began. */
  #needsLog = false;
  #wasCalled = false;
  #request: Request;
  /** The request that waits until an unfinished run has been finished. */
  #postponed: Request | null = null;
  #lastResorts = 0;
  readonly #processes: Process[] = [];
  /** The lost logs before the latest attempt. */
  #lossesBefore = 0;
  /** Whether the saved offset was in a repair when that attempt began. */
  #beganInRepair = false;

  constructor(stage: RebuildWorld, command: Command) {
    const { kind, name, handler, partial, selection } = command;
    this.#stage = stage;
    this.#command = command;
    this.#table = stage.application.tables[handler];
    this.#verdict = new Verdict(stage);
    this.#noteDeletedRows();
    const keys = this.#keysOf(selection);
    this.#request = { kind, name, handler, partial, keys, restart: false, allowIncomplete: false };
  }

  #noteDeletedRows(): void {
    const { world, rows, lost } = this.#stage;
    this.#deleted = rows.filter((row) => !world.isInTable(row) && !lost.has(row));
    this.#needsLog = this.#deleted.some((row) => !world.scenario.setup.payloads || !world.isRecorded(row));
  }

  async run(): Promise<void> {
    const stage = this.#stage;
    let { interruption } = this.#command;
    for (let [attempts, limit] = [0, ATTEMPTS]; attempts < limit; attempts += 1) {
      // A replay is refused at once, so the interruption is kept for the rebuild that follows it.
      const now = this.#request.kind === 'rebuild' ? interruption : null;
      if (now !== null) interruption = null;
      this.#lossesBefore = stage.losses.count;
      this.#beganInRepair =
        stage.world.offsets.saved(PIPELINE)?.watermark.startsWith(SNAPSHOT_PREFIX) === true;
      // The repair cannot finish while another operator leaves a failed rebuild's keys held.
      if (this.#beganInRepair && stage.waitingOperators > 0) limit += 1;
      stage.attempts += 1;
      const { outcome, process } = await this.#attempt(now);
      stage.attempts -= 1;
      this.#processes.push(process);
      if (outcome.kind === 'done' && outcome.value?.state === 'completed') {
        stage.seen.resumed += Number(attempts > 0 && now === null);
        stage.seen.rebuiltInRepair += Number(stage.world.isInRepair);
        if (this.#request.kind === 'replay') stage.broken('a replay is not refused', this.#request.name);
        this.#verdict.judge(this.#request, outcome.value, process);
        if (this.#postponed === null) return;
        [this.#request, this.#postponed] = [this.#postponed, null];
        continue;
      }
      if (outcome.kind === 'failed' && !(await this.#followAdvice(outcome, process))) return;
      if (now !== null && !(await this.#react(now))) return;
    }
    stage.broken('a rebuild does not finish', this.#command.name);
  }

  #attempt(interruption: Interruption | null): Promise<Attempted> {
    return attempt(this.#stage, {
      role: this.#command.name,
      interruption,
      start: (pipeline, process) => this.#start(pipeline, process),
      called: () => {
        // Entries can expire, and rows be pruned, until the replay has pinned them, which it does before its first call. None may go later.
        if (!this.#wasCalled) this.#noteDeletedRows();
        this.#wasCalled = true;
      },
    });
  }

  #start(pipeline: Pipeline, process: Process): Promise<Replay> {
    const { world } = this.#stage;
    const { kind, name, handler, partial, keys, restart, allowIncomplete } = this.#request;
    const options = { ...keys, ...(handler === 'named' && { handler }), as: name, restart, allowIncomplete };
    world.say(() => `${process.name} RUNS ${kind} ${JSON.stringify({ ...options, partial })}`);
    if (kind === 'rebuild') return pipeline.rebuild(options);
    const point = { position: positionOf(this.#verdict.rows[0]?.point ?? world.database.end) };
    const range = partial === 'type' ? { type: 'row-0' } : partial && { [partial]: point };
    return pipeline.replay({ from: 'earliest', ...range, ...options });
  }

  #keysOf(selection: Selection): KeyOptions {
    const { bookmark } = this.#verdict;
    if (typeof selection !== 'string') return selection;
    if (selection === 'all' || bookmark === null) return {};
    return { keysChangedSince: { bookmark: bookmark.name } };
  }

  /** Judges the error, and does only what its text says. Returns whether the operator tries again. */
  async #followAdvice({ code, message, isTransient }: Failure, process: Process): Promise<boolean> {
    const stage = this.#stage;
    const { name, keys, partial } = this.#request;
    if (REFUSALS.has(code)) {
      stage.seen.refusals += 1;
      const metRepair = !this.#beganInRepair && message.includes('has not finished reading rows');
      const hasBegun =
        stage.losses.count > this.#lossesBefore ||
        metRepair ||
        message.includes('cannot finish one of its keys');
      if (this.#table.writers.has(process) && !exempt('refusedOnTheWay', hasBegun))
        stage.broken('a refused command changes the projection', message);
      if (partial !== null) return false;
    }
    if (code === 'REPLAY_REFUSED') return this.#turnToRebuild(message);
    if (code === 'REPLAY_UNFINISHED') return this.#answer(message);
    if (code === 'REPLAY_INCOMPLETE') {
      // A bookmark can precede events that were handled but not saved, so the changed keys can be more than the wanted ones.
      const cleared = KEYS.filter(
        (key) => keys.keysChangedSince !== undefined && this.#table.current(key).clearedBy?.replay === name,
      );
      const concerned = [...this.#verdict.wantedKeys(this.#request), ...cleared];
      if (stage.losses.count === 0 && !concerned.some((key) => this.#verdict.mayBeIncomplete(key)))
        stage.broken('a rebuild is refused needlessly', message);
      if (!(await stage.isHeldBy(name))) return false;
    }
    // An attempt that was killed before its refusal has left only its hold. Other advice comes first, as for the last resort.
    const isUntouched = !this.#processes.some((one) => this.#table.writers.has(one));
    if (isUntouched && this.#lastResorts === PATIENCE && message.includes('keys release replay:')) {
      await stage.world.runIn(stage.application.define('release'), COMMAND_TIMEOUT, ({ control }) =>
        control.release(`replay:${name}`),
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

  /** The refusal of a replay must print the rebuild of the same keys, through the same handler. */
  #turnToRebuild(message: string): boolean {
    const printed = rebuildIn(message);
    const meaningOf = (one: Request): string => [one.name, one.handler, this.#verdict.wantedKeys(one)].join();
    if (printed === null || meaningOf(printed) !== meaningOf(this.#request))
      this.#stage.broken('a refused replay advises another rebuild', message);
    this.#request = printed ?? this.#request;
    return true;
  }

  /** The request has met an unfinished run with other options, which the operator finishes first. */
  #answer(message: string): boolean {
    const first = { ...this.#request, keys: this.#keysOf(this.#command.selection), restart: false };
    const finish = /If it should, first: (.*)/.exec(message)?.[1];
    if (finish === undefined) this.#stage.broken('a rebuild fails', message);
    this.#stage.seen.advised += 1;
    this.#postponed ??= this.#request;
    this.#request = rebuildIn(finish ?? '') ?? first;
    return true;
  }

  /** Returns whether the message has advised a change. */
  async #takeAdvice(message: string): Promise<boolean> {
    const stage = this.#stage;
    const [mends, restarts] = [MEND.test(message), message.includes('--restart')];
    if (mends) await stage.mend();
    if (restarts) this.#request = { ...this.#request, restart: true };
    stage.seen.advised += Number(restarts);
    const isLastResort = message.includes('#keys-that-cannot-be-rebuilt');
    if (isLastResort && (this.#lastResorts += 1) > PATIENCE) this.#takeLastResort(message);
    return mends || restarts || isLastResort;
  }

  #takeLastResort(message: string): void {
    const stage = this.#stage;
    const isDoubted = this.#deleted.length > 0 && message.includes('rows get deleted from the outbox');
    const isEmptied = stage.losses.hasEmptiedTable && message.includes('nothing shows that the outbox keeps');
    const lacksProof = (this.#needsLog || isDoubted || isEmptied) && stage.losses.count > 0;
    if (!exempt('onlyInLog', lacksProof)) stage.broken('a rebuild can only be given up', message);
    for (const row of this.#deleted) stage.skipped.add(row);
    this.#request = { ...this.#request, allowIncomplete: true };
  }

  /** Returns whether the operator tries again. */
  async #react({ by, pause, next, isLong }: Interruption): Promise<boolean> {
    const stage = this.#stage;
    const { name, handler } = this.#command;
    if (isLong === true && stage.attempts === 0) stage.world.store.history.agePins(PIPELINE, DAYS);
    await stage.world.sleep(pause);
    if (next === 'restart') this.#request = { ...this.#request, restart: true };
    else if (typeof next === 'object')
      this.#request = { ...this.#request, keys: this.#keysOf(next.selection) };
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
}
