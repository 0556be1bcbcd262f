import { startRedis, type RedisServer } from '@strandline/servers';
import { waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { CONFIG } from '../../shared/strandline-command.js';
import { Failure, throwViolations } from '../failure.js';
import { Operator } from '../operator/operator.js';
import { judge } from '../oracle.js';
import type { DatabaseHost, HostOptions } from '../servers/database-host.js';
import { startHost } from '../servers/start-host.js';
import { migrate } from './application.js';
import { Environment, type Shared } from './environment.js';
import type { Release, Releases } from '../../shared/releases.js';
import { Repository } from './repository.js';
import type { Transcript } from './transcript.js';

/** How a team begins its year. */
export interface Beginning extends HostOptions {
  readonly kind: DatabaseKind;
  readonly release: Release;
}

/** Milliseconds without an effect, after which the operator asks `status`, and how often it asks in vain. */
const STALL = { ms: 15_000, times: 3 };

/** Production, staging and previews, which share one config and at first one Redis and one database server. */
export class Team implements Shared, AsyncDisposable {
  readonly beginning: Beginning;
  readonly transcript: Transcript;
  readonly repository = new Repository();
  readonly clock = { serial: 0 };
  readonly confirmed = new Set<string>();
  readonly operator = new Operator();
  readonly environments: Environment[] = [];
  release: Release;
  redis!: RedisServer;
  readonly #releases: Pick<Releases, 'modules'>;
  readonly #servers: AsyncDisposable[] = [];
  /** The role's URL of each database that was dropped with its environment. */
  readonly #formerUrls = new Map<string, URL>();

  constructor(beginning: Beginning, releases: Pick<Releases, 'modules'>, transcript: Transcript) {
    this.beginning = beginning;
    this.release = beginning.release;
    this.#releases = releases;
    this.transcript = transcript;
  }

  get kind(): DatabaseKind {
    return this.beginning.kind;
  }

  get production(): Environment {
    return this.environment('production');
  }

  /** Production and staging deliver when this has returned. */
  async begin(): Promise<void> {
    await this.install(this.release);
    this.redis = this.own(await startRedis({ exclusive: true }));
    const host = this.own(await startHost(this.kind, this.beginning));
    const production = await this.create('production', host, 'shop');
    const flags = `--name orders --redis ${this.redis.url} --out ${CONFIG} --variables ${production.dotenv}`;
    await this.operator.run(production, `strandline init --apply ${flags}`, true);
    this.repository.fillInHandler(this.kind);
    production.application.resume();
    await this.setUp(await this.create('staging', host, 'shop_staging'));
    await this.settle();
  }

  environment(name: string): Environment {
    const found = this.environments.find((each) => each.name === name);
    if (found === undefined) throw new Error(`The team has no environment ${name}.`);
    return found;
  }

  /** The server ends with the year. Ending it earlier must do no harm. */
  own<T extends AsyncDisposable>(server: T): T {
    this.#servers.push(server);
    return server;
  }

  async install(release: Release): Promise<void> {
    this.repository.install(await this.#releases.modules(release));
    this.release = release;
  }

  /** An environment for a database that exists. Its env file has the shared Redis, and a role only if a former one has left it. */
  add(name: string, host: DatabaseHost, database: string): Environment {
    const environment = new Environment(this, name, host, database);
    environment.setVariable('REDIS_URL', this.redis.url);
    const url = this.#formerUrls.get(database);
    // A role that is named after a database outlives it, and `setup` never changes a password, so the team keeps that.
    if (url?.username.endsWith(database) === true) {
      environment.setVariable('STRANDLINE_DATABASE_URL', url.href);
      environment.relocate(host);
    }
    environment.touch(url === undefined ? 'new' : 'recreated');
    this.environments.push(environment);
    return environment;
  }

  /** An environment with a new, migrated database. */
  async create(name: string, host: DatabaseHost, database: string): Promise<Environment> {
    await host.createDatabase(database);
    await migrate(this.kind, host.appUrl(database));
    return this.add(name, host, database);
  }

  /** Stops the environment's application and processes, and forgets it. Its database and its offsets stay. */
  async remove(environment: Environment): Promise<void> {
    await environment.stop();
    await environment.application.pause();
    this.#formerUrls.set(environment.database, environment.url);
    this.repository.fixBugs(environment.name);
    this.environments.splice(this.environments.indexOf(environment), 1);
  }

  /** Runs `strandline setup` as the administrator, and follows its messages until it succeeds. */
  setUp(environment: Environment): Promise<void> {
    const { dotenv, variables } = environment;
    const save = 'STRANDLINE_DATABASE_URL' in variables ? '' : ` --variables ${dotenv}`;
    return this.operator.run(environment, `strandline setup --dotenv ${dotenv}${save}`, true);
  }

  /** Runs a command of the team's own with the environment's file, and follows its messages until it succeeds. */
  command(environment: Environment, args: string): Promise<void> {
    return this.operator.run(environment, `strandline ${args} --dotenv ${environment.dotenv}`, false);
  }

  /** Ends each step: every application writes, every environment is started and catches up, and the oracle judges. */
  async settle(): Promise<void> {
    for (const { application } of this.environments) application.resume();
    // The touched ones come first, because their remedies may harm the others.
    const touched = this.environments.filter(({ facts }) => facts.size > 0);
    for (const environment of [...touched, ...this.environments]) await this.catchUp(environment);
    for (const environment of this.environments) {
      environment.facts.clear();
      environment.spareValues.clear();
      this.operator.closeIncident(environment);
    }
  }

  /** Keeps the environment running until a new event of each key that is not stuck has taken effect. */
  async catchUp(environment: Environment): Promise<void> {
    const before = environment.lastSerial;
    environment.application.resume();
    await environment.application.write();
    const { lastSerial, stuckKeys, name } = environment;
    let [stalls, progress, since] = [0, -1, Date.now()];
    const hasCaughtUp = async (): Promise<boolean> => {
      if (await this.operator.keepRunning(environment)) since = Date.now();
      environment.noteSetUp(this.repository.pipelines, 0);
      const effects = await environment.effects();
      const verdict = judge(environment.life, effects);
      throwViolations(name, verdict.violations);
      const waiting = verdict.waiting.filter(
        ({ serial, key }) => serial <= lastSerial && !stuckKeys.has(key),
      );
      // A remedy may have given up the events that were to show that it delivers.
      const delivers = (pipeline: string): boolean =>
        effects.some((effect) => effect.pipeline === pipeline && effect.serial > before);
      if (waiting.length === 0 && this.repository.pipelines.every(delivers)) return true;
      if (waiting.length !== progress) [progress, since] = [waiting.length, Date.now()];
      if (Date.now() - since < STALL.ms) return false;
      if (!(await this.operator.askStatus(environment)) && (stalls += 1) === STALL.times) {
        this.transcript.quote(environment.processes.tail());
        throw new Failure('Delivery does not resume', `in ${name}: ${JSON.stringify(waiting.slice(0, 3))}`);
      }
      since = Date.now();
      return false;
    };
    await waitUntil(`${name} has caught up`, hasCaughtUp, { deadlineMs: 900_000, everyMs: 50 });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(this.environments.map(({ application }) => application.pause()));
    await this.repository[Symbol.asyncDispose]();
    await Promise.allSettled(this.#servers.map(async (server) => server[Symbol.asyncDispose]()));
  }
}
