import {
  invariant,
  StrandlineError,
  type OffsetStore,
  type OutboxReader,
  type Source,
} from '@strandline/core';
import {
  definePipeline,
  internalsOf,
  recordSetup,
  type Pipeline,
  type PipelineOptions,
} from '@strandline/pipeline';
import { Clock } from '../clock.js';
import type { Row } from '../recovery/database.js';
import { OffsetServer } from '../recovery/offset-server.js';
import { PIPELINE } from '../recovery/oracle.js';
import type { Process } from '../recovery/process.js';
import { END, LAST_SETUP, START, type SetupScenario, type SetupStep } from './setup-scenario.js';
import { CONFIGURED, Site } from './site.js';

/** Milliseconds. */
const [RESTART, PATIENCE] = [40, 60_000];
const RELIABLE = { code: 'OFFSETS_UNAVAILABLE', failing: (): number => 0 };

/**
 * Sets a pipeline up while the application writes, and then runs an owner and a standby. It sees only the outcomes of set-ups, handler
 * calls, errors and `verify`, and checks:
 *
 * - Every row that commits after a set-up has ended is handled, in its key's order, and none from before the first one began.
 * - Beside a former pipeline, no row that was there at the set-up is passed over, and no copied row is handled.
 * - A start stops only for one of these reasons or after a truncation, and never if a check just before it has passed.
 */
export class SetupWorld {
  readonly clock = new Clock();
  readonly chance: () => number;
  readonly seen = { calls: 0, skipped: 0, stops: 0 };
  readonly #scenario: SetupScenario;
  readonly #site: Site;
  readonly #former: Site;
  readonly #offsets = new OffsetServer();
  readonly #running = new Set<Process>();
  readonly #copied = new Set<Row>();
  /** The number of rows when the first set-up began, and when the first one ended with a line. */
  #began = Infinity;
  #ended = Infinity;
  #hasStopped = false;
  #error: Error | null = null;

  constructor(scenario: SetupScenario, trace?: (line: string) => void) {
    const sites = {
      ...scenario,
      sameName: scenario.former === 'same name',
      hasOlder: false,
      starts: [],
      steps: [],
    };
    this.#scenario = scenario;
    this.#former = new Site(this.clock, sites, 0, trace);
    this.#site = new Site(this.clock, sites, 1, trace);
    this.chance = this.#site.chance;
  }

  async play(): Promise<void> {
    const progress = { isOver: false };
    this.clock.after(0, () => {
      this.#run().then(() => (progress.isOver = true), this.fail.bind(this));
    });
    await this.clock.play(() => progress.isOver || this.#error !== null, 3 * PATIENCE);
    if (this.#error !== null) throw this.#error;
    if (!progress.isOver) throw new Error('the schedule does not end');
  }

  fail(error: Error): void {
    this.#error ??= error;
  }

  async #run(): Promise<void> {
    const [{ existing, former, steps }, site] = [this.#scenario, this.#site];
    if (former !== null) await this.#inProcess(this.#former, (pipeline) => pipeline.start());
    for (let row = 0; row < existing; row += 1) this.#write('a');
    const last: SetupStep = { at: LAST_SETUP, kind: 'set up', duration: 0, key: '' };
    for (const step of [...steps, last])
      this.clock.after(step.at, () => {
        this.#take(step);
      });
    await site.sleep(START);
    const rows = site.rows.length;
    const check = await this.#inProcess(site, async (pipeline) =>
      internalsOf(pipeline)?.rehearseStart(new AbortController().signal),
    );
    for (const delay of [0, 30 * this.chance()]) this.#startAfter(delay);
    await site.sleep(END);
    const [marker] = this.#write('z');
    while (this.#running.size > 0 && !site.handled.includes(marker?.n ?? -1) && this.clock.now < PATIENCE)
      await site.sleep(100);
    await site.sleep(500);
    if (this.#hasStopped) this.#judgeStop(check && !site.rows.slice(rows).some((row) => this.#reusesId(row)));
    // One process may have begun just before a reused id stopped the other.
    if (!this.#hasStopped || site.handled.length > 0) await this.#judgeDelivery();
  }

  #reusesId({ id, n }: Row): boolean {
    return this.#site.rows.slice(0, n).some((row) => row.id === id);
  }

  #judgeStop(isPromised: boolean): void {
    this.seen.stops += 1;
    if (isPromised) throw new Error('a start stops although its check has passed');
    if (this.#scenario.former !== 'same name' && !this.#site.rows.some((row) => this.#reusesId(row)))
      throw new Error('a start stops needlessly');
  }

  async #judgeDelivery(): Promise<void> {
    const site = this.#site;
    const { handled } = site;
    const present = site.rows.filter((row) => site.database.contents.table.get(row.id) === row);
    const hasFormer = this.#scenario.former === 'same name';
    const lost = present.find(({ n }) => (hasFormer || n >= this.#ended) && !handled.includes(n));
    if (lost !== undefined)
      throw new Error(`a row is lost: ${String(lost.n)} is not among ${handled.join()}`);
    if (handled.some((n) => n < this.#began || (hasFormer && [...this.#copied].some((row) => row.n === n))))
      throw new Error(`an old row is handled: ${handled.join()}`);
    const firsts = [...new Set(handled)];
    if (
      firsts.some((n, at) =>
        firsts.slice(0, at).some((m) => m > n && site.rows[m]?.key === site.rows[n]?.key),
      )
    )
      throw new Error(`a key is out of order: ${handled.join()}`);
    const verdicts: string[] = [];
    await this.#inProcess(site, async (pipeline) => verdicts.push((await pipeline.verify()).verdict));
    if (verdicts[0] !== 'complete') throw new Error(`verify is not complete: ${verdicts.join()}`);
    this.seen.calls += handled.length;
    this.seen.skipped += present.length - firsts.length;
  }

  #take({ kind, key, duration }: SetupStep): void {
    const site = this.#site;
    site.say(() => `${kind} ${key}`);
    if (kind === 'write') this.#write(key);
    else if (kind === 'copy') for (const row of this.#write(key)) this.#copied.add(row);
    else if (kind === 'late write') {
      // The application locks a key before it takes an id, so such a row has a key of its own.
      const begun = site.database.begin(this.clock.wall);
      this.clock.after(duration, () => this.#write(`late ${String(site.rows.length)}`, begun));
    } else if (kind === 'truncate') site.database.truncate();
    else if (kind === 'lose offsets') {
      // The former pipeline's offset is the only sign of it.
      if (this.#scenario.former !== 'same name') this.#offsets.lose();
    } else if (kind === 'crash') for (const process of [...this.#running].slice(0, 1)) this.#kill(process);
    else
      this.#inProcess(site, this.#setUp.bind(this), kind === 'set up' ? PATIENCE : duration).catch(
        this.fail.bind(this),
      );
  }

  #write(key: string, begun?: Parameters<Site['database']['commit']>[2]): readonly Row[] {
    const rows = this.#site.database.commit([{ key, fate: 'ok' }], this.clock.wall, begun);
    this.#site.rows.push(...rows);
    return rows;
  }

  async #setUp(pipeline: Pipeline, process: Process): Promise<void> {
    const [site, internals, { signal }] = [this.#site, internalsOf(pipeline), new AbortController()];
    const source = internals?.options.source as Source;
    const store = process.remote(RELIABLE, () => site.store.store({ state: true }));
    this.#began = Math.min(this.#began, site.rows.length);
    const found = { wasEmpty: site.database.contents.table.size === 0, wasReset: false };
    const mayDraw = async (): Promise<boolean> =>
      (await internals?.checkFirstStart(signal).catch(() => false)) === true;
    const reader = { source, signal, log: site.loggerOf(process), isBinding: true, mayDraw };
    const record = await recordSetup(store, PIPELINE, CONFIGURED, found, reader);
    if ((record?.existing ?? null) !== null) this.#ended = Math.min(this.#ended, site.rows.length);
  }

  /** Kills the process afterwards, or after `limit`. Resolves with whether the work was done by then without a refusal. */
  async #inProcess(
    site: Site,
    work: (pipeline: Pipeline, process: Process) => Promise<unknown>,
    limit = PATIENCE,
  ): Promise<boolean> {
    const process = site.newProcess('command');
    const isDone = await new Promise<boolean>((resolve, reject) => {
      this.clock.after(limit, () => {
        resolve(false);
      });
      this.clock.answer(process, 0, () => {
        work(this.#define(site, process), process).then(
          () => {
            resolve(true);
          },
          (error: unknown) => {
            if (error instanceof StrandlineError && error.code !== 'INVARIANT') resolve(false);
            else reject(error instanceof Error ? error : new Error(String(error)));
          },
        );
      });
    });
    process.isDead = true;
    await site.sleep(0);
    return isDone;
  }

  #startAfter(delay: number): void {
    this.clock.after(delay, () => {
      const process = this.#site.newProcess('service');
      const pipeline = this.#define(this.#site, process);
      this.#running.add(process);
      this.clock.answer(process, 0, () => {
        Promise.all([pipeline.finished, pipeline.start()]).catch((error: unknown) => {
          if (error instanceof StrandlineError && error.transient) this.#kill(process);
          else if (error instanceof StrandlineError && error.code === 'PIPELINE_IDENTITY') {
            this.#hasStopped = true;
            this.#running.delete(process);
          } else this.fail(new Error(`the pipeline fails: ${String(error)}`));
        });
      });
    });
  }

  #kill(process: Process): void {
    process.isDead = true;
    if (this.#running.delete(process)) this.#startAfter(RESTART);
  }

  /** The site's pipeline, with an outbox whose rows have dates. */
  #define(site: Site, process: Process): Pipeline {
    const offsets = process.remote(RELIABLE, (): OffsetStore => this.#offsets.store);
    const options = internalsOf(site.define(process, offsets))?.options as PipelineOptions & {
      source: Required<Source>;
    };
    const open = options.source.outbox.bind(options.source);
    const datesOf = (ids: readonly string[]): Map<string, number> =>
      new Map(
        ids
          .flatMap((id) => site.database.contents.table.get(id) ?? [])
          .map((row) => [row.id, this.#copied.has(row) ? row.n : row.time]),
      );
    options.source.outbox = async (request): Promise<OutboxReader> => {
      const outbox = await open(request);
      invariant(outbox !== null, 'the simulated source has no outbox');
      const dates = (ids: readonly string[]): Promise<unknown> => process.call(RELIABLE, () => datesOf(ids));
      return new Proxy(outbox, {
        get: (_, name): unknown => (name === 'dates' ? dates : Reflect.get(outbox, name)),
      });
    };
    return definePipeline(options);
  }
}
