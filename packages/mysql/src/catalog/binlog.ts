import type { MysqlClient } from '@strandline/sql';
import { MysqlSourceError } from '../config/errors.js';
import { queryRows } from '../connection/connection.js';
import { parseExecuted, withGtid } from '../position/gtids.js';
import type { FilePosition, LogPoint } from '../position/position.js';
import { LogFiles } from './log-files.js';
import { listOf } from './replication-filters.js';
import { isAtLeast, type ServerFacts, type ServerVersion, type Settings } from './server.js';
import { transactionStarts } from './transaction-starts.js';

/** The databases that binlog-do-db and binlog-ignore-db name. */
export interface BinlogFilters {
  readonly only: readonly string[];
  readonly without: readonly string[];
}

interface BinlogStatus extends BinlogFilters {
  readonly at: FilePosition;
  /** MySQL's gtid_executed. */
  readonly executed: string;
}

/** MySQL 8.2 introduced the new statement, and 8.4 removed the old one. MariaDB keeps the old one. */
export function statusStatement({ flavour, version }: ServerVersion): string {
  return flavour === 'mysql' && isAtLeast(version, 8, 2) ? 'show binary log status' : 'show master status';
}

/** Null if the binlog is off. */
export async function readBinlogStatus(
  sql: MysqlClient,
  server: ServerVersion,
): Promise<BinlogStatus | null> {
  const [row] = await queryRows(sql, statusStatement(server));
  if (row === undefined) return null;
  return {
    at: { file: row['File'] ?? '', offset: Number(row['Position']) },
    executed: (row['Executed_Gtid_Set'] ?? '').replaceAll(/\s/g, ''),
    only: listOf(row['Binlog_Do_DB']),
    without: listOf(row['Binlog_Ignore_DB']),
  };
}

/** The server disregards binlog-ignore-db if binlog-do-db is set. */
export function logsDatabase({ only, without }: BinlogFilters, schema: string): boolean {
  return only.length > 0 ? only.includes(schema) : !without.includes(schema);
}

/** The variables that `purgeAge` needs. */
export const PURGE_VARIABLES = [
  'binlog_expire_logs_seconds',
  'expire_logs_days',
  'binlog_expire_logs_auto_purge',
];

/** Seconds after which the server purges a binlog file; null if it never does, or a managed service decides that. */
export function purgeAge(variables: Settings): number | null {
  if (variables.get('binlog_expire_logs_auto_purge') === 'OFF') return null;
  // On MariaDB expire_logs_days is another view of the same setting. On MySQL 8.0 the seconds take precedence.
  const seconds = Number(variables.get('binlog_expire_logs_seconds') ?? 0);
  return seconds || Number(variables.get('expire_logs_days') ?? 0) * 86_400 || null;
}

/** Reads the variable with SELECT, because SHOW VARIABLES truncates long values. */
export async function readGtidVariable(sql: MysqlClient, name: `gtid_${string}`): Promise<string> {
  const [row] = await queryRows(sql, `select @@global.${name} as value`);
  return (row?.['value'] ?? '').replaceAll(/\s/g, '');
}

/** The table may not show all of it yet: see `readVisibleEnd`. */
export async function readLogEnd(sql: MysqlClient, facts: ServerFacts): Promise<LogPoint> {
  const first = await readReportedEnd(sql, facts);
  if (facts.flavour === 'mysql') return first;
  // MariaDB reports offset and GTIDs separately. Reading the few transactions in between avoids a scan of the file.
  let executed = await readLogged(sql, facts);
  const { at } = await readReportedEnd(sql, facts);
  if (at.file !== first.at.file) return { at, executed: await mariadbPosition(sql, at) };
  if (at.offset === first.at.offset) return { at, executed };
  for await (const { offset, gtid } of transactionStarts(sql, first.at)) {
    if (offset >= at.offset) break;
    executed = withGtid(executed, gtid);
  }
  return { at, executed };
}

/** The end of the log in one query. On MariaDB it lacks the GTIDs. */
export async function readReportedEnd(sql: MysqlClient, facts: ServerFacts): Promise<LogPoint> {
  const status = await readBinlogStatus(sql, facts);
  if (status !== null) return { at: status.at, executed: facts.gtids ? status.executed : '' };
  throw binlogOff(false);
}

export function binlogOff(transient: boolean): Error {
  return new MysqlSourceError(
    'MYSQL_BINLOG_OFF',
    'The server reports no binlog position.',
    'Connect to the primary, or restart the server with log_bin.',
    { transient },
  );
}

/** The start of the oldest binlog file that has not been purged. */
export async function readLogStart(sql: MysqlClient, facts: ServerFacts): Promise<LogPoint> {
  const [file = ''] = (await LogFiles.read(sql, facts.server)).names;
  const at = { file, offset: 4 };
  if (!facts.gtids) return { at, executed: '' };
  if (facts.flavour === 'mariadb') return { at, executed: await mariadbPosition(sql, at) };
  return { at, executed: await readGtidVariable(sql, 'gtid_purged') };
}

/** Every GTID in the log, including those that the engine has not committed yet. */
export async function readLogged(sql: MysqlClient, facts: ServerFacts): Promise<string> {
  if (facts.flavour === 'mariadb') return readGtidVariable(sql, 'gtid_binlog_pos');
  const owned = withoutOwners(await readGtidVariable(sql, 'gtid_owned'));
  return union(await readGtidVariable(sql, 'gtid_executed'), owned);
}

/** In `uuid:23#7:24#9`, each GTID is followed by the session that owns it. */
export function withoutOwners(owned: string): string {
  return owned.replaceAll(/#\d+|\s/g, '');
}

/** The GTIDs that were executed before a binlog file; empty without GTIDs. */
export async function readExecutedBefore(
  sql: MysqlClient,
  facts: ServerFacts,
  file: string,
): Promise<string> {
  if (!facts.gtids) return '';
  if (facts.flavour === 'mariadb') return mariadbPosition(sql, { file, offset: 4 });
  // The second event of each file lists them, except for those that this server never logged.
  const events = await queryRows(sql, 'show binlog events in ? limit 2', [file]);
  const previous = events.find((event) => event['Event_type'] === 'Previous_gtids')?.['Info'] ?? '';
  return union(previous, (await readLogStart(sql, facts)).executed);
}

function union(...sets: readonly string[]): string {
  return parseExecuted('mysql', sets.filter((set) => set !== '').join(',')).text;
}

/** The binlog position of the consistent snapshot that a MariaDB session has open, and otherwise that of the last visible commit. */
export async function snapshotPosition(sql: MysqlClient): Promise<FilePosition> {
  const rows = await queryRows(sql, "show status like 'binlog_snapshot_%'");
  const value = (name: string): string =>
    rows.find((row) => String(row['Variable_name']).toLowerCase() === name)?.['Value'] ?? '';
  return { file: value('binlog_snapshot_file'), offset: Number(value('binlog_snapshot_position')) };
}

/** MariaDB's GTID position at an offset. Before 11.4 the server reads the file up to there. */
export async function mariadbPosition(sql: MysqlClient, { file, offset }: FilePosition): Promise<string> {
  const [row] = await queryRows(sql, 'select binlog_gtid_pos(?, ?) as position', [file, offset]);
  return row?.['position'] ?? '';
}
