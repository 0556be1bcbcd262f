/*
 * The copy has a wrong clock, and restarts in a loop through production's crashes and deploys. It then gets an offset store of its
 * own, or becomes the primary.
 */
import { SOURCE_SERVER, StrandlineError, type OffsetStore } from '@strandline/core';
import type { Pipeline } from '@strandline/pipeline';
import { Clock } from '../clock.js';
import { OffsetServer } from '../recovery/offset-server.js';
import type { Process } from '../recovery/process.js';
import { RecoverySource } from '../recovery/source.js';
import type { Outcome } from '../recovery/world.js';
import { Site } from './site.js';

/** `write`, `crash` and `deploy` happen in production. The others are commands at the copy. */
export interface CopyStep {
  readonly kind: 'write' | 'crash' | 'deploy' | 'pause' | 'reset' | 'repair' | 'destroy';
  /** Milliseconds after the step before. */
  readonly delay: number;
}

export interface CopyScenario {
  readonly seed: number;
  readonly log: 'slot' | 'binlog';
  /** In the first two, the copy is refused and the steps are taken before that. The others are failovers that need no operator. */
  readonly ending: 'own store' | 'declared' | 'dead owner' | 'same address';
  /** Production's standby reaches its server by a second address. */
  readonly hasAlias: boolean;
  /** The copy has production's slot or binlog. */
  readonly keepsLog: boolean;
  /** Milliseconds by which the clocks of the copy's processes are wrong. */
  readonly clockSkew: number;
  /** After a declared failover, no process starts at the new primary for as long as a deploy takes. */
  readonly isSuccessorLate: boolean;
  readonly steps: readonly CopyStep[];
}

/** Milliseconds. A deploy is longer than any watch of the offset. */
const RESTART = 700;
const DEPLOY = 11_000;
const AT_ONCE = 1_000;
const PATIENCE = 30_000;

const COMMANDS: Readonly<Record<string, (pipeline: Pipeline) => Promise<unknown>>> = {
  pause: (pipeline) => pipeline.control.pause(),
  reset: (pipeline) => pipeline.offset.reset(undefined, { force: true }),
  repair: (pipeline) => pipeline.repair({ review: () => undefined }),
  destroy: (pipeline) => pipeline.destroy(),
};

/**
 * Runs production, and a supervisor that keeps restarting the processes of its copy. It sees only handler calls, writes to the offset
 * store and errors, and checks:
 *
 * - The copy writes nothing to production's offset store, and no process of production stops, until the copy is the primary.
 * - After a declared failover, the former primary never saves the offset again.
 * - A failover behind the same address takes no wait, and one from a dead owner no operator.
 * - Every row of a database that runs is handled.
 */
export class CopyWorld {
  readonly clock = new Clock();
  readonly chance: () => number;
  readonly seen = { calls: 0, refusals: 0 };
  readonly #scenario: CopyScenario;
  readonly #production: Site;
  readonly #copy: Site;
  readonly #shared = new OffsetServer();
  #copyOffsets = this.#shared;
  /** The site that may write to the shared store. Null while either may. */
  #primary: Site | null;
  readonly #running = new Map<Process, Site>();
  /** The sites whose supervisor starts processes. */
  readonly #deployed = new Set<Site>();
  /** The rows that were committed before the copy was made, and that production had handled when it lost its role. */
  #inherited: readonly number[] = [];
  #error: Error | null = null;

  constructor(scenario: CopyScenario, trace?: (line: string) => void) {
    const { seed, log } = scenario;
    const common = { seed, log, sameName: true, hasOlder: false, starts: [], steps: [] };
    this.#scenario = scenario;
    this.#primary = this.#production = new Site(this.clock, common, 0, trace);
    this.#copy = new Site(this.clock, common, 1, trace);
    this.#copy.database.system = this.#production.database.system;
    this.chance = this.#production.chance;
  }

  async play(): Promise<void> {
    const progress = { isOver: false };
    this.clock.after(0, () => void this.#run().then(() => (progress.isOver = true)));
    await this.clock.play(() => progress.isOver || this.#error !== null, 10 * PATIENCE);
    if (this.#error !== null) throw this.#error;
    if (!progress.isOver) throw new Error('the schedule does not end');
  }

  fail(error: Error): void {
    this.#error ??= error;
  }

  async #run(): Promise<void> {
    const [production, copy, { ending }] = [this.#production, this.#copy, this.#scenario];
    this.#deploy(production);
    // The history shows a repair that the outbox keeps its rows.
    await production.sleep(AT_ONCE / 2);
    this.#write(production, copy);
    await production.sleep(AT_ONCE);
    for (let count = 0; count < 3; count += 1) {
      await production.sleep(100 * this.chance());
      this.#write(production, copy);
    }
    await production.sleep(400 * this.chance());
    this.#makeCopy();
    if (ending === 'dead owner' || ending === 'same address') await this.#failOver();
    else {
      await this.#refuse();
      await (ending === 'declared' ? this.#declare() : this.#separate());
    }
    await this.#handlesAll(copy);
    this.seen.calls = production.handled.length + copy.handled.length;
  }

  #makeCopy(): void {
    const [from, { database, store }] = [this.#production, this.#copy];
    from.store.backUp(store)();
    for (const [name, point] of from.database.contents.slots) database.contents.slots.set(name, point);
    database.promote(database.standby());
    if (!this.#scenario.keepsLog) database.loseLog();
    this.#inherited = from.rows.map(({ n }) => n);
  }

  async #failOver(): Promise<void> {
    const [production, copy] = [this.#production, this.#copy];
    const isSameAddress = this.#scenario.ending === 'same address';
    // The former owner keeps its connections, and goes on saving. The address no longer leads other processes to its server.
    this.#undeploy(
      production,
      (process) => !isSameAddress || production.owners.values().next().value !== process,
    );
    this.#primary = null;
    this.#deploy(copy);
    if (!isSameAddress) return;
    await copy.sleep(AT_ONCE);
    if ([...this.#running.values()].includes(production))
      this.fail(new Error('a failover behind one address waits'));
  }

  async #refuse(): Promise<void> {
    const [production, copy] = [this.#production, this.#copy];
    this.#deploy(copy);
    await this.#until('the copy is not refused', () => this.seen.refusals > 0);
    for (const { kind, delay } of this.#scenario.steps) {
      await production.sleep(delay);
      production.say(() => kind);
      const command = COMMANDS[kind];
      if (command !== undefined) {
        const outcome = await this.#command(command);
        if (outcome.kind !== 'failed' || !outcome.message.includes('keyPrefix'))
          this.fail(new Error(`a command is not refused: ${kind} ${JSON.stringify(outcome)}`));
      } else if (kind === 'crash') this.#crash([...production.owners.values()][0]);
      else if (kind === 'deploy') {
        this.#undeploy(production);
        await production.sleep(DEPLOY);
        this.#deploy(production);
      }
      // Events that only the former primary has would stop the new one, as in any failover that loses commits.
      else this.#write(this.#scenario.ending === 'declared' ? copy : production);
    }
  }

  async #separate(): Promise<void> {
    this.#undeploy(this.#copy);
    this.#copyOffsets = new OffsetServer();
    this.#inherited = this.#inherited.filter((n) => this.#production.handled.includes(n));
    this.#deploy(this.#copy);
    await this.#handlesAll(this.#production);
  }

  async #declare(): Promise<void> {
    const [copy, { isSuccessorLate }] = [this.#copy, this.#scenario];
    if (isSuccessorLate) this.#undeploy(copy);
    this.#primary = null;
    const outcome = await this.#command((one) => one.repair({ failover: true, review: () => undefined }));
    // A process that the supervisor has started may overtake the command's repair.
    const isOvertaken = !isSuccessorLate && outcome.kind === 'failed' && outcome.code === 'PIPELINE_RUNNING';
    if (outcome.kind !== 'done' && !isOvertaken)
      this.fail(new Error(`the declaration fails: ${JSON.stringify(outcome)}`));
    this.#primary = copy;
    await copy.sleep(isSuccessorLate ? DEPLOY : 3 * AT_ONCE);
    if (isSuccessorLate) this.#deploy(copy);
  }

  async #handlesAll(site: Site): Promise<void> {
    this.#write(site);
    const isHandled = (n: number): boolean =>
      site.handled.includes(n) || (this.#inherited.includes(n) && this.#production.handled.includes(n));
    await this.#until('a row is lost', () => site.rows.every(({ n }) => isHandled(n)));
  }

  async #until(violation: string, isMet: () => boolean): Promise<void> {
    const end = this.clock.now + PATIENCE;
    while (!isMet() && this.clock.now < end) await this.#production.sleep(100);
    if (!isMet()) this.fail(new Error(violation));
  }

  #write(...sites: Site[]): void {
    for (const { rows, database } of sites)
      rows.push(...database.commit([{ key: 'a', fate: 'ok' }], this.clock.wall));
  }

  #command(command: (pipeline: Pipeline) => Promise<unknown>): Promise<Outcome<unknown>> {
    return this.#copy.runIn(this.#client(this.#copy, 'command', 0), PATIENCE, command);
  }

  #client(site: Site, role: string, index: number): { process: Process; pipeline: Pipeline } {
    const { clockSkew, hasAlias, ending } = this.#scenario;
    const process = site.newProcess(role);
    if (site === this.#copy) Object.assign(process, { clockSkew });
    const isAlias = site === this.#production && hasAlias && index > 0 && ending !== 'same address';
    const address = site === this.#copy && ending !== 'same address' ? 'copy' : isAlias ? 'alias' : 'db';
    const runningServer = (): Promise<string> => process.wait().then(() => String(site.number));
    const source = new RecoverySource(site, process);
    const open = source.open.bind(source);
    // Like the real sources, it names its server with its claim.
    source.open = (request) =>
      open({
        ...request,
        claim: (seed, server) => request.claim(seed, { ...server, ...{ [SOURCE_SERVER]: runningServer } }),
      });
    const options = { source, database: { address, runningServer } } as const;
    return { process, pipeline: site.define(process, this.#offsetsOf(process, site), options) };
  }

  #deploy(site: Site): void {
    this.#deployed.add(site);
    for (const index of [0, 1]) this.#startAfter(60 * this.chance(), site, index);
  }

  #undeploy(site: Site, ends: (process: Process) => boolean = () => true): void {
    this.#deployed.delete(site);
    for (const [process, at] of this.#running) if (at === site && ends(process)) this.#crash(process);
  }

  #startAfter(delay: number, site: Site, index: number): void {
    this.clock.after(delay, () => {
      const role = `${site === this.#copy ? 'copy' : 'production'} ${String(index)}`;
      const isThere = [...this.#running.keys()].some(({ name }) => name.startsWith(role));
      if (!this.#deployed.has(site) || isThere) return;
      const { process, pipeline } = this.#client(site, role, index);
      this.#running.set(process, site);
      this.clock.answer(process, 0, () => {
        Promise.all([pipeline.finished, pipeline.start()]).catch((error: unknown) => {
          this.#stopped(process, site, error);
        });
      });
    });
  }

  #stopped(process: Process, site: Site, error: unknown): void {
    site.say(() => `${process.name} stops: ${String(error)}`);
    const isRefusal = error instanceof StrandlineError && error.message.includes('keyPrefix');
    const needsNoOperator = ['dead owner', 'same address'].includes(this.#scenario.ending);
    const mayBeRefused =
      site !== this.#primary && !needsNoOperator && this.#offsetServerOf(site) === this.#shared;
    if (isRefusal && mayBeRefused) this.seen.refusals += 1;
    else if (!(error instanceof StrandlineError && error.transient))
      this.fail(new Error(`the pipeline stops: ${process.name} ${String(error)}`));
    this.#crash(process);
  }

  #crash(process: Process | undefined): void {
    const site = process && this.#running.get(process);
    if (process === undefined || site === undefined) return;
    process.isDead = true;
    this.#running.delete(process);
    for (const index of [0, 1]) this.#startAfter(RESTART, site, index);
  }

  #offsetServerOf(site: Site): OffsetServer {
    return site === this.#copy ? this.#copyOffsets : this.#shared;
  }

  #offsetsOf(process: Process, site: Site): OffsetStore {
    const server = this.#offsetServerOf(site);
    const served = (method: string): void => {
      const isWrite = ['claim', 'commit', 'replace', 'change', 'report', 'create', 'delete'].includes(method);
      if (!isWrite || site !== this.#copy || server !== this.#shared) return;
      if (this.#primary === this.#production)
        this.fail(new Error(`the copy writes to production's store: ${method}`));
      if (this.#scenario.ending !== 'same address' || method !== 'claim') return;
      // The former owner's next connection would lead to the new primary.
      this.#undeploy(this.#production);
      this.#primary = site;
    };
    return process.remote({ code: 'OFFSETS_UNAVAILABLE', failing: () => 0, served }, (): OffsetStore => ({
      ...server.store,
      commit: async (name, offset) => {
        const result = await server.store.commit(name, offset);
        if (result === 'saved' && site === this.#production && this.#primary === this.#copy)
          this.fail(new Error('the former primary saves the offset'));
        return result;
      },
    }));
  }
}
