/*
 * Rebuilds meet lost logs, failovers and pruning. The operator does only what an error advises, and every key must end with its whole
 * sequence. In the schedules with routes, rebuilds check their events first, and new owners retry the parked keys.
 */
import type { Clock } from '../../clock.js';
import type { Row } from '../../recovery/database.js';
import { rowNumberOf } from '../../recovery/events.js';
import { nameOf, PIPELINE } from '../../recovery/oracle.js';
import { pointOf, positionOf } from '../../recovery/positions.js';
import { COMMAND_TIMEOUT } from '../../recovery/process.js';
import { KEYS } from '../../recovery/scenario.js';
import { World } from '../../recovery/world.js';
import type { Bookmark } from '../key-replays.js';
import { Supervisor } from '../supervisor.js';
import { Application } from './application.js';
import { HalfRebuilt, isMark } from './half-rebuilt.js';
import { Job } from './job.js';
import { Losses } from './losses.js';
import type { LogFault, RebuildScenario, Step } from './scenario.js';
import { isOrdered, type Caller, type Facts, type Generation } from './table.js';

/** Milliseconds. */
const FIRST_START = 400;
const SETTLING = 40_000;
const POLL_INTERVAL = 300;

/** The key of the dead letters whose row has none. */
const UNKNOWN_KEY = 'unordered:unknown';

/** One schedule of rebuilds, on the servers of the recovery simulation. */
export class RebuildWorld implements Facts {
  readonly clock: Clock;
  readonly chance: () => number;
  readonly seen = {
    rebuilt: 0,
    incomplete: 0,
    resumed: 0,
    unsettled: 0,
    handedOver: 0,
    refusals: 0,
    advised: 0,
    repairs: 0,
    rebuiltInRepair: 0,
    pruningWaits: 0,
    replayed: 0,
    planned: 0,
    plansChanged: 0,
    metUnfinished: 0,
    halfRebuilt: 0,
    restored: 0,
    lateKeys: 0,
  };
  readonly world: World;
  readonly application: Application;
  readonly losses: Losses = new Losses(this);
  readonly lost = this.losses.rows;
  readonly halfRebuilt: HalfRebuilt;
  /** The wall time from which the schedule's times count. */
  startedAt = 0;
  /** The attempts at rebuilds and replays that are under way. */
  attempts = 0;
  /** The operators who wait, for a bounded time, to see whether the owner finishes their rebuild. */
  waitingOperators = 0;
  readonly skipped = new Set<Row>();
  readonly discarded = new Set<Row>();
  readonly everHeld = new Set<string>();
  /** What the keys in `unsettledKeys` held. */
  readonly reportedUnsettled = new Set<Generation>();
  bookmark: Bookmark | null = null;
  /** By the name of a command, the number of rows at its start. */
  readonly #rowsBefore = new Map<string | null, number>();
  readonly #scenario: RebuildScenario;
  readonly #tasks: Promise<unknown>[] = [];
  #owner: Supervisor | null = null;

  constructor(scenario: RebuildScenario, trace?: (line: string) => void) {
    this.world = new World(scenario, trace, () => this.#run());
    this.#scenario = scenario;
    this.clock = this.world.clock;
    this.chance = this.world.chance;
    this.halfRebuilt = new HalfRebuilt(this, scenario);
    this.application = new Application(this.world, scenario, this);
  }

  get rows(): readonly Row[] {
    return this.world.rows;
  }

  play(): Promise<void> {
    return this.world.play();
  }

  fail(error: Error): void {
    this.world.fail(error);
  }

  broken(rule: string, detail: string): void {
    this.world.oracle.broken(rule, detail);
  }

  hasCrashed({ process, incarnation }: Caller): boolean {
    return this.#owner?.crashed.has(process) === true || incarnation !== this.world.database.incarnation;
  }

  isParkedUnsaved(row: Row): boolean {
    return this.losses.parkedUnsaved.has(row);
  }

  /** Mends the handler and the rows, skips the poison events, and retries the others. */
  async mend(): Promise<void> {
    this.world.healedBelow = this.rows.length;
    for (const key of KEYS) if (this.#headOf(key)?.fate === 'poison') await this.#skip(key);
    await this.#retry();
  }

  /** Whether a replay of this name holds keys, for either handler. */
  async isHeldBy(replay: string): Promise<boolean> {
    return (await this.holds()).some((key) => key.split(':')[1] === replay);
  }

  async holds(): Promise<string[]> {
    return (await this.entries()).filter((entry) => !isMark(entry));
  }

  /** The names of the stored holds and marks. */
  async entries(): Promise<string[]> {
    const { store, offsets } = this.world;
    const all = [PIPELINE, `${PIPELINE}#replay`].map(async (name) =>
      this.#scenario.setup.stateTables
        ? store.state().loadControls(name, null)
        : offsets.store.controls.load(name),
    );
    return (await Promise.all(all)).flatMap((controls) => controls?.held.map(({ key }) => key) ?? []);
  }

  async #run(): Promise<void> {
    const { world } = this;
    const { commits, steps } = this.#scenario;
    const owner = new Supervisor(
      world,
      () => this.application.define(PIPELINE),
      this.#scenario.slowCommits?.delay,
    );
    this.#owner = owner;
    await world.sleep(FIRST_START);
    this.startedAt = this.clock.wall;
    for (const { at, rows } of commits)
      this.clock.after(at, () => {
        for (const row of world.database.commit(rows, this.clock.wall)) {
          world.say(() => `COMMIT ${nameOf(row)}, ${row.fate}, at ${String(row.point)}`);
          world.rows.push(row);
        }
      });
    for (const step of steps)
      if ('lag' in step) this.losses.schedule(step, owner);
      else
        this.clock.after(step.at, () => {
          this.take(step);
        });
    if (steps.some((step) => 'lag' in step)) void this.losses.watch(owner);
    await world.sleep(1 + Math.max(0, ...[...commits, ...steps].map(({ at }) => at)));
    // A task can add further ones.
    for (const task of this.#tasks) await task;
    await this.#settle(owner);
    if (await this.halfRebuilt.restore(owner)) await this.#settle(owner);
    if (this.#scenario.pruneDelay !== undefined) await this.#unblockPruning();
    this.seen.handedOver = this.application.handedOver;
  }

  take(step: Exclude<Step, LogFault>): void {
    this.world.say(() => `STEP ${JSON.stringify(step)}`);
    if (this.#owner !== null) this.#tasks.push(this.#take(step, this.#owner));
  }

  async #take(step: Exclude<Step, LogFault>, owner: Supervisor): Promise<void> {
    switch (step.kind) {
      case 'rebuild':
      case 'replay':
        this.#rowsBefore.set(step.name, this.rows.length);
        return new Job(this, step).run();
      case 'abandon':
        return this.halfRebuilt.abandon(step.name);
      case 'crash':
        owner.crash(step.down);
        return;
      case 'stop':
        return owner.stop(step.down);
      case 'heal':
        this.world.healedBelow = this.rows.length;
        return;
      case 'retry':
        return this.#retry();
      case 'skip':
        return this.#skip(step.key ?? UNKNOWN_KEY);
      case 'discard':
        return this.#discard(step.key ?? UNKNOWN_KEY);
      case 'hold':
        return this.#hold(step.key, step.lasts);
      case 'bookmark':
        return this.#setBookmark();
      case 'prune':
        this.seen.pruningWaits += Number(await this.#pruningWaits());
    }
  }

  /** Runs `strandline prune`, and returns whether it reports a rebuild as the reason to wait. */
  async #pruningWaits(): Promise<boolean> {
    const outcome = await this.world.runIn(this.application.define('prune'), COMMAND_TIMEOUT, (pipeline) =>
      pipeline.prune({ keep: 0, patience: 500 }),
    );
    const heldBack = outcome.kind === 'done' ? outcome.value.figures.heldBack : [];
    return heldBack.some(({ why }) => why.includes('Finish it, or abandon it'));
  }

  /** A command that was killed or given up may still keep the rows. The advice of pruning must end that. */
  async #unblockPruning(): Promise<void> {
    if (!(await this.#pruningWaits())) return;
    for (const name of this.#rowsBefore.keys())
      await this.world.runIn(this.application.define('release'), COMMAND_TIMEOUT, ({ control }) =>
        control.release(`replay:${String(name)}`),
      );
    if (await this.#pruningWaits()) this.broken('pruning waits for ever', 'no rebuild is left');
  }

  async #setBookmark(): Promise<void> {
    const { offsets, database } = this.world;
    const name = `deploy-${String(this.#tasks.length)}`;
    const { identity, end } = database;
    this.bookmark = { name, rows: this.rows.length };
    const bookmark = { name, position: positionOf(end), identity, committedAt: null, createdAt: '' };
    await offsets.store.bookmarks.create(PIPELINE, bookmark);
  }

  async #hold(key: string, lasts: number): Promise<void> {
    const { world, application } = this;
    this.everHeld.add(key);
    await world.runIn(application.define('hold'), COMMAND_TIMEOUT, ({ control }) => control.hold(key));
    await world.sleep(lasts);
    await world.runIn(application.define('release'), COMMAND_TIMEOUT, ({ control }) => control.release(key));
  }

  async #retry(): Promise<void> {
    await this.world.store.letters.desk().retry(PIPELINE, { state: 'waiting' });
  }

  async #skip(key: string): Promise<void> {
    const head = this.#headOf(key);
    if (head === undefined) return;
    this.world.say(() => `SKIP ${nameOf(head)}`);
    this.skipped.add(head);
    await this.world.store.letters.desk().skipHead(PIPELINE, key);
  }

  async #discard(key: string): Promise<void> {
    for (const row of [...this.#lettersOf(key, 'waiting'), ...this.#lettersOf(key, 'skipped')]) {
      this.world.say(() => `DISCARD ${nameOf(row)}`);
      this.discarded.add(row);
    }
    await this.world.store.letters.desk().discard(PIPELINE, key);
  }

  #headOf(key: string): Row | undefined {
    return this.#lettersOf(key, 'waiting')[0];
  }

  #lettersOf(key: string, state: 'waiting' | 'skipped'): Row[] {
    return this.world.store.letters
      .all(PIPELINE)
      .filter((letter) => letter.state === state && letter.event.key === key)
      .sort((a, b) => a.place - b.place)
      .flatMap(({ event }) => this.rows[rowNumberOf(event)] ?? []);
  }

  async #settle(owner: Supervisor): Promise<void> {
    const deadline = this.clock.now + SETTLING;
    for (;;) {
      await this.mend();
      // Other tables are written too, so the log grows past the positions that a failover has lost.
      if (this.losses.count > 0) this.world.database.commit([], this.clock.wall);
      await this.world.sleep(POLL_INTERVAL);
      const problem = await this.#unsettled(owner);
      if (problem === null) break;
      if (this.clock.now < deadline) continue;
      this.broken(...problem);
      return;
    }
    const { deliveredLive } = this.application;
    const unseen = this.rows.find(
      (row) => ![deliveredLive, this.skipped, this.discarded, this.lost].some((rows) => rows.has(row)),
    );
    if (unseen !== undefined) this.broken('an event is delivered only as a replay', nameOf(unseen));
  }

  /** The rule that is broken if things stay as they are. */
  async #unsettled(owner: Supervisor): Promise<[rule: string, detail: string] | null> {
    const { store, offsets, database } = this.world;
    const { live, named } = this.application.tables;
    if (owner.failure !== null) return ['the pipeline stops', owner.failure];
    const [hold] = await this.holds();
    if (hold !== undefined) return ['a hold is left', hold];
    const reported = {
      live: await this.halfRebuilt.reported('live'),
      named: await this.halfRebuilt.reported('named'),
    };
    for (const key of KEYS) {
      const [missing] = live.missing(key, live.current(key));
      if (missing !== undefined && !reported.live.includes(key))
        return ['a projection is never whole', nameOf(missing)];
      // Nothing keeps it up to date, so it reaches only as far as the last command that has cleared the key.
      const generation = named.current(key);
      const below = this.#rowsBefore.get(generation.clearedBy?.replay ?? null) ?? 0;
      const lost = named.missing(key, generation, below).find(isOrdered);
      if (lost !== undefined && !this.reportedUnsettled.has(generation) && !reported.named.includes(key))
        return ['the second projection is never whole', nameOf(lost)];
    }
    // An event that the owner has yet to settle could still take effect twice.
    if (store.letters.all(PIPELINE).some(({ state }) => state === 'waiting'))
      return ['the pipeline does not settle', 'a dead letter waits'];
    const last = this.rows.findLast((row) => !this.lost.has(row));
    if (pointOf(offsets.saved(PIPELINE)?.watermark ?? positionOf(database.end)) < (last?.point ?? 0))
      return ['the pipeline does not settle', 'its offset stays behind'];
    // A run that was released can store a list late. The owner reads it when the next rebuild ends, and then removes it.
    if (reported.live.length > 0) return null;
    const lists = await store.store({ state: false }).idLists?.().notes(PIPELINE);
    const list = [...(lists?.keys() ?? [])].find((name) => name.startsWith('rebuilt:'));
    return list === undefined ? null : ['a list of rebuilt events is left', 'after everything has settled'];
  }
}
