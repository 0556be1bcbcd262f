import { withConnection, type MysqlServerName } from '@strandline/servers';
import {
  readerOf,
  testMysqlDatabase,
  waitUntil,
  type MysqlServerKind,
  type TestMysqlDatabase,
} from '@strandline/test-kit';
import type { Connection, PoolConnection, RowDataPacket } from 'mysql2/promise';

type Sql = Pick<Connection, 'query'>;

export const WITHOUT_GTIDS = { 'gtid-mode': 'OFF', 'enforce-gtid-consistency': 'OFF' };

/** A server for each kind of position: its title, kind and settings. */
export const POSITION_KINDS: readonly (readonly [string, MysqlServerKind, Record<string, string>])[] = [
  ['mysql', 'mysql', {}],
  ['mysql without GTIDs', 'mysql', WITHOUT_GTIDS],
  ['mariadb', 'mariadb', {}],
];

export const outboxTable =
  'CREATE TABLE outbox (id bigint AUTO_INCREMENT PRIMARY KEY, `key` varchar(255) NOT NULL, payload longtext)';

export async function outboxDatabase(
  server: MysqlServerName,
  serverUrl?: string,
): Promise<TestMysqlDatabase> {
  const db = await testMysqlDatabase(server, serverUrl);
  await db.pool.query(outboxTable);
  return db;
}

/** The connection is closed afterwards, so that its settings do not return to the pool. */
export async function inSession(
  db: TestMysqlDatabase,
  work: (session: PoolConnection) => Promise<unknown>,
): Promise<void> {
  const session = await db.pool.getConnection();
  try {
    await work(session);
  } finally {
    session.destroy();
  }
}

/** Waits for the next second of the server's clock, and returns it as ISO 8601. */
export function nextSecond({ url }: { readonly url: string }): Promise<string> {
  return withConnection(url, async (sql) => {
    const now = async (): Promise<number> => {
      const [rows] = await sql.query<RowDataPacket[]>('SELECT unix_timestamp() AS now');
      return Number(rows[0]?.['now']);
    };
    const before = await now();
    const next = await waitUntil('another second has begun', async () => {
      const seconds = await now();
      return seconds > before && seconds;
    });
    return new Date(Number(next) * 1_000).toISOString();
  });
}

/** The connections on which this database's pipelines read the binlog. */
export async function dumps(db: TestMysqlDatabase): Promise<number[]> {
  const [rows] = await db.pool.query<RowDataPacket[]>(
    "SELECT id AS id FROM information_schema.processlist WHERE user = ? AND command LIKE 'Binlog Dump%'",
    [readerOf(db.name)],
  );
  return rows.map((row) => Number(row['id']));
}

/** Returns how many there were. */
export async function killDumps(db: TestMysqlDatabase): Promise<number> {
  const noSuchThread = 1094;
  const ids = await dumps(db);
  for (const id of ids) {
    await db.pool.query(`KILL ${String(id)}`).catch((error: unknown) => {
      if ((error as { errno?: number }).errno !== noSuchThread) throw error;
    });
  }
  return ids.length;
}

export async function binlogFiles(sql: Sql): Promise<{ names: string[]; bytes: number }> {
  const [rows] = await sql.query<RowDataPacket[]>('SHOW BINARY LOGS');
  return {
    names: rows.map((row) => String(row['Log_name'])),
    bytes: rows.reduce((sum, row) => sum + Number(row['File_size']), 0),
  };
}

/** Purges the binlog files before this one. */
export async function purgeTo(sql: Sql, file: string): Promise<void> {
  // A file that a reader has only just left is still in use, and stays.
  await waitUntil('the old binlog files are gone', async () => {
    await sql.query('PURGE BINARY LOGS TO ?', [file]);
    return (await binlogFiles(sql)).names[0] === file;
  });
}

/** Leaves one new binlog file. */
export function purgeAll({ url }: { readonly url: string }): Promise<void> {
  return withConnection(url, async (sql) => {
    await sql.query('FLUSH LOCAL BINARY LOGS');
    await purgeTo(sql, (await binlogFiles(sql)).names.at(-1) ?? '');
  });
}

/** Another user, with only its SQL store and these privileges. `SELECT` is granted on the outbox. */
export async function userWith(
  db: TestMysqlDatabase,
  privileges: readonly string[],
): Promise<AsyncDisposable & { readonly url: string; readonly account: string }> {
  const login = { username: `${db.name}_x`, password: 'reader-secret' };
  const account = `'${login.username}'@'%'`;
  await db.pool.query(`CREATE USER ${account} IDENTIFIED BY '${login.password}'`);
  await db.pool.query(
    `GRANT CREATE, SELECT, INSERT, UPDATE, DELETE ON strandline_${db.name}.* TO ${account}`,
  );
  for (const privilege of privileges) {
    const on = privilege === 'SELECT' ? `\`${db.name}\`.outbox` : '*.*';
    await db.pool.query(`GRANT ${privilege} ON ${on} TO ${account}`);
  }
  // A user without any privilege in a database may not enter it.
  if (!privileges.includes('SELECT')) await db.pool.query(`GRANT EVENT ON \`${db.name}\`.* TO ${account}`);
  return {
    account,
    url: Object.assign(new URL(db.url), login).href,
    async [Symbol.asyncDispose]() {
      await db.pool.query(`DROP USER ${account}`);
    },
  };
}
