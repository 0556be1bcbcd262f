import type { Offset } from '@strandline/core';
import { withConnection, type MysqlServer } from '@strandline/servers';
import {
  readerOf,
  slotWithDefaults,
  storedName,
  testDatabase,
  TestLog,
  uniqueName,
  waitUntil,
  withOption,
  withoutDefaults,
  type DatabaseKind,
  type TestDatabase,
} from '@strandline/test-kit';
import mysql from 'mysql2/promise';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { parseEnv } from 'node:util';
import { fileOffsets, type Pipeline, type VerifyReport } from 'strandline';
import { expect } from 'vitest';
import { loadConfig } from '../../../packages/cli/src/config/load-config.js';
import type { OwnMysqlServers } from './own-mysql-servers.js';
import { connect } from './postgres-deployment.js';
import { CommandFolder, CONFIG, type Answered } from './strandline-command.js';

export interface SqlSession extends AsyncDisposable {
  query(sql: string): Promise<Record<string, unknown>[]>;
}

export const SERIAL_IDS = 'id bigint primary key, k varchar(20), payload text, processed_at timestamp null';

/** The owners' rows come first, as in the pipeline's own transactions. */
const STORE_TABLES = [
  ...['letter_owners', 'history_owners', 'dead_letters', 'parked_keys', 'controls', 'id_lists'],
  ...['history', 'history_segments', 'history_spans', 'history_ids'],
];

/** It records each event in a file. An id in the file `fail` fails, and the one in KILL_AT ends the process. */
const HANDLER = `
    if (event.id === process.env.KILL_AT) { await new Promise((resolve) => setTimeout(resolve, 300)); process.kill(process.pid, 'SIGKILL'); }
    if (readFileSync(FOLDER + 'fail', 'utf8').split(',').includes(event.id)) throw new PermanentError('fails');
    appendFileSync(FOLDER + 'handled', event.key + ' ' + event.id + '\\n');`;

/** An outbox with the config and the role that `strandline init --apply` makes for it, on any database. */
export class VerifyProject implements AsyncDisposable {
  readonly folder = new CommandFolder();
  readonly name: string;
  /** Receives the lines of the pipelines in this process, once `captureLog` was called. */
  readonly log = new TestLog();
  #postgres: TestDatabase | null = null;
  #admin = '';
  #url = '';
  #running: Pipeline | null = null;
  #configs = 0;
  #columns = SERIAL_IDS;

  private constructor(name: string) {
    this.name = name;
  }

  /** With the table, and before `init`. */
  static async create(
    kind: DatabaseKind,
    servers: OwnMysqlServers,
    columns = SERIAL_IDS,
  ): Promise<VerifyProject> {
    const postgres = kind === 'postgres' ? await testDatabase() : null;
    const project = new VerifyProject(postgres?.name ?? uniqueName());
    project.#postgres = postgres;
    project.#columns = columns;
    project.#admin = postgres?.url ?? '';
    if (kind !== 'postgres') {
      const server: MysqlServer = await servers.fresh(kind);
      await server.createDatabase(project.name);
      project.#admin = `${server.url}/${project.name}`;
    }
    await project.sql(`create table outbox (${columns})`);
    return project;
  }

  /** On a server of the test's own, reached as its administrator. */
  static async on(server: { readonly url: string }, address: string): Promise<VerifyProject> {
    const project = new VerifyProject(uniqueName().slice(0, 32));
    project.#admin = server.url;
    await project.sql(`create database ${project.name}`);
    project.#admin = Object.assign(new URL(address), { pathname: project.name }).href;
    await project.sql(`create table outbox (${SERIAL_IDS})`);
    return project;
  }

  get isPostgres(): boolean {
    return this.#admin.startsWith('postgres');
  }

  /** The URL of the role that `init` has created. */
  get url(): string {
    return this.#url;
  }

  get adminUrl(): string {
    return this.#admin;
  }

  get slot(): string {
    return slotWithDefaults(this.name, this.name);
  }

  /** The name of a table of the SQL store. */
  table(name: string): string {
    return `${this.isPostgres ? 'strandline' : `strandline_${this.name}`}.strandline_${name}`;
  }

  /** Copies the tables of the SQL store. The returned function puts the copy back, in one transaction. */
  async backUpStore(): Promise<() => Promise<void>> {
    const tables = STORE_TABLES.map((name) => [this.table(name), `backup_${name}`] as const);
    await using session = await this.session();
    for (const [table, copy] of tables) await session.query(`create table ${copy} as select * from ${table}`);
    return async () => {
      await using restoring = await this.session();
      const overriding = this.isPostgres ? 'overriding system value' : '';
      await restoring.query('begin');
      for (const [table, copy] of tables) {
        await restoring.query(`delete from ${table}`);
        await restoring.query(`insert into ${table} ${overriding} select * from ${copy}`);
      }
      await restoring.query('commit');
    };
  }

  loseOffset(): void {
    rmSync(this.folder.file('offsets'), { recursive: true });
  }

  /** Leaves the config as `init` writes it, but with its URL and an absolute path. */
  async generate(...flags: string[]): Promise<void> {
    const { folder, name } = this;
    for (const file of [CONFIG, 'fail', 'handled']) writeFileSync(folder.file(file), '');
    const role = this.#postgres === null ? name.slice(0, 32) : readerOf(name);
    const args = [
      '--url',
      this.#admin,
      '--role',
      role,
      '--name',
      name,
      '--out',
      CONFIG,
      '--force',
      '--apply',
    ];
    const { code, stderr } = await folder.ask(['init', ...args, ...flags]);
    expect(code, stderr).toBe(0);
    this.#url =
      parseEnv(readFileSync(folder.file('.env.strandline'), 'utf8'))['STRANDLINE_DATABASE_URL'] ?? '';
    this.edit("env('STRANDLINE_DATABASE_URL')", JSON.stringify(this.#url));
    this.edit(/directory: '.*'/, `directory: ${JSON.stringify(folder.file('offsets'))}`);
  }

  async init(...flags: string[]): Promise<void> {
    const { folder } = this;
    await this.generate('--table', 'outbox', '--key', 'k', ...flags);
    this.edit(
      'import {',
      `import { appendFileSync, readFileSync } from 'node:fs';\nconst FOLDER = ${JSON.stringify(folder.file(''))} + '/';\nimport { PermanentError,`,
    );
    // The tests assign the ids, in the order of their inserts. A `snapshotOrder` that a test adds after the key replaces this one.
    if (/^id (big)?int\b/.test(this.#columns)) this.edit("key: 'k',", "snapshotOrder: ['id'], $&");
    // These tests repair by hand, unless they set the option.
    this.edit(/( {2}onGap: 'repair',\n)?(?= {2}\/\/ Your code)/, '');
    this.edit('  handle(event', '  async handle(event');
    this.edit(/ctx\.log\.info\(.*\);/, HANDLER);
  }

  edit(pattern: string | RegExp, replacement: string): void {
    const text = withOption(readFileSync(this.folder.file(CONFIG), 'utf8'), pattern, this.name);
    writeFileSync(this.folder.file(CONFIG), text.replace(pattern, replacement));
  }

  /** Rewrites the config as the `init` of 0.5.0 had it, but for the name of the slot. */
  dropDefaults(): void {
    const file = this.folder.file(CONFIG);
    writeFileSync(file, withoutDefaults(readFileSync(file, 'utf8'), this.name));
    if (this.isPostgres) this.edit('postgres({', `$& slot: '${this.slot}',`);
  }

  captureLog(): void {
    Object.assign(globalThis, { [this.name]: this.log });
    this.edit('  history:', `  log: globalThis['${this.name}'],\n  history:`);
  }

  fail(...ids: number[]): void {
    writeFileSync(this.folder.file('fail'), ids.join());
  }

  /** As the administrator. */
  async session(): Promise<SqlSession> {
    if (this.isPostgres) {
      const client = await connect(this.#admin);
      return {
        query: async (sql) => (await client.query<Record<string, unknown>>(sql)).rows,
        [Symbol.asyncDispose]: () => client.end(),
      };
    }
    const connection = await mysql.createConnection({ uri: this.#admin, allowPublicKeyRetrieval: true });
    return {
      query: async (sql) => (await connection.query<mysql.RowDataPacket[]>(sql))[0],
      [Symbol.asyncDispose]: () => connection.end(),
    };
  }

  async sql(statement: string): Promise<Record<string, unknown>[]> {
    await using session = await this.session();
    return await session.query(statement);
  }

  async insert(ids: readonly number[], key?: string): Promise<void> {
    await this.sql(insertOf(ids, key));
  }

  /** The ids in the order of handling, over all processes. */
  handled(key?: string): string[] {
    const lines = readFileSync(this.folder.file('handled'), 'utf8').split('\n').slice(0, -1);
    return lines
      .map((line) => line.split(' '))
      .flatMap(([own, id = '']) => (key === undefined || own === key ? [id] : []));
  }

  async untilHandled(...ids: readonly (number | string)[]): Promise<void> {
    await waitUntil(
      `${String(ids.length)} rows are handled`,
      () => {
        const handled = new Set(this.handled());
        return ids.every((id) => handled.has(String(id)));
      },
      { progress: () => new Set(this.handled()).size },
    );
  }

  /** A module is loaded only once, so each pipeline gets its own copy of the config. */
  async define(): Promise<Pipeline> {
    this.#configs += 1;
    const file = this.folder.file(`started-${String(this.#configs)}.mjs`);
    writeFileSync(file, readFileSync(this.folder.file(CONFIG)));
    const [pipeline = expect.fail('The config has no pipeline.')] = await loadConfig(file);
    this.#running = pipeline;
    return pipeline;
  }

  async start(): Promise<Pipeline> {
    const pipeline = await this.define();
    pipeline.finished.catch(() => undefined);
    await pipeline.start();
    return pipeline;
  }

  async stop(): Promise<void> {
    await this.#running?.stop();
    this.#running = null;
  }

  /** Waits for the running pipeline to stop at a reused id, calls the row new, and starts the pipeline again. */
  async acceptReuse(): Promise<Pipeline> {
    await expect(this.#running?.finished).rejects.toMatchObject({ code: 'HISTORY_IDS_REUSED' });
    await this.command('verify --accept-reused');
    return this.start();
  }

  /** Starts the pipeline, has it handle new rows, and stops it. */
  async deliver(ids: readonly number[]): Promise<void> {
    await this.start();
    await this.insert(ids);
    await this.untilHandled(...ids);
    await this.stop();
  }

  command(line: string): Promise<Answered> {
    return this.folder.ask(line.split(' '));
  }

  /** `strandline verify --json`, with the ids of the missing rows. */
  async verify(): Promise<VerifyReport & { readonly ids: string[]; readonly code: number }> {
    const { code, stdout, stderr } = await this.command('verify --json');
    expect([0, 4, 5], stderr).toContain(code);
    const report = JSON.parse(stdout) as VerifyReport;
    return { ...report, code, ids: report.missingRows.map(({ id }) => id) };
  }

  async isInSnapshot(): Promise<boolean> {
    const offsets = fileOffsets({ directory: this.folder.file('offsets') });
    const offset = await offsets.load(await storedName(offsets, this.name));
    await offsets.close();
    return offset?.watermark.startsWith('snapshot') ?? true;
  }

  /** Saves a changed offset as its last owner would. */
  async editOffset(change: (offset: Offset) => Offset, pipeline = this.name): Promise<void> {
    const offsets = fileOffsets({ directory: this.folder.file('offsets') });
    const name = await storedName(offsets, pipeline);
    const offset = (await offsets.load(name)) ?? expect.fail('There is no offset.');
    expect(await offsets.commit(name, { ...change(offset), revision: offset.revision + 1 })).toBe('saved');
    await offsets.close();
  }

  /**
   * Gives the offset and the checkpoint of a stopped pipeline on Postgres these fields of another database's identity. If only the
   * offset had them, a start would take this database for the one that the pipeline has left.
   */
  async savedElsewhere(fields: Record<string, string>, watermark?: string): Promise<void> {
    await this.editOffset((offset) => ({
      ...offset,
      identity: { ...offset.identity, ...fields },
      watermark: watermark ?? offset.watermark,
    }));
    for (const [field, value] of Object.entries(fields))
      await this.sql(`update ${this.table('letter_owners')}
        set watermark = regexp_replace(watermark, '"${field}":"[^"]*"', '"${field}":"${value}"')`);
  }

  /** Drops the slot, or purges the binlog up to now. The pipeline must be stopped. */
  async loseLog(pipeline = this.name): Promise<void> {
    if (this.#postgres === null) return (await this.markLog())();
    const slot = slotWithDefaults(pipeline, this.name);
    await this.#postgres.waitForSlot(slot, 'inactive');
    await this.sql(`select pg_drop_replication_slot('${slot}')`);
  }

  /** Returns a function that advances the slot, or purges the binlog, up to this point. The pipeline must be stopped by then. */
  async markLog(): Promise<() => Promise<void>> {
    const postgres = this.#postgres;
    if (postgres === null) {
      await this.sql('flush binary logs');
      const newest = String((await this.sql('show binary logs')).at(-1)?.['Log_name']);
      return () => this.#purge(newest);
    }
    const { slot } = this;
    const [now] = await this.sql('select pg_current_wal_insert_lsn()::text as lsn');
    return async () => {
      await postgres.waitForSlot(slot, 'inactive');
      await this.sql(`select pg_replication_slot_advance('${slot}', '${String(now?.['lsn'])}')`);
    };
  }

  async #purge(newest: string): Promise<void> {
    await withConnection(this.#admin, async (connection) => {
      const query = async (sql: string): Promise<mysql.RowDataPacket[]> =>
        (await connection.query<mysql.RowDataPacket[]>(sql))[0];
      await waitUntil('the old files are purged', async () => {
        for (const { id } of await query(
          "select id as id from information_schema.processlist where command like 'Binlog Dump%'",
        ))
          await query(`kill ${String(id)}`).catch(() => undefined);
        await query(`purge binary logs to '${newest}'`);
        return (await query('show binary logs'))[0]?.['Log_name'] === newest;
      });
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    await this.folder[Symbol.asyncDispose]();
    await this.#postgres?.[Symbol.asyncDispose]();
  }
}

/** By default the rows take turns on three keys. */
export function insertOf(ids: readonly number[], key?: string): string {
  const rows = ids.map((id) => `(${String(id)}, '${key ?? `k${String(id % 3)}`}', 'p')`);
  return `insert into outbox (id, k, payload) values ${rows.join()}`;
}

export function range(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}
