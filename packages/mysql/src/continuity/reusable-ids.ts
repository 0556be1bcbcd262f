import type { SourceIdentity } from '@strandline/core';
import { HighestIds } from '@strandline/source-kit';
import { backquoteTable, type MysqlClient } from '@strandline/sql';
import { readAutoIncrement } from '../catalog/definitions.js';
import { tablesOf } from '../catalog/source-tables.js';
import type { MappedTable } from '../catalog/table.js';
import { MysqlSourceError } from '../config/errors.js';
import { withSession } from '../connection/connection.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';

const UNKNOWN_IDS =
  'If event ids come from AUTO_INCREMENT, new rows can reuse those of lost events: ' +
  'raise it above the highest id that a receiver has seen.';

/**
 * Extends a permanent `MYSQL_POSITION_AHEAD` with the ids of lost events that new rows could reuse, and the statement
 * that prevents it. The text goes into the problem, which stays if the remedy is replaced. Any other error is returned
 * unchanged.
 */
export async function withReusableIds(
  error: unknown,
  live: Pick<LiveLogOptions, 'connector' | 'config' | 'table' | 'outboxes'>,
  saved: SourceIdentity,
): Promise<unknown> {
  if (!(error instanceof MysqlSourceError) || error.code !== 'MYSQL_POSITION_AHEAD' || error.transient)
    return error;
  const sentences = await withSession(live.connector, (sql) =>
    describeTables(sql, tablesOf(live, live.config), new HighestIds(saved)),
  );
  const { code, message, remedy, position, cause } = error;
  const problem = [message.slice(0, -remedy.length).trim(), ...sentences].join(' ');
  return new MysqlSourceError(code, problem, error, { position, cause });
}

async function describeTables(
  sql: MysqlClient,
  tables: readonly MappedTable[],
  highest: HighestIds,
): Promise<string[]> {
  const sentences: string[] = [];
  for (const { table: label, id } of highest.tables) {
    const mapped = tables.find(({ table }) => table.label === label);
    if (mapped !== undefined) sentences.push(await describeReuse(sql, mapped, id));
  }
  if (highest.isFull) sentences.push('Outboxes that were written earlier are not listed.');
  return sentences.length === 0 ? [UNKNOWN_IDS] : sentences;
}

async function describeReuse(sql: MysqlClient, mapped: MappedTable, highest: bigint): Promise<string> {
  const { table } = mapped;
  const next = await nextId(sql, mapped);
  // The statement would lower a counter that is higher, if the newest rows have been deleted.
  if (next === null || next > highest)
    return `Ids of ${table.label} were handed over up to ${String(highest)}; check whether new rows have reused any of them.`;
  const ids = next === highest ? `id ${String(next)}` : `ids ${String(next)} to ${String(highest)}`;
  return (
    `New rows will reuse the ${ids} of ${table.label}, and any that were inserted since the loss have taken lower ones. ` +
    'A receiver that deduplicates drops such rows. ' +
    `To prevent it, run: alter table ${backquoteTable(table)} auto_increment = ${String(highest + 1n)};`
  );
}

/** Null unless the event id is the table's auto-increment column. */
async function nextId(sql: MysqlClient, { table, outbox }: MappedTable): Promise<bigint | null> {
  if (table.autoIncrementColumn?.toLowerCase() !== outbox.id.toLowerCase()) return null;
  return readAutoIncrement(sql, table);
}
