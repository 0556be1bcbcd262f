import { parseEnv } from 'node:util';
import type { Life } from '../oracle.js';
import type { DatabaseHost, Place } from '../servers/database-host.js';
import { Application } from './application.js';
import { Processes } from './processes.js';
import type { Repository, Variables } from './repository.js';
import type { Transcript } from './transcript.js';

/** What the team has done to an environment since it last delivered. The operator answers questions from these. */
export type Fact =
  /** Its database has the same events as before, under another name or on another server. */
  | 'moved'
  | 'renamed'
  | 'restored'
  | 'upgraded'
  | 'failed over'
  | 'new container'
  /** Its database has none of its former events. */
  | 'new'
  | 'copied'
  | 'recreated'
  /** Its database has stayed. */
  | 'new pipeline'
  | 'renamed pipeline'
  | 'wrong inbox URL'
  | 'lost log'
  | 'lost Redis'
  | 'new password';

/** What all environments have in common. */
export interface Shared {
  readonly repository: Repository;
  readonly transcript: Transcript;
  /** The serial of the latest event in any environment. */
  readonly clock: { serial: number };
  /** The commands that have asked the operator for a confirmation. */
  readonly confirmed: Set<string>;
}

export interface Outcome {
  readonly code: number | null;
  /** Both outputs, without the log. */
  readonly text: string;
}

const URL_VARIABLE = 'STRANDLINE_DATABASE_URL';

/** A database with its env file, its application and its processes, and the record that the oracle judges. */
export class Environment {
  readonly name: string;
  readonly dotenv: string;
  readonly application: Application;
  readonly processes = new Processes();
  readonly facts = new Set<Fact>();
  /** The keys that the team has held or parked, in some pipeline. */
  readonly stuckKeys = new Set<string>();
  /** Values that the team has and the product cannot know, such as a new password. A message must name the variable. */
  readonly spareValues = new Map<string, string>();
  /** Set by a step that leaves the SQL store behind, within the operator's reach. */
  formerStore: Place | null = null;
  host: DatabaseHost;
  database: string;
  life: Life;
  readonly #shared: Shared;
  /** For each pipeline that is not set up yet, the last event that it must skip. */
  readonly #skips = new Map<string, number>();
  #lastInheritedEffect = 0;

  constructor(shared: Shared, name: string, host: DatabaseHost, database: string) {
    this.#shared = shared;
    this.name = name;
    this.dotenv = `.env.${name}`;
    this.host = host;
    this.database = database;
    this.life = newLife(this.isPreview, []);
    this.application = new Application({
      url: () => this.host.appUrl(this.database),
      nextSerial: () => (shared.clock.serial += 1),
      committed: (event) => this.life.written.push(event),
    });
    shared.repository.write(this.dotenv, `ENVIRONMENT=${name}\n`);
  }

  get isPreview(): boolean {
    return this.name.startsWith('preview');
  }

  get confirmed(): Set<string> {
    return this.#shared.confirmed;
  }

  /** The serial of the last event that is committed here. */
  get lastSerial(): number {
    return this.life.written.at(-1)?.serial ?? 0;
  }

  get variables(): Variables {
    return parseEnv(this.#shared.repository.read(this.dotenv)) as Variables;
  }

  /** The URL of the pipeline's role. */
  get url(): URL {
    return new URL(this.variables[URL_VARIABLE] ?? '');
  }

  note(text: string): void {
    this.#shared.transcript.note(`${this.name}: ${text}`);
  }

  quote(text: string): void {
    this.note('a process has ended');
    this.#shared.transcript.quote(text);
  }

  /** An environment may need the operator only if a step has touched it. */
  touch(...facts: [Fact, ...Fact[]]): void {
    for (const fact of facts) this.facts.add(fact);
  }

  setVariable(name: string, value: string): void {
    const lines = Object.entries({ ...this.variables, [name]: value }).map((pair) => `${pair.join('=')}\n`);
    this.#shared.repository.write(this.dotenv, lines.join(''));
  }

  /** Takes back the rename of a pipeline in the shared config. Returns whether that was possible. */
  restoreName(pipeline: string): boolean {
    return this.#shared.repository.restoreName(pipeline);
  }

  /** Points the application, which must be paused, and the env file at another database. The role's login stays. */
  relocate(host: DatabaseHost, database: string = this.database): void {
    this.host = host;
    this.database = database;
    if (URL_VARIABLE in this.variables)
      this.setVariable(URL_VARIABLE, Object.assign(this.url, { port: host.port, pathname: database }).href);
  }

  /** Call this when the database has been recreated, or filled from another environment, and before anything is written there. */
  async beginAnew(fact: 'copied' | 'recreated'): Promise<void> {
    this.life = newLife(this.isPreview || fact === 'copied', await this.application.outbox());
    this.#lastInheritedEffect = (await this.application.effects()).at(-1)?.id ?? 0;
    this.#shared.repository.fixBugs(this.name);
    this.stuckKeys.clear();
    // A pipeline that can continue here may deliver the rows from before the next `setup`.
    for (const pipeline of this.#shared.repository.pipelines) this.#skips.set(pipeline, 0);
    this.touch(fact);
  }

  /** The effects that were committed in this life. */
  async effects(): ReturnType<Application['effects']> {
    return (await this.application.effects()).filter(({ id }) => id > this.#lastInheritedEffect);
  }

  /** Starts one more process. It may end at once: see `Processes.reap`. */
  async start(): Promise<void> {
    await this.#grant();
    this.note('start');
    await this.processes.add(this.#shared.repository.shell(`exec strandline run --dotenv ${this.dotenv}`));
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    if (this.processes.count > 0) this.note(signal);
    await this.processes.stop(signal);
  }

  /** Types a line into a shell. The administrator's shell has that login in DATABASE_URL and ADMIN_URL. */
  async type(line: string, asAdministrator: boolean): Promise<Outcome> {
    const { repository, transcript } = this.#shared;
    const admin = this.host.adminUrl(this.database);
    const isSetUp = /strandline (?:setup|init)/.test(line);
    const only = /--pipeline (\S+)/.exec(line)?.[1];
    const pipelines = repository.pipelines.filter((name) => isSetUp && (only ?? name) === name);
    for (const pipeline of pipelines)
      if (!this.#skips.has(pipeline)) this.#skips.set(pipeline, this.lastSerial);
    await this.#grant();
    this.note(`${asAdministrator ? '#' : '$'} ${line}`);
    const command = repository.shell(line, asAdministrator ? { DATABASE_URL: admin, ADMIN_URL: admin } : {});
    const code = await command.exitCode();
    const text = `${command.stdout}${command.message}`;
    if (code === 0) this.noteSetUp(pipelines, this.#shared.clock.serial);
    else transcript.quote(`${text}\n(exit code ${String(code)})`);
    return { code, text };
  }

  /** Only a pipeline's first set-up in a life counts. */
  noteSetUp(pipelines: readonly string[], owesAfter: number): void {
    for (const pipeline of pipelines.filter((name) => !this.life.setUps.has(name)))
      this.life.setUps.set(pipeline, { skipsUpTo: this.#skips.get(pipeline) ?? 0, owesAfter });
  }

  /** The handler's table is the team's business. The statement fails while the role or the database does not exist. */
  async #grant(): Promise<void> {
    if (!(URL_VARIABLE in this.variables)) return;
    const statement = `grant select, insert, delete on effects to ${this.url.username}`;
    await this.host.sql(this.database, statement).catch(() => undefined);
  }
}

function newLife(isPreviewOrCopy: boolean, inherited: Life['inherited']): Life {
  return { isPreviewOrCopy, inherited, written: [], setUps: new Map(), incidents: [], rebuilds: [] };
}
