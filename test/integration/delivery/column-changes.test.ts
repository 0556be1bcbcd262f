import type { OutboxEvent } from '@strandline/core';
import { databaseKinds, testMysqlDatabase } from '@strandline/test-kit';
import { afterAll, describe, expect, test } from 'vitest';
import { FAMILIES, MigratedTable } from './column-values/migrations.js';
import { fieldsOf, mismatches, Paths } from './column-values/paths.js';
import { purgeAll } from '../shared/mysql-database.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { TenantStage } from '../shared/tenant-stage.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const MAPPING = { id: 'id', key: 'k', payload: 'payload', snapshotOrder: ['n'] };
/** Migrations of each table. */
const STEPS = Number(process.env['MIGRATIONS'] ?? 5);

describe.each(databaseKinds)('on %s', (kind) => {
  test('the log gives each row as it was written, and the table as it is, through random migrations', async () => {
    await using stage = await TenantStage.create(kind);
    const { database } = stage;
    const tables = await Promise.all(
      FAMILIES[kind].map((family, index) => MigratedTable.draw(stage, family, index)),
    );
    await using paths = new Paths(kind, database, {
      outbox: { table: 'outbox', ...MAPPING },
      outboxes: { table: `${kind === 'postgres' ? 'public' : database.name}.t*`, ...MAPPING },
    });
    paths.acceptsSwaps = true;
    for (const table of tables) await table.create();
    await paths.begin();
    const written: string[][] = [];
    const current: string[][] = [];
    for (const table of tables) {
      written.push(await table.insert());
      for (let step = 0; step < STEPS; step += 1) {
        await table.migrate();
        written.push(await table.insert());
      }
      current.push(...(await table.rows()));
    }

    const { length } = written;
    const fromLog = {
      live: await paths.live(length),
      replayOfLog: await paths.replayOfLog(),
      backlog: await paths.backlog(length),
    };
    const fromTable = { ...(await paths.snapshot(length)), repair: await paths.repair() };
    expect([...mismatches(written, viewsOf(fromLog)), ...mismatches(current, viewsOf(fromTable))]).toEqual(
      [],
    );
  });

  test('an open reader of the table follows a change of its columns', async () => {
    await using stage = await TenantStage.create(kind);
    await stage.sql(
      'create table outbox (n int, id bigint primary key, k text, payload text, unused int)',
      `insert into outbox values (1, 1, 'k', '[1]', 0)`,
    );
    await using paths = new Paths(kind, stage.database, { outbox: { table: 'outbox', ...MAPPING } });
    const toJson =
      kind === 'postgres' ? 'alter payload type json using payload::json' : 'modify payload json';
    for (const change of [toJson, 'drop column unused']) {
      const events = await paths.repair(() => stage.sql(`alter table outbox ${change}`));
      expect(events.map(fieldsOf)).toEqual([['1', 'k', '[1]', 'json']]);
    }
  });
});

function viewsOf(paths: Readonly<Record<string, readonly OutboxEvent[]>>): Record<string, string[][]> {
  return Object.fromEntries(Object.entries(paths).map(([path, events]) => [path, events.map(fieldsOf)]));
}

test('on MariaDB, a text column with a JSON check has one payload format', async () => {
  await using stage = await TenantStage.create('mariadb');
  await stage.sql(
    'create table outbox (n int, id int primary key, k text, payload text check (json_valid(payload)))',
  );
  await using paths = new Paths('mariadb', stage.database, { outbox: { table: 'outbox', ...MAPPING } });
  await paths.begin({ backlog: false });
  await stage.sql(`insert into outbox values (1, 1, 'k', '[1]')`);
  const events = { live: await paths.live(1), repair: await paths.repair() };
  expect(mismatches([['1', 'k', '[1]', 'text']], viewsOf(events))).toEqual([]);
});

test("a key that changes from bytes to a uuid keeps its text with as: 'uuid', and not without", async () => {
  await using stage = await TenantStage.create('mariadb');
  const uuid = '6ccd780c-baba-4026-9564-5b8c656024db';
  const digits = uuid.replaceAll('-', '');
  await stage.sql(
    'create table outbox (n int, id int primary key, k binary(16), l binary(16), payload json)',
  );
  const key = [{ column: 'k', as: 'uuid' }, 'l'] as const;
  await using paths = new Paths('mariadb', stage.database, { outbox: { table: 'outbox', ...MAPPING, key } });
  await paths.begin({ backlog: false });
  const insert = (n: string): string =>
    `insert into outbox values (${n}, ${n}, x'${digits}', x'${digits}', '1')`;
  await stage.sql(insert('1'), 'alter table outbox modify k uuid, modify l uuid', insert('2'));
  const keys = (await paths.live(2)).map((event) => JSON.parse(event.key) as unknown);
  expect(keys).toEqual([
    [uuid, `0x${digits}`],
    [uuid, uuid],
  ]);
});

describe('on MariaDB, when the creation of the table has expired from the log, a backlog', () => {
  const UUID = '6ccd780c-baba-4026-9564-5b8c656024db';
  const BYTES = `0x${UUID.replaceAll('-', '')}`;
  const GHOST = [
    'create table _outbox_gho like outbox',
    'alter table _outbox_gho add extra int first',
    'rename table outbox to _outbox_del, _outbox_gho to outbox',
    'drop table _outbox_del',
  ];
  const alter = (clause: string): string[] => [`alter table outbox ${clause}`];

  /** Resolves with the keys of a running pipeline, and then with those of a restart or its error. */
  async function keys(type: string, statements: readonly string[]): Promise<unknown[]> {
    const server = await servers.fresh('mariadb');
    await using db = await testMysqlDatabase('mariadb', server.url);
    await db.pool.query('set global mysql56_temporal_format = off');
    await db.pool.query(
      `create table outbox (n int, id int primary key, at datetime(2), k ${type}, payload json)`,
    );
    await db.pool.query('set global mysql56_temporal_format = on');
    await purgeAll(db);
    await using paths = new Paths('mariadb', db, { outbox: { table: 'outbox', ...MAPPING } });
    await paths.begin();
    await db.pool.query(`insert into outbox values (1, 1, now(2), x'${BYTES.slice(2)}', '{}')`);
    for (const statement of statements) await db.pool.query(statement);
    const keyOf = ([event]: readonly OutboxEvent[]): unknown => event?.key;
    return [
      keyOf(await paths.live(1)),
      await paths.backlog(1).then(keyOf, (error: unknown) => (error as { code: string }).code),
    ];
  }

  test.each([
    ['is read after another column has moved', 'uuid', alter('modify payload json after n'), UUID, UUID],
    ['is read after a uuid was restated', 'uuid', alter('modify k uuid not null'), UUID, UUID],
    ['is read after an online schema change', 'binary(16)', GHOST, BYTES, BYTES],
    ['stops if a uuid became text', 'uuid', alter('modify k char(36)'), UUID, 'MYSQL_TABLE_CHANGED'],
    ['has the text of the table if a uuid became bytes', 'uuid', alter('modify k binary(16)'), UUID, BYTES],
    [
      'stops if an old datetime was redefined',
      'uuid',
      alter('modify at datetime(6)'),
      UUID,
      'MYSQL_TABLE_CHANGED',
    ],
  ])('%s', async (_, type, statements, live, backlog) => {
    expect(await keys(type, statements)).toEqual([live, backlog]);
  });
});
