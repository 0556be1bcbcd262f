import { PermanentError, StrandlineError, type OffsetStore, type OutboxEvent } from '@strandline/core';
import { definePipeline, type Pipeline, type PipelineOptions } from '@strandline/pipeline';
import { rowNumberOf } from '../recovery/events.js';
import type { OffsetServer } from '../recovery/offset-server.js';
import type { Link, Process } from '../recovery/process.js';
import { RecoverySource } from '../recovery/source.js';
import { Account } from './account.js';
import { RELIABLE, type Site } from './site.js';
import type { EnvironmentWorld } from './world.js';

/** What the pipelines of one environment have in common. */
export interface Environment {
  site: Site;
  /** The owner and the standby use the first and the last. */
  addresses: readonly string[];
  readonly offsets: OffsetServer;
  /** The site to whose SQL store `deadLetters` leads, if that is another one. */
  storeOf?: Site | undefined;
  /** Milliseconds by which the clocks of its processes are wrong. */
  readonly clockSkew?: number;
  readonly services: Service[];
}

export interface Client {
  readonly process: Process;
  readonly pipeline: Pipeline;
  readonly options: PipelineOptions;
  readonly site: Site;
  readonly address: string;
}

/** Milliseconds after which the supervisor starts a process again. */
const [RESTART, RESTART_REFUSED] = [40, 700];
const WRITES =
  /^(claim|commit|replace|remove|change|create|delete|report|save|park|write|(set|add)Note|setPage|\w+eControls)$/;

/** One pipeline in one environment: its config, its processes and their supervisor. */
export class Service {
  account = new Account();
  /** The names of the pipelines in its config. */
  config: readonly string[];
  startFrom: PipelineOptions['startFrom'];
  /** While a start may ask: the answers that are true. */
  truth: RegExp | null = null;
  /** A start must ask. Until the answer, nothing is handled, and no offset that exists is changed. */
  mustAsk = false;
  question: StrandlineError | null = null;
  /** Its next processes know no environment, like those of 0.7.0 without the option `defaults`. */
  isEarlierRelease = false;
  hasPlainName = false;
  hasLostStore = false;
  /** The codes of the doubts that `verify` must report. */
  doubts: readonly string[] = [];
  hasBookmark = false;
  /** The id and the key part, and the offset's name, once they have been seen. A reset forgets them. */
  identity: string | null = null;
  offsetName: string | null = null;
  readonly running = new Set<Client>();
  /** Counts the deploys. A supervisor ends with its own. */
  #deploy = 0;

  constructor(
    readonly world: EnvironmentWorld,
    readonly environment: Environment,
    readonly name: string,
  ) {
    this.config = [name];
  }

  /** Its processes start within a few milliseconds of each other. */
  deploy(processes: number): void {
    const { addresses } = this.environment;
    for (const address of [addresses[0], addresses.at(-1)].slice(0, processes))
      this.start(address ?? '', 30 * this.world.chance());
  }

  start(address: string, delay: number, site = this.environment.site): void {
    const [{ world }, deploy] = [this, this.#deploy];
    world.clock.after(delay, () => {
      if (deploy !== this.#deploy) return;
      const [client, mayAsk] = [this.client('service', address, site), this.truth !== null];
      const { process, pipeline } = client;
      const started = (): void => {
        if (this.mustAsk && site === this.environment.site)
          world.broken('a start does not ask', process.name);
      };
      this.running.add(client);
      world.clock.answer(process, 0, () => {
        Promise.all([pipeline.finished, pipeline.start().then(started)]).catch((error: unknown) => {
          this.#failed(client, error, mayAsk);
        });
      });
    });
  }

  /** Ends the supervisor and, unless they are to linger, kills the processes. */
  undeploy(linger = false): void {
    this.#deploy += 1;
    if (!linger) for (const client of this.running) this.kill(client, null);
  }

  /** Stops the processes in order, the standby first. */
  async stop(): Promise<void> {
    this.#deploy += 1;
    const owner = this.environment.site.owners.get(this.name);
    const rank = ({ process }: Client): number => Number(process === owner);
    for (const client of [...this.running].sort((a, b) => rank(a) - rank(b))) {
      this.running.delete(client);
      await this.world.run(client, ({ pipeline }) => pipeline.stop());
    }
    this.account.stopped();
  }

  /** @param restart milliseconds until the supervisor replaces it */
  kill(client: Client, restart: number | null = RESTART): void {
    client.process.isDead = true;
    client.site.say(() => `${client.process.name} dies`);
    if (!this.running.delete(client)) return;
    this.account.shaken();
    const { site, addresses } = this.environment;
    if (restart !== null)
      this.start(client.address, restart, addresses.includes(client.address) ? site : client.site);
  }

  client(role: string, address: string, site = this.environment.site): Client {
    const { world, environment, name } = this;
    const { offsets, storeOf, clockSkew = 0 } = environment;
    const process = Object.assign(site.newProcess(`${site.address} ${name} ${role}`), { clockSkew });
    world.configs.set(process, this.config);
    let writesLeft = world.crashes.shift() ?? Infinity;
    const watching = (wrote: (method: string, name: string) => void): Link => ({
      ...RELIABLE,
      served: (method, [first, second]) => {
        if (!WRITES.test(method) && (second as { remove?: boolean } | null)?.remove !== true) return;
        site.say(() => `${process.name} writes: ${method} ${JSON.stringify([first, second])}`);
        wrote(method, String(first));
        if ((writesLeft -= 1) === 0) this.kill(client);
      },
    });
    const storeAt = (at: Site): ReturnType<Site['sqlStore']> => {
      const store = at.sqlStore();
      const link = watching((method) => {
        if (at !== site) world.broken("a copy writes to production's SQL store", method);
        // The offset then names a checkpoint that the new primary lacks, so a start resumes at an older one, without the settled ranges.
        if (method === 'save' && site !== environment.site) this.account.shaken(true);
      });
      return process.remote(link, () => store);
    };
    const link = watching((method, stored) => {
      this.#wroteOffsets(client, method, stored);
    });
    const options: PipelineOptions = {
      name,
      ...(this.isEarlierRelease
        ? { source: new RecoverySource(site, process), deadLetters: storeAt(site) }
        : { source: site.source(process, address, storeAt(site)) }),
      ...(storeOf && { deadLetters: storeAt(storeOf) }),
      offsets: process.remote(link, (): OffsetStore => ({
        ...offsets.store,
        remove: (stored) => offsets.remove(stored),
        commit: async (stored, offset) => {
          const result = await offsets.store.commit(stored, offset);
          if (result === 'saved' && world.fenced.has(site))
            world.broken('a former primary saves the offset', stored);
          return result;
        },
      })),
      ...(this.startFrom && { startFrom: this.startFrom }),
      onGap: 'repair',
      log: site.loggerOf(process),
      handle: (event: OutboxEvent) => this.#handle(client, rowNumberOf(event)),
    };
    const client: Client = { process, options, site, address, pipeline: definePipeline(options) };
    return client;
  }

  #handle({ process, site }: Client, n: number): Promise<void> {
    const [{ world }, row] = [this, site.rows[n]];
    if (row?.key === 'parked' && world.isHandlerBroken) throw new PermanentError('not yet');
    site.say(() => `${process.name} handles row ${String(n)}`);
    world.seen.calls += 1;
    const isUnconfirmed = this.mustAsk && site === this.environment.site;
    const rule =
      isUnconfirmed || !row ? 'a row is handled before the answer' : this.account.handle(site.rows, row);
    if (rule !== null) world.broken(rule, `${process.name}, row ${String(n)}`);
    return process.wait();
  }

  #wroteOffsets({ site, address }: Client, method: string, stored: string): void {
    const { world, environment } = this;
    const writers = world.writersIn(environment.offsets);
    const writer = writers.get(stored);
    const isUnconfirmed = this.mustAsk && site === environment.site;
    if (writer !== undefined && (writer !== environment || isUnconfirmed))
      world.broken("another place's offset is changed", `${method} ${stored} from ${site.address}`);
    if (!['claim', 'commit', 'replace', 'create'].includes(method)) return;
    writers.set(stored, environment);
    this.offsetName ??= this.hasPlainName ? this.name : stored;
    if (stored !== this.offsetName) world.broken('an offset changes its name', stored);
    // After a failover behind this address, the former owner's next connection would lead to the new primary.
    for (const other of this.running)
      if (site === environment.site && other.site !== site && other.address === address)
        this.kill(other, null);
  }

  #failed(client: Client, error: unknown, mayAsk: boolean): void {
    const { world } = this;
    const text = `${client.process.name}: ${String(error)}`;
    client.site.say(() => text);
    const isTransient = error instanceof StrandlineError && error.transient;
    const isQuestion =
      error instanceof StrandlineError && /^PIPELINE_(IDENTITY|STORE_BEHIND)$/.test(String(error.code));
    const isFormer = client.site !== this.environment.site;
    if (isQuestion && this.truth !== null && !isFormer) this.question = error as StrandlineError;
    else if (!isTransient && !(isQuestion && (mayAsk || isFormer)))
      world.broken('a start stops needlessly', text);
    this.kill(client, isQuestion ? RESTART_REFUSED : RESTART);
  }
}
