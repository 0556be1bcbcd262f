import { advise } from '@strandline/core';
import { readLogEnd } from '../catalog/binlog.js';
import type { QualifiedName } from '../catalog/sql-tokens.js';
import { effectsOf } from '../catalog/statement-effects.js';
import { findTable, sameName, type MappedTable, type TableFacts } from '../catalog/table.js';
import { MysqlSourceError } from '../config/errors.js';
import { recover } from '../config/remedies.js';
import { compareFiles, type FilePosition, type LogPoint } from '../position/position.js';
import type { LiveLogOptions } from './live-log-options.js';
import { scanStatements } from './statement-scan.js';

type LogOptions = Omit<LiveLogOptions, 'start' | 'layouts'> & MappedTable;

/** Whether rows of the table may have another layout after this statement. */
export function changesLayout(
  table: Pick<TableFacts, 'schema' | 'name' | 'ignoresCase'>,
  statement: string,
  database: string,
): boolean {
  const isOutbox = (name: QualifiedName): boolean => sameName(name, table, table.ignoresCase);
  return effectsOf(statement, database).some((effect) => {
    switch (effect.kind) {
      case 'alter':
      case 'drop':
        return isOutbox(effect.target);
      case 'create':
        return !effect.ifMissing && isOutbox(effect.target);
      case 'rename':
        return isOutbox(effect.target) || isOutbox(effect.to);
      case 'dropDatabase':
        return isOutbox({ schema: effect.schema, name: table.name });
      default:
        return false;
    }
  });
}

/**
 * A log without column names is decoded with the table's current names, and a change such as two swapped columns may be
 * undetectable. So the rest of the log is scanned once before it is read. Throws `MYSQL_TABLE_CHANGED` if it has rows
 * from before a change of the table. Returns the point up to which the current definition includes every change.
 */
export async function scanLayouts(live: LogOptions, start: LogPoint, signal: AbortSignal): Promise<LogPoint> {
  const { connector, facts, table, outbox } = live;
  const sql = await connector.connect();
  try {
    const before = await readLogEnd(sql, facts);
    const now = await findTable(sql, outbox);
    const end = await readLogEnd(sql, facts);
    if (JSON.stringify(now.columns) !== JSON.stringify(table.columns))
      throw changed(table, 'while the stream was starting');
    const isAtEnd = facts.gtids ? start.executed === end.executed : compareFiles(start.at, end.at) >= 0;
    if (!isAtEnd) await scanRange(live, start, before.at, end.at, signal);
    return end;
  } finally {
    await connector.release(sql);
  }
}

async function scanRange(
  live: LogOptions,
  start: LogPoint,
  known: FilePosition,
  end: FilePosition,
  signal: AbortSignal,
): Promise<void> {
  const { facts, table } = live;
  let hasRows = false;
  const inserts = {
    wants: (name: QualifiedName): boolean => sameName(name, table, table.ignoresCase),
    found: (): void => {
      hasRows = true;
    },
  };
  const statement = (text: string, database: string, at: FilePosition): void => {
    if (changesLayout(table, text, database) && (hasRows || compareFiles(at, known) >= 0))
      throw changed(table, `at ${at.file}:${String(at.offset)}`);
  };
  await scanStatements(live, { start: facts.gtids ? start : start.at, end, statement, inserts }, signal);
}

export function changed({ label }: TableFacts, where: string): Error {
  return new MysqlSourceError(
    'MYSQL_TABLE_CHANGED',
    `The table ${label} was altered ${where}, and the binlog has no column names to decode its rows with.`,
    recover({
      around: (steps) =>
        advise`Restart the pipeline to use the current columns. If the error recurs, unread rows precede the change and cannot be decoded, which binlog_row_metadata = FULL prevents. In that case, ${steps}`,
    }),
  );
}
