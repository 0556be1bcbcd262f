import { MYSQL_INSTANCE } from '@strandline/sql';
import type { PoolConnection, RowDataPacket } from 'mysql2/promise';
import { errorField } from './database.js';

const SELECT_SERVER = `SELECT ${MYSQL_INSTANCE}`;

/** Identifies the server of each connection, with one query in the connection's lifetime. */
export class MysqlServers {
  readonly #known = new WeakMap<object, string | null>();

  /** Returns null if the server refuses the query, as a MySQL-compatible server may. */
  async of(tx: PoolConnection): Promise<string | null> {
    // The pool creates a new wrapper for each checkout, so the key is the connection inside it.
    let server = this.#known.get(tx.connection);
    if (server === undefined) this.#known.set(tx.connection, (server = await selectServer(tx)));
    return server;
  }
}

async function selectServer(tx: PoolConnection): Promise<string | null> {
  try {
    const [rows] = await tx.query<RowDataPacket[][]>({ sql: SELECT_SERVER, rowsAsArray: true });
    return rows.map(String)[0] ?? null;
  } catch (error) {
    if (String(errorField(error, 'sqlState')).startsWith('42')) return null;
    throw error;
  }
}
