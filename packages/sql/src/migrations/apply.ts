import { planMigrations } from './plan.js';
import type { MigrationSession, VersionedSchema } from './schema.js';

/** MySQL's named locks are server-wide, so the name includes the database. */
const MYSQL_LOCK = "concat(?, ' ', crc32(coalesce(?, database(), '')))";

/**
 * Brings a store up to date. Concurrent callers run one at a time, and each plans only once it holds the lock.
 *
 * Call it first in a READ COMMITTED transaction of its own, and commit afterwards: a table lock from an earlier
 * statement would deadlock with another caller's DDL.
 */
export async function applyMigrations(session: MigrationSession, schema: VersionedSchema): Promise<void> {
  if (schema.dialect === 'postgres') {
    // Transaction-scoped, so it also works through a transaction pooler.
    await session.run('select pg_advisory_xact_lock(hashtext(?))', [schema.lock]);
    return runPending(session, schema);
  }
  const name = [schema.lock, schema.namespace];
  const { rows } = await session.run(
    `select get_lock(${MYSQL_LOCK}, @@innodb_lock_wait_timeout) as locked`,
    name,
  );
  if (Number(rows[0]?.['locked']) !== 1) throw schema.busyError();
  try {
    await runPending(session, schema);
    // The next holder of the lock must see the result.
    await session.run('commit');
  } finally {
    // This fails if the connection is lost, which releases the lock as well. A session whose statement was only interrupted stays
    // open, and gets a second try.
    const release = (): Promise<unknown> => session.run(`select release_lock(${MYSQL_LOCK})`, name);
    await release()
      .catch(release)
      .catch(() => undefined);
  }
}

async function runPending(session: MigrationSession, schema: VersionedSchema): Promise<void> {
  const { pending } = await planMigrations(session, schema);
  for (const { statements } of pending) for (const statement of statements) await session.run(statement);
}
