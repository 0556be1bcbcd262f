import {
  kindOf,
  mysqlServersOfRun,
  startMysqlServer,
  startReplica,
  type MysqlServer,
} from '@strandline/servers';
import { testDatabase, testMysqlDatabase, waitUntil, type TestMysqlDatabase } from '@strandline/test-kit';
import { createConnection } from 'mysql2/promise';
import { deadLetters } from 'strandline';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { outboxDatabase, purgeAll } from '../shared/mysql-database.js';
import {
  failureOf,
  Follower,
  insert,
  insertMany,
  numbered,
  refusal,
  storeIn,
} from '../shared/mysql-follower.js';
import { recordAddress } from '../shared/recorded-address.js';

const servers = mysqlServersOfRun();

/**
 * Statements and log formats that differ between versions, on every version of the run. The conformance suites also run
 * on every version, and all other suites on the newest of each kind.
 */
describe.each(servers)('%s', (name) => {
  const kind = kindOf(name);
  let server: MysqlServer;
  beforeAll(async () => {
    server = await startMysqlServer(name, { exclusive: true });
  });
  afterAll(() => server[Symbol.asyncDispose]());

  // First, because the replica needs the server's whole log.
  test('on a promoted replica a pipeline resumes after the handled events', async () => {
    await using db = await outboxDatabase(name, server.url);
    await using replica = await startReplica(server);
    const first = await Follower.start(db.url);
    await insert(db.pool, 'handled');
    await first.untilEvents(1);
    await first.stop();
    await insert(db.pool, 'not handled');
    await replica.catchUp();
    await replica.promote();
    const url = Object.assign(new URL(replica.url), { pathname: `/${db.name}` }).href;
    const session = await createConnection({ uri: url, allowPublicKeyRetrieval: true });
    await insert(session, 'on the new one');
    await session.end();
    await recordAddress(deadLetters({ mysql: { url }, schema: `strandline_${db.name}` }), 'follower', url);
    const second = await Follower.start(url, { storage: first.storage });
    await second.untilEvents(2);
    await second.stop();
    expect(second.payloads).toEqual(['not handled', 'on the new one']);
  });

  test('a pipeline continues after a log rotation, a kill and a restart of the server', async () => {
    await using db = await outboxDatabase(name, server.url);
    // A SQL store on this server could not record the progress, and events would repeat.
    await using elsewhere = await testDatabase();
    await using follower = await Follower.start(db.url, storeIn(elsewhere));
    await insert(db.pool, 'a');
    await follower.untilEvents(1);
    await db.pool.query('FLUSH BINARY LOGS');
    await insert(db.pool, 'b');
    await server.kill();
    await server.start();
    await insert(db.pool, 'c');
    await follower.untilEvents(3);
    await server.restart();
    await insert(db.pool, 'd');
    await follower.untilEvents(4);
    await follower.stop();
    await insert(db.pool, 'e');
    await using next = await Follower.start(db.url, { storage: follower.storage, ...storeIn(elsewhere) });
    await next.untilEvents(1);
    expect([...follower.payloads, ...next.payloads]).toEqual(['a', 'b', 'c', 'd', 'e']);
  });

  test('an XA transaction is delivered at its commit, and a first start is refused while it is prepared', async () => {
    await using db = await outboxDatabase(name, server.url);
    await using follower = await Follower.start(db.url);
    const xid = `'${db.name}','branch',7`;
    const session = await createConnection({ uri: db.url, allowPublicKeyRetrieval: true });
    await session.query(`XA START ${xid}`);
    await insert(session, 'x1', 'x2');
    for (const verb of ['XA END', 'XA PREPARE']) await session.query(`${verb} ${xid}`);
    await session.end();
    await insert(db.pool, 'plain');
    await follower.untilEvents(1);
    expect(await refusal(db.url, { name: 'other' })).toMatchObject({ code: 'MYSQL_XA_PREPARED' });
    const notYet = 1397; // the server has not yet noticed that the preparing session is gone
    await waitUntil('it is committed', () =>
      db.pool.query(`XA COMMIT ${xid}`).then(
        () => true,
        (error: unknown) => {
          if ((error as { errno: number }).errno !== notYet) throw error;
          return false;
        },
      ),
    );
    await follower.untilEvents(3);
    expect(follower.payloads).toEqual(['plain', 'x1', 'x2']);
  });

  test('a compressed transaction is delivered whole, without the rows that it rolled back', async () => {
    await using db = await outboxDatabase(name, server.url);
    await using follower = await Follower.start(db.url);
    const session = await createConnection({ uri: db.url, allowPublicKeyRetrieval: true });
    const compress = {
      mysql: ['SET SESSION binlog_transaction_compression = ON'],
      mariadb: ['SET GLOBAL log_bin_compress = ON', 'SET GLOBAL log_bin_compress_min_len = 10'],
    };
    for (const statement of compress[kind]) await session.query(statement);
    await session.beginTransaction();
    await insertMany(session, 3_000);
    await session.query('SAVEPOINT here');
    await insert(session, 'taken back');
    await session.query('ROLLBACK TO SAVEPOINT here');
    await insert(session, 'last');
    await session.commit();
    await session.end();
    await follower.untilEvents(3_001);
    expect(follower.payloads).toEqual([...numbered(3_000, 'r'), 'last']);
  });

  test('an offset is refused after its log is purged or reset', async () => {
    await using db = await outboxDatabase(name, server.url);
    const first = await Follower.start(db.url);
    await insert(db.pool, 'first');
    await first.untilEvents(1);
    await first.stop();
    await insert(db.pool, 'lost');
    await purgeAll(db);
    const { storage } = first;
    expect(await failureOf(db.url, { storage })).toMatchObject({ code: 'MYSQL_PURGED' });
    await resetLog(db);
    expect(await failureOf(db.url, { storage })).toMatchObject({ code: 'MYSQL_POSITION_AHEAD' });
  });

  test('a start snapshot and the log have the same values, for keys and payloads of every kind', async () => {
    await using db = await testMysqlDatabase(name);
    await db.pool.query(`CREATE TABLE outbox (id bigint unsigned AUTO_INCREMENT PRIMARY KEY,
      decimals decimal(30,10), moment datetime(6), stamp timestamp(3), day date, year year, latin varchar(20)
      CHARACTER SET latin1, japanese varchar(20) CHARACTER SET sjis, choice enum('a,b','it''s'), bits bit(10),
      bytes varbinary(20), document json, text longtext)`);
    const values = [
      '12345678901234567890.0000000001',
      '2024-02-29 23:59:59.999999',
      '2024-02-29 12:00:00.123',
      '2024-02-29',
      '1999',
      'grün €',
      '表示',
      "it's",
      513,
      Buffer.from([0, 255]),
      '{"a": [1, null]}',
      '💶',
    ];
    const columns =
      'decimals, moment, stamp, day, year, latin, japanese, choice, bits, bytes, document, text';
    const write = (): Promise<unknown> =>
      db.pool.query(`INSERT INTO outbox (${columns}) VALUES (?)`, [values]);
    await write();
    const key = columns.split(', ');
    const outbox = { table: 'outbox', id: 'id', key, payload: 'document', columns: key };
    await using follower = await Follower.start(db.url, { start: 'snapshot', outbox });
    await follower.untilEvents(1);
    await write();
    await follower.untilEvents(2);
    const [fromTable, fromLog] = follower.events;
    expect(fromLog?.key).toBe(fromTable?.key);
    expect(fromLog?.columns).toEqual(fromTable?.columns);
    expect(fromLog?.columns).toMatchObject({
      japanese: '表示',
      choice: "it's",
      moment: values[1],
      text: '💶',
    });
    expect(follower.payloads[1]).toBe(follower.payloads[0]);
  });
});

async function resetLog({ pool }: TestMysqlDatabase): Promise<void> {
  const parseError = 1064;
  await pool.query('RESET BINARY LOGS AND GTIDS').catch((error: unknown) => {
    if ((error as { errno: number }).errno !== parseError) throw error;
    return pool.query('RESET MASTER'); // MariaDB, and MySQL before 8.2
  });
}
