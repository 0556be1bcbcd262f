import { startMariadb, startMysql, startPostgres } from '@strandline/servers';
import { runSql, uniqueName } from '@strandline/test-kit';
import pg from 'pg';
import { beforeAll, describe, expect, test } from 'vitest';
import { backquoteName, ownDatabaseOf, quoteName } from '../../../packages/sql/src/index.js';
import { loginAs, OUTBOX_TABLE, SetupProject, urlWith } from '../shared/setup-project.js';

const UUID = 'store_test_00000000_0000_4000_8000_000000000000';
const ODD = ['50% off', 'a\\b', 'Shop.EU', 'a`b"c\'d', 'a/b?c#d'];
const MYSQL = [
  UUID,
  'a_'.repeat(32),
  'b'.repeat(64),
  'c%'.repeat(16) + 'c'.repeat(32),
  'é'.repeat(64),
  '漢'.repeat(51),
  ...ODD,
];

describe.each([
  ['mysql', startMysql, MYSQL],
  ['mariadb', startMariadb, MYSQL],
  ['postgres', startPostgres, ['a_'.repeat(31) + 'a', '漢'.repeat(21), ...ODD]],
] as const)('on %s', { timeout: 60_000 }, (kind, start, names) => {
  const isPostgres = kind === 'postgres';
  let server: Awaited<ReturnType<typeof start>>;
  beforeAll(async () => {
    server = await start({ exclusive: true });
    return () => server[Symbol.asyncDispose]();
  });

  async function create(name: string): Promise<string> {
    await runSql(server.url, `create database ${(isPostgres ? quoteName : backquoteName)(name)}`);
    return urlWith(server.url, { pathname: encodeURIComponent(name) });
  }

  const run = (name: string, statement: string) => runIn(server.url, name, statement);

  test.each(names)('the database %s is set up once, and its events are delivered', async (name) => {
    const url = await create(name);
    await run(name, OUTBOX_TABLE);
    await run(name, "insert into outbox values (1, 'a', '{}')");
    const project = new SetupProject();
    const { stdout, stderr } = await project.init(url, '--role', uniqueName(), '--start', 'snapshot');
    expect(stdout, stderr).toContain('The setup is finished.');
    const again = await project.command('setup', '--url', url, '--json');
    const { steps, complete } = JSON.parse(again.stdout) as { steps: { done: boolean }[]; complete: boolean };
    expect([complete, steps.filter(({ done }) => done)]).toEqual([true, []]);
    await project.start();
    await run(name, "insert into outbox values (2, 'a', '{}')");
    await project.untilHandled(2);
  });

  test.runIf(!isPostgres)('init creates the outbox in a database of 64 characters', async () => {
    const url = await create('d_'.repeat(32));
    const flags = ['--url', url, '--apply', '--create-table', '--role', uniqueName()];
    const { stdout, stderr } = await new SetupProject().runInit(...flags);
    expect(stdout, stderr).toContain('The setup is finished.');
  });

  test.runIf(!isPostgres).each([
    [`x${UUID}`, `x${UUID}`.replace('_', 'x')],
    [`y${UUID}`, `y${UUID}`.replace(/_(?=0+$)/, 'x')],
    ['z\\z', 'zz'],
  ])('the role of %s cannot reach the store of %s', async (name, other) => {
    const url = await create(name);
    await run(name, OUTBOX_TABLE);
    const store = ownDatabaseOf(other);
    await create(store);
    await run(store, 'create table strandline_dead_letters (id int)');
    const project = new SetupProject();
    expect((await project.init(url, '--role', uniqueName())).code).toBe(0);
    const read = `select * from ${backquoteName(store)}.strandline_dead_letters`;
    await expect(runSql(urlWith(project.url, { pathname: '' }), read)).rejects.toThrow('denied');
  });

  test.runIf(!isPostgres)('a store that was granted by hand stays where it is', async () => {
    const [name, role] = [`h${UUID}`, uniqueName()];
    const url = await create(name);
    await create(`strandline_${name}`);
    await runSql(
      url,
      OUTBOX_TABLE,
      `create user ${role} identified by 'secret'`,
      `grant all on strandline_${name}.* to ${role}`,
    );
    const project = new SetupProject();
    project.configure('mysql', { orders: {} });
    const { code, stdout } = await project.folder.ask(['setup', '--url', url], {
      STRANDLINE_DATABASE_URL: loginAs(url, role),
    });
    expect([code, stdout]).toEqual([0, expect.not.stringContaining('strandline_h')]);
  });
});

/** The drivers do not decode every name in a URL. */
async function runIn(url: string, database: string, statement: string): Promise<void> {
  if (!url.startsWith('postgres')) {
    await runSql(url, `use ${backquoteName(database)}`, statement);
    return;
  }
  const { hostname: host, port, username: user, password } = new URL(url);
  const client = new pg.Client({ host, port: Number(port), user, password, database });
  await client.connect();
  try {
    await client.query(statement);
  } finally {
    await client.end();
  }
}
