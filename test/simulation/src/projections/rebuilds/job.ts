import { SNAPSHOT_PREFIX } from '@strandline/core';
import type { Replay, ReplayPlan } from '@strandline/pipeline';
import type { Pipeline } from '@strandline/pipeline/parsed';
import { exempt } from '../../exemptions.js';
import type { Row } from '../../recovery/database.js';
import { PIPELINE } from '../../recovery/oracle.js';
import { positionOf } from '../../recovery/positions.js';
import type { Process } from '../../recovery/process.js';
import { KEYS } from '../../recovery/scenario.js';
import type { Outcome } from '../../recovery/world.js';
import { attempt, type Attempted } from './attempt.js';
import { requestIn, type KeyOptions, type Request } from './request.js';
import type { Command, Interruption, OtherRequest, Selection } from './scenario.js';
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
  'PLAN_CHANGED',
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
const REPEAT =
  /Make a new plan|Fix the error in the hook|To leave them held|Wait for it|Follow the replay|shows who holds them|[sS]ame replay again/;

type Failure = Extract<Outcome<unknown>, { kind: 'failed' }>;

/** One rebuild or replay. The operator repeats it, or follows the advice of its errors, until it has completed or is refused. */
export class Job {
  readonly #stage: RebuildWorld;
  readonly #command: Command;
  readonly #verdict: Verdict;
  #deleted: readonly Row[] = [];
  /** Whether the log had the only copy of a deleted row when the command began. */
  #needsLog = false;
  #wasCalled = false;
  #request: Request;
  /** The request of the interrupted attempt. */
  #first: Request;
  /** The requests that wait until the present one has completed, the next one last. */
  readonly #postponed: Request[] = [];
  /** These apply only once. */
  #interruption: Interruption | null;
  #planAhead: number;
  #lastResorts = 0;
  readonly #processes: Process[] = [];
  /** The lost logs before the latest attempt. */
  #lossesBefore = 0;
  /** Whether the saved offset was in a repair when that attempt began. */
  #beganInRepair = false;

  constructor(stage: RebuildWorld, command: Command) {
    const { kind, name, handler, partial, selection, allowIncomplete = false } = command;
    this.#stage = stage;
    this.#command = command;
    this.#verdict = new Verdict(stage);
    this.#noteDeletedRows();
    const keys = this.#keysOf(selection);
    this.#request = {
      kind,
      name,
      handler,
      partial,
      position: this.#firstPosition(),
      keys,
      restart: false,
      allowIncomplete,
    };
    this.#first = this.#request;
    this.#interruption = command.interruption;
    this.#planAhead = command.planAhead ?? 0;
  }

  get #table(): Table {
    return this.#stage.application.tables[this.#request.handler];
  }

  #firstPosition(): string {
    return positionOf(this.#verdict.rows[0]?.point ?? this.#stage.world.database.end);
  }

  #noteDeletedRows(): void {
    const { world, rows, lost } = this.#stage;
    this.#deleted = rows.filter((row) => !world.isInTable(row) && !lost.has(row));
    this.#needsLog = this.#deleted.some((row) => !world.scenario.setup.payloads || !world.isRecorded(row));
  }

  async run(): Promise<void> {
    const stage = this.#stage;
    for (let [attempts, limit] = [0, ATTEMPTS]; attempts < limit; attempts += 1) {
      this.#noteRepair();
      // The repair cannot finish while another operator leaves a failed rebuild's keys held.
      if (this.#beganInRepair && stage.waitingOperators > 0) limit += 1;
      if (!(await (this.#command.planAhead === undefined ? this.#act(undefined) : this.#planAndAct())))
        return;
    }
    stage.broken('a rebuild does not finish', this.#command.name);
  }

  #noteRepair(): void {
    const { losses, world } = this.#stage;
    this.#lossesBefore = losses.count;
    this.#beganInRepair = world.offsets.saved(PIPELINE)?.watermark.startsWith(SNAPSHOT_PREFIX) === true;
  }

  /** Returns whether the operator goes on. */
  async #planAndAct(): Promise<boolean> {
    const stage = this.#stage;
    const { outcome, process } = await this.#attempt(null, 'dry run');
    if (outcome.kind === 'failed') return this.#followAdvice(outcome, process);
    const plan = outcome.kind === 'done' ? outcome.value?.plan : undefined;
    // A lost log can close the reader, which interrupts the dry run.
    if (plan === undefined) return true;
    await stage.world.sleep(this.#planAhead);
    this.#planAhead = 0;
    this.#noteRepair();
    return this.#act(plan);
  }

  /** Makes one attempt, and returns whether the operator goes on. */
  async #act(plan: ReplayPlan | undefined): Promise<boolean> {
    const stage = this.#stage;
    const request = this.#request;
    const isRefused = request.kind === 'replay' && !request.allowIncomplete;
    // The interruption is kept for the rebuild that follows such a refusal.
    const interruption = isRefused ? null : this.#interruption;
    const wasInterrupted = this.#interruption !== this.#command.interruption;
    if (!isRefused) this.#interruption = null;
    const rows = stage.rows.length;
    const { outcome, process, failedKeys } = await this.#attempt(interruption, plan);
    this.#processes.push(process);
    if (outcome.kind === 'done' && outcome.value?.state === 'completed') {
      stage.seen.resumed += Number(wasInterrupted);
      stage.seen.planned += Number(plan !== undefined);
      stage.seen.rebuiltInRepair += Number(stage.world.isInRepair);
      if (isRefused) stage.broken('a replay is not refused', request.name);
      if (request.kind === 'replay') stage.seen.replayed += 1;
      else this.#verdict.judge(request, { summary: outcome.value, process, plan, rows });
      return this.#takePostponed();
    }
    if (outcome.kind === 'failed' && failedKeys.length > 0)
      await stage.halfRebuilt.left(request.name, failedKeys);
    if (outcome.kind === 'failed' && !(await this.#followAdvice(outcome, process))) return false;
    return interruption === null || this.#react(interruption);
  }

  #takePostponed(): boolean {
    const next = this.#postponed.pop();
    this.#request = next ?? this.#request;
    return next !== undefined;
  }

  async #attempt(
    interruption: Interruption | null,
    plan: ReplayPlan | 'dry run' | undefined,
  ): Promise<Attempted> {
    const stage = this.#stage;
    stage.attempts += 1;
    const attempted = await attempt(stage, {
      role: this.#request.name,
      interruption,
      start: (pipeline, process) => this.#start(pipeline, process, plan),
      called: () => {
        if (plan === 'dry run') stage.broken('a dry run calls a handler', this.#request.name);
        // Entries can expire, and rows be pruned, until the replay has pinned them, which it does before its first call. None may go later.
        if (!this.#wasCalled) this.#noteDeletedRows();
        this.#wasCalled = true;
      },
    });
    stage.attempts -= 1;
    return attempted;
  }

  #start(pipeline: Pipeline, process: Process, plan: ReplayPlan | 'dry run' | undefined): Promise<Replay> {
    const { world, application } = this.#stage;
    const { kind, name, handler, partial, position, keys, restart, allowIncomplete } = this.#request;
    const options = {
      ...keys,
      ...(handler === 'named' && { handler }),
      as: name,
      restart,
      allowIncomplete,
      ...(plan === 'dry run' ? { dryRun: true } : { plan }),
    };
    world.say(() => `${process.name} RUNS ${kind} ${JSON.stringify({ ...options, partial })}`);
    application.clearances.grant(process, this.#request, plan);
    if (kind === 'rebuild') return pipeline.rebuild(options);
    const range = partial === 'type' ? { type: 'row-0' } : partial && { [partial]: { position } };
    return pipeline.replay({ from: 'earliest', ...range, ...options });
  }

  #keysOf(selection: Selection): KeyOptions {
    const { bookmark } = this.#verdict;
    if (selection === 'changed' && bookmark !== null)
      return { keysChangedSince: { bookmark: bookmark.name } };
    if (typeof selection === 'string') return {};
    if (!('since' in selection)) return selection;
    return { keysChangedSince: { time: new Date(this.#stage.startedAt + selection.since).toISOString() } };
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
      if (!this.#table.writers.has(process)) stage.application.clearances.revoke(process);
    }
    if (code === 'PLAN_CHANGED') {
      stage.seen.plansChanged += 1;
      // Only an unfinished run can change, or end.
      if (this.#processes.length === 1 && !stage.halfRebuilt.isPossible)
        stage.broken('a plan is refused needlessly', message);
      return true;
    }
    if (code === 'REPLAY_REFUSED') return this.#turnToRebuild(message);
    if (code === 'REPLAY_UNFINISHED') return this.#answer(message);
    if (partial !== null) return this.#giveUpReplay();
    if (code === 'REPLAY_INCOMPLETE') {
      // A bookmark can precede events that were handled but not saved, so the changed keys can be more than the wanted ones.
      const cleared = KEYS.filter(
        (key) => keys.keysChangedSince !== undefined && this.#table.current(key).clearedBy?.replay === name,
      );
      const concerned = [...this.#verdict.wantedKeys(this.#request), ...cleared];
      if (stage.losses.count === 0 && !concerned.some((key) => this.#verdict.mayBeIncomplete(key)))
        stage.broken('a rebuild is refused needlessly', message);
      if (!(await stage.isHeldBy(name))) return this.#takePostponed();
    }
    // An attempt that was killed before its refusal has left only its hold. Other advice comes first, as for the last resort.
    const isUntouched = !this.#processes.some((one) => this.#table.writers.has(one));
    if (isUntouched && this.#lastResorts === PATIENCE && message.includes('keys release replay:')) {
      await stage.halfRebuilt.abandon(name);
      return this.#takePostponed();
    }
    // `Losses.watch` runs the repair that the errors of a lost log ask for.
    const isLostLog = stage.losses.count > 0 && (isTransient || LOST_LOG.test(message));
    // It also answers the pipeline's question about a reused id.
    const isAsked = stage.losses.hasReusedIds && message.includes('Start the pipeline, which asks');
    const isAdvised = isAsked || (await this.#takeAdvice(message));
    if (!isAdvised && !isLostLog && !REPEAT.test(message)) stage.broken('a rebuild fails', message);
    await stage.world.sleep(RETRY_DELAY);
    return true;
  }

  /** The recovery simulation judges the errors of replays. */
  async #giveUpReplay(): Promise<boolean> {
    const stage = this.#stage;
    const { name } = this.#request;
    if (await stage.isHeldBy(name)) await stage.halfRebuilt.abandon(name);
    return this.#takePostponed();
  }

  /** The refusal of a replay must print the rebuild of the same keys, through the same handler. */
  #turnToRebuild(message: string): boolean {
    const printed = requestIn(message);
    const meaningOf = (one: Request): string => [one.name, one.handler, this.#verdict.wantedKeys(one)].join();
    if (printed?.kind !== 'rebuild' || meaningOf(printed) !== meaningOf(this.#request))
      this.#stage.broken('a refused replay advises another rebuild', message);
    this.#request = printed ?? this.#request;
    return true;
  }

  /** The request has met an unfinished run with other options. The operator does what the refusal prints for one of its answers. */
  async #answer(message: string): Promise<boolean> {
    const stage = this.#stage;
    const request = this.#request;
    const stepsOf = (answer: string): string =>
      new RegExp(`If [^:]*\\b${answer}: (.*)`).exec(message)?.[1] ?? '';
    const { answer = 'first' } = this.#command;
    const printed = requestIn(stepsOf(answer));
    if (stepsOf(answer) === '') stage.broken('a rebuild fails', message);
    const wasOfKeys = Object.keys(this.#first.keys).length > 0;
    if (wasOfKeys && message.includes('It holds all keys') && !(await stage.isHeldBy(request.name)))
      stage.broken('a refusal names a hold that does not exist', message);
    stage.seen.metUnfinished += 1;
    if (answer === 'not') {
      if (stepsOf(answer).includes('keys release')) await stage.halfRebuilt.abandon(request.name);
      else this.#request = { ...request, restart: true };
      return true;
    }
    const theirs = requestIn(stepsOf('first')) ?? { ...this.#first, restart: false };
    const beside = answer === 'later' && request.name === this.#command.name ? printed : null;
    this.#postponed.push(beside === null ? request : theirs);
    this.#request = beside ?? theirs;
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

  #other({
    selection,
    restart = false,
    isReplay = false,
    handler = this.#request.handler,
  }: OtherRequest): Request {
    const verb = isReplay
      ? ({ kind: 'replay', partial: 'from' } as const)
      : ({ kind: 'rebuild', partial: null } as const);
    return {
      ...this.#request,
      ...verb,
      handler,
      position: this.#firstPosition(),
      keys: this.#keysOf(selection),
      restart,
      allowIncomplete: isReplay,
    };
  }

  /** Returns whether the operator tries again. */
  async #react({ by, pause, next, isLong }: Interruption): Promise<boolean> {
    const stage = this.#stage;
    const { name, handler } = this.#command;
    this.#first = this.#request;
    if (isLong === true && stage.attempts === 0) stage.world.store.history.agePins(PIPELINE, DAYS);
    await stage.world.sleep(pause);
    if (next === 'abandon' || next === 'abandon and repeat') {
      await stage.halfRebuilt.abandon(name);
      return next !== 'abandon';
    }
    if (next === 'restart') this.#request = { ...this.#request, restart: true };
    else if (typeof next === 'object') this.#request = this.#other(next);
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
