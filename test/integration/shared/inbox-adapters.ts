import type mysql from 'mysql2/promise';
import pg from 'pg';
import { inbox, type InboxAdapter } from 'strandline';
import type { Handle, InboxDatabase, TestEffect } from './inbox-database.js';

export type Run = (sql: string) => Promise<unknown>;

/** The transaction of a library that keeps writes for its commit. */
export interface UnitOfWork {
  readonly run: Run;
  /** They run after the effect, and before the COMMIT. */
  readonly pending: (() => unknown)[];
  /** Rolls back under the effect, as a timeout of the library does. Resolves when the connection has been released. */
  readonly expire: () => Promise<unknown>;
  /** The library's own transaction, unless the adapter hides it. */
  readonly inner: unknown;
}

export const EXPIRED = new Error('The transaction has expired.');

/**
 * How an adapter's `tx` has its connection: as a property, in a closure, or in a closure that passes each statement on later, so that
 * the inbox cannot find it.
 */
export type Reach = 'shown' | 'enclosed' | 'hidden';

export function unitOfWork<Tx>(library: InboxAdapter<Tx>, reach: Reach = 'shown'): InboxAdapter<UnitOfWork> {
  return {
    runSql: ({ run }, sql) => run(sql),
    transaction(work) {
      const ended: PromiseLike<unknown> = library.transaction(async (tx) => {
        const pending: UnitOfWork['pending'] = [];
        await new Promise((resolve, reject) => {
          const expire = (): Promise<unknown> => {
            reject(EXPIRED);
            return Promise.allSettled([ended]);
          };
          const run: Run = async (sql) =>
            library.runSql(tx, reach === 'hidden' ? await Promise.resolve(sql) : sql);
          work({ run, pending, expire, inner: reach === 'shown' ? tx : null }).then(resolve, reject);
        });
        for (const write of pending) await write();
      });
      return ended;
    },
  };
}

export function mysql2Adapter(pool: mysql.Pool): InboxAdapter<mysql.PoolConnection> {
  return {
    runSql: (connection, sql) => connection.query(sql),
    async transaction(work) {
      const connection = await pool.getConnection();
      try {
        await connection.beginTransaction();
        await work(connection);
        await connection.commit();
      } catch (error) {
        await connection.rollback().catch(() => undefined);
        throw error;
      } finally {
        connection.release();
      }
    },
  };
}

export const DEFAULT_SESSION = 'autocommit 1, NO_CHAIN';

/** The settings of a MySQL pool's only connection. Rejects if that is read-only or in a transaction. */
export async function sessionOf(run: Run): Promise<string | undefined> {
  await run(`DELETE FROM counters WHERE k = 'none'`);
  await run('SET TRANSACTION READ WRITE');
  const rows = await run("SELECT CONCAT('autocommit ', @@autocommit + 0, ', ', @@completion_type) AS found");
  return /autocommit \d, \w+/.exec(JSON.stringify(rows))?.[0];
}

function pgAdapter(pool: pg.Pool): InboxAdapter<pg.PoolClient> {
  return {
    runSql: (client, sql) => client.query(sql),
    async transaction(work) {
      const client = await pool.connect();
      try {
        await client.query('BEGIN');
        await work(client);
        await client.query('COMMIT');
      } catch (error) {
        await client.query('ROLLBACK');
        throw error;
      } finally {
        client.release();
      }
    },
  };
}

/** An inbox that sends the statements of an ORM's, with its table where a pool's would be. */
export function adapterInbox(db: InboxDatabase, effect: TestEffect): Handle {
  const { pool } = db.open(5);
  const table = `${db.isPostgres ? 'public' : new URL(db.url).pathname.slice(1)}.strandline_inbox`;
  return pool instanceof pg.Pool
    ? inbox(pgAdapter(pool), (tx, event, ctx) => effect(db.wrap(tx), event, ctx), { table })
    : inbox(mysql2Adapter(pool), (tx, event, ctx) => effect(db.wrap(tx), event, ctx), { table });
}
