import { freePort, startMysql, startPostgres } from '@strandline/servers';
import { runSql, waitUntil, type Row } from '@strandline/test-kit';
import { expect } from 'vitest';
import { severalPipelines, type SeveralPipelines } from '../shared/several-pipelines.js';
import { Destination } from './destination.js';
import { Replica } from './replica.js';

export type Database = 'postgres' | 'mysql';
type Server = Awaited<ReturnType<typeof startPostgres | typeof startMysql>>;

/** On a server without any, a lag of seconds is half of all binlogs, and that raises `StrandlinePurgeNear`. */
const EARLIER_LOG = [
  'create database earlier',
  "create table earlier.traffic as select repeat('x', 10000000) as text",
  'flush binary logs',
];

/** An owner and a standby of two pipelines, with the config and the role of `init`, and servers that nothing else uses. */
export class Environment implements AsyncDisposable {
  readonly name: string;
  readonly server: Server;
  readonly shop: SeveralPipelines;
  readonly destination = new Destination();
  /** The first is the owner when an incident begins. */
  readonly replicas: Replica[] = [];

  private constructor(name: string, server: Server, shop: SeveralPipelines) {
    this.name = name;
    this.server = server;
    this.shop = shop;
  }

  static async create(name: string, database: Database): Promise<Environment> {
    const server = await (database === 'postgres' ? startPostgres : startMysql)({ exclusive: true });
    if (database === 'mysql') await runSql(server.url, ...EARLIER_LOG);
    return new Environment(name, server, await severalPipelines(server, 2));
  }

  get role(): string {
    return new URL(this.shop.project.roleUrl).username;
  }

  async start(): Promise<void> {
    const { project } = this.shop;
    await this.destination.start();
    project.edit('handle(event, ctx) {', `async handle(event, ctx) {\n    ${this.destination.call}`);
    for (const port of [await freePort(), await freePort()]) this.replicas.push(new Replica(project, port));
    await this.startReplicas();
    await this.delivers();
  }

  async startReplicas(): Promise<void> {
    for (const replica of this.replicas) {
      const run = replica.start();
      await this.until('a process is ready', () => {
        expect(run.code, run.stderr).toBeNull();
        return run.stderr.includes('"msg":"ready: ');
      });
    }
  }

  /** Resolves when both pipelines have delivered new events, and all before them. */
  async delivers(): Promise<void> {
    await this.shop.untilWritten();
    await this.shop.untilDelivered().catch(this.#throwWithLogs);
  }

  /** As the administrator. */
  sql(...statements: string[]): Promise<Row[]> {
    return runSql(Object.assign(new URL(this.server.url), { pathname: 'shop' }).href, ...statements);
  }

  /** The deadline leaves room for the minute after which a call counts as hung. */
  async until(what: string, check: () => boolean | Promise<boolean>): Promise<void> {
    await waitUntil(what, check, { deadlineMs: 180_000, everyMs: 100 }).catch(this.#throwWithLogs);
  }

  readonly #throwWithLogs = (error: unknown): never => {
    throw new Error([String(error), ...this.replicas.map(({ log }) => log.slice(-3_000))].join('\n'));
  };

  async [Symbol.asyncDispose](): Promise<void> {
    for (const replica of this.replicas) await replica.kill();
    for (const part of [this.shop, this.destination, this.server]) await part[Symbol.asyncDispose]();
  }
}
