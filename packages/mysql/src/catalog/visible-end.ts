import { untilVisible, type AwaitedTransaction, type Waiter } from '@strandline/source-kit';
import type { MysqlClient } from '@strandline/sql';
import { queryRows } from '../connection/connection.js';
import { compareFiles, type FilePosition, type LogPoint } from '../position/position.js';
import { readGtidVariable, readLogEnd, readReportedEnd, snapshotPosition } from './binlog.js';
import type { ServerFacts } from './server.js';
import { transactionStarts } from './transaction-starts.js';
import { readVariables } from './variables.js';

const UNACKNOWLEDGED: AwaitedTransaction = {
  name: 'a commit that is in the binlog but not yet visible',
  steps:
    "check that a semi-synchronous replica is running and can reach this server: show status like 'Rpl_semi_sync%';",
};

/**
 * The end of the log, once a new query sees every transaction before it. Whatever begins to read the log at its end, or scans the
 * table for the rows before a position, goes through here.
 *
 * With GTIDs, MySQL needs no wait: its position is `gtid_executed`, which gets a transaction only when that is visible.
 */
export async function readVisibleEnd(
  sql: MysqlClient,
  facts: ServerFacts,
  waiter: Waiter,
): Promise<LogPoint> {
  const end = await readLogEnd(sql, facts);
  if (facts.flavour === 'mysql' && end.executed !== '') return end;
  await untilVisible(
    waiter,
    () => (facts.flavour === 'mariadb' ? mariadbShows(sql, end.at) : mysqlShows(sql, facts, end.at)),
    () => Promise.resolve(UNACKNOWLEDGED),
  );
  return end;
}

/**
 * MariaDB reports the position of the last visible commit. But a new file moves that position to its own beginning, also past a commit
 * that still waits for a replica. While any does, only a later commit proves that `end` is visible.
 */
async function mariadbShows(sql: MysqlClient, end: FilePosition): Promise<boolean> {
  const visible = await snapshotPosition(sql);
  if (compareFiles(visible, end) < 0) return false;
  if ((await readCounter(sql, 'Rpl_semi_sync_master_wait_sessions')) === 0) return true;
  const point = 'rpl_semi_sync_master_wait_point';
  if ((await readVariables(sql, [point])).get(point) === 'AFTER_COMMIT') return true;
  return hasTransactions(sql, visible.file === end.file ? end : { ...visible, offset: 4 }, visible, 1);
}

/**
 * MySQL reports only how many transactions it is committing, and on a busy server that is never 0. It commits them in the order of the
 * log, so if there are three, all but the last three of the log are visible. It begins a new file only when all are.
 */
async function mysqlShows(sql: MysqlClient, facts: ServerFacts, end: FilePosition): Promise<boolean> {
  const { at } = await readReportedEnd(sql, facts);
  // While gtid_mode is being changed, some have a GTID.
  const committing =
    (await readCounter(sql, 'Ongoing_anonymous_transaction_count')) +
    ((await readGtidVariable(sql, 'gtid_owned')).match(/#/g)?.length ?? 0);
  return committing === 0 || at.file !== end.file || hasTransactions(sql, end, at, committing);
}

/** Whether at least `count` transactions begin between two positions of one file. */
async function hasTransactions(
  sql: MysqlClient,
  from: FilePosition,
  to: FilePosition,
  count: number,
): Promise<boolean> {
  let found = 0;
  for await (const { offset } of transactionStarts(sql, from)) {
    if (offset >= to.offset) break;
    found += 1;
    if (found === count) return true;
  }
  return false;
}

async function readCounter(sql: MysqlClient, name: string): Promise<number> {
  const [row] = await queryRows(sql, 'show global status like ?', [name]);
  return Number(row?.['Value'] ?? 0);
}
