import { writeFileSync } from 'node:fs';
import { createOutbox, createPartitions, pgExecutor } from '@strandline/outbox';
import { waitUntil } from '@strandline/test-kit';
import pg from 'pg';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { revokeAdvice } from '../../../packages/cli/src/init/schema-tools/advice.js';
import { environmentServer, type EnvironmentServer } from '../shared/environment-server.js';
import { CONFIG } from '../shared/strandline-command.js';
import { outboxProject, type OutboxProject } from './outbox-project.js';

const INSERT = "insert into strandline_outbox (key, type) values ('a', 'paid')";
const OURS = "from pg_class c where relname like 'strandline%' and relkind in ('r', 'p', 'S')";
const OPEN = `select relname ${OURS} and exists (select from aclexplode(relacl) where grantee in (0, 'anon'::regrole, 'authenticated'::regrole))`;

let server: EnvironmentServer;

beforeAll(async () => {
  server = await environmentServer('postgres');
  await server.run('create role anon', 'create role authenticated', 'create role readers role anon');
  return () => server[Symbol.asyncDispose]();
});

/** Every new table and sequence of these roles is open. Neon's role `anonymous` does not exist. */
async function hosted(name: string): Promise<OutboxProject> {
  const project = await outboxProject('postgres', server, name);
  await server.run(`create role ${name} login replication password 'secret'`);
  for (const kind of ['tables', 'sequences'])
    await project.as(
      undefined,
      `alter default privileges for role current_user, app, ${name} grant all on ${kind} to public, anon, authenticated`,
    );
  return project;
}

function configure(
  { folder }: OutboxProject,
  name: string,
  outboxes = "outbox: { preset: 'strandline' }",
): void {
  writeFileSync(
    folder.file(CONFIG),
    `import pg from 'pg';
     import { deadLetters, definePipeline, fileOffsets, inbox, postgres } from 'strandline';
     const url = '${server.url(name, name)}';
     export default definePipeline({ name: '${name}', source: postgres({ url, ${outboxes} }),
       offsets: fileOffsets({ directory: 'offsets' }), deadLetters: deadLetters({ postgres: { url } }),
       handle: inbox(new pg.Pool({ connectionString: '${server.url(name, 'app')}' }), () => console.log('applied')) });`,
  );
}

async function clientOf(name: string): Promise<pg.Client> {
  const client = new pg.Client(server.url(name, 'app'));
  await client.connect();
  onTestFinished(() => client.end());
  return client;
}

test('the outbox, the inbox and the SQL store inherit no privileges for public roles', async () => {
  const project = await hosted('created');
  const { ends, start, as } = project;
  configure(project, 'created');
  await as(undefined, 'grant create on schema public to created');
  await ends(0, 'setup', '--url', server.url('created'));
  const run = start('run');
  await run.says('ready: ');
  await as('app', INSERT);
  await waitUntil('the event is applied', () => run.stdout.includes('applied'));
  expect((await as(undefined, `select relname ${OURS}`)).map(({ relname }) => relname)).toEqual(
    expect.arrayContaining(['strandline_inbox', 'strandline_history', 'strandline_dead_letters_id_seq']),
  );
  expect(await as(undefined, OPEN)).toEqual([]);
});

test('a public role that can read every table is not taken for one that dumps the database', async () => {
  const project = await hosted('dumped');
  configure(project, 'dumped');
  await project.as('app', 'create table paid (id int)', 'grant select on paid to readers');
  await project.as(undefined, 'grant create on schema public to dumped');
  await project.ends(0, 'setup', '--url', server.url('dumped'));
  expect(
    await project.as(undefined, "select has_table_privilege('anon', 'strandline_outbox', 'select') as reads"),
  ).toEqual([{ reads: false }]);
});

test('the statement beside a model closes its table', async () => {
  const { as } = await hosted('modelled');
  await as('app', 'create table strandline_outbox (id uuid)');
  expect(await as(undefined, OPEN)).toHaveLength(1);
  await as('app', revokeAdvice(null).text ?? '');
  expect(await as(undefined, OPEN)).toEqual([]);
});

test('no statement leaves a partition open, and a table that exists keeps its grants', async () => {
  const { as } = await hosted('parted');
  const executor = pgExecutor(await clientOf('parted'));
  const checked: typeof executor = {
    ...executor,
    async run(sql, params) {
      expect(await as(undefined, OPEN)).toEqual([]);
      return executor.run(sql, params);
    },
  };
  await createOutbox(checked, { partitioned: true });
  await createPartitions(checked, { days: 1 });
  expect(await as(undefined, `select ${OURS}`)).toHaveLength(5);
  await as('app', INSERT, 'grant insert on strandline_outbox to authenticated');
  await createOutbox(executor, { partitioned: true });
  expect(await as(undefined, OPEN)).toEqual([{ relname: 'strandline_outbox' }]);
});

describe('doctor', () => {
  const T = 'strandline_outbox';
  const secured = `grant all on ${T} to anon; alter table ${T} enable row level security`;
  let count = 0;

  async function examined(sql: string, outboxes?: string) {
    const name = `examined${String((count += 1))}`;
    const project = await hosted(name);
    await createOutbox(pgExecutor(await clientOf(name)), { partitioned: true });
    await project.as('app', sql);
    configure(project, name, outboxes);
    const finding = async () => {
      const { stdout } = await project.folder.ask(['doctor', '--json']);
      const { pipelines } = JSON.parse(stdout) as {
        pipelines: [{ findings: { check: string; result: string; remedy: string }[] }];
      };
      return pipelines[0].findings.find(({ check }) => check === 'postgres-public-access');
    };
    return { ...project, name, finding };
  }

  test.each([
    `grant select on ${T} to anon`,
    `grant insert (key, type) on ${T} to authenticated`,
    `grant select on ${T} to readers`,
    `${secured}; create policy p on ${T} for insert to anon with check (key <> '')`,
    `${secured}; grant select on ${T}_default to anon`,
    'create table strandline_inbox (inbox text)',
  ])('fails after %s, with a remedy that works', async (sql) => {
    const { finding, as } = await examined(sql);
    const { result, remedy = '' } = (await finding()) ?? {};
    expect(result).toBe('fail');
    await as('app', remedy);
    expect(await finding()).toMatchObject({ result: 'pass' });
  });

  test("keeps the pipeline's access where it revokes that of PUBLIC, also for a pattern", async () => {
    const outboxes = "outboxes: [{ table: 'public.*_outbox', preset: 'strandline' }]";
    const { finding, as, name } = await examined(`grant select on ${T} to public`, outboxes);
    await as('app', (await finding())?.remedy ?? '');
    expect(await as(undefined, OPEN)).toEqual([]);
    await as(name, `select from ${T}`);
  });

  test.each([
    `${secured}; create policy p on ${T} to app using (true)`,
    `${secured}; create policy p on ${T} using (true); create policy q on ${T} as restrictive to anon using (false)`,
  ])('passes after %s', async (sql) => {
    expect(await (await examined(sql)).finding()).toMatchObject({ result: 'pass' });
  });
});
