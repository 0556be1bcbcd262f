import { mysql } from '@strandline/mysql';
import { postgres } from '@strandline/postgres';
import {
  asReader,
  mysqlOutboxSource,
  MysqlTestOutbox,
  outboxSource,
  PostgresTestOutbox,
  readerOf,
  rowsInTurn,
  rowsOf,
  type TestOutbox,
} from '@strandline/test-kit';
import type { RowDataPacket } from 'mysql2/promise';
import type { LogDriver, LogReaderDriver, SourceDriver } from 'strandline/adapter';

const reconnect = { initialDelay: 50, maxDelay: 200 };

export async function postgresDriver(): Promise<SourceDriver & LogReaderDriver> {
  const outbox = await PostgresTestOutbox.create();
  const { db, release } = outbox;
  await db.pool.query('CREATE TABLE elsewhere (n int)');
  return {
    ...writerOf(outbox),
    source: (options) => postgres({ ...outboxSource(db, asReader(db.url)), reconnect, ...options }),
    commitElsewhere: async () => {
      await db.pool.query('INSERT INTO elsewhere VALUES (1)');
    },
    // Slot creation waits for every transaction that runs at that moment.
    openingWaits: async () => {
      await db.waitFor(
        'slot creation waits',
        `SELECT EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database()
           AND query LIKE 'CREATE_REPLICATION_SLOT%' AND wait_event_type = 'Lock')`,
      );
    },
    retainedFrom: () => release.upTo(),
    serverResources: async () => {
      const { rows } = await db.pool.query<{ name: string }>(
        `SELECT 'slot ' || slot_name AS name FROM pg_replication_slots WHERE database = current_database()
         UNION ALL SELECT 'session ' || pid FROM pg_stat_activity
         WHERE datname = current_database() AND application_name LIKE 'strandline/%'`,
      );
      return rows.map(({ name }) => name);
    },
  };
}

export async function mysqlDriver(
  server: Parameters<typeof MysqlTestOutbox.create>[0],
): Promise<SourceDriver & LogReaderDriver> {
  const outbox = await MysqlTestOutbox.create(server);
  const { db } = outbox;
  await db.pool.query('CREATE TABLE elsewhere (n int)');
  return {
    ...writerOf(outbox),
    source: (options) => mysql({ ...mysqlOutboxSource(outbox.url), reconnect, ...options }),
    commitElsewhere: async () => {
      await db.pool.query('INSERT INTO elsewhere VALUES (1)');
    },
    // Dropping the test's database checks that the other sessions have ended.
    serverResources: async () => {
      const [rows] = await db.pool.query<RowDataPacket[]>(
        "SELECT id AS id FROM information_schema.processlist WHERE user = ? AND command LIKE 'Binlog Dump%'",
        [readerOf(db.name)],
      );
      return rows.map((row) => String(row['id']));
    },
  };
}

function writerOf(outbox: TestOutbox): Omit<LogDriver, 'source'> {
  return {
    insert: (...keys) => outbox.insert(rowsOf(...keys)),
    insertMany: (count, payloadBytes = 0) =>
      outbox.insertInOneTransaction(
        rowsInTurn(count, 10).map(({ key }) => ({ key, payload: 'x'.repeat(payloadBytes) })),
      ),
    async begin() {
      const session = await outbox.session();
      await session.begin();
      return {
        insert: (...keys) => session.insert(rowsOf(...keys)),
        commit: () => session.commit().then(() => session[Symbol.asyncDispose]()),
        rollback: () => session.rollback().then(() => session[Symbol.asyncDispose]()),
      };
    },
    // MySQL's lock has a connection of its own. mysql-ownership.test.ts cuts that one.
    cutConnections: () => outbox.sessionsOf('conformance').end('log', 'query'),
    [Symbol.asyncDispose]: () => outbox[Symbol.asyncDispose](),
  };
}
