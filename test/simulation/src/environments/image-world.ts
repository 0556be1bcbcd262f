/*
 * The two servers are sometimes behind one address. At the end each loses its SQL store.
 */
import { StrandlineError, type OffsetStore, type ServerTrace, type SourceDatabase } from '@strandline/core';
import { recordSetup, type Pipeline } from '@strandline/pipeline';
import { Clock } from '../clock.js';
import { OffsetServer } from '../recovery/offset-server.js';
import { PIPELINE } from '../recovery/oracle.js';
import type { Link, Process } from '../recovery/process.js';
import { CONFIGURED, Site } from './site.js';

/** `restart` is one of the database server. */
export interface ImageStep {
  readonly at: number;
  readonly site: number;
  readonly kind: 'write' | 'crash' | 'restart' | 'bookmark';
}

/** Production is site 0. */
export interface ImageScenario {
  readonly seed: number;
  readonly log: 'slot' | 'binlog';
  readonly sameAddress: boolean;
  readonly starts: readonly number[];
  readonly steps: readonly ImageStep[];
}

interface Environment {
  readonly site: Site;
  readonly running: Set<Process>;
  /** The names that it has written in the offset store. */
  readonly names: Set<string>;
  restarts: number;
  isOver: boolean;
}

/** Milliseconds. */
export const SPAN = 1_200;
const RESTART = 40;
const PATIENCE = 30_000;
const RELIABLE: Link = { code: 'OFFSETS_UNAVAILABLE', failing: () => 0 };

/**
 * Runs an owner and a standby on each of two servers that have one identity. It sees only handler calls, writes to the offset store
 * and errors, and checks:
 *
 * - Each site writes exactly one name, which the other never writes, and handles all its rows.
 * - A client that has read the offset before the first start sees the one that the owner saves.
 * - A start after the loss of the SQL store is refused.
 */
export class ImageWorld {
  readonly clock = new Clock();
  readonly chance: () => number;
  readonly seen = { calls: 0, refusals: 0 };
  readonly #scenario: ImageScenario;
  readonly #environments: readonly Environment[];
  readonly #offsets = new OffsetServer();
  #error: Error | null = null;

  constructor(scenario: ImageScenario, trace?: (line: string) => void) {
    const environmentOf = (number: number): Environment => {
      const site = new Site(
        this.clock,
        { ...scenario, sameName: true, hasOlder: false, steps: [] },
        number,
        trace,
      );
      site.database.system = 1;
      return { site, running: new Set(), names: new Set(), restarts: 0, isOver: false };
    };
    const production = environmentOf(0);
    this.#scenario = scenario;
    this.#environments = [production, environmentOf(1)];
    this.chance = production.site.chance;
  }

  async play(): Promise<void> {
    const progress = { isOver: false };
    this.clock.after(0, () => {
      void Promise.all(this.#environments.map((one) => this.#run(one))).then(() => (progress.isOver = true));
    });
    await this.clock.play(() => progress.isOver || this.#error !== null, 3 * PATIENCE);
    if (this.#error !== null) throw this.#error;
    if (!progress.isOver) throw new Error('the schedule does not end');
  }

  fail(error: Error): void {
    this.#error ??= error;
  }

  async #run(environment: Environment): Promise<void> {
    const { site } = environment;
    const { starts, steps } = this.#scenario;
    const loseStore = site.store.backUp();
    const found = { wasEmpty: true, wasReset: false };
    await recordSetup(site.store.store({ state: true }), PIPELINE, CONFIGURED, found);
    const reader = this.#client(environment, 'reader');
    const read = (): Promise<unknown> =>
      new Promise((resolve, reject) => {
        this.clock.answer(
          reader.process,
          0,
          () => void reader.pipeline.offsets.load(PIPELINE).then(resolve, reject),
        );
      });
    await read();
    const start = starts[site.number] ?? 0;
    for (const delay of [start, start + 30 * this.chance()]) this.#startAfter(delay, environment);
    for (const step of steps.filter((one) => one.site === site.number))
      this.clock.after(step.at, () => {
        this.#take(step.kind, environment);
      });
    await site.sleep(SPAN + 500);
    this.#take('write', environment);
    const isDone = (): boolean => site.rows.every(({ n }) => site.handled.includes(n));
    while (!isDone() && this.clock.now < PATIENCE) await site.sleep(100);
    if (!isDone())
      this.fail(new Error(`a row is lost: site ${String(site.number)} has handled ${site.handled.join()}`));
    this.seen.calls += site.handled.length;
    await site.sleep(500);
    if ((await read()) === null) this.fail(new Error('a client keeps a stale name'));

    environment.isOver = true;
    for (const process of environment.running) process.isDead = true;
    await site.sleep(RESTART);
    loseStore();
    const outcome = await site.runIn(this.#client(environment, 'start'), PATIENCE, (pipeline) =>
      pipeline.start(),
    );
    if (outcome.kind === 'failed' && outcome.code === 'PIPELINE_STORE_BEHIND') this.seen.refusals += 1;
    else this.fail(new Error(`a lost SQL store is not noticed: ${JSON.stringify(outcome)}`));
  }

  #take(kind: ImageStep['kind'], environment: Environment): void {
    const { site, running } = environment;
    site.say(() => `site ${String(site.number)}: ${kind}`);
    if (kind === 'write')
      site.rows.push(...site.database.commit([{ key: 'a', fate: 'ok' }], this.clock.wall));
    else if (kind === 'bookmark') {
      const bookmark = {
        name: 'mark',
        position: '1',
        identity: {},
        createdAt: new Date().toISOString(),
        committedAt: null,
      };
      void site.runIn(this.#client(environment, 'command'), PATIENCE, ({ offsets }) =>
        offsets.bookmarks.create(PIPELINE, bookmark),
      );
    } else {
      if (kind === 'restart') environment.restarts += 1;
      for (const process of [...running].slice(0, kind === 'restart' ? 2 : 1))
        this.#kill(process, environment);
    }
  }

  #startAfter(delay: number, environment: Environment): void {
    this.clock.after(delay, () => {
      if (environment.isOver) return;
      const { process, pipeline } = this.#client(environment, `site ${String(environment.site.number)}`);
      environment.running.add(process);
      this.clock.answer(process, 0, () => {
        Promise.all([pipeline.finished, pipeline.start()]).catch((error: unknown) => {
          if (error instanceof StrandlineError && error.transient) this.#kill(process, environment);
          else this.fail(new Error(`the pipeline stops: ${String(error)}`));
        });
      });
    });
  }

  #kill(process: Process, environment: Environment): void {
    process.isDead = true;
    if (environment.running.delete(process)) this.#startAfter(RESTART, environment);
  }

  #client(environment: Environment, name: string): { process: Process; pipeline: Pipeline } {
    const { site } = environment;
    const process = site.newProcess(name);
    const [offsets, server] = [this.#offsetsOf(process, environment), this.#serverOf(process, environment)];
    return { process, pipeline: site.define(process, offsets, { database: server }) };
  }

  #serverOf(process: Process, environment: Environment): Partial<SourceDatabase> {
    const { number, database } = environment.site;
    const trace = (): ServerTrace => {
      const slot = database.contents.slots.has(PIPELINE) ? 'slot' : 'none';
      return { server: 'unknown', log: this.#scenario.log === 'slot' ? slot : 'binlog' };
    };
    return {
      address: this.#scenario.sameAddress ? 'db' : `db${String(number)}`,
      runningServer: () => process.call(RELIABLE, () => `${String(number)} ${String(environment.restarts)}`),
      identify: () =>
        process.call(RELIABLE, () => ({
          name: 'shop',
          server: 'image',
          place: '',
          relate: () => Promise.resolve('same' as const),
          traceOf: () => process.call(RELIABLE, trace),
        })),
    };
  }

  #offsetsOf(process: Process, { names }: Environment): OffsetStore {
    const written = (name: string): string => {
      names.add(name);
      if (names.size > 1) this.fail(new Error(`a site has two names: ${[...names].join()}`));
      if (this.#environments.every((one) => one.names.has(name)))
        this.fail(new Error(`two sites share an offset: ${name}`));
      return name;
    };
    return process.remote(RELIABLE, (): OffsetStore => {
      const { store } = this.#offsets;
      const { bookmarks } = store;
      return {
        ...store,
        claim: (name, ...rest) => store.claim(written(name), ...rest),
        commit: (name, offset) => store.commit(written(name), offset),
        replace: (name, ...rest) => store.replace(written(name), ...rest),
        bookmarks: {
          list: (name) => bookmarks.list(name),
          get: (name, bookmark) => bookmarks.get(name, bookmark),
          create: (name, bookmark) => bookmarks.create(written(name), bookmark),
          delete: (name, bookmark) => bookmarks.delete(name, bookmark),
        },
      };
    });
  }
}
