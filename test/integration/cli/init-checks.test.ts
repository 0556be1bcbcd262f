import { readdirSync } from 'node:fs';
import type { Finding } from '@strandline/core';
import { withConnection } from '@strandline/servers';
import { databaseKinds, runSql, TestLog, type DatabaseKind } from '@strandline/test-kit';
import pg from 'pg';
import { definePipeline, memoryOffsets, mysql, postgres, type Pipeline } from 'strandline';
import { describe, expect, test } from 'vitest';
import { DEAD_LETTER_TABLES } from '../../../packages/mysql/src/setup/plan.js';
import { shop, type Shop } from '../shared/foreign-outbox.js';
import { InitFolder } from '../shared/init-folder.js';

const COLUMNS = '(id bigint primary key, k varchar(20) not null, payload text)';

interface Report {
  readonly code: number;
  readonly stderr: string;
  readonly complete: boolean;
  readonly checks: { readonly skipped: string | null; readonly findings: readonly Finding[] } | null;
  readonly next: readonly string[];
}

/** A database with an outbox, and a folder in which the command runs. */
class Project extends InitFolder {
  readonly #tenants: string[] = [];
  readonly #pipelines: Pipeline[] = [];

  private constructor(
    readonly kind: DatabaseKind,
    readonly db: Shop,
  ) {
    super();
  }

  static async create(kind: DatabaseKind): Promise<Project> {
    const db = await shop(kind);
    await db.run(`create table outbox ${COLUMNS}`);
    await db.run("insert into outbox values (1, 'a', '{}')");
    return new Project(kind, db);
  }

  get pattern(): string {
    return `${this.db.name}_*.outbox`;
  }

  async init(...flags: string[]): Promise<Report> {
    const table = flags.includes('--table') ? [] : ['--table', 'outbox'];
    const args = ['--url', this.db.url, '--role', this.db.role, '--key', 'k', ...table, '--json'];
    const { code, stdout, stderr } = await this.runInit(...args, ...flags);
    return { ...(JSON.parse(stdout) as Report), code, stderr };
  }

  async failures(): Promise<readonly Finding[]> {
    const { stdout } = await this.command('doctor', '--json');
    const { pipelines } = JSON.parse(stdout) as { pipelines: { findings: Finding[] }[] };
    return pipelines.flatMap(({ findings }) => failed(findings));
  }

  /** Runs the statements of a remedy. */
  async follow(remedy: string | null | undefined): Promise<void> {
    const statements = remedy?.match(/\b(grant|alter|create) [^;]*;/g) ?? [];
    expect(statements, remedy ?? '').not.toEqual([]);
    for (const statement of statements) await this.db.run(statement);
  }

  /** Creates a schema or database whose outbox has one row. */
  async addTenant(suffix: string): Promise<string> {
    const name = `${this.db.name}_${suffix}`;
    this.#tenants.push(name);
    await this.db.run(`create schema ${name}`);
    await this.db.run(`create table ${name}.outbox ${COLUMNS}`);
    await this.db.run(`insert into ${name}.outbox values (1, 'a', '{}')`);
    return name;
  }

  /** A pipeline on the tenants, as the role that `init` has created. */
  tenantPipeline(start: 'now' | 'snapshot'): Pipeline {
    const { url } = this;
    const options = { url, start, outboxes: { table: this.pattern, id: 'id', key: 'k' } };
    const pipeline = definePipeline({
      ...{ name: this.db.name, offsets: memoryOffsets(), log: new TestLog(), handle: () => undefined },
      source: this.kind === 'postgres' ? postgres(options) : mysql(options),
    });
    pipeline.finished.catch(() => undefined);
    this.#pipelines.push(pipeline);
    return pipeline;
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    for (const pipeline of this.#pipelines) await pipeline.stop();
    if (this.kind !== 'postgres') for (const name of this.#tenants) await this.db.run(`drop schema ${name}`);
    await super[Symbol.asyncDispose]();
    await this.db[Symbol.asyncDispose]();
  }
}

function failed(findings: readonly Finding[] = []): readonly Finding[] {
  return findings.filter(({ result }) => result === 'fail');
}

function names(findings: readonly Finding[]): string[] {
  return findings.map(({ check }) => check);
}

describe.each(databaseKinds)('init --apply on %s', (kind) => {
  test('refuses the name of a pipeline that reads other tables, before it changes anything', async () => {
    await using project = await Project.create(kind);
    const { name, url, role } = project.db;
    await project.addTenant('a');
    await project.init('--table', project.pattern, '--name', name, '--apply');
    const pipeline = project.tenantPipeline('now');
    await pipeline.start();
    await pipeline.stop();
    const expectRefusal = async (reason: string): Promise<void> => {
      const flags = ['--url', url, '--table', 'outbox', '--name', name, '--role', role, '--key', 'k'];
      const { code, stdout, stderr } = await project.folder.ask(['init', ...flags, '--apply', '--force']);
      expect({ code, stdout }).toEqual({ code: 2, stdout: '' });
      expect(stderr).toContain(reason);
    };
    await expectRefusal(`its pipeline reads ${name}_a.outbox`);
    expect((await project.init('--table', project.pattern, '--name', name, '--apply')).code).toBe(0);
    if (kind !== 'postgres') return;
    await project.db.run('drop schema strandline cascade');
    await expectRefusal('was not set up for');
  });

  test('tries every capability as the role, beside an open transaction, and leaves only the record of the set-up', async () => {
    await using project = await Project.create(kind);
    const { url } = project.db;
    const insert = "insert into outbox values (2, 'a', '{}')";
    const apply = (): Promise<Report> => project.init('--apply', '--start', 'snapshot');
    let report: Report;
    if (kind === 'postgres') {
      expect((await apply()).complete).toBe(true);
      const writer = new pg.Client(url);
      await writer.connect();
      await writer.query(`begin; ${insert}`);
      try {
        report = await apply();
      } finally {
        await writer.end();
      }
    } else {
      report = await withConnection(url, async (writer) => {
        for (const statement of ['begin', insert]) await writer.query(statement);
        return apply();
      });
    }
    expect(report, JSON.stringify(failed(report.checks?.findings))).toMatchObject({
      code: 0,
      complete: true,
    });
    const passed = names(report.checks?.findings.filter(({ result }) => result === 'pass') ?? []);
    const attempts =
      kind === 'postgres'
        ? ['postgres-stream', 'postgres-snapshot', 'postgres-select', 'postgres-replay', 'postgres-verify']
        : ['mysql-start-record', 'mysql-snapshot', 'mysql-select'];
    expect(passed).toEqual(
      expect.arrayContaining([...attempts, 'letters-tables', 'history-tables', 'verify-tables']),
    );
    const left =
      kind === 'postgres'
        ? `select slot_name from pg_replication_slots where database = current_database()
           union all select tablename from pg_tables where schemaname = 'strandline' and tablename <> 'strandline_id_lists'`
        : "show tables like 'strandline%'";
    expect(await runSql(url, left)).toEqual([]);
    expect(readdirSync(project.folder.file('.'))).not.toContain('offsets');
  });

  test('is not complete while the role has too few connections', async () => {
    await using project = await Project.create(kind);
    const { role } = project.db;
    await project.init('--apply');
    await project.db.run(
      kind === 'postgres'
        ? `alter role ${role} connection limit 7`
        : `alter user ${role} with max_user_connections 8`,
    );
    const { complete, checks } = await project.init('--apply');
    const failure = failed(checks?.findings).find(({ check }) => check.endsWith('-connections'));
    expect(complete).toBe(false);
    await project.follow(failure?.remedy);
  });
});

describe('init on Postgres', () => {
  test('refuses a name whose publication is for another table', async () => {
    await using project = await Project.create('postgres');
    const { name, role, url } = project.db;
    await project.db.run(`create table second ${COLUMNS};
      create publication strandline_${name} for table outbox with (publish_via_partition_root = true)`);
    const flags = [
      '--url',
      url,
      '--table',
      'second',
      '--name',
      name,
      '--role',
      role,
      '--key',
      'k',
      '--apply',
    ];
    const { code, stdout, stderr } = await project.folder.ask(['init', ...flags]);
    expect({ code, stdout }).toEqual({ code: 2, stdout: '' });
    expect(stderr).toContain('is for public.outbox');
  });

  test('exits with 1 if the role cannot do what the catalog allows, and doctor reports the same', async () => {
    await using project = await Project.create('postgres');
    await project.db.run(`
      create function refuse() returns event_trigger language plpgsql as $$ begin raise exception 'no new tables'; end $$;
      create event trigger refuse on ddl_command_start when tag in ('CREATE TABLE') execute function refuse();
      revoke execute on function pg_copy_logical_replication_slot(name, name, boolean) from public;
      do $$ declare f regprocedure; begin
        for f in select oid from pg_proc where proname = 'pg_logical_emit_message' loop
          execute format('revoke execute on function %s from public', f);
        end loop;
      end $$`);
    const report = await project.init('--apply');
    expect(report).toMatchObject({ code: 1, complete: false });
    expect(report.stderr).toContain('CLI_INIT_CHECKS');
    const failures = failed(report.checks?.findings);
    expect(names(failures)).toEqual(
      expect.arrayContaining(['postgres-replay', 'postgres-verify', 'letters-tables', 'history-tables']),
    );
    // The commands that init prints also name the files that it has written.
    const withoutFiles = JSON.stringify(failures).replaceAll(
      / --(?:config|dotenv) [\w.]+|,"--(?:config|dotenv)","[\w.]+"/g,
      '',
    );
    expect(await project.failures()).toMatchObject(JSON.parse(withoutFiles) as object[]);
    await project.db.run('drop event trigger refuse');
    for (const { check, remedy } of failures) if (check.startsWith('postgres-')) await project.follow(remedy);
    expect(await project.init('--apply')).toMatchObject({ code: 0, complete: true });
  });

  test('says what comes next in every mode, and is complete only after its checks', async () => {
    await using project = await Project.create('postgres');
    const again = [expect.stringMatching(/^npx strandline init --url .*:<password>@.* --apply$/) as string];
    const webhook = ['--webhook', 'http://127.0.0.1:1/', '--force'];
    expect(await project.init('--dry-run')).toMatchObject({
      code: 0,
      complete: false,
      checks: null,
      next: again,
    });
    expect(await project.init()).toMatchObject({ code: 0, complete: false, checks: null, next: again });
    // The receiver is often started later.
    const waiting = await project.init('--apply', ...webhook);
    expect(waiting).toMatchObject({ code: 0, complete: false });
    expect(names(failed(waiting.checks?.findings))).toEqual(['webhook-reachable']);
    expect(waiting.next.at(-1)).toMatch(/^npx strandline run /);
  });

  test('doctor finds row security before the first start, but accepts a role that is read-only by default', async () => {
    await using project = await Project.create('postgres');
    await project.init('--apply');
    await project.db.run(`alter role ${project.db.role} set default_transaction_read_only = on;
      alter table outbox enable row level security, force row level security`);
    const failures = await project.failures();
    expect(names(failures)).toEqual(['postgres-select']);
    await project.follow(failures[0]?.remedy);
    expect(await project.failures()).toEqual([]);
  });

  test('a later tenant that the role cannot read fails doctor and verify', async () => {
    await using project = await Project.create('postgres');
    await project.addTenant('a');
    const flags = ['--table', project.pattern, '--name', project.db.name];
    expect(await project.init('--apply', ...flags)).toMatchObject({ code: 0, complete: true });
    const later = await project.addTenant('b');
    const [failure] = (await project.failures()).filter(({ check }) => check === 'postgres-select');
    expect(failure?.found).toContain(`${later}.outbox`);
    await expect(project.tenantPipeline('snapshot').start()).rejects.toMatchObject({ code: 'PG_PRIVILEGE' });
    await project.follow(failure?.remedy);
    const pipeline = project.tenantPipeline('now');
    await pipeline.start();
    expect(await pipeline.verify()).toMatchObject({ verdict: 'complete', rows: 2 });
    await project.addTenant('c');
    await expect(pipeline.verify()).rejects.toMatchObject({ code: 'PG_PRIVILEGE' });
  });
});

describe.each(['mysql', 'mariadb'] as const)('tables that %s hides from the user', (kind) => {
  test('are not passed over by a snapshot, verify, a repair or doctor', async () => {
    await using project = await Project.create(kind);
    const { db } = project;
    const [first, second] = [await project.addTenant('a'), await project.addTenant('b')];
    const flags = ['--table', project.pattern, '--start', 'snapshot'];
    expect(await project.init('--apply', ...flags)).toMatchObject({ code: 0, complete: true });
    const grant = `\`${db.name.replaceAll('_', '\\_')}\\_%\`.*`;
    await db.run(`revoke select on ${grant} from ${db.role}`);
    if (kind === 'mysql') await db.run(`revoke lock tables on ${grant} from ${db.role}`);

    // No table is visible.
    const refused = {
      code: 'MYSQL_PRIVILEGE',
      message: expect.stringContaining('may miss tables') as string,
    };
    await expect(project.tenantPipeline('snapshot').start()).rejects.toMatchObject(refused);
    expect(names(await project.failures())).toContain('mysql-hidden-tables');

    // One is visible, and the user cannot know of the other.
    await db.run(`grant select, lock tables on ${first}.* to ${db.role}`);
    const doubted = { ...refused, code: 'PIPELINE_LOG_DOUBT' };
    await expect(project.tenantPipeline('snapshot').start()).rejects.toMatchObject(doubted);
    const pipeline = project.tenantPipeline('snapshot');
    expect((await pipeline.verify({ accept: true })).accepted).toHaveLength(1);
    await pipeline.start();
    await expect.poll(() => pipeline.verify(), { timeout: 30_000 }).toMatchObject({ verdict: 'complete' });

    // The user sees the other database, and is told which grant it lacks.
    await db.run(`grant show databases on *.* to ${db.role}`);
    expect(await pipeline.repair()).toMatchObject({
      verdict: 'unknown',
      doubts: [{ code: 'hidden-tables' }],
    });
    const [doubt] = (await pipeline.verify()).doubts;
    expect(doubt?.problem).toContain(`${second}.outbox`);
    await project.follow(doubt?.problem);
    expect(await pipeline.verify()).toMatchObject({ verdict: 'missing', missing: 1, doubts: [] });
  });

  test('doctor tries each privilege on tables that do not exist yet', async () => {
    await using project = await Project.create(kind);
    const { name, role } = project.db;
    await project.init('--apply');
    const own = `strandline_${name}`;
    await project.db.run(`drop table ${own}.strandline_id_lists`);
    await project.db.run(`revoke all on \`${own.replaceAll('_', '\\_')}\`.* from ${role}`);
    for (const table of [...DEAD_LETTER_TABLES, 'strandline_starts'])
      await project.db.run(`grant create, select, insert, update, delete on ${own}.${table} to ${role}`);
    await project.db.run(`revoke update on ${own}.strandline_history from ${role}`);
    await project.db.run(`revoke create on ${own}.strandline_id_lists from ${role}`);
    await project.db.run(`revoke insert on ${own}.strandline_starts from ${role}`);
    expect(names(await project.failures()).toSorted()).toEqual([
      'history-tables',
      'mysql-start-record',
      'verify-tables',
    ]);
  });
});
