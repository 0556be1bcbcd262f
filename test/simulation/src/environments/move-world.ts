import type { OffsetStore } from '@strandline/core';
import type { Pipeline } from '@strandline/pipeline';
import type { Clock } from '../clock.js';
import type { Client } from '../recovery/client.js';
import type { Row } from '../recovery/database.js';
import { PIPELINE } from '../recovery/oracle.js';
import { MovingSite } from './moving-site.js';

export interface Move {
  /** A dump gets a new log, and needs a repair. A volume keeps its log in a new container, or in the one that had it before. */
  readonly kind: 'dump' | 'volume' | 'volume back';
  /** The keys of the rows that the pipeline reads first. */
  readonly before: readonly string[];
  /** If set, the SQL store that moves is a backup, and the pipeline has read these rows since. */
  readonly afterBackup: readonly string[] | null;
  /** The last owner does not stop in order. */
  readonly isKilled: boolean;
  /** The rows that are written before the move is confirmed. */
  readonly meanwhile: readonly string[];
  /** Milliseconds after which the first attempts at the repair, or at a start, are killed. */
  readonly crashes: readonly number[];
}

export interface MoveScenario {
  readonly seed: number;
  readonly log: 'slot' | 'binlog';
  readonly moves: readonly Move[];
}

/** Milliseconds. */
const PATIENCE = 30_000;
const HOLD_APPLIES = 1_500;
/** Until the reports of a process that was killed have expired. */
const REPORTS_EXPIRE = 6_000;

type Running = Pick<Client, 'process' | 'pipeline'>;

/**
 * Moves a database in which the key `held` is held and the key `parked` fails. It sees only handler calls, writes to the offset store,
 * bookmarks and errors, and checks:
 *
 * - In the end the database has the effect of every row, and a key never skips a row.
 * - A row that was handled before an orderly stop is never handled again, unless an older SQL store comes back.
 * - No process writes a name that the database had in another place, and nothing is written before the confirmation.
 * - Until then `offset.show` names the former offset. A bookmark outlasts all moves.
 */
export class MoveWorld {
  readonly clock: Clock;
  readonly chance: () => number;
  readonly seen = { calls: 0, spared: 0 };
  readonly #scenario: MoveScenario;
  readonly #site: MovingSite;
  /** The place from which each name was written. */
  readonly #writers = new Map<string, string>();
  #writes = 0;
  /** For the rows that must not be repeated, how often they have been handled. */
  #saved = new Map<number, number>();
  #error: Error | null = null;

  constructor(scenario: MoveScenario, trace?: (line: string) => void) {
    this.#scenario = scenario;
    this.#site = new MovingSite(scenario, trace);
    this.clock = this.#site.clock;
    this.chance = this.#site.chance;
  }

  async play(): Promise<void> {
    const progress = { isOver: false };
    this.clock.after(0, () => {
      this.#run().then(
        () => (progress.isOver = true),
        (error: unknown) => {
          this.fail(error as Error);
        },
      );
    });
    await this.clock.play(() => progress.isOver || this.#error !== null, 20 * PATIENCE);
    if (this.#error !== null) throw this.#error;
    if (!progress.isOver) throw new Error('the schedule does not end');
  }

  fail(error: Error): void {
    this.#error ??= error;
  }

  async #run(): Promise<void> {
    const site = this.#site;
    let owner = await this.#start();
    await this.#command(async (pipeline) => [
      await pipeline.control.hold('held'),
      await pipeline.bookmark('first'),
    ]);
    await site.sleep(HOLD_APPLIES);
    // Its event keeps the log from being released, which an older SQL store needs.
    await this.#deliver(['held']);
    for (const move of this.#scenario.moves) {
      await this.#leave(owner, move);
      await this.#confirm(move);
      owner = await this.#start();
    }
    await this.#deliver(['a', 'b', 'a', 'b', 'a', 'b']);
    site.isBroken = false;
    await this.#command(async (pipeline) => [
      await pipeline.control.release('held'),
      await pipeline.retryAll(),
    ]);
    await this.#untilApplied(site.rows);
    this.#checkRepeats();
    this.#checkOrder();
    const bookmarks = await this.#command((pipeline) => pipeline.bookmarks.list());
    if (bookmarks.length !== 1) throw new Error('the bookmark is lost');
    this.seen.calls += site.handled.length;
  }

  async #leave(owner: Running, { kind, before, afterBackup, isKilled, meanwhile }: Move): Promise<void> {
    const site = this.#site;
    await this.#deliver(before);
    const backup = afterBackup && { restore: site.store.backUp(), applied: [...site.applied] };
    await this.#deliver(afterBackup ?? []);
    if (!isKilled) await this.#in(owner, (pipeline) => pipeline.stop());
    owner.process.isDead = true;
    this.#checkRepeats();
    // After a crash the last events are repeated, and with them the later ones of their keys.
    if (!isKilled) this.#saved = this.#counts();
    if (backup !== null) [site.applied, this.#saved] = [backup.applied, new Map<number, number>()];
    (backup?.restore ?? site.store.backUp())();
    if (kind === 'dump') site.restoreDump();
    else site.host += kind === 'volume back' && site.host > 0 ? -1 : 1;
    site.say(() => `moves: ${kind}, with ${JSON.stringify(site.store.letters.checkpoint(PIPELINE))}`);
    this.seen.spared += this.#saved.size;
    this.#write(meanwhile);
    await site.sleep(REPORTS_EXPIRE);
  }

  async #confirm({ kind, crashes }: Move): Promise<void> {
    const writes = this.#writes;
    const { offset } = await this.#command((pipeline) => pipeline.offset.show());
    if (offset === null) throw new Error('the former offset is unknown');
    if (this.#writes > writes) throw new Error('a write precedes the confirmation');
    const repair = (pipeline: Pipeline): Promise<unknown> => pipeline.repair({ review: () => undefined });
    const run = (pipeline: Pipeline): Promise<unknown> => Promise.all([pipeline.finished, pipeline.start()]);
    for (const delay of crashes) {
      const outcome = await this.#site.runIn(this.#client(), delay, kind === 'dump' ? repair : run);
      if (outcome.kind === 'failed') throw new Error(`the confirmation fails: ${outcome.message}`);
      await this.#site.sleep(REPORTS_EXPIRE);
    }
    if (kind === 'dump') await this.#command(repair);
  }

  #write(keys: readonly string[]): void {
    const site = this.#site;
    for (const key of keys) site.rows.push(...site.database.commit([{ key, fate: 'ok' }], this.clock.wall));
  }

  async #deliver(keys: readonly string[]): Promise<void> {
    this.#write(keys);
    await this.#untilApplied(this.#site.rows.filter(({ key }) => key !== 'held' && key !== 'parked'));
    await this.#site.sleep(1_500 * this.chance());
  }

  async #untilApplied(rows: readonly Row[]): Promise<void> {
    const site = this.#site;
    const lacking = (): Row | undefined => rows.find(({ n }) => !site.applied.includes(n));
    for (const end = this.clock.now + PATIENCE; lacking() && this.clock.now < end;) await site.sleep(50);
    if (lacking()) throw new Error(`a row is lost: ${String(lacking()?.n)} is not in ${site.applied.join()}`);
  }

  #counts(): Map<number, number> {
    const counts = new Map<number, number>();
    for (const n of this.#site.handled) counts.set(n, (counts.get(n) ?? 0) + 1);
    return counts;
  }

  #checkRepeats(): void {
    const counts = this.#counts();
    for (const [n, count] of this.#saved)
      if (counts.get(n) !== count) throw new Error(`a saved row is repeated: ${String(n)}`);
  }

  #checkOrder(): void {
    const { rows, applied } = this.#site;
    const last = new Map<string | undefined, number>();
    for (const n of applied) {
      const key = rows[n]?.key;
      if (rows.some((row) => row.key === key && row.n < n && row.n > (last.get(key) ?? -1)))
        throw new Error(`a key skips a row: ${applied.join()}`);
      last.set(key, n);
    }
  }

  async #start(): Promise<Running> {
    const owner = this.#client();
    await this.#in(owner, (pipeline) => {
      pipeline.finished.catch((error: unknown) => {
        this.fail(new Error(`the pipeline stops: ${String(error)}`));
      });
      return pipeline.start();
    });
    // Until it has recorded the existing rows, and saved a checkpoint.
    await this.#site.sleep(400);
    return owner;
  }

  /** Unlike a command, it leaves the process alive. */
  #in({ process, pipeline }: Running, work: (pipeline: Pipeline) => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      this.clock.answer(process, 0, () => {
        work(pipeline).then(() => {
          this.clock.after(0, resolve);
        }, reject);
      });
    });
  }

  async #command<T>(command: (pipeline: Pipeline) => Promise<T>): Promise<T> {
    const outcome = await this.#site.runIn(this.#client(), PATIENCE, command);
    if (outcome.kind !== 'done') throw new Error(`a command fails: ${JSON.stringify(outcome)}`);
    return outcome.value;
  }

  #client(): Running {
    const site = this.#site;
    const process = site.newProcess('process');
    const place = `${String(site.database.system)} ${String(site.host)}`;
    const written = (name: string): string => {
      if ((this.#writers.get(name) ?? place) !== place)
        this.fail(new Error(`a former offset is changed: ${name}`));
      this.#writes += 1;
      this.#writers.set(name, place);
      return name;
    };
    const offsets = process.remote({ code: 'OFFSETS_UNAVAILABLE', failing: () => 0 }, (): OffsetStore => {
      const { store } = site.offsets;
      return {
        ...store,
        claim: (name, ...rest) => store.claim(written(name), ...rest),
        commit: (name, offset) => store.commit(written(name), offset),
        replace: (name, ...rest) => store.replace(written(name), ...rest),
      };
    });
    return { process, pipeline: site.define(process, offsets) };
  }
}
