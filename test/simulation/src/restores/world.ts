import type { ReplayOptions, ReplaySummary } from '@strandline/pipeline';
import type { Clock } from '../clock.js';
import { Supervisor, type Instance } from '../projections/supervisor.js';
import type { Row } from '../recovery/database.js';
import { nameOf, PIPELINE } from '../recovery/oracle.js';
import { positionOf } from '../recovery/positions.js';
import { KEYS } from '../recovery/scenario.js';
import { World } from '../recovery/world.js';
import { define } from './application.js';
import { InboxTable } from './inbox-table.js';
import type { ReplayStep, RestoreScenario, Step } from './scenario.js';

/** Milliseconds. */
const FIRST_START = 400;
const COMMAND_TIMEOUT = 240_000;
const SETTLING = 120_000;

/** A position in the log, and the number of rows before it. */
interface Point {
  readonly position: string;
  readonly rows: number;
}

/** The inbox's database is restored while the pipeline runs, and an operator replays what it has lost. */
export class RestoreWorld {
  readonly clock: Clock;
  readonly chance: () => number;
  readonly seen = {
    replayed: 0,
    leftToPipeline: 0,
    refusedKeys: 0,
    refusedRanges: 0,
    resumed: 0,
    stops: 0,
    accepted: 0,
  };
  readonly #scenario: RestoreScenario;
  readonly #world: World;
  readonly #table: InboxTable;
  /** The lost rows that a completed replay has answered for. It may have left one to the live pipeline. */
  readonly #promised = new Set<Row>();
  #owner: Supervisor | null = null;
  #backup: (Point & { readonly restore: () => void }) | null = null;
  #restoredAt: Point | null = null;
  /** The operator runs one command at a time. */
  #commands: Promise<unknown> = Promise.resolve();

  constructor(scenario: RestoreScenario, trace?: (line: string) => void) {
    const world = new World(scenario, trace, () => this.#run());
    this.#scenario = scenario;
    this.#world = world;
    this.clock = world.clock;
    this.chance = world.chance;
    this.#table = new InboxTable(this.#broken);
  }

  play(): Promise<void> {
    return this.#world.play();
  }

  fail(error: Error): void {
    this.#world.fail(error);
  }

  readonly #broken = (rule: string, detail: string): void => {
    this.#world.oracle.broken(rule, detail);
  };

  #define(role: string): Instance {
    return define(this.#world, role, this.#table, { ...this.#scenario, beforeEffect: this.#beforeEffect });
  }

  readonly #beforeEffect = (row: Row): void => {
    const earlier = this.#lost().find(({ key, n }) => key === row.key && n < row.n);
    if (earlier !== undefined)
      this.#broken('an effect overtakes a lost one', `${nameOf(row)}, ${nameOf(earlier)}`);
  };

  /** Without the events that the operator has skipped since. */
  #lost(): Row[] {
    return this.#table.lost().filter((row) => this.#world.letterOf(row) !== 'skipped');
  }

  /** Follows the remedy if the pipeline has stopped: a replay, and if that has not ended the stop, the acceptance. */
  async #answerStop(): Promise<void> {
    const [owner, table] = [this.#owner, this.#table];
    if (typeof owner?.failure !== 'string') return;
    if (owner.failure !== 'INBOX_EFFECTS_LOST' || table.lost().length === 0)
      this.#broken('the pipeline stops although nothing is lost', owner.failure);
    this.seen.stops += 1;
    if (this.seen.stops > 1) {
      this.seen.accepted += 1;
      table.acceptLoss();
    } else {
      const from = table.mark === null ? 'earliest' : { time: new Date(table.mark).toISOString() };
      const outcome = await this.#world.runIn(
        this.#define('replay'),
        COMMAND_TIMEOUT,
        async (pipeline) => (await pipeline.replay({ from })).finished,
      );
      if (outcome.kind !== 'done' || !outcome.value.complete)
        this.#broken('the replay of the remedy fails', JSON.stringify(outcome));
    }
    owner.resume();
  }

  get #now(): Point {
    return { position: positionOf(this.#world.database.end), rows: this.#world.rows.length };
  }

  async #run(): Promise<void> {
    const world = this.#world;
    const { commits, steps } = this.#scenario;
    this.#owner = new Supervisor(world, () => this.#define(PIPELINE));
    await world.sleep(FIRST_START);
    for (const { at, rows } of commits)
      this.clock.after(at, () => world.rows.push(...world.database.commit(rows, this.clock.wall)));
    for (const step of steps)
      this.clock.after(step.at, () => {
        world.say(() => `STEP ${JSON.stringify(step)}`);
        this.#take(step);
      });
    await world.sleep(1 + Math.max(0, ...[...commits, ...steps].map(({ at }) => at)));
    await this.#commands;
    // Only a transaction can notice a loss. One that comes after a pause checks all witnesses.
    if (this.#scenario.checks) {
      await this.#settle();
      world.rows.push(...world.database.commit([{ key: KEYS[0] ?? '', fate: 'ok' }], this.clock.wall));
      for (const row of this.#table.lost()) this.#promised.add(row);
    }
    await this.#settle();
    this.seen.replayed = this.#table.replayed;
  }

  #take(step: Step): void {
    if (step.kind === 'replay') this.#commands = this.#commands.then(() => this.#replay(step));
    else if (step.kind === 'crash') this.#owner?.crash();
    else if (step.kind === 'retry') void this.#mend();
    else if (step.kind === 'skip') void this.#skip();
    else if (step.kind === 'back up') this.#backup = { ...this.#now, restore: this.#table.backUp() };
    else {
      this.#backup?.restore();
      this.#restoredAt = this.#now;
    }
  }

  async #mend(): Promise<void> {
    const world = this.#world;
    world.healedBelow = world.rows.length;
    await world.store.letters.desk().retry(PIPELINE, { state: 'waiting' });
  }

  /** Skips the first dead letter of each key, and mends the effect, so that a replay could apply those events. */
  async #skip(): Promise<void> {
    const world = this.#world;
    for (const key of KEYS) await world.store.letters.desk().skipHead(PIPELINE, key);
    world.healedBelow = world.rows.length;
  }

  /** Runs the command until it completes or is refused, as an operator would. */
  async #replay({ from, selects, killAfter }: ReplayStep): Promise<void> {
    const world = this.#world;
    const start = from === 'backup' ? this.#backup : null;
    const end = selects === 'until restore' ? this.#restoredAt : null;
    const keys = selects === 'one key' ? KEYS.slice(0, 1) : KEYS;
    const options: ReplayOptions = {
      from: start === null ? 'earliest' : { position: start.position },
      ...(end && { to: { position: end.position } }),
      ...(selects === 'one key' && { key: keys[0] }),
      ...(selects === 'listed keys' && { keys }),
    };
    const isWanted = ({ key, n }: Row): boolean =>
      keys.includes(key) && n >= (start?.rows ?? 0) && n < (end?.rows ?? Infinity);
    for (let attempt = 0; attempt < 2; attempt += 1) {
      const timeout = (attempt === 0 ? killAfter : null) ?? COMMAND_TIMEOUT;
      const outcome = await world.runIn(
        this.#define('replay'),
        timeout,
        async (pipeline) => (await pipeline.replay(options)).finished,
      );
      if (outcome.kind === 'killed') continue;
      this.seen.resumed += attempt;
      if (outcome.kind === 'done') this.#judge(outcome.value, this.#table.lost().filter(isWanted));
      else if (outcome.code === 'REPLAY_REFUSED' && this.#table.mark !== null) await this.#giveUp(attempt);
      else this.#broken('a replay fails', outcome.message);
      return;
    }
    this.#broken('a replay does not finish', JSON.stringify(options));
  }

  /** A refused replay holds no key, unless a killed attempt has left its hold. */
  async #giveUp(attempt: number): Promise<void> {
    this.seen.refusedRanges += 1;
    if (attempt > 0)
      await this.#world.runIn(this.#define('release'), COMMAND_TIMEOUT, ({ control }) =>
        control.release(`replay:${PIPELINE}-replay`),
      );
  }

  /** @param lost the rows of its range that the inbox still lacks */
  #judge({ incompleteKeys = [], inbox }: ReplaySummary, lost: readonly Row[]): void {
    const table = this.#table;
    for (const { key, reason } of incompleteKeys) {
      const isRight = reason.includes('out of order')
        ? lost.some((row) => row.key === key && table.isOvertaken(row))
        : table.mark !== null || reason.includes('has no event');
      if (!isRight) this.#broken('a key is refused needlessly', `key ${key}: ${reason}`);
    }
    for (const row of lost) if (!incompleteKeys.some(({ key }) => key === row.key)) this.#promised.add(row);
    this.seen.leftToPipeline += inbox?.leftToPipeline ?? 0;
    this.seen.refusedKeys += inbox?.refusedKeys ?? 0;
  }

  async #settle(): Promise<void> {
    const world = this.#world;
    const deadline = this.clock.now + SETTLING;
    const isOpen = (row: Row): boolean => world.letterOf(row) !== 'skipped';
    const unmailed = (): Row | undefined =>
      world.rows.find((row) => !this.#table.mailed.has(row) && isOpen(row));
    const unapplied = (): Row | undefined =>
      this.#table.lost().find((row) => this.#promised.has(row) && isOpen(row));
    do {
      await this.#mend();
      await this.#answerStop();
      await world.sleep(300);
    } while ((unmailed() ?? unapplied()) !== undefined && this.clock.now < deadline);
    const [pending, lost] = [unmailed(), unapplied()];
    if (pending !== undefined) this.#broken('the live pipeline never applies an event', nameOf(pending));
    if (lost !== undefined) this.#broken('a completed replay has left out a lost event', nameOf(lost));
  }
}
