import { rmSync } from 'node:fs';
import type { LogReaderRequest, Offset, OffsetChange, Source, StrandlineError } from '@strandline/core';
import { withConnection, type MysqlServer } from '@strandline/servers';
import { storedName, waitUntil } from '@strandline/test-kit';
import type { RowDataPacket } from 'mysql2/promise';
import {
  deadLetters,
  fileOffsets,
  mysql,
  type DeadLetterStore,
  type MysqlOptions,
  type Pipeline,
} from 'strandline';
import { expect } from 'vitest';
import { withoutHistory } from './history-stage.js';
import { InitFolder } from './init-folder.js';
import { recordAddress } from './recorded-address.js';

const COLUMNS = 'id bigint primary key auto_increment, k varchar(64) not null, payload text';

let projects = 0;

/** A new database with an outbox, and the config and least-privilege user that `strandline init --apply` makes for it. */
export class InitProject extends InitFolder {
  /** Of the database and of the user. */
  readonly name = `shop${String((projects += 1))}`;
  /** The server that the pipeline reads; statements go to `primary`. A change counts as one behind the same address. */
  server: MysqlServer;
  /** Set to connect through a proxy instead, in plain text. */
  port: number | null = null;
  /** Added to the generated source options. */
  options: { -readonly [Name in keyof MysqlOptions]?: MysqlOptions[Name] } = {};
  /** False gives it a store that supports none, so that the errors of a gap name other remedies than a repair. */
  hasHistory = true;
  #error: StrandlineError | null = null;
  /** The last server whose address was recorded, and the primary whose SQL store has that record. */
  #recorded: readonly [MysqlServer, MysqlServer];

  private constructor(public primary: MysqlServer) {
    super();
    this.server = primary;
    this.#recorded = [primary, primary];
  }

  /** It stops at a gap and at a row that cannot be delivered. */
  static async create(server: MysqlServer, columns = COLUMNS, ...flags: string[]): Promise<InitProject> {
    return (await InitProject.#init(server, columns, flags, 0)).#stopping();
  }

  /** With all that `init` configures. */
  static createWithHistory(server: MysqlServer): Promise<InitProject> {
    return InitProject.#init(server, COLUMNS, [], 0);
  }

  /** On a server that fails the checks of `init`. */
  static async createUnfinished(server: MysqlServer): Promise<InitProject> {
    return (await InitProject.#init(server, COLUMNS, [], 1)).#stopping();
  }

  static async #init(
    server: MysqlServer,
    columns: string,
    flags: string[],
    exitCode: number,
  ): Promise<InitProject> {
    const project = new InitProject(server);
    const { name } = project;
    const url = await server.createDatabase(name);
    await project.sql(`create table outbox (${columns})`);
    const mapping = '--table outbox --key k --apply'.split(' ');
    const { code, stdout, stderr } = await project.runInit(
      '--url',
      url,
      '--role',
      name,
      ...mapping,
      ...flags,
    );
    expect(code, stdout + stderr).toBe(exitCode);
    project.edit(/^ {2}\}\),$/m, `...${project.self}.options,\n$&`);
    project.edit(/^ {2}offsets:/m, `deadLetters: ${project.self}.store(),\n$&`);
    return project;
  }

  #stopping(): this {
    this.edit(/( {2}onGap: 'repair',\n)?(?= {2}\/\/ Your code)/, "  onUndeliverable: 'stop',\n");
    return this;
  }

  /** The option `deadLetters`. The reader of a replica names the SQL store on the primary. */
  store(): DeadLetterStore | undefined {
    if (this.server === this.primary && this.hasHistory) return undefined;
    return this.hasHistory ? this.#storeOnPrimary() : withoutHistory(this.#storeOnPrimary());
  }

  #storeOnPrimary(): DeadLetterStore {
    const url = Object.assign(new URL(super.url), { port: String(this.primary.port) }).href;
    return deadLetters({ mysql: { url }, schema: `strandline_${this.name}` });
  }

  async #recordAddress(): Promise<void> {
    const [server, primary] = this.#recorded;
    if (this.server === server && this.primary === primary) return;
    await recordAddress(this.store() ?? this.#storeOnPrimary(), `${this.name}-outbox`, this.url);
    this.#recorded = [this.server, this.primary];
  }

  override async define(): Promise<Pipeline> {
    await this.#recordAddress();
    return super.define();
  }

  override get url(): string {
    const url = Object.assign(new URL(super.url), { port: String(this.port ?? this.server.port) });
    if (this.port !== null) url.searchParams.set('ssl', 'false');
    return url.href;
  }

  get ids(): number[] {
    return this.handled.map(({ id }) => Number(id));
  }

  /** The source as the generated user, for calls that no command makes directly. */
  get source(): Source {
    return mysql({ url: this.url, outbox: { table: 'outbox', id: 'id', key: 'k' }, ...this.options });
  }

  get request(): Omit<LogReaderRequest, 'from'> {
    return { pipeline: `${this.name}-outbox`, signal: new AbortController().signal, log: this.log };
  }

  /** Runs statements in one new superuser session; returns the rows of the last. */
  sql(...statements: string[]): Promise<RowDataPacket[]> {
    return this.sqlOn(this.primary, ...statements);
  }

  sqlOn(server: MysqlServer, ...statements: string[]): Promise<RowDataPacket[]> {
    return withConnection(`${server.url}/${this.name}`, async (connection) => {
      let rows: RowDataPacket[] = [];
      for (const statement of statements) [rows] = await connection.query<RowDataPacket[]>(statement);
      return rows;
    });
  }

  async insert(...ids: number[]): Promise<void> {
    await this.sql(...ids.map((id) => row(id)));
  }

  /** Why the pruner may not delete the rows that are there now; empty if it may. */
  async heldBack(): Promise<string> {
    const pipeline = `${this.name}-outbox`;
    const offset = await this.offset();
    const source = mysql({ url: this.url, outbox: { table: 'outbox', id: 'id', key: 'k' } });
    const { signal } = new AbortController();
    await using pruner = await source.pruner?.({
      pipeline,
      signal,
      log: this.log,
      keep: 0,
      createdAt: null,
      ignoreSlots: [],
      replicas: [],
      dryRun: true,
    });
    if (offset === null || pruner === null || pruner === undefined) throw new Error('Nothing to ask.');
    const reasons = await pruner.heldBack(await pruner.end(), [{ pipeline, offset }], [pipeline]);
    return reasons.map(({ why }) => why).join();
  }

  /** A refusal is reported by `failure` or `delivered`. */
  override async start(): Promise<Pipeline> {
    const pipeline = await this.define();
    const fail = (error: unknown): void => {
      this.#error = error as StrandlineError;
    };
    this.#error = null;
    pipeline.finished.catch(fail);
    await pipeline.start().catch(fail);
    return pipeline;
  }

  /** Starts, delivers these new rows and stops. */
  async deliver(...ids: number[]): Promise<void> {
    const before = this.ids;
    await this.start();
    await this.insert(...ids);
    await this.delivered(...before, ...ids);
    await this.stop();
  }

  /** Waits for exactly these events, counted over all runs. */
  async delivered(...ids: number[]): Promise<void> {
    await waitUntil(
      `${ids.join()} are delivered`,
      () => this.#error !== null || this.handled.length >= ids.length,
    );
    if (this.#error !== null) throw this.#error;
    expect(this.ids).toEqual(ids);
  }

  async failure(code: string): Promise<StrandlineError> {
    const error = await waitUntil('the pipeline has stopped', () => this.#error);
    expect(error.code, error.message).toBe(code);
    await this.stop();
    return error;
  }

  /** Runs the command that the error prints, as an operator would, and starts again. */
  async follow({ remedy }: StrandlineError, command: 'set' | 'reset'): Promise<void> {
    if (command === 'reset' && (await this.offset()) === null) expect(remedy).not.toContain('offsets reset');
    else await this.#run(printed(remedy, new RegExp(`\`strandline (offsets ${command}.*?)\``)));
    if (command === 'reset')
      this.options.start = printed(remedy, /start once with start: '(\w+)'/) as 'snapshot';
    await this.start();
    // A snapshot on MySQL needs a privilege that init grants only for --start snapshot.
    if (this.#error?.code === 'MYSQL_PRIVILEGE') await this.followSql(this.#error);
    delete this.options.start;
  }

  /** Runs the repair that the error prints, and starts again. */
  async repair({ remedy }: StrandlineError, exitCode = 0): Promise<void> {
    await this.#run(printed(remedy, /`strandline (verify --repair.*?)`/), exitCode);
    await this.start();
  }

  /** Accepts the doubt with the command that its error prints, and starts again. */
  async accept({ remedy }: StrandlineError, exitCode = 0): Promise<void> {
    await this.#run(printed(remedy, /`strandline (verify --accept.*?)`/), exitCode);
    await this.start();
  }

  /** Moves the offset as the error says, runs the repair that follows, and starts again. */
  async moveAndRepair(error: StrandlineError): Promise<void> {
    await this.#run(printed(error.remedy, /`strandline (offsets set.*?)`/));
    await this.repair(error);
  }

  /** Skips one event with the command that its error prints, and starts again. */
  async skip({ message }: StrandlineError): Promise<void> {
    await this.#run(printed(message, /`strandline (offsets skip [^`]*)`/));
    await this.start();
  }

  /** Runs the statement that the error prints, and starts again. */
  async followSql({ remedy }: StrandlineError): Promise<void> {
    await this.sql(printed(remedy, /run: (.*?);/i));
    await this.start();
  }

  async offset(): Promise<Offset | null> {
    const offsets = fileOffsets({ directory: this.offsetsDirectory });
    return offsets.load(await storedName(offsets, `${this.name}-outbox`));
  }

  /** Rewrites the offset of the stopped pipeline. */
  async changeOffset(change: Partial<OffsetChange>): Promise<void> {
    const read = await this.offset();
    if (read === null) throw new Error('There is no offset.');
    const { identity, watermark, completed } = { ...read, ...change };
    const offsets = fileOffsets({ directory: this.offsetsDirectory });
    const name = await storedName(offsets, `${this.name}-outbox`);
    await offsets.replace(name, read, { identity, watermark, completed });
  }

  loseOffset(): void {
    rmSync(this.offsetsDirectory, { recursive: true });
  }

  /** Drops the tables of the SQL store, which has a copy of the offset. The start record stays. */
  async loseStore(): Promise<void> {
    const tables =
      await this.sql(`select concat(table_schema, '.', table_name) as name from information_schema.tables
      where table_schema = 'strandline_${this.name}' and table_name <> 'strandline_starts'`);
    await this.sql(`drop table ${tables.map(({ name }) => String(name)).join()}`);
  }

  async #run(command: string, exitCode = 0): Promise<void> {
    await this.#recordAddress();
    const words = (command.match(/'.*'|\S+/g) ?? []).map((word) => word.replaceAll("'", ''));
    const { code, stdout, stderr } = await this.command(...words, '--config', this.copyConfig(), '--yes');
    expect(code, stdout + stderr).toBe(exitCode);
  }
}

export function row(id: number, table = 'outbox'): string {
  return `insert into ${table} (id, k, payload) values (${String(id)}, 'a', '{"amount": ${String(id)}00}')`;
}

function printed(text: string, pattern: RegExp): string {
  expect(text).toMatch(pattern);
  return pattern.exec(text)?.[1] ?? '';
}
