import mysql from 'mysql2/promise';
import pg from 'pg';

export type Row = Record<string, unknown>;

export interface SqlSession extends AsyncDisposable {
  query(statement: string): Promise<Row[]>;
}

export const isPostgres = (url: string): boolean => url.startsWith('postgres');

/** A connection to Postgres, MySQL or MariaDB. If it breaks, its queries fail. */
export async function openSession(url: string): Promise<SqlSession> {
  if (isPostgres(url)) {
    const client = new pg.Client(url).on('error', () => undefined);
    await client.connect();
    return {
      query: async (statement) => (await client.query<Row>(statement)).rows,
      [Symbol.asyncDispose]: () => client.end(),
    };
  }
  const connection = await mysql.createConnection({ uri: url, allowPublicKeyRetrieval: true });
  connection.on('error', () => undefined);
  return {
    query: async (statement) => (await connection.query<mysql.RowDataPacket[]>(statement))[0],
    [Symbol.asyncDispose]: () => connection.end().catch(() => undefined),
  };
}

/** Runs each statement in its own transaction, and returns the rows of the last. */
export async function runSql(url: string, ...statements: string[]): Promise<Row[]> {
  await using session = await openSession(url);
  let rows: Row[] = [];
  for (const statement of statements) rows = await session.query(statement);
  return rows;
}
