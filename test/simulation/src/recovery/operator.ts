import type { LogTarget, OffsetMove } from '@strandline/pipeline';
import { Client } from './client.js';
import { GONE } from './continuity.js';
import { rowNumberOf } from './events.js';
import { PIPELINE } from './oracle.js';
import { pointOf, positionOf } from './positions.js';
import { middleRow, replay } from './replaying.js';
import { KEYS, type Command } from './scenario.js';
import { COMMAND_TIMEOUT } from './process.js';
import { reformat, repair, verify } from './verifying.js';
import type { Outcome, World } from './world.js';

/** A restore can bring back the status report of a process, and commands are refused until it has expired. */
const ATTEMPTS = 12;
const RETRY_DELAY = 1_000;

/** One operator, who runs one command at a time and follows the runbook when the pipeline stops. */
export class Operator {
  readonly #world: World;
  #queue: Promise<void> = Promise.resolve();
  #pending = 0;
  /** The releases of each key that have begun, and how many of them are still running. */
  readonly #releases = new Map<string, { begun: number; running: number }>();

  constructor(world: World) {
    this.#world = world;
  }

  get isIdle(): boolean {
    return this.#pending === 0;
  }

  run(command: Command): void {
    this.#enqueue(() => {
      this.#world.say(() => `COMMAND ${JSON.stringify(command)}`);
      return this.#run(command);
    });
  }

  /** Repairs, or without a history moves the offset past the gap, and starts the pipeline again. */
  recover(code: string): void {
    const world = this.#world;
    this.#enqueue(() =>
      this.#whileStopped(async () => {
        const outcome = await this.#persist(() => repair(world, null));
        if (outcome.kind === 'failed' && outcome.code === 'VERIFY_UNAVAILABLE') await this.#skipGap(code);
        // After a lost plan, the error says where to set the offset before another repair.
        const position =
          outcome.kind === 'failed' ? /offsets set '?([^'` ]+)/.exec(outcome.message)?.[1] : undefined;
        if (position !== undefined) {
          const set = await this.#persist(() => this.#setOffset({ position }));
          if (set.kind === 'failed') await this.#skipGap(code);
          await this.#persist(() => repair(world, null));
        }
        world.service.failure = null;
      }),
    );
  }

  /** Follows the remedy for a new server that cannot be checked. If the command fails, the next start asks again. */
  acceptUnchecked(): void {
    this.#enqueue(() =>
      this.#whileStopped(async () => {
        await verify(this.#world, true);
        this.#world.service.failure = null;
      }),
    );
  }

  /** Follows the remedy of `HISTORY_IDS_REUSED`. If the command fails, the next start asks again. */
  acceptReuse(name: string): void {
    const world = this.#world;
    this.#enqueue(async () => {
      await world.runIn(new Client(world, 'verify', name), COMMAND_TIMEOUT, (pipeline) =>
        pipeline.verify({ acceptReused: 'new' }),
      );
      const service = name === PIPELINE ? world.service : world.neighbour;
      await service.stop();
      service.failure = null;
      service.resume();
    });
  }

  /** Mends the handler, and retries the dead letters that it can handle now. */
  async retry(): Promise<void> {
    const { store, rows } = this.#world;
    this.#world.healedBelow = rows.length;
    await store.letters.desk().retry(PIPELINE, { state: 'waiting' });
  }

  /** Skips each poison event that is at the head of its key. */
  async skip(): Promise<void> {
    const { store, rows } = this.#world;
    const waiting = store.letters.all(PIPELINE).filter(({ state }) => state === 'waiting');
    for (const key of KEYS) {
      const [head] = waiting.filter(({ event }) => event.key === key).sort((a, b) => a.place - b.place);
      if (head !== undefined && rows[rowNumberOf(head.event)]?.fate === 'poison')
        await store.letters.desk().skipHead(PIPELINE, key, String(head.id));
    }
  }

  /** A restore can bring back a hold that was released, and a pipeline pauses itself when it has lost one. */
  async liftControls(): Promise<void> {
    const world = this.#world;
    const held = world.scenario.commands.flatMap((command) => (command.kind === 'hold' ? command.key : []));
    for (const key of held) await this.#release(key);
    if (held.length > 0)
      await world.runIn(new Client(world, 'resume'), COMMAND_TIMEOUT, ({ control }) => control.resume());
  }

  async #release(key: string): Promise<void> {
    const releases = this.#releasesOf(key);
    this.#world.holds.delete(key);
    releases.begun += 1;
    releases.running += 1;
    await this.#world.runIn(new Client(this.#world, 'release'), COMMAND_TIMEOUT, ({ control }) =>
      control.release(key),
    );
    releases.running -= 1;
  }

  #releasesOf(key: string): { begun: number; running: number } {
    const releases = this.#releases.get(key) ?? { begun: 0, running: 0 };
    this.#releases.set(key, releases);
    return releases;
  }

  #enqueue(work: () => Promise<unknown>): void {
    this.#pending += 1;
    this.#queue = this.#queue.then(async () => {
      await work();
      this.#pending -= 1;
    });
  }

  #run(command: Command): Promise<unknown> {
    const world = this.#world;
    switch (command.kind) {
      case 'verify':
        return verify(world);
      case 'reformat':
        return reformat(world);
      case 'repair':
        return this.#whileStopped(() => repair(world, command.killAfter));
      case 'replay':
        return replay(world, command);
      case 'prune':
        return this.#prune();
      case 'erase':
        return world.erasures.run(command);
      case 'retry':
        return this.retry();
      case 'skip':
        return this.skip();
      case 'hold':
        return this.#hold(command.key, command.lasts);
      case 'switch history':
        return this.#whileStopped(async () => {
          // The application keeps writing during the deployment.
          await world.sleep(200);
          world.hasHistory = !world.hasHistory;
        });
      case 'offset forward':
        return this.#whileStopped(async () => {
          await world.sleep(200);
          await this.#setOffset('now');
        });
      case 'offset back': {
        const row = middleRow(world);
        return this.#whileStopped(() =>
          this.#setOffset(row === undefined ? 'earliest' : { position: positionOf(row.point) }),
        );
      }
    }
  }

  async #prune(): Promise<void> {
    const world = this.#world;
    world.isPruning = true;
    await world.runIn(new Client(world, 'prune'), COMMAND_TIMEOUT, (pipeline) =>
      pipeline.prune({ keep: 0, patience: 500 }).catch((error: unknown) => {
        world.pruneFailedAt = world.clock.now;
        throw error;
      }),
    );
    world.isPruning = false;
  }

  async #hold(key: string, lasts: number): Promise<void> {
    const world = this.#world;
    const { count } = world.faults;
    const { begun, running } = this.#releasesOf(key);
    const outcome = await world.runIn(new Client(world, 'hold'), COMMAND_TIMEOUT, ({ control }) =>
      control.hold(key),
    );
    // The release of an earlier hold may have come last.
    const isAlone = running === 0 && this.#releasesOf(key).begun === begun;
    if (outcome.kind === 'done' && isAlone && world.faults.count === count)
      world.holds.set(key, world.clock.now);
    // Not queued: a repair may be waiting for this key.
    world.clock.after(lasts, () => void this.#release(key));
  }

  async #skipGap(code: string): Promise<void> {
    const { database } = this.#world;
    const hasLog = code === GONE && database.earliest(PIPELINE) !== null;
    if (!hasLog) database.createSlot(PIPELINE);
    await this.#persist(() => this.#setOffset(hasLog ? 'earliest' : 'now'));
  }

  #setOffset(target: LogTarget | 'earliest' | 'now'): Promise<Outcome<unknown>> {
    const world = this.#world;
    const { oracle, database } = world;
    const review = ({ from, to, isLogUnchecked }: OffsetMove): void => {
      const point = pointOf(to ?? '');
      oracle.passed(oracle.owed.filter((row) => row.system !== database.system || row.point <= point));
      // A row that the log omits has its place in the repair, so a move out of that passes it too.
      if (from?.startsWith('snapshot:') === true) oracle.passed([...database.omitted]);
      if (isLogUnchecked === true) world.faults.gaveUpOmitted();
      world.faults.offsetSet();
    };
    return world.runIn(new Client(world, 'offsets set'), COMMAND_TIMEOUT, async ({ offset }) => {
      const { generation } = world.offsets;
      const move = await offset.set(target, review, { force: true });
      // A failover can come between the review and the write.
      world.faults.offsetSet();
      if (world.offsets.generation === generation) world.moves.made(move.to ?? '');
      return move;
    });
  }

  async #persist<T>(command: () => Promise<Outcome<T>>): Promise<Outcome<T>> {
    for (let attempt = 1; ; attempt += 1) {
      const outcome = await command();
      const mayWork =
        outcome.kind === 'failed' && (outcome.isTransient || outcome.code === 'PIPELINE_RUNNING');
      if (!mayWork || attempt === ATTEMPTS) return outcome;
      await this.#world.sleep(RETRY_DELAY);
    }
  }

  async #whileStopped(work: () => Promise<unknown>): Promise<void> {
    await this.#world.service.stop();
    await work();
    this.#world.service.resume();
  }
}
