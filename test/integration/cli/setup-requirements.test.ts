import { startMysql, startPostgres, type MysqlServer, type PostgresServer } from '@strandline/servers';
import { runSql, uniqueName } from '@strandline/test-kit';
import { definePipeline, fileOffsets, mysql, postgres, setup } from 'strandline';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { loginAs, OUTBOX, OUTBOX_TABLE, SetupProject } from '../shared/setup-project.js';

/* The administrators here cannot give what a state lacks, so each set-up either finishes without it or demands it. */

interface Site {
  readonly project: SetupProject;
  readonly root: string;
  readonly admin: string;
  readonly role: string;
  readonly env: { readonly STRANDLINE_DATABASE_URL: string };
}

/** Whether each finds that the pipeline can start. */
async function verdicts(
  { project, admin, env }: Site,
  kind: 'postgres' | 'mysql',
  source: object,
): Promise<Record<string, boolean>> {
  project.configure(kind, { orders: source });
  await using pipeline = definePipeline({
    name: 'orders',
    source: { postgres, mysql }[kind]({ url: env.STRANDLINE_DATABASE_URL, outbox: OUTBOX, ...source }),
    offsets: fileOffsets({ directory: project.offsetsDirectory }),
    handle: () => undefined,
  });
  return {
    code: (await setup(pipeline, { url: admin })).complete,
    setup: (await project.folder.ask(['setup', '--url', admin], env)).code === 0,
    doctor: (await project.folder.ask(['doctor'], env)).code === 0,
    start: await project.starts(env),
  };
}

const all = (is: boolean) => ({ code: is, setup: is, doctor: is, start: is });

describe('on MySQL', { timeout: 120_000 }, () => {
  const PRIVILEGES = ['xa_recover_admin', 'lock tables'];
  let server: MysqlServer;
  beforeAll(async () => {
    server = await startMysql({ exclusive: true });
    return () => server[Symbol.asyncDispose]();
  });

  /** @param lacks a privilege of the administrator, or `metadata` */
  async function site(lacks: string): Promise<Site> {
    const name = uniqueName().slice(0, 28);
    const root = await server.createDatabase(name);
    await runSql(
      root,
      OUTBOX_TABLE,
      `set global binlog_row_metadata = ${lacks === 'metadata' ? 'MINIMAL' : 'FULL'}`,
      `create user ${name}_a identified by 'secret'`,
      `grant select, insert, update, delete, create, create user, replication slave, replication client,
        ${PRIVILEGES.filter((one) => one !== lacks).join()} on *.* to ${name}_a with grant option`,
    );
    const env = { STRANDLINE_DATABASE_URL: loginAs(root, name) };
    return { project: new SetupProject(), root, admin: loginAs(root, `${name}_a`), role: name, env };
  }

  test.each([
    ['metadata', {}, false],
    ['metadata', { metadata: 'minimal' }, true],
    ['xa_recover_admin', {}, false],
    ['xa_recover_admin', { firstStart: 'snapshot' }, false],
    ['xa_recover_admin', { undecidedXa: 'ignore' }, true],
    ['xa_recover_admin', { undecidedXa: 'ignore', start: 'snapshot' }, true],
    ['xa_recover_admin', { firstStart: 'earliest' }, true],
    ['lock tables', {}, true],
    ['lock tables', { firstStart: 'snapshot' }, false],
    ['lock tables', { firstStart: 'snapshot', start: 'now' }, true],
  ])('without %s, setup, doctor and the start agree on %j', async (lacks, source, works) => {
    expect(await verdicts(await site(lacks), 'mysql', source)).toEqual(all(works));
  });

  test.each(PRIVILEGES)('%s is no longer demanded after the first start', async (privilege) => {
    const one = await site(privilege);
    expect(await verdicts({ ...one, admin: one.root }, 'mysql', {})).toEqual(all(true));
    await runSql(one.root, `revoke xa_recover_admin on *.* from ${one.role}`);
    expect(await verdicts(one, 'mysql', { firstStart: 'snapshot' })).toEqual(all(true));
  });

  test('a requirement holds if any pipeline has it, also in a script', async () => {
    const { project, admin, env } = await site('metadata');
    const waived = { metadata: 'minimal', undecidedXa: 'ignore' };
    const ask = (...flags: string[]) => project.folder.ask(['setup', '--url', admin, ...flags], env);
    project.configure('mysql', { orders: waived });
    expect((await ask('--sql')).stdout).not.toContain('xa_recover_admin');
    project.configure('mysql', { orders: waived, mail: {} });
    expect((await ask('--sql')).stdout).toContain('xa_recover_admin');
    expect(await ask()).toMatchObject({ code: 1, stdout: expect.stringContaining('row_metadata') as string });
  });

  test.each(['metadata', 'xa_recover_admin'])(
    "without %s, init's advice finishes the set-up",
    async (lacks) => {
      const { project, admin, role } = await site(lacks);
      const first = await project.init(admin, '--role', role, '--json');
      const [, option = ''] = /set (\w+: '\w+') (?:in|on) /.exec(first.stdout) ?? [];
      project.rewrite('source: mysql({', `$&\n    ${option},`);
      expect(await project.command('setup', '--url', admin)).toMatchObject({ code: 0 });
    },
  );

  test.each([
    ['gives', true],
    ['lists', false],
  ])("beside another manual step, setup %s the inbox's grant", async (_, mayGrant) => {
    const { project, root, admin, role, env } = await site('metadata');
    const app = loginAs(root, `${role}_p`);
    await runSql(root, `create user ${role}_p identified by 'secret'`, `grant select on outbox to ${role}_p`);
    project.configure(
      'mysql',
      { orders: {} },
      `handle: inbox(createPool({ uri: '${app}', allowPublicKeyRetrieval: true }), () => {})`,
    );
    const { stdout } = await project.folder.ask(['setup', '--json', '--url', mayGrant ? admin : app], env);
    const { steps } = JSON.parse(stdout) as { steps: { text: string }[] };
    expect(steps.find(({ text }) => /^GRANT .*strandline_inbox/.test(text))).toMatchObject({
      done: mayGrant,
    });
  });

  test("setup gives the grant of an inbox in a thread's module", async () => {
    const { project, root, admin, role, env } = await site('metadata');
    await runSql(root, `create user ${role}_p identified by 'secret'`, `grant select on outbox to ${role}_p`);
    const query = new URLSearchParams({ database: loginAs(root, `${role}_p`) });
    const module = new URL(`../shared/threads/mysql-inbox.mjs?${String(query)}`, import.meta.url);
    project.configure('mysql', { orders: {} }, `threads: 1, handle: new URL('${module.href}')`);
    const { stdout } = await project.folder.ask(['setup', '--json', '--url', admin], env);
    const { steps } = JSON.parse(stdout) as { steps: { text: string }[] };
    expect(steps.find(({ text }) => /^GRANT .*strandline_inbox/.test(text))).toMatchObject({ done: true });
  });
});

describe('on Postgres', { timeout: 120_000 }, () => {
  let server: PostgresServer;
  beforeAll(async () => {
    server = await startPostgres({ exclusive: true });
    return () => server[Symbol.asyncDispose]();
  });

  const SELECT = 'grant select on outbox to public';
  const SLOT = "select pg_create_logical_replication_slot('kept', 'pgoutput')";
  const POLICY = 'alter table outbox enable row level security';

  // A start can do without the table until it has to repair a gap.
  test.each([
    ['a publication with the default options', [SELECT], {}, all(true)],
    ['an unreadable table', [], {}, { ...all(false), start: true }],
    ['an unreadable table', [], { start: 'snapshot' }, all(false)],
    ['hidden rows', [SELECT, POLICY], {}, { ...all(false), start: true }],
    ['no slot', [SELECT], { create: false }, all(false)],
    ['a slot', [SELECT, SLOT], { create: false, slot: 'kept' }, all(true)],
  ])('with %s, setup, doctor and the start agree (%#)', async (_, state, source, expected) => {
    const name = uniqueName();
    const root = await server.createDatabase(name);
    onTestFinished(() => server.dropDatabase(name));
    await runSql(
      root,
      `create role ${name}_a login createrole replication password 'secret'`,
      `alter database ${name} owner to ${name}_a`,
      OUTBOX_TABLE,
      'create publication strandline_orders for table outbox',
      ...state,
    );
    const env = { STRANDLINE_DATABASE_URL: loginAs(root, name) };
    const site = { project: new SetupProject(), root, admin: loginAs(root, `${name}_a`), role: name, env };
    expect(await verdicts(site, 'postgres', source)).toEqual(expected);
  });
});
