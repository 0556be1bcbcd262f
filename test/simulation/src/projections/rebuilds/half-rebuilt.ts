import { NAMED_HANDLERS } from '@strandline/delivery';
import { PIPELINE } from '../../recovery/oracle.js';
import { COMMAND_TIMEOUT, type Process } from '../../recovery/process.js';
import { KEYS } from '../../recovery/scenario.js';
import type { Supervisor } from '../supervisor.js';
import { Job } from './job.js';
import { DEFAULT_NAME } from './request.js';
import type { Command, RebuildScenario } from './scenario.js';
import { isOrdered } from './table.js';
import type { RebuildWorld } from './world.js';

/** Milliseconds between the looks at the marks, and for the owner to learn of a change. */
const WATCH_INTERVAL = 100;
const OWNER_LEARNS = 2_500;

type Handler = Command['handler'];

const HANDLERS: readonly Handler[] = ['live', 'named'];

/**
 * The oracle of rebuilds that are abandoned, or whose hook fails. Their keys may get any events in any order afterwards. `Table`
 * notes such damage, and the key must then be reported as half rebuilt at every moment, until a rebuild has cleared it again.
 */
export class HalfRebuilt {
  /** Whether the schedule has given a reason for a half-rebuilt key. */
  isPossible = false;
  readonly #stage: RebuildWorld;
  /** The run that was abandoned last. */
  #name = DEFAULT_NAME;
  #killsRelease: boolean;
  readonly #missesRun: boolean;

  constructor(stage: RebuildWorld, { killsRelease = false, missesRun = false }: RebuildScenario) {
    this.#killsRelease = killsRelease;
    this.#missesRun = missesRun;
    this.#stage = stage;
  }

  /** Call it before a key can be left half rebuilt. */
  expect(): void {
    if (!this.isPossible) void this.#watch();
    this.isPossible = true;
  }

  /** Runs `strandline keys release replay:NAME`. */
  async abandon(name: string): Promise<void> {
    const stage = this.#stage;
    const entry = `replay:${name}`;
    this.expect();
    this.#name = name;
    const holds = await stage.holds();
    const held = KEYS.filter((key) => holds.includes(entry) || holds.includes(`${entry}:${key}`));
    if (this.#missesRun) await this.#expireReports();
    const release = stage.application.define('release');
    const ends: Promise<unknown>[] = [
      stage.world.runIn(release, COMMAND_TIMEOUT, ({ control }) => control.release(entry)),
    ];
    if (this.#killsRelease) ends.push(this.#killOnceReleased(name, release.process));
    this.#killsRelease = false;
    await Promise.race(ends);
    await this.left(name, held);
  }

  async #expireReports(): Promise<void> {
    const [{ store, offsets }, name] = [this.#stage.world, PIPELINE + NAMED_HANDLERS];
    for (const register of [store.state().instances, offsets.store.instances])
      for (const { id } of await register.list(name)) await register.leave(name, id);
  }

  async #killOnceReleased(name: string, process: Process): Promise<void> {
    while (!process.isDead && (await this.#stage.isHeldBy(name))) await this.#stage.world.sleep(1);
    process.isDead = true;
  }

  /** The run has given up these keys. Those that it has cleared, and that lack an effect which they had, are damaged. */
  async left(name: string, keys: readonly string[]): Promise<void> {
    const stage = this.#stage;
    for (const table of Object.values(stage.application.tables))
      for (const key of keys) {
        const generation = table.current(key);
        const lacks = table
          .missing(key, generation)
          .some((row) => isOrdered(row) && generation.earlier.has(row));
        if (generation.clearedBy?.replay !== name || !lacks) continue;
        generation.damage ??= `${name} has left it unfinished`;
        stage.seen.halfRebuilt += 1;
      }
    await this.check();
  }

  async check(): Promise<void> {
    for (const handler of HANDLERS) {
      const reported = await this.reported(handler);
      for (const key of KEYS) {
        const { damage } = this.#stage.application.tables[handler].current(key);
        if (damage !== undefined && !reported.includes(key))
          this.#stage.broken('a half-rebuilt key is not reported', `${handler} key ${key}, ${damage}`);
      }
    }
  }

  /** The keys that `keys list` shows as half rebuilt. */
  async reported(handler: Handler): Promise<string[]> {
    const entries = await this.#stage.entries();
    return KEYS.filter((key) => entries.includes(markOf(handler)) || entries.includes(markOf(handler, key)));
  }

  /**
   * Once all else has settled, the operator rebuilds the reported keys, under the name of the abandoned run. `Job` judges the result,
   * and only a key that it has refused or left out may stay reported. Returns whether there was anything to rebuild.
   */
  async restore(owner: Supervisor): Promise<boolean> {
    const stage = this.#stage;
    if (!(await this.#isAnyReported())) return false;
    if (!this.isPossible)
      stage.broken('a key is reported as half rebuilt needlessly', 'nothing was abandoned');
    await this.#checkOwner(owner);
    for (const handler of HANDLERS) {
      const keys = await this.reported(handler);
      if (keys.length === 0) continue;
      const table = stage.application.tables[handler];
      const before = new Set(keys.map((key) => table.current(key)));
      const selection = (await stage.entries()).includes(markOf(handler)) ? 'all' : { keys };
      const name = this.#name;
      await new Job(stage, {
        kind: 'rebuild',
        name,
        selection,
        handler,
        partial: null,
        answer: 'not',
        interruption: null,
      }).run();
      const still = await this.reported(handler);
      for (const key of keys.filter((one) => !before.has(table.current(one)))) {
        if (still.includes(key) && table.current(key).damage === undefined)
          stage.broken('a rebuilt key stays reported as half rebuilt', `${handler} key ${key}`);
        stage.seen.restored += 1;
      }
    }
    await this.#checkOwner(owner);
    return true;
  }

  async #isAnyReported(): Promise<boolean> {
    return (await this.#stage.entries()).some(isMark);
  }

  /** Health and the metrics take the problem from the owner's report. */
  async #checkOwner(owner: Supervisor): Promise<void> {
    const stage = this.#stage;
    await stage.world.sleep(OWNER_LEARNS);
    const pipeline = owner.instance?.pipeline;
    if (pipeline?.status().owned !== true) return;
    const isReported = pipeline.details().halfRebuilt === true;
    if (isReported !== (await this.#isAnyReported()))
      stage.broken('the owner is wrong about half-rebuilt keys', `it says ${String(isReported)}`);
  }

  async #watch(): Promise<never> {
    for (;;) {
      await this.#stage.world.sleep(WATCH_INTERVAL);
      await this.check();
    }
  }
}

export function isMark(entry: string): boolean {
  return entry.startsWith('half-rebuilt');
}

/** @param key undefined for all keys */
function markOf(handler: Handler, key?: string): string {
  return `half-rebuilt${handler === 'live' ? '' : `/${handler}`}${key === undefined ? '' : `:${key}`}`;
}
