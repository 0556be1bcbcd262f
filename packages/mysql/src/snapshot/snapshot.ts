import { setTimeout as sleep } from 'node:timers/promises';
import type { Logger } from '@strandline/core';
import { listTables, openTransaction, StartOverError } from '@strandline/source-kit';
import { backquoteName, mysqlErrorKind, quoteTable, type MysqlClient } from '@strandline/sql';
import { mariadbPosition, readLogEnd, snapshotPosition } from '../catalog/binlog.js';
import type { ServerFacts } from '../catalog/server.js';
import type { TableFacts } from '../catalog/table.js';
import { readVisibleEnd } from '../catalog/visible-end.js';
import { MysqlSourceError } from '../config/errors.js';
import { locksTables } from '../config/requirements.js';
import { leaseSnapshot } from '../connection/lease.js';
import type { LogPoint } from '../position/position.js';

/** Seconds that each attempt waits for the lock, while writers queue behind it. The last value repeats. */
const LOCK_WAITS = [1, 1, 2, 4, 8];
/** Milliseconds between attempts, during which writers proceed. */
const LOCK_PAUSE = 2_000;

/**
 * Seconds after which the server closes the idle connection that holds the lock, so that a dead client cannot block
 * writers. It exceeds LOCK_PAUSE and the time spent under the lock.
 */
const LOCK_LEASE = 5;

export interface SnapshotSessions {
  /** The connection that opens the snapshot. */
  readonly sql: MysqlClient;
  /** The connection that reads the binlog position, and holds the table lock on MySQL. */
  readonly locker: MysqlClient;
}

/**
 * Opens a consistent snapshot, and returns the matching point in the binlog.
 *
 * MariaDB provides both atomically, without a lock. On MySQL, the outbox tables are locked against writes between the
 * two steps. The lock waits for open transactions that have written to them, and blocks other writers while it waits,
 * so each attempt times out quickly and is retried after a pause.
 */
export async function openSnapshot(
  { sql, locker }: SnapshotSessions,
  facts: ServerFacts,
  tables: readonly TableFacts[],
  log: Logger,
  signal: AbortSignal,
): Promise<LogPoint> {
  await leaseSnapshot(sql);
  if (!locksTables('snapshot', facts.flavour)) {
    const visible = await readVisibleEnd(locker, facts, { log, signal });
    await sql.run('start transaction with consistent snapshot, read only');
    const at = await snapshotPosition(sql);
    // A snapshot's position in a new file can lie past a commit that the snapshot does not see.
    if (at.file !== visible.at.file) throw new StartOverError('the binlog has a new file');
    return { at, executed: await mariadbPosition(locker, at) };
  }
  if (tables.length > 0) await lockTables(locker, tables, log, signal);
  try {
    await sql.run('start transaction with consistent snapshot, read only');
    return await readLogEnd(locker, facts);
  } finally {
    await locker.run('unlock tables');
  }
}

async function lockTables(
  locker: MysqlClient,
  tables: readonly TableFacts[],
  log: Logger,
  signal: AbortSignal,
): Promise<void> {
  for (let attempt = 0; ; attempt += 1) {
    signal.throwIfAborted();
    const seconds = LOCK_WAITS[Math.min(attempt, LOCK_WAITS.length - 1)] ?? 1;
    await locker.run(
      `set session lock_wait_timeout = ${String(seconds)}, session wait_timeout = ${String(LOCK_LEASE)}`,
    );
    try {
      const lock = `lock tables ${tables.map((table) => `${quoteTable(table)} read`).join(', ')}`;
      await locker.run(lock, seconds * 1_000 + locker.queryTimeout);
      return;
    } catch (error) {
      const kind = mysqlErrorKind(error);
      if (kind === 'privilege') throw lockDenied(tables, error);
      if (kind !== 'locked') throw error;
    }
    log.warn(
      { table: labelsOf(tables), attempt: attempt + 1, ...openTransaction('information_schema.innodb_trx') },
      'the start snapshot is waiting for an open transaction that has written to the outbox',
    );
    await sleep(LOCK_PAUSE, undefined, { signal });
  }
}

function labelsOf(tables: readonly TableFacts[]): string {
  return listTables(tables.map(({ label }) => label));
}

function lockDenied(tables: readonly TableFacts[], cause: unknown): Error {
  const schemas = [...new Set(tables.map(({ schema }) => schema))];
  return new MysqlSourceError(
    'MYSQL_PRIVILEGE',
    `The user may not lock ${labelsOf(tables)} (${cause instanceof Error ? cause.message : String(cause)}). ` +
      "start: 'snapshot' needs a brief table lock.",
    `Run: ${schemas.map((schema) => `grant lock tables on ${backquoteName(schema)}.* to <user>;`).join(' ')}`,
    { cause },
  );
}
