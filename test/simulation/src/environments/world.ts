/*
 * Two databases run one config, and share an offset store. Crashes, failovers, lost logs, lost offsets and deploys that upgrade a
 * pipeline or take that back cluster around the first start. Only a log that is lost before the first delivery may stop a pipeline.
 */
import { StrandlineError, type OffsetStore } from '@strandline/core';
import { internalsOf, recordSetup, type Pipeline } from '@strandline/pipeline';
import { Clock } from '../clock.js';
import { exempt } from '../exemptions.js';
import { OffsetServer } from '../recovery/offset-server.js';
import { PIPELINE } from '../recovery/oracle.js';
import type { Process } from '../recovery/process.js';
import { SPAN, type EnvironmentScenario, type Step } from './scenario.js';
import { Site, CONFIGURED } from './site.js';

/** Milliseconds. */
const RESTART = 40;
const FIRST_START = 400;
const PATIENCE = 60_000;

/**
 * Runs an owner and a standby at each site. It sees only handler calls, writes to the offset store, errors and `verify`, and checks:
 *
 * - Every row since a site's set-up is handled there, and a key never skips a row.
 * - No name in the offset store is written by two sites, and an older pipeline keeps its plain name.
 * - An upgraded process of that pipeline starts only after a set-up, which the operator runs when a start asks for it.
 * - No process stops for good, and `verify` ends with `complete`.
 */
export class EnvironmentWorld {
  readonly clock = new Clock();
  readonly chance: () => number;
  readonly seen = { calls: 0, early: 0 };
  readonly #scenario: EnvironmentScenario;
  readonly #sites: readonly Site[];
  readonly #offsets = new OffsetServer();
  readonly #writers = new Map<string, Site>();
  readonly #running = new Map<Process, Site>();
  #isSetUp = false;
  #error: Error | null = null;

  constructor(scenario: EnvironmentScenario, trace?: (line: string) => void) {
    const first = new Site(this.clock, scenario, 0, trace);
    this.#scenario = scenario;
    this.#sites = [first, new Site(this.clock, scenario, 1, trace)];
    this.chance = first.chance;
  }

  async play(): Promise<void> {
    const progress = { isOver: false };
    this.clock.after(
      0,
      () => void Promise.all(this.#sites.map((site) => this.#run(site))).then(() => (progress.isOver = true)),
    );
    await this.clock.play(() => progress.isOver || this.#error !== null, 3 * PATIENCE);
    if (this.#error !== null) throw this.#error;
    if (!progress.isOver) throw new Error('the schedule does not end');
  }

  fail(error: Error): void {
    this.#error ??= error;
  }

  #isOlder(site: Site): boolean {
    return this.#scenario.hasOlder && site.number === 0;
  }

  async #run(site: Site): Promise<void> {
    const { starts, steps } = this.#scenario;
    site.isEarlierRelease = this.#isOlder(site);
    if (!site.isEarlierRelease)
      await recordSetup(site.store.store({ state: true }), PIPELINE, CONFIGURED, {
        wasEmpty: true,
        wasReset: false,
      });
    const start = site.isEarlierRelease ? 0 : FIRST_START + (starts[site.number] ?? 0);
    for (const delay of [start, start + 30 * this.chance()]) this.#startAfter(delay, site);
    for (const step of steps.filter((one) => one.site === site.number))
      this.clock.after(FIRST_START + step.at, () => {
        this.#take(step, site);
      });
    await site.sleep(FIRST_START + SPAN + 1);
    this.#take({ kind: 'write', key: 'z' }, site);
    const isDone = (): boolean => site.hasStopped || site.rows.every(({ n }) => site.handled.includes(n));
    while (!isDone() && this.clock.now < PATIENCE) await site.sleep(100);
    if (!isDone())
      this.fail(new Error(`a row is lost: site ${String(site.number)} has handled ${site.handled.join()}`));
    this.#checkOrder(site);
    if (site.hasStopped) return;
    await site.sleep(500);
    const outcome = await site.runIn(this.#client(site), PATIENCE, (pipeline) => pipeline.verify());
    if (outcome.kind !== 'done' || outcome.value.verdict !== 'complete')
      this.fail(new Error(`verify is not complete: ${JSON.stringify(outcome)}`));
    this.seen.calls += site.handled.length;
  }

  #client(site: Site): { process: Process; pipeline: Pipeline } {
    const process = site.newProcess('command');
    return { process, pipeline: site.define(process, this.#offsetsOf(process, site)) };
  }

  #checkOrder({ rows, handled }: Site): void {
    const last = new Map<string | undefined, number>();
    for (const n of handled) {
      const key = rows[n]?.key;
      if (rows.some((row) => row.key === key && row.n < n && row.n > (last.get(key) ?? -1)))
        this.fail(new Error(`a key skips a row: ${handled.join()}`));
      last.set(key, n);
    }
  }

  #take({ kind, key }: Pick<Step, 'kind' | 'key'>, site: Site): void {
    const { database } = site;
    const processes = [...this.#running].flatMap(([process, at]) => (at === site ? process : []));
    site.say(() => `site ${String(site.number)}: ${kind} ${key}`);
    // A pipeline that has recovered from an early gap has no excuse at the next one.
    if (kind === 'lose log' || kind === 'failover')
      site.hadEarlyGap = site.hasStopped || site.handled.length === 0;
    if (kind === 'write') {
      site.rows.push(...database.commit([{ key, fate: 'ok' }], this.clock.wall));
      this.seen.early += Number(processes.length === 0);
    } else if (kind === 'failover') database.promote(database.standby());
    else if (kind === 'lose log') database.loseLog();
    else if (kind === 'lose offsets') this.#offsets.lose();
    else {
      if (kind === 'deploy' && this.#isOlder(site)) site.isEarlierRelease = !site.isEarlierRelease;
      if (processes[0] !== undefined) this.#kill(processes[0], site);
    }
  }

  #startAfter(delay: number, site: Site): void {
    this.clock.after(delay, () => {
      const process = site.newProcess(`site ${String(site.number)}`);
      const pipeline = site.define(process, this.#offsetsOf(process, site));
      const needsSetup = this.#isOlder(site) && !site.isEarlierRelease;
      const started = (): void => {
        if (needsSetup && !this.#isSetUp) this.fail(new Error('an upgraded process starts without a set-up'));
      };
      const failed = (error: unknown): void => {
        if (error instanceof StrandlineError && error.transient) this.#kill(process, site);
        else if (needsSetup && String(error).includes('is not set up for this one'))
          void this.#setUp(site).then(() => {
            this.#kill(process, site);
          });
        else if (!exempt('earlyGap', site.hadEarlyGap && String(error).includes('The log no longer has')))
          this.fail(new Error(`the pipeline stops: ${String(error)}`));
        else if (String(error).includes('repair was refused')) site.hasStopped = true;
        else this.#kill(process, site);
      };
      this.#running.set(process, site);
      this.clock.answer(process, 0, () => {
        Promise.all([pipeline.finished, pipeline.start().then(started)]).catch(failed);
      });
    });
  }

  /** If it fails, the next start asks again. */
  async #setUp(site: Site): Promise<void> {
    this.#isSetUp = true;
    await site.runIn(this.#client(site), PATIENCE, async (pipeline) =>
      internalsOf(pipeline)?.confirmSetup?.(),
    );
  }

  #kill(process: Process, site: Site): void {
    process.isDead = true;
    if (this.#running.delete(process)) this.#startAfter(RESTART, site);
  }

  #offsetsOf(process: Process, site: Site): OffsetStore {
    const written = (name: string): string => {
      if ((this.#writers.get(name) ?? site) !== site)
        this.fail(new Error(`two sites share an offset: ${name}`));
      if (this.#isOlder(site) && name !== PIPELINE)
        this.fail(new Error(`an offset changes its name: ${name}`));
      this.#writers.set(name, site);
      return name;
    };
    return process.remote({ code: 'OFFSETS_UNAVAILABLE', failing: () => 0 }, (): OffsetStore => {
      const { store } = this.#offsets;
      return {
        ...store,
        claim: (name, ...rest) => store.claim(written(name), ...rest),
        commit: (name, offset) => store.commit(written(name), offset),
        replace: (name, ...rest) => store.replace(written(name), ...rest),
      };
    });
  }
}
