import type { Socket } from 'node:net';
import { withDeadline } from '@strandline/core/timing';
import { POSTGRES_INSTANCE } from '@strandline/sql';
import type { Client, ClientBase, Pool, PoolClient } from 'pg';
import { ignore, SIDE_TIMEOUT, sideTimedOut } from '../common/database.js';

/** The members of pg's client and connection that its types leave out. pg-native has no connection. */
interface Internals {
  readonly connection?: Wire;
  readonly readyForQuery?: boolean;
  readonly processID?: number;
  readonly secretKey?: number;
}

interface Wire {
  readonly stream: Socket;
  on(event: 'connect' | 'error', listener: () => void): Wire;
  connect(portOrPath: number | string, host?: string): void;
  cancel(processID?: number, secretKey?: number): void;
}

export async function selectServer(client: ClientBase): Promise<string | null> {
  const { rows } = await client.query<{ server: string }>(`SELECT ${POSTGRES_INSTANCE} AS server`);
  return rows[0]?.server ?? null;
}

/** The server that a new connection reaches. */
export function serverAtAddress(pool: Pool, tx: PoolClient): Promise<string | null> {
  return askNewConnection(pool, tx, selectServer);
}

/** The connection is opened outside the pool, which may be full. Null if the pool is a wrapper that hides its settings. */
export async function askNewConnection<Answer>(
  pool: Pool,
  tx: PoolClient,
  ask: (side: Client) => Promise<Answer>,
): Promise<Answer | null> {
  if ((pool as Partial<Pool>).options === undefined) return null;
  const side = new (tx.constructor as typeof Client)(pool.options).on('error', ignore);
  try {
    const asked = side.connect().then(() => ask(side));
    return await withDeadline(SIDE_TIMEOUT, asked, sideTimedOut);
  } catch (error) {
    (side as object as Internals).connection?.stream.destroy();
    throw error;
  } finally {
    side.end().catch(ignore);
  }
}

/** Whether the client may be running a statement. */
export function isBusy(tx: PoolClient): boolean {
  return (tx as object as Internals).readyForQuery !== true;
}

/**
 * Cancels the client's running statement, if it has one. The server does not notice a closed socket until the statement
 * ends, and keeps the transaction's locks meanwhile. A cancel request needs no login, and only that client's server obeys it.
 */
export function cancelStatement(tx: PoolClient): void {
  const { connection, processID, secretKey } = tx as object as Internals;
  if (connection === undefined || !isBusy(tx)) return;
  const { host, port } = tx as PoolClient & Pick<Client, 'host' | 'port'>;
  const { remoteAddress, remotePort } = connection.stream;
  if (remotePort === undefined && !host.startsWith('/')) return;
  const side = new (connection.constructor as new () => Wire)();
  side.on('error', ignore).on('connect', () => {
    side.cancel(processID, secretKey);
  });
  side.stream.setTimeout(SIDE_TIMEOUT, () => side.stream.destroy()).resume();
  side.connect(remotePort ?? `${host}/.s.PGSQL.${String(port)}`, remoteAddress);
}
