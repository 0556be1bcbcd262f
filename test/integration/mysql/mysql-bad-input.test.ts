import { startMariadb, startMysql, startReplica, type MysqlServer } from '@strandline/servers';
import { offsetName, readerOf, type MysqlServerKind } from '@strandline/test-kit';
import type { Offset } from '@strandline/core';
import { afterAll, describe, expect, test } from 'vitest';
import { outboxDatabase, userWith } from '../shared/mysql-database.js';
import { bothKinds, Follower, insert, refusal, storeOn } from '../shared/mysql-follower.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { changedUrl } from '../shared/source-app.js';

const own = new OwnMysqlServers();
afterAll(() => own[Symbol.asyncDispose]());

function startOwn(kind: MysqlServerKind, settings: Record<string, string>): Promise<MysqlServer> {
  const options = { exclusive: true, settings };
  return kind === 'mysql' ? startMysql(options) : startMariadb(options);
}

const outbox = { table: 'outbox', id: 'id', key: 'key', payload: 'payload' };

describe.each(bothKinds)('what can not work says why and what to do: %s', (kind) => {
  test('a URL without a database, and a table or a column that is not there', async () => {
    await using db = await outboxDatabase(kind);
    const nowhere = changedUrl(db.url, { pathname: '/' });
    expect(await refusal(nowhere)).toMatchObject({ code: 'MYSQL_TABLE_MISSING' });
    expect(await refusal(nowhere, storeOn(db.url))).toMatchObject({ code: 'MYSQL_TABLE_MISSING' });
    expect(await refusal(db.url, { outbox: { ...outbox, table: 'outbocks' } })).toMatchObject({
      code: 'MYSQL_TABLE_MISSING',
    });
    const error = await refusal(db.url, { outbox: { ...outbox, key: 'order_id' } });
    expect(error).toMatchObject({ code: 'MYSQL_COLUMN_MISSING' });
    expect(error.message).toContain('order_id');
  });

  test('a view, and a table whose rows do not roll back', async () => {
    await using db = await outboxDatabase(kind);
    await db.pool.query('CREATE VIEW seen AS SELECT * FROM outbox');
    await db.pool.query('CREATE TABLE loose LIKE outbox');
    await db.pool.query('ALTER TABLE loose ENGINE = MyISAM');
    for (const table of ['seen', 'loose'])
      await db.pool.query(`GRANT SELECT ON ${table} TO ${readerOf(db.name)}`);
    expect(await refusal(db.url, { outbox: { ...outbox, table: 'seen' } })).toMatchObject({
      code: 'MYSQL_TABLE_MISSING',
    });
    expect(await refusal(db.url, { outbox: { ...outbox, table: 'loose' } })).toMatchObject({
      code: 'MYSQL_TABLE_ENGINE',
    });
  });

  test.each([
    ['MYSQL_BINLOG_FORMAT', 'binlog_format', 'MIXED', 'ROW'],
    ['LETTERS_CONFIG', 'binlog_format', 'STATEMENT', 'ROW'],
    ['MYSQL_ROW_IMAGE', 'binlog_row_image', 'MINIMAL', 'FULL'],
  ])('%s: a server with %s = %s', async (code, name, wrong, right) => {
    const server = await own.fresh(kind);
    await using db = await outboxDatabase(kind, server.url);
    await db.pool.query(`SET GLOBAL ${name} = ${wrong}`);
    try {
      const error = await refusal(db.url);
      expect(error).toMatchObject({ code });
      expect(error.message).toContain(name);
    } finally {
      await db.pool.query(`SET GLOBAL ${name} = ${right}`);
    }
  });

  test('MYSQL_NOT_LOGGED: a server whose filters keep the database out of its log', async () => {
    await using server = await startOwn(kind, { 'binlog-do-db': 'elsewhere' });
    await using db = await outboxDatabase(kind, server.url);
    const error = await refusal(db.url);
    expect(error).toMatchObject({ code: 'MYSQL_NOT_LOGGED' });
    expect(error.message).toContain('binlog-do-db names elsewhere only');
  });

  test('MYSQL_NOT_LOGGED: a replica that does not log what it replicates', async () => {
    const source = await own.fresh(kind);
    await using db = await outboxDatabase(kind, source.url);
    await using replica = await startReplica(source, { settings: { 'log-slave-updates': 'OFF' } });
    const url = changedUrl(db.url, { port: String(replica.port) });
    expect(await refusal(url, storeOn(db.url))).toMatchObject({ code: 'MYSQL_NOT_LOGGED' });
  });

  test('and one that replicates nothing is read, also by a user who may not see that it does not', async () => {
    await using server = await startOwn(kind, { 'log-slave-updates': 'OFF' });
    await using db = await outboxDatabase(kind, server.url);
    await using user = await userWith(db, ['REPLICATION SLAVE', 'REPLICATION CLIENT', 'SELECT']);
    await using follower = await Follower.start(user.url, { start: 'earliest' });
    await insert(db.pool, 'a row');
    await follower.untilEvents(1);
    expect(follower.log.has('replica')).toBe(false);
  });

  test.each([
    ['REPLICATION SLAVE', ['REPLICATION CLIENT', 'SELECT']],
    ['REPLICATION CLIENT', ['REPLICATION SLAVE', 'SELECT']],
    ['SELECT', ['REPLICATION SLAVE', 'REPLICATION CLIENT']],
  ])('a user without %s', async (missing, privileges) => {
    await using db = await outboxDatabase(kind);
    await using user = await userWith(db, privileges);
    const storage = new Map<string, Offset>();
    const error = await refusal(user.url, { storage });
    expect(storage.size, 'a start that fails leaves no offset behind').toBe(0);
    // A table that may not be read looks like one that is not there.
    expect(error.code).toBe(missing === 'SELECT' ? 'MYSQL_TABLE_MISSING' : 'MYSQL_PRIVILEGE');
    expect(error.message).toMatch(/grant/i);
  });

  test('a user with these three is enough, and on MySQL, at the first start, the sight of undecided XA', async () => {
    await using db = await outboxDatabase(kind);
    await using user = await userWith(db, ['REPLICATION SLAVE', 'REPLICATION CLIENT', 'SELECT']);
    if (kind === 'mysql') await db.pool.query(`GRANT XA_RECOVER_ADMIN ON *.* TO ${user.account}`);
    const first = await Follower.start(user.url);
    await first.stop();
    if (kind === 'mysql') await db.pool.query(`REVOKE XA_RECOVER_ADMIN ON *.* FROM ${user.account}`);
    await using follower = await Follower.start(user.url, { storage: first.storage });
    await insert(db.pool, 'a');
    await follower.untilEvents(1);
    expect(follower.payloads).toEqual(['a']);
  });

  test.each([
    ['of a Postgres pipeline', { source: 'postgres', systemIdentifier: '7', slot: 's' }, '0/16B3748#1'],
    [
      'of another table',
      { source: 'mysql', flavour: kind, server: 's', table: 'other.outbox' },
      's;f:4;0;;;',
    ],
    [
      'of the other kind of server',
      { source: 'mysql', flavour: kind === 'mysql' ? 'mariadb' : 'mysql', server: 's', table: '' },
      's;f:4;0;;;',
    ],
  ])('an offset %s', async (_, identity, watermark) => {
    await using db = await outboxDatabase(kind);
    await using first = await Follower.start(db.url);
    await first.stop();
    const name = offsetName(first.storage.keys(), 'follower');
    const offset: Offset = {
      identity:
        'table' in identity && identity.table === '' ? { ...identity, table: `${db.name}.outbox` } : identity,
      watermark,
      completed: [],
      epoch: 1,
      revision: 1,
      savedAt: new Date().toISOString(),
    };
    const storage = new Map([[name, offset]]);
    expect(await refusal(db.url, { storage })).toMatchObject({ code: 'MYSQL_OFFSET_FOREIGN' });
    expect(storage.get(name)).toEqual(offset);
  });

  test('no offset at all: it resumes at its checkpoint, and skips nothing', async () => {
    await using db = await outboxDatabase(kind);
    const first = await Follower.start(db.url);
    await first.stop();
    await insert(db.pool, 'while it was away');
    // Redis was emptied, say.
    await using next = await Follower.start(db.url, { storage: new Map() });
    await insert(db.pool, 'after');
    await next.untilEvents(2);
    expect(next.payloads).toEqual(['while it was away', 'after']);
  });
});

test.each(['now', 'snapshot'] as const)(
  'a user of MySQL who may not see undecided XA transactions, whose rows could be lost: start %s',
  async (start) => {
    await using db = await outboxDatabase('mysql');
    await using user = await userWith(db, ['REPLICATION SLAVE', 'REPLICATION CLIENT', 'SELECT']);
    await db.pool.query(`GRANT LOCK TABLES ON ${db.name}.* TO ${user.account}`);
    const storage = new Map<string, Offset>();
    const error = await refusal(user.url, { start, storage });
    expect(error).toMatchObject({ code: 'MYSQL_PRIVILEGE' });
    expect(error.message).toMatch(/grant xa_recover_admin/);
    expect(storage.size).toBe(0);
    await using follower = await Follower.start(user.url, { start, storage, undecidedXa: 'ignore' });
    await insert(db.pool, 'a');
    await follower.untilEvents(1);
    expect(follower.payloads).toEqual(['a']);
  },
);

test.each([
  ['mysql', { 'skip-log-bin': '' }],
  ['mariadb', { 'skip-log-bin': '' }],
] as const)('a server that writes no log: %s', async (kind, settings) => {
  await using server = await startOwn(kind, settings);
  await using db = await outboxDatabase(kind, server.url);
  expect(await refusal(db.url)).toMatchObject({ code: 'MYSQL_BINLOG_OFF' });
});
