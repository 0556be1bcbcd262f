import { advise, givingUp, warning, type Logger } from '@strandline/core';
import type { MysqlClient } from '@strandline/sql';
import { mariadbPosition, readLogStart } from '../catalog/binlog.js';
import { tableType } from '../catalog/definitions.js';
import { LogFiles } from '../catalog/log-files.js';
import { readFacts, refuseUnsupported, type ServerFacts } from '../catalog/server.js';
import type { SourceTables } from '../catalog/source-tables.js';
import type { TableFacts } from '../catalog/table.js';
import { MysqlSourceError } from '../config/errors.js';
import { setOffset } from '../config/remedies.js';
import { parseExecuted } from '../position/gtids.js';
import {
  compareFiles,
  formatPosition,
  pointAfter,
  type LogPoint,
  type LogPosition,
} from '../position/position.js';
import { isoTime } from '../protocol/file-creation.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { purged } from '../protocol/log-errors.js';
import { checkDomains, checkGtidSet, withoutDeletedDomains } from './gtid-history.js';
import { inCurrentMode } from './gtid-mode.js';
import { foreign } from './identity.js';
import { checkCoverage, type Coverage } from './log-coverage.js';
import { positionAhead } from './stream-errors.js';
import { unloggedDomains, unreadFiles } from './untraced.js';

interface ContinuityRequest extends SourceTables {
  readonly sql: MysqlClient;
  /** Logs the tables of `outboxes` that have been created or dropped. */
  readonly log?: Logger;
  /** Everything up to here has been read. */
  readonly position: LogPosition;
  /** When a binlog file was created, in Unix seconds. Each call opens a dump. */
  readonly creationTimeOf?: (file: string) => Promise<number | null>;
  /** Set while a dump is open: the position at the previous check, which errors then name. */
  readonly verified?: LogPosition;
}

/** The result of a successful check. */
export interface Continuity extends Coverage {
  readonly lacksTable: boolean;
  /** The server as it is now. */
  readonly facts: ServerFacts;
  /** Where a dump must start to continue from the position. */
  readonly start: LogPoint;
}

interface Check extends Pick<ContinuityRequest, 'sql' | 'position' | 'creationTimeOf'> {
  readonly facts: ServerFacts;
  readonly files: LogFiles;
  readonly watermark: string;
}

/**
 * The continuity check: throws unless this server's binlog holds every outbox insert after the position. It runs before
 * every dump (start, takeover, reconnect, readers), periodically during one, before pruning, and in `doctor`.
 */
export async function checkContinuity(request: ContinuityRequest): Promise<Continuity> {
  const { sql, table, outboxes, position, verified } = request;
  const watermark = formatPosition(verified ?? position);
  const facts = await readFacts(sql);
  refuseUnsupported(facts, 'The server');
  await outboxes?.refresh(sql, request.log);
  const coverage = await checkCoverage(sql, facts, request, watermark, position.server);
  const type = table && (await tableType(sql, table));
  if (table !== null && type === 'VIEW') throw becameView(table, watermark);
  const check = { ...request, facts, watermark, files: await LogFiles.read(sql, facts.server) };
  const sameLog = await checkFile(check);
  const start = verified === undefined ? await resumeAt(check, sameLog) : await keepReading(check, sameLog);
  const doubts = [
    ...coverage.doubts,
    // An open dump has read the files that were purged behind it.
    ...(verified === undefined ? await unreadFiles(check) : []),
    ...(await unloggedDomains(check, coverage)),
  ];
  return { ...coverage, doubts, lacksTable: table !== null && type === null, facts, start };
}

/** Reports the findings of a check that has passed. Throws at a doubt that nobody has accepted. */
export function reportFindings(
  { doubts, lacksTable }: Continuity,
  { onDoubt, warnOnce }: Pick<LiveLogOptions, 'onDoubt' | 'warnOnce'>,
): void {
  for (const doubt of doubts) onDoubt(doubt);
  if (lacksTable)
    warnOnce(
      'The outbox table no longer exists under its configured name.',
      warning('MYSQL_TABLE_MISSING', 'Create it again, or correct outbox.table.'),
    );
}

/** Whether the server still has the position's file. A reset or a restore reuses file names, and GTIDs with them. */
export async function checkFile(check: Check): Promise<boolean> {
  const { facts, files, position, watermark, creationTimeOf } = check;
  if (position.server !== facts.server) return false;
  const { at } = position;
  const size = files.sizeOf(at.file);
  if (size === null) {
    await checkWasPurged(check);
    return false;
  }
  // A position inside a transaction points at its first byte.
  if (at.offset + Math.sign(position.ordinal) > size)
    throw positionAhead(`its file ${at.file} ends at byte ${String(size)}`, watermark);
  if (creationTimeOf === undefined) return true;
  // The file that a Galera node creates at its start can have the time 0.
  if (at.begun === undefined || at.begun === 0) await checkExecutedAt(check);
  if (at.begun === undefined) return true;
  const begun = (await creationTimeOf(at.file)) ?? at.begun;
  if (begun === at.begun) return true;
  throw positionAhead(
    `its file ${at.file} was created at ${isoTime(begun)}, but the offset refers to one created at ${isoTime(at.begun)}`,
    watermark,
  );
}

async function checkWasPurged({ sql, facts, files, position, watermark }: Check): Promise<void> {
  const { at, executed } = position;
  const last = files.names.at(-1) ?? '';
  if (compareFiles({ file: last, offset: Infinity }, at) < 0)
    throw positionAhead(`its newest binlog is ${last}, but the offset is in ${at.file}`, watermark);
  if (!facts.gtids) return;
  // The files that a purge leaves begin at the position or after it.
  const oldest = parseExecuted(facts.flavour, (await readLogStart(sql, facts)).executed);
  if (!oldest.covers(executed) && parseExecuted(facts.flavour, executed).covers(oldest.text))
    throw positionAhead(
      `it no longer has ${at.file}, but its later files begin before the position`,
      watermark,
    );
}

/**
 * For a position without the creation time of its file. On MariaDB the GTID position at that offset is compared instead.
 */
async function checkExecutedAt({ sql, facts, position: { at, executed }, watermark }: Check): Promise<void> {
  if (facts.flavour !== 'mariadb') return;
  const found = await mariadbPosition(sql, at);
  if (parseExecuted('mariadb', found).text === parseExecuted('mariadb', executed).text) return;
  throw positionAhead(`its file ${at.file} contains different transactions`, watermark);
}

async function resumeAt(check: Check, sameLog: boolean): Promise<LogPoint> {
  const { sql, facts, files, position, watermark } = check;
  const point = pointAfter(position);
  const hasFile = sameLog && files.sizeOf(point.at.file) !== null;
  if (facts.flavour === 'mariadb') {
    if (hasFile) return { at: point.at, executed: await withoutDeletedDomains(sql, point.executed) };
    await checkDomains(sql, facts, point.executed, watermark);
    return point;
  }
  const sameServer = position.server === facts.server;
  if (facts.gtids && point.executed !== '') {
    await checkGtidSet(sql, facts, point.executed, watermark);
  } else if (!sameServer) {
    const owner = `the server ${position.server}, but this is ${facts.server}`;
    throw foreign(`${owner}; without GTIDs, a position is valid on one server only`, watermark);
  } else if (!hasFile) {
    throw purged(`the oldest binlog is ${files.names[0] ?? ''}`, watermark);
  }
  return sameServer ? inCurrentMode(sql, facts, files, point, watermark) : point;
}

/**
 * An open dump may already have sent files that were purged since, so a missing file is no gap. While the file exists,
 * an unread GTID in gtid_purged was never logged: a logical backup has been loaded.
 */
async function keepReading({ sql, facts, position, watermark }: Check, sameLog: boolean): Promise<LogPoint> {
  const point = pointAfter({ ...position, from: null });
  if (!sameLog || facts.flavour !== 'mysql' || point.executed === '') return point;
  try {
    await checkGtidSet(sql, facts, point.executed, watermark);
  } catch (error) {
    if ((await LogFiles.read(sql, facts.server)).sizeOf(point.at.file) !== null) throw error;
  }
  return point;
}

function becameView({ label }: TableFacts, position: string): Error {
  return new MysqlSourceError(
    'MYSQL_TABLE_MISSING',
    `${label} has become a view.`,
    givingUp(
      advise`Give the table its name back, or set outbox.table to the table behind the view. Then run ${setOffset(position)}, the last position known to be complete.`,
      'any events before that position that are still unhandled',
    ),
    { position },
  );
}
