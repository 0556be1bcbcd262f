import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { waitUntil } from '@strandline/test-kit';
import { beforeAll, describe, expect, test } from 'vitest';
import { environmentServer, type EnvironmentServer } from '../shared/environment-server.js';
import { CONFIG } from '../shared/strandline-command.js';
import { outboxProject } from './outbox-project.js';

describe.each(['postgres', 'mysql', 'mariadb'] as const)('on %s', { timeout: 240_000 }, (kind) => {
  const isPostgres = kind === 'postgres';
  const insert = `insert into strandline_outbox (${isPostgres ? 'key' : '`key`'}, type) values ('a', 'paid')`;
  const alter = 'alter table strandline_outbox add column note text';
  let server: EnvironmentServer;

  beforeAll(async () => {
    server = await environmentServer(kind);
    return () => server[Symbol.asyncDispose]();
  });

  const project = (name: string, user?: string | null) => outboxProject(kind, server, name, user);

  /** The statement at the end of a sentence. */
  const printed = (output: string): string[] => output.match(/(?<=: )(alter table|grant) .*;$/gm) ?? [];

  test("the application's user can write to the outbox that init creates, and migrate it", async () => {
    const { init, as } = await project('byinit');
    expect(printed(await init())).toEqual([]);
    await as('app', insert, 'select * from strandline_outbox', alter);
    expect(await init()).toMatch(/needs no changes(?![^]*migrations)/);
  });

  test('and to the one that setup creates', async () => {
    const { configure, ends, as } = await project('bysetup');
    await configure();
    expect(printed(await ends(0, 'setup', '--url', server.url('bysetup')))).toEqual([]);
    await as('app', insert, alter);
  });

  test.each(['.env', '--variables', '--dotenv'])(
    "an exported administrator does not hide the application's URL in %s from setup",
    async (where) => {
      const name = `hidden${where.replaceAll(/\W/g, '')}`;
      const { folder, configure, as } = await project(name, where === '.env' ? 'app' : null);
      await configure();
      const [client, pool] = isPostgres
        ? ["import pg from 'pg';", "new pg.Pool({ connectionString: env('DATABASE_URL') })"]
        : [
            "import { createPool } from 'mysql2/promise';",
            "createPool({ uri: env('DATABASE_URL'), allowPublicKeyRetrieval: true })",
          ];
      const source = isPostgres ? 'postgres' : 'mysql';
      writeFileSync(
        folder.file(CONFIG),
        `${client} import { definePipeline, env, fileOffsets, inbox, ${source} } from 'strandline';
        export default definePipeline({ name: 'shop', offsets: fileOffsets({ directory: 'offsets' }),
          source: ${source}({ url: env('STRANDLINE_DATABASE_URL'), outbox: { preset: 'strandline' } }),
          handle: inbox(${pool}, () => console.log('applied')) });`,
      );
      const application = server.url(name, 'app');
      const flags = where === '.env' ? [] : [where, '.env.qa'];
      writeFileSync(folder.file('.env.qa'), `DATABASE_URL=${application}\n`);
      if (isPostgres) await as(undefined, `alter database ${name} owner to current_user`);
      const role = { STRANDLINE_DATABASE_URL: server.url(name, name) };
      const setup = await folder.ask(['setup', ...flags], { ...role, DATABASE_URL: server.url(name) });
      expect(setup.code, setup.stdout + setup.stderr).toBe(0);
      await as('app', insert);
      const run = folder.start(['run'], { env: { ...role, DATABASE_URL: application } });
      await waitUntil('the inbox answers', () => /applied|INBOX_SCHEMA/.test(run.stdout + run.stderr));
      expect(run.stdout, run.stderr).toContain('applied');
    },
  );

  test("setup keeps the exported administrator if the file's login is refused", async () => {
    const { folder, configure } = await project('stale', 'former');
    await configure();
    writeFileSync(
      folder.file(CONFIG),
      `${readFileSync(folder.file(CONFIG), 'utf8')}; console.log(new URL(process.env.DATABASE_URL).username);`,
    );
    const setup = await folder.ask(['setup'], { DATABASE_URL: server.url('stale') });
    expect(setup.code, setup.stdout + setup.stderr).toBe(0);
    expect(setup.stdout).not.toContain('former\n');
  });

  test('an unknown user gets a statement that works', async () => {
    const { init, as } = await project('unknown', null);
    const output = await init();
    expect(output.match(/migrations, or/g)).toHaveLength(1);
    await expect(as('app', insert)).rejects.toThrow('denied');
    await as(undefined, ...printed(output).map((text) => text.replace('<user>', 'app')));
    await as('app', insert, alter);
  });

  test('an existing outbox keeps its owner and grants, and the printed statements work', async () => {
    const { folder, init, ends, as } = await project('existing', null);
    await init();
    await as('app', 'create table orders (id int)');
    writeFileSync(folder.file('.env'), `DATABASE_URL=${server.url('existing', 'app')}\n`);
    const statements = printed(await ends(0, 'setup', '--url', server.url('existing')));
    expect(printed(await init())).toEqual(statements);
    await expect(as('app', insert)).rejects.toThrow('denied');
    await as(undefined, ...statements);
    await as('app', insert, alter);
    expect(printed(await init())).toEqual([]);
  });

  test('the script of setup --sql works on a new database, and again', async () => {
    const { configure, ends } = await project('scripted');
    await configure();
    await server.run(
      isPostgres
        ? "create role scripted login replication password 'secret'"
        : "create user scripted identified by 'secret'",
    );
    const { as } = await project('scriptednext');
    const command = ['setup', '--sql', '--url', server.url('scripted')];
    const [first = ''] = (await ends(0, ...command))
      .replaceAll(/(?<=to ["'])strandline/g, 'scripted')
      .split('-- Part 2');
    const statements = first.split('\n').filter((line) => /^\w/.test(line));
    expect(statements[0]).toContain('create table if not exists ');
    await as(undefined, ...statements, insert, ...statements);
    expect(await as(undefined, 'select type from strandline_outbox')).toEqual([{ type: 'paid' }]);
  });

  if (!isPostgres) return;

  test("a source that reads DATABASE_URL keeps the exported login, so the application's user gains nothing", async () => {
    const { folder, configure, as } = await project('ownsource');
    await configure();
    const text = readFileSync(folder.file(CONFIG), 'utf8').replace(
      "env('STRANDLINE_DATABASE_URL')",
      'process.env.DATABASE_URL',
    );
    writeFileSync(folder.file(CONFIG), text);
    const setup = await folder.ask(['setup'], { DATABASE_URL: server.url('ownsource') });
    expect(setup.code, setup.stdout + setup.stderr).toBe(0);
    expect(await as(undefined, "select rolreplication from pg_roles where rolname = 'app'")).toEqual([
      { rolreplication: false },
    ]);
  });

  test("setup takes no address from another database's file, nor one that contradicts its own", async () => {
    const { folder, init } = await project('lender');
    await init();
    await project('borrower');
    appendFileSync(folder.file(CONFIG), "env('HOOK_URL');");
    appendFileSync(folder.file('.env.strandline'), 'HOOK_URL=http://127.0.0.1:1\n');
    const setup = (name: string, env = {}) => folder.ask(['setup', '--sql', '--url', server.url(name)], env);
    const refused = (text: string) => ({ code: 2, stderr: expect.stringContaining(text) as string });
    const borrowing = refused('HOOK_URL is not set');
    const hook = { HOOK_URL: 'http://127.0.0.1:2' };
    expect(await setup('borrower')).toMatchObject(borrowing);
    expect(await folder.ask(['setup'], { STRANDLINE_DATABASE_URL: server.url('borrower') })).toMatchObject(
      borrowing,
    );
    expect(await setup('borrower', hook)).toMatchObject({ code: 0 });
    expect(await setup('lender')).toMatchObject({ code: 0 });
    expect(await setup('lender', hook)).toMatchObject(refused('contradicts the exported HOOK_URL'));
  });

  test("setup does not give the default file's password to a server that it may not be for", async () => {
    const { folder, configure, as } = await project('elsewhere');
    await configure();
    writeFileSync(
      folder.file('.env.strandline'),
      'STRANDLINE_DATABASE_URL=postgres://laptop:secret@127.0.0.1:1/elsewhere',
    );
    const { code, stderr } = await folder.ask(['setup', '--url', server.url('elsewhere')]);
    expect([code, stderr]).toEqual([2, expect.stringContaining('has the URL of another server')]);
    expect(await as(undefined, "select 1 from pg_roles where rolname = 'laptop'")).toEqual([]);
  });

  test('setup --variables loads that file instead of the default one', async () => {
    const { folder, init, ends } = await project('first');
    await init();
    await project('second');
    appendFileSync(folder.file(CONFIG), "console.log('hook', env('HOOK_URL'));");
    appendFileSync(folder.file('.env.strandline'), 'HOOK_URL=http://127.0.0.1:1/first\n');
    writeFileSync(folder.file('.env.qa'), 'STRANDLINE_DATABASE_URL=\nHOOK_URL=http://127.0.0.1:1/second\n');
    const output = await ends(0, 'setup', '--url', server.url('second'), '--variables', '.env.qa');
    expect(output).toContain('hook http://127.0.0.1:1/second');
    expect(output).toContain('Give other commands --dotenv .env.qa.');
    expect(await ends(0, 'pause', '--dotenv', '.env.qa')).toMatch(/acting on postgres:\S+\/second /);
    expect(await ends(0, 'pause')).toMatch(/acting on postgres:\S+\/first /);
  });

  test("setup does not make an unexpanded reference a role's password", async () => {
    const { folder, configure, as } = await project('unexpanded');
    await configure();
    const save = (database: string, password: string, file = '.env.qa'): void => {
      const url = server.url(database).replace(/\/\/[^@]*@/, () => `//unexpanded:${password}@`);
      writeFileSync(folder.file(file), `STRANDLINE_DATABASE_URL=${url}\n`);
    };
    const setup = (flag: string) => folder.ask(['setup', '--url', server.url('unexpanded'), flag, '.env.qa']);
    const refusal = { code: 2, stderr: expect.stringContaining('unexpanded reference') as string };
    save('unexpanded', '${PASSWORD}');
    expect(await setup('--dotenv')).toMatchObject(refusal);
    expect(await setup('--variables')).toMatchObject(refusal);
    // The password in the default file of another database on this server is reused.
    save('other', '${PASSWORD}', '.env.strandline');
    expect(await folder.ask(['setup', '--url', server.url('unexpanded')])).toMatchObject(refusal);
    expect(await as(undefined, "select 1 from pg_roles where rolname = 'unexpanded'")).toEqual([]);
    save('unexpanded', '%24{PASSWORD}');
    expect(await setup('--dotenv')).toMatchObject({ code: 0 });
  });

  test("the outbox goes to the owner of the other tables, and the application's user may write", async () => {
    await server.run(
      "create role migrator login password 'secret' in role app",
      "create role writer login password 'secret'",
    );
    const { init, as, owner } = await project('migrated', 'writer');
    await as('migrator', 'create table orders (id int)');
    await init();
    expect(await owner()).toBe('migrator');
    await as('writer', `${insert} returning id`);
  });

  test('the script leaves out an index that the existing table lacks', async () => {
    const { init, ends, as } = await project('unindexed');
    await init();
    const script = () => ends(0, 'setup', '--sql', '--url', server.url('unindexed'));
    expect(await script()).toContain('create index if not exists');
    await as(undefined, 'drop index strandline_outbox_created_at');
    expect(await script()).toMatch(/create table if not exists(?![^]*create index)/);
  });

  describe('with an administrator that is no superuser', () => {
    beforeAll(() =>
      server.run(
        "create role dba login createrole createdb replication password 'secret'",
        'create role rds_iam',
      ),
    );

    async function managed(name: string, ...statements: string[]) {
      const user = `${name}app`;
      const one = await project(name, user);
      await server.run(`alter database ${name} owner to dba`);
      await one.as('dba', `create role ${user} login password 'secret'`);
      await one.as(undefined, ...statements);
      return one;
    }

    test('the application gets the outbox, and a later pipeline needs no other user', async () => {
      const { folder, init, ends, as, owner } = await managed(
        'joined',
        'grant create on schema public to joinedapp',
      );
      await init('dba');
      expect(await owner()).toBe('joinedapp');
      await as('joinedapp', insert, alter);
      writeFileSync(
        folder.file(CONFIG),
        readFileSync(folder.file(CONFIG), 'utf8').replace("name: 'shop'", "name: 'mails'"),
      );
      await ends(0, 'setup', '--url', server.url('joined', 'dba'));
    });

    test.each([
      ['nocreate', []],
      ['iam', ['grant create on schema public to iamapp', 'grant rds_iam to iamapp']],
    ])('a user that cannot get it may write, and the statement is printed: %s', async (name, statements) => {
      const { init, as, owner } = await managed(name, ...statements);
      expect(printed(await init('dba'))).toEqual([
        `alter table "public"."strandline_outbox" owner to "${name}app";`,
      ]);
      expect(await owner()).toBe('dba');
      await as(`${name}app`, insert);
      expect(await as(undefined, "select pg_has_role('dba', 'rds_iam', 'usage') as has")).toEqual([
        { has: false },
      ]);
    });
  });
});
