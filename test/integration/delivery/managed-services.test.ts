import { startMysql, startPostgres, type MysqlServer, type PostgresServer } from '@strandline/servers';
import { runSql, testDatabase, TestLog, testMysqlDatabase, uniqueName } from '@strandline/test-kit';
import pg from 'pg';
import { postgres } from 'strandline';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { refuseHiddenRows } from '../../../packages/postgres/src/catalog/row-security.js';
import { OUTBOX_COLUMNS, Service, type InitStep } from '../shared/init-services.js';

/*
 * Local servers imitate the administrators of managed services, with the privileges that the vendors list. Each printed
 * statement is run as typed by the role that it names, and then the pipeline must work with the role that results.
 */

const PASSWORD = 'secret';
const SNAPSHOT = ['--start', 'snapshot'];

function loginAs(url: string, username: string): string {
  return Object.assign(new URL(url), { username, password: PASSWORD }).href;
}

/** Runs the manual statements that name a role, and returns the text of the other manual steps. */
async function runManualSteps(url: string, steps: readonly InitStep[]): Promise<string[]> {
  const manual = steps.filter(({ by }) => by !== null);
  for (const { text, by, as } of manual) {
    if (as === null) continue;
    expect(by).toContain(as);
    await runSql(loginAs(url, as), text);
  }
  return manual.filter(({ as }) => as === null).map(({ text }) => text);
}

/** The start snapshot delivers the existing rows, the stream delivers a new one, and verify sees them all. */
async function expectWorks(
  service: Service,
  existing: number,
  insert: () => Promise<unknown>,
): Promise<void> {
  const pipeline = await service.start();
  await service.untilHandled(existing);
  await insert();
  await service.untilHandled(existing + 1);
  await service.stop();
  expect(await service.command('verify')).toMatchObject({ code: 0 });
  expect(service.handled).toHaveLength(existing + 1);
  await pipeline.finished;
}

interface PostgresShop extends AsyncDisposable {
  readonly url: string;
  readonly admin: string;
  readonly app: string;
  readonly service: Service;
}

/** The administrator owns the database, and the application's role owns an outbox with one row. */
async function postgresShop(
  attributes: string,
  setting: string | null,
  server?: PostgresServer,
): Promise<PostgresShop> {
  const db = await testDatabase(server?.url);
  const [admin, app, role] = [`${db.name}_admin`, `${db.name}_app`, `${db.name}_r`];
  await runSql(
    db.url,
    `create role ${admin} login createdb ${attributes} password '${PASSWORD}'`,
    `create role ${app} login password '${PASSWORD}'`,
    `alter database ${db.name} owner to ${admin}; revoke connect on database ${db.name} from public`,
    `grant connect on database ${db.name} to ${app}; create schema shop authorization ${app}`,
    `create table shop.outbox ${OUTBOX_COLUMNS}; alter table shop.outbox owner to ${app}`,
    "insert into shop.outbox values (1, 'a', '{}'); alter table shop.outbox enable row level security",
    ...(setting === null ? [] : [`alter database ${db.name} set ${setting} = 'on'`]),
  );
  const service = new Service(db.name, role, loginAs(db.url, admin));
  return {
    url: db.url,
    admin,
    app,
    service,
    async [Symbol.asyncDispose]() {
      await service[Symbol.asyncDispose]();
      const found = await runSql(db.url, `select rolname from pg_roles where rolname = '${role}'`);
      const roles = [...found.map(() => role), app, admin];
      await runSql(db.url, `alter database ${db.name} owner to current_user`);
      for (const name of roles) await runSql(db.url, `drop owned by ${name} cascade`, `drop role ${name}`);
      await db[Symbol.asyncDispose]();
    },
  };
}

describe('Postgres', () => {
  const servers = new Map<number, PostgresServer>();
  beforeAll(async () => {
    const server = await startPostgres({ version: '14', exclusive: true });
    servers.set(14, server);
    await runSql(server.url, 'create role rds_replication');
  });
  afterAll(async () => {
    await servers.get(14)?.[Symbol.asyncDispose]();
  });

  const ATTRIBUTE = /^alter role \S+ with replication;$/;

  test.each([
    ['RDS and Aurora', 14, 'createrole', 'rds.logical_replication'],
    ['Azure', 14, 'createrole', 'azure.extensions'],
    ['Cloud SQL', 18, 'createrole', 'cloudsql.logical_decoding'],
    ['Neon', 18, 'createrole replication bypassrls', 'neon.timeline_id'],
    ['Supabase, or an unknown service', 18, 'createrole replication', null],
  ])('the steps of init work on %s, version %i', async (_, version, attributes, setting) => {
    await using shop = await postgresShop(attributes, setting, servers.get(version));
    const { url, service, app } = shop;
    const { steps } = await service.apply(['shop.outbox'], SNAPSHOT);

    // The services have changed how replication is granted, so a superuser does here what they would do.
    const refused = steps.filter(({ by, done }) => by === null && !done).map(({ text }) => text);
    expect(refused).toEqual(/azure|cloudsql/.test(setting ?? '') ? [expect.stringMatching(ATTRIBUTE)] : []);
    const isMember = steps.some(({ text, done }) => done && text.startsWith('grant rds_replication'));
    expect(isMember).toBe(setting === 'rds.logical_replication');
    await runSql(url, ...refused, ...(isMember ? [`alter role ${service.role} replication`] : []));

    expect(await runManualSteps(url, steps)).toEqual([]);
    expect(
      await runSql(loginAs(url, app), "select has_database_privilege(current_database(), 'create') as may"),
    ).toEqual([{ may: false }]);
    expect(await service.init(['shop.outbox'], SNAPSHOT)).toEqual([]);
    expect(service.steps).toEqual([]);
    await expectWorks(service, 1, () => runSql(url, "insert into shop.outbox values (2, 'a', '{}')"));
  });

  test('the steps work for tables of two owners, and leave no membership behind', async () => {
    await using shop = await postgresShop('createrole replication', null);
    const { url, service, admin, app } = shop;
    await runSql(
      url,
      `grant ${app} to ${admin} with admin true, inherit false, set false`,
      `create table public.outbox ${OUTBOX_COLUMNS}; alter table public.outbox owner to ${admin}`,
    );
    const { steps } = await service.apply(['*.outbox'], SNAPSHOT);
    expect(await runManualSteps(url, steps)).toEqual([]);
    expect(await runSql(url, `select pg_has_role('${admin}', '${app}', 'usage') as has`)).toEqual([
      { has: false },
    ]);
    await expectWorks(service, 1, () => runSql(url, "insert into public.outbox values (2, 'a', '{}')"));
  });

  test('the remedies of doctor work for the roles that they name, and a restrictive policy still stops a snapshot', async () => {
    await using shop = await postgresShop('createrole replication', null);
    const { url, service } = shop;
    await runSql(url, 'alter table shop.outbox drop constraint outbox_pkey, set (autovacuum_enabled = off)');
    await service.apply(['shop.outbox'], [...SNAPSHOT, '--id', 'id']);
    const statements = async (): Promise<(readonly [string, string])[]> => {
      const { stdout } = await service.command('doctor', '--json');
      const remedies = [...stdout.matchAll(/"remedy": ?("(?:[^"\\]|\\.)*")/g)].map(
        ([, text]) => JSON.parse(text ?? '') as string,
      );
      return [...new Set(remedies.flatMap((remedy) => remedy.split('\n')))].flatMap((line) => {
        const role = /; -- as "(\w+)"/.exec(line)?.[1];
        return role === undefined ? [] : [[role, line] as const];
      });
    };
    const ran: string[] = [];
    // The first remedy lets doctor see the table, and the others follow from that.
    for (let round = 0; round < 3; round += 1)
      for (const [role, line] of await statements()) {
        await runSql(loginAs(url, role), line);
        ran.push(line);
      }
    for (const part of [
      'usage on schema',
      'grant select',
      'create publication',
      'create policy',
      'add unique',
      'set not null',
      'reset',
    ])
      expect(ran.join('\n')).toContain(part);
    expect(await service.command('doctor')).toMatchObject({ code: 0 });

    await runSql(url, "create policy tenant on shop.outbox as restrictive using (k = 'b')");
    await expect(service.start()).rejects.toMatchObject({ code: 'PG_PRIVILEGE' });
    const { steps } = await service.apply(['shop.outbox'], [...SNAPSHOT, '--id', 'id']);
    expect(steps).toMatchObject([{ text: `alter role "${service.role}" bypassrls;`, done: false }]);
  });

  test('a policy that is dropped after the snapshot was taken stops the read instead of hiding rows', async () => {
    await using shop = await postgresShop('', null);
    const { url, admin } = shop;
    const [table] = await runSql(
      url,
      `grant usage on schema shop to ${admin}; grant select on shop.outbox to ${admin}`,
      `create policy reads on shop.outbox for select to ${admin} using (true)`,
      "select 'shop.outbox'::regclass::oid",
    );
    const sql = new pg.Client(loginAs(url, admin));
    await sql.connect();
    try {
      await sql.query('begin isolation level repeatable read; select 1');
      await runSql(url, 'drop policy reads on shop.outbox');
      await refuseHiddenRows(sql, [{ oid: Number(table?.['oid']), sqlName: 'shop.outbox' }], 'transaction');
      await expect(sql.query('select from shop.outbox')).rejects.toThrow('row-level security');
    } finally {
      await sql.end();
    }
  });

  test.each(['ids', 'rows'])(
    'a policy that is dropped while verify reads %s fails its queries',
    async (what) => {
      await using shop = await postgresShop('', null);
      const { url, admin } = shop;
      await runSql(
        url,
        `grant usage on schema shop to ${admin}; grant select on shop.outbox to ${admin}`,
        `create policy reads on shop.outbox for select to ${admin} using (true)`,
      );
      const source = postgres({
        url: loginAs(url, admin),
        outbox: { table: 'shop.outbox', id: 'id', key: 'k' },
      });
      const outbox = await source.outbox?.({
        pipeline: 'shop',
        signal: new AbortController().signal,
        log: new TestLog(),
      });
      const transaction = { id: '1', ordinal: 0, commitTime: '2026-01-01T00:00:00.000Z' };
      const read = () =>
        what === 'ids'
          ? outbox?.existing(['1'])
          : outbox?.read([{ id: '1', position: '0/0:0', transaction }]);
      try {
        await read();
        await runSql(url, 'drop policy reads on shop.outbox');
        await expect(read()).rejects.toMatchObject({ code: 'PG_PRIVILEGE' });
      } finally {
        await outbox?.close();
      }
    },
  );
});

const MASTER_USER = `select, insert, update, delete, create, drop, reload, process, references, index, alter, show databases,
  lock tables, execute, replication slave, replication client, create view, show view, create user, event, trigger`;

describe('MySQL and MariaDB', () => {
  let cloudSql: MysqlServer;
  beforeAll(async () => {
    cloudSql = await startMysql({ exclusive: true, settings: { 'partial-revokes': 'ON' } });
  });
  afterAll(async () => {
    await cloudSql[Symbol.asyncDispose]();
  });

  test.each([
    ['mysql', /^-- Set enforce_gtid_consistency/],
    ['mariadb', /^grant replica monitor/],
  ] as const)('the master user of RDS for %s gives every grant that it can', async (kind, left) => {
    await using db = await testMysqlDatabase(kind);
    const [admin, group, role] = [uniqueName(), uniqueName(), uniqueName()];
    // On MySQL the master user has its privileges through a role.
    await runSql(
      db.url,
      `create user ${admin} identified by '${PASSWORD}'`,
      ...(kind === 'mysql'
        ? [
            `create role ${group}`,
            `grant ${MASTER_USER}, xa_recover_admin on *.* to ${group} with grant option`,
            `grant ${group} to ${admin}`,
            `set default role all to ${admin}`,
          ]
        : [`grant ${MASTER_USER} on *.* to ${admin} with grant option`]),
      `create table outbox ${OUTBOX_COLUMNS}`,
      "insert into outbox values (1, 'a', '{}')",
    );
    try {
      await using service = new Service(db.name, role, loginAs(db.url, admin));
      if (kind === 'mariadb') {
        // A privilege that the host withholds is accepted once, before the first start.
        expect((await service.apply(['outbox'], SNAPSHOT)).code).toBe(1);
        await using pipeline = await service.define();
        expect(await pipeline.verify({ accept: true })).toMatchObject({
          accepted: [{ code: 'unchecked-log' }],
        });
      }
      await service.init(['outbox'], SNAPSHOT);
      expect(await runManualSteps(db.url, service.steps)).toEqual([expect.stringMatching(left)]);
      await expectWorks(service, 1, () => runSql(db.url, "insert into outbox values (2, 'a', '{}')"));
    } finally {
      await runSql(db.url, `drop user if exists ${admin}, ${group}, ${role}`);
    }
  });

  test.each([
    ['my_shop', 'outbox', 1],
    ['tenant_1', 'tenant_*.outbox', 2],
  ])('with the partial_revokes of Cloud SQL, the grants in %s cover %s', async (database, table, rows) => {
    const [admin, role] = [uniqueName(), uniqueName()];
    const create = (name: string): string[] => [
      `create database ${name}`,
      `create table ${name}.outbox ${OUTBOX_COLUMNS}`,
      // A snapshot would stop at one key with rows in two tables, whose order is unknown.
      `insert into ${name}.outbox values (1, '${name}', '{}')`,
    ];
    await runSql(
      cloudSql.url,
      `create user ${admin} identified by '${PASSWORD}'`,
      `grant ${MASTER_USER}, xa_recover_admin on *.* to ${admin} with grant option`,
      `revoke insert, update, delete, create, drop, alter on mysql.* from ${admin}`,
      ...[database, 'tenant_2'].slice(0, rows).flatMap((name) => create(name)),
    );
    const url = Object.assign(new URL(cloudSql.url), { pathname: `/${database}` }).href;
    await using service = new Service(uniqueName(), role, loginAs(url, admin));
    await service.init([table], SNAPSHOT);
    const later = service.steps.flatMap(({ why }) => /needs: (grant .*?;)/.exec(why)?.[1] ?? []).slice(0, 1);
    expect(later).toHaveLength(rows - 1);
    expect(await service.init([table], SNAPSHOT)).toEqual([]);
    await expectWorks(service, rows, async () => {
      for (const grant of later)
        await runSql(
          loginAs(url, admin),
          ...create('tenant_3').slice(0, 2),
          grant.replace('<database>', 'tenant_3'),
        );
      await runSql(
        url,
        `insert into ${later.length > 0 ? 'tenant_3' : database}.outbox values (2, 'a', '{}')`,
      );
    });
  });
});
