import type { WaitResult } from '@strandline/pipeline';
import type { Clock } from '../clock.js';
import type { Row } from '../recovery/database.js';
import { rowNumberOf } from '../recovery/events.js';
import { nameOf, PIPELINE } from '../recovery/oracle.js';
import { positionOf } from '../recovery/positions.js';
import { KEYS } from '../recovery/scenario.js';
import { World } from '../recovery/world.js';
import { define, type Application } from './application.js';
import { KeyReplays, type Bookmark } from './key-replays.js';
import { Projection } from './projection.js';
import type { ProjectionScenario, Step } from './scenario.js';
import { Supervisor } from './supervisor.js';

const FOLLOWER = 'orders-v2';

/** Milliseconds. */
const FIRST_START = 400;
const WAIT_TIMEOUT = 15_000;
const SETTLING = 90_000;

interface Follower {
  readonly supervisor: Supervisor;
  readonly projection: Projection;
  /** The number of rows that had committed before it started. */
  readonly rowsBefore: number;
}

/** One schedule, on the servers of the recovery simulation. */
export class ProjectionWorld {
  readonly clock: Clock;
  readonly chance: () => number;
  readonly seen = {
    delivered: 0,
    parked: 0,
    skipped: 0,
    rebuilt: 0,
    replayed: 0,
    incomplete: 0,
    resumed: 0,
    caughtUp: 0,
    refused: 0,
  };
  readonly #scenario: ProjectionScenario;
  readonly #world: World;
  readonly #application: Application;
  readonly #keyReplays: KeyReplays;
  readonly #waits: Promise<unknown>[] = [];
  #owner: Supervisor | null = null;
  #follower: Follower | null = null;
  #bookmark: Bookmark | null = null;
  /** The operator runs one command at a time. */
  #commands: Promise<unknown> = Promise.resolve();

  constructor(scenario: ProjectionScenario, trace?: (line: string) => void) {
    const world = new World(scenario, trace, () => this.#run());
    this.#scenario = scenario;
    this.#world = world;
    this.clock = world.clock;
    this.chance = world.chance;
    this.#application = { name: PIPELINE, projection: new Projection(() => world.rows, this.#broken) };
    this.#keyReplays = new KeyReplays(world, this.#application, this.seen, () => this.#mend());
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

  async #run(): Promise<void> {
    const world = this.#world;
    const { commits, steps } = this.#scenario;
    this.#owner = new Supervisor(world, () => define(world, PIPELINE, this.#application));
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
    await this.#settle();
    await Promise.all(this.#waits);
    // Every row must be known now, however long ago it was handled.
    const states = await Promise.all(world.rows.map((row) => this.#wait(row.n, false)));
    const open = world.rows.find((_, index) => states[index] !== 'delivered' && states[index] !== 'skipped');
    if (open !== undefined) this.#broken('waitFor does not know a settled event', nameOf(open));
  }

  #take(step: Step): void {
    if (step.kind === 'crash') this.#owner?.crash();
    else if (step.kind === 'crash follower') this.#follower?.supervisor.crash();
    else if (step.kind === 'retry') void this.#mend();
    else if (step.kind === 'wait') this.#waits.push(this.#wait(step.row, step.inOwner));
    else if (step.kind === 'follow') this.#follow(step.fromTable);
    else if (step.kind === 'replay keys')
      this.#commands = this.#commands.then(() => this.#keyReplays.run(step, this.#bookmark));
    else this.#setBookmark();
  }

  #setBookmark(): void {
    const { offsets, database, rows } = this.#world;
    const name = `deploy-${String(this.clock.now)}`;
    const { identity, end } = database;
    const position = positionOf(end);
    void offsets.store.bookmarks.create(PIPELINE, {
      name,
      position,
      identity,
      committedAt: null,
      createdAt: '',
    });
    this.#bookmark = { name, rows: rows.length };
  }

  /** Mends the handler, skips the poison events, and retries the others. */
  async #mend(): Promise<void> {
    const world = this.#world;
    const client = world.store.letters.desk();
    world.healedBelow = world.rows.length;
    for (const name of [PIPELINE, FOLLOWER]) {
      const waiting = world.store.letters.all(name).filter(({ state }) => state === 'waiting');
      for (const key of KEYS) {
        const [head] = waiting.filter(({ event }) => event.key === key).sort((a, b) => a.place - b.place);
        if (head !== undefined && world.rows[rowNumberOf(head.event)]?.fate === 'poison')
          await client.skipHead(name, key, String(head.id));
      }
      await client.retry(name, { state: 'waiting' });
    }
  }

  async #wait(n: number, inOwner: boolean): Promise<WaitResult['state'] | null> {
    const world = this.#world;
    const key = this.#scenario.commits.flatMap(({ rows }) => rows)[n]?.key;
    const instance = inOwner ? this.#owner?.instance : define(world, 'wait', this.#application);
    if (key === undefined || !instance) return null;
    // The owner's process outlives the call.
    const process = inOwner ? world.newProcess('request') : instance.process;
    const outcome = await world.runIn({ ...instance, process }, 2 * WAIT_TIMEOUT, async (pipeline) => {
      await instance.process.wait();
      const { state } = await pipeline.waitFor({ key, id: n + 1, timeout: WAIT_TIMEOUT });
      this.#judgeWait(world.rows[n], state);
      return state;
    });
    if (outcome.kind === 'failed') this.#broken('waitFor fails', outcome.message);
    return outcome.kind === 'done' ? outcome.value : null;
  }

  #judgeWait(row: Row | undefined, state: WaitResult['state']): void {
    if (state === 'timeout') return;
    const failsBefore = (one: Row): boolean => one.key === row?.key && one.n <= row.n && one.fate !== 'ok';
    const isTrue = {
      delivered: row !== undefined && this.#application.projection.applied.has(row),
      skipped: row?.fate === 'poison',
      // Repeated crashes park an event too.
      parked: this.#world.rows.some(failsBefore) || (this.#owner?.crashes ?? 0) > 2,
    };
    if (!isTrue[state]) this.#broken(`waitFor says ${state} wrongly`, row ? nameOf(row) : 'no such row');
    this.seen[state] += 1;
  }

  #follow(fromTable: boolean): void {
    const world = this.#world;
    const bookmark = this.#bookmark;
    if (this.#follower !== null) return;
    const projection = new Projection(() => world.rows.slice(bookmark?.rows ?? 0), this.#broken);
    const at =
      bookmark === null ? { at: 'earliest' as const, fromTable } : { at: { bookmark: bookmark.name } };
    const supervisor = new Supervisor(world, () =>
      define(world, FOLLOWER, { name: FOLLOWER, projection, startFrom: { pipeline: PIPELINE, ...at } }),
    );
    this.#follower = { supervisor, projection, rowsBefore: world.rows.length };
    void this.#watchFollower(this.#follower);
  }

  async #watchFollower({ supervisor, projection, rowsBefore }: Follower): Promise<void> {
    while (!hasCaughtUp(supervisor) && supervisor.failure === null) await this.#world.sleep(20);
    if (supervisor.failure === null) {
      const missing = projection.firstMissing(rowsBefore);
      if (missing !== undefined) this.#broken('status says caught up too early', nameOf(missing));
      this.seen.caughtUp += 1;
    } else if (
      supervisor.failure === 'PIPELINE_START_FROM' &&
      this.#scenario.setup.expires &&
      projection.applied.size === 0
    )
      this.seen.refused += 1;
    else this.#broken('the second pipeline stops', supervisor.failure);
  }

  async #settle(): Promise<void> {
    const world = this.#world;
    const deadline = this.clock.now + SETTLING;
    const follower = (): Follower | null =>
      this.#follower?.supervisor.failure === null ? this.#follower : null;
    const missing = (): Row | undefined =>
      this.#application.projection.firstMissing() ?? follower()?.projection.firstMissing();
    const isSettled = (): boolean => {
      const second = follower();
      const poison = world.rows.filter(({ fate }) => fate === 'poison');
      return (
        missing() === undefined &&
        poison.every((row) => world.letterOf(row) === 'skipped') &&
        world.store.letters.all(PIPELINE).every(({ state }) => state !== 'waiting') &&
        (second === null || hasCaughtUp(second.supervisor))
      );
    };
    do {
      await this.#mend();
      await world.sleep(300);
    } while (!isSettled() && this.clock.now < deadline);
    const row = missing();
    if (!isSettled())
      this.#broken('a projection is never complete', row ? nameOf(row) : 'it does not catch up');
    const { supervisor, projection } = follower() ?? {};
    if (supervisor?.crashes === 0 && projection?.repeated !== 0)
      this.#broken('the history and the log overlap', FOLLOWER);
  }
}

function hasCaughtUp({ instance }: Supervisor): boolean {
  return instance?.pipeline.status().startFrom?.caughtUp === true;
}
