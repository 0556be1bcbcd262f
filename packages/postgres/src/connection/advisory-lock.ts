import { setTimeout as sleep } from 'node:timers/promises';
import { endClient, postgresLiteral } from '@strandline/sql';
import type pg from 'pg';
import { socketOf, type Connector } from './connection.js';
import { isPooled } from './session-settings.js';

/** Milliseconds between attempts to take a lock. */
const POLL_INTERVAL = 200;

/**
 * The session that holds the advisory locks of `sql`, and ends with it. That is `sql` itself, unless it is pooled: the lock would
 * then stay in the pool, where the next process to ask would find that it holds it already. A pooler cannot share a replication
 * session, so one of those is used instead.
 */
export async function lockSessionOf(connector: Connector, sql: pg.Client): Promise<pg.Client> {
  if (!isPooled(sql)) return sql;
  const holder = await connector.replication();
  const end = (): void => void endClient(holder);
  if (socketOf(sql).destroyed) end();
  sql.once('end', end);
  return holder;
}

/** The lock lasts until `pg_advisory_unlock_all`, or the end of the session. */
export async function tryLock(holder: pg.Client, purpose: string, name: string): Promise<boolean> {
  // No parameters, since a replication session takes only simple queries.
  const keys = [purpose, name].map((text) => `hashtext(${postgresLiteral(text)})`).join(', ');
  const { rows } = await holder.query<{ locked: boolean }>(`select pg_try_advisory_lock(${keys}) as locked`);
  return rows[0]?.locked === true;
}

export async function waitForLock(
  holder: pg.Client,
  purpose: string,
  name: string,
  signal: AbortSignal,
): Promise<void> {
  signal.throwIfAborted();
  while (!(await tryLock(holder, purpose, name))) await sleep(POLL_INTERVAL, undefined, { signal });
}
