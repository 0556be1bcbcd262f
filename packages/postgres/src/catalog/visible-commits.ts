import { randomUUID } from 'node:crypto';
import { untilVisible, type AwaitedTransaction, type Waiter } from '@strandline/source-kit';
import { endClient } from '@strandline/sql';
import type pg from 'pg';
import { textRows, withoutTimeout, withSession, type Connector } from '../connection/connection.js';
import { awaitedTransaction } from './awaited-transaction.js';
import { FLUSH_LOG } from './wal.js';

/** A transaction keeps the lock on its id until it is visible. A prepared one has no session, and so no database here. */
const RUNNING = `select l.transactionid from pg_locks l left join pg_stat_activity a using (pid)
  where l.locktype = 'transactionid' and l.mode = 'ExclusiveLock' and l.granted
    and coalesce(a.datname, current_database()) = current_database()`;

/** Most transactions end within this many polls, and then need no `Marker`. */
const POLLS_BEFORE_MARKER = 6;

interface VisibilityRequest extends Waiter {
  readonly connector: Connector;
}

/**
 * Resolves once a new snapshot sees every commit that the log has now. Call it outside a transaction.
 *
 * Only a privileged role can tell a commit that waits for a synchronous standby from a transaction that is still open. So this waits
 * until the present transactions have ended, or until a later commit of its own has been acknowledged.
 */
export async function untilCommitsVisible(request: VisibilityRequest, sql: pg.Client): Promise<void> {
  const running = await readRunning(sql, `${RUNNING} and current_setting('synchronous_standby_names') <> ''`);
  const marker = new Marker(request.connector);
  try {
    await untilEnded(request, sql, running, marker);
  } finally {
    await marker.close();
  }
}

/**
 * For a new slot, whose creation waits for open transactions anyway. One that began during that wait can have its commit before the
 * slot's first position, and still be invisible.
 */
export async function untilTransactionsEnded(waiter: Waiter, sql: pg.Client): Promise<void> {
  await untilEnded(waiter, sql, await readRunning(sql, RUNNING));
}

async function untilEnded(waiter: Waiter, sql: pg.Client, xids: string[], marker?: Marker): Promise<void> {
  if (xids.length === 0) return;
  let running = xids;
  const hasEnded = async (): Promise<boolean> => {
    const present = new Set(await readRunning(sql, RUNNING));
    running = running.filter((xid) => present.has(xid));
    return running.length === 0 || marker?.poll() === true;
  };
  await untilVisible(waiter, hasEnded, async (): Promise<AwaitedTransaction> => {
    const { name, steps } = await awaitedTransaction(sql, { xid: running[0] ?? '' });
    return { name, steps: `check that every synchronous standby is running. If they are, ${steps}` };
  });
}

async function readRunning(sql: pg.Client, text: string): Promise<string[]> {
  return (await textRows(sql, { text })).map(([xid]) => xid ?? '');
}

/**
 * A commit on a session of its own, at the strictest level. The standbys acknowledge commits in the order of the log, so they have then
 * acknowledged all earlier ones. If it fails, the caller waits for the transactions instead.
 */
class Marker {
  readonly #connector: Connector;
  readonly #text = `/* ${randomUUID()} */ ${FLUSH_LOG}, set_config('synchronous_commit', 'remote_apply', true)`;
  #session: Promise<pg.Client> | undefined;
  #polls = 0;
  /** The number of polls before the acknowledgement. */
  #acknowledgedAfter = Infinity;

  constructor(connector: Connector) {
    this.#connector = connector;
  }

  /** True from the second poll after the acknowledgement on, so that the sessions which it has woken have had time to finish. */
  poll(): boolean {
    this.#polls += 1;
    if (this.#polls === POLLS_BEFORE_MARKER) {
      this.#session = this.#connector.sql();
      this.#session
        .then((sql) => sql.query(withoutTimeout(this.#text)))
        .then(() => (this.#acknowledgedAfter = this.#polls))
        .catch(() => undefined);
    }
    return this.#polls > this.#acknowledgedAfter + 1;
  }

  /** Never rejects. */
  async close(): Promise<void> {
    const session = await this.#session?.catch(() => undefined);
    if (session === undefined) return;
    await endClient(session);
    if (this.#acknowledgedAfter < Infinity) return;
    // A backend that waits for a standby does not notice that its client has gone.
    const cancel = 'select pg_cancel_backend(pid) from pg_stat_activity where query = $1';
    await withSession(this.#connector, (sql) => sql.query(cancel, [this.#text])).catch(() => undefined);
  }
}
