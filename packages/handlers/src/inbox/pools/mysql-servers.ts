import type { Socket } from 'node:net';
import { withDeadline } from '@strandline/core/timing';
import { MYSQL_INSTANCE } from '@strandline/sql';
import type { Connection } from 'mysql2';
import type { PoolConnection } from 'mysql2/promise';
import { ignore, SIDE_TIMEOUT, sideTimedOut } from '../common/database.js';
import { errorField } from '../common/driver-errors.js';
import { sqlOn } from '../statements/mysql-send.js';

const SELECT_SERVER = `SELECT ${MYSQL_INSTANCE}`;

type Queryable = Pick<PoolConnection, 'query'>;
type PooledClass = new (pool: null, options: { config: unknown }) => Connection;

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

/** The server that a new connection with the settings of this one reaches. */
export function serverAtAddress(connection: Connection): Promise<string | null> {
  return beside(connection, selectServer);
}

/** Ends a connection's statement and transaction on its server. Its id may be somebody else's on another, or behind a proxy. */
export function kill(connection: Connection, server: string): Promise<void> {
  return beside(connection, async (side, own) => {
    const [row] = await sqlOn(side)('SELECT CONNECTION_ID()');
    if (Number(row?.[0]) === own.threadId && (await selectServer(side)) === server)
      await side.query(`KILL CONNECTION ${String(connection.threadId)}`);
  });
}

/** Fails the pending statements too. After `destroy` alone, mysql2 leaves them waiting for the server, possibly for ever. */
export function breakOff(connection: Connection): void {
  connection.on('error', ignore).destroy();
  (connection as { stream?: Socket }).stream?.destroy(new Error('The inbox has closed this connection.'));
}

/** Opens a connection outside the pool, which may be full. It uses the application's own copy of the driver. */
async function beside<T>(
  connection: Connection,
  work: (side: Queryable, own: Connection) => Promise<T>,
): Promise<T> {
  // The driver changes the settings of a connection, so each has its own.
  const config: unknown = Object.assign(Object.create(connection.config), connection.config);
  const side = new (connection.constructor as PooledClass)(null, { config }).on('error', ignore);
  try {
    return await withDeadline(SIDE_TIMEOUT, work(side.promise(), side), sideTimedOut);
  } finally {
    breakOff(side);
  }
}

async function selectServer(tx: Queryable): Promise<string | null> {
  try {
    return (await sqlOn(tx)(SELECT_SERVER))[0]?.[0] ?? null;
  } catch (error) {
    if (String(errorField(error, 'sqlState')).startsWith('42')) return null;
    throw error;
  }
}
