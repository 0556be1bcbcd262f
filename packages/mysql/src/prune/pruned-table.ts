import type { PrunerRequest } from '@strandline/core';
import type { ErasableTable, PrunedTable } from '@strandline/source-kit';
import { backquoteTable, mysqlErrorKind, quoteTable, readableTable, type MysqlClient } from '@strandline/sql';
import { readIndexes } from '../catalog/definitions.js';
import type { MappedTable, TableFacts } from '../catalog/table.js';
import type { MysqlConfig } from '../config/config.js';
import { MysqlSourceError } from '../config/errors.js';
import { readAccount } from '../connection/account.js';
import { queryRows } from '../connection/connection.js';
import { lockName } from '../connection/lock.js';
import type { LongQueries } from '../connection/long-queries.js';
import { RowMapper } from '../protocol/row-mapper.js';
import { Partitions } from './partitions.js';
import { keyOf } from './row-key.js';
import { ageTest } from './row-time.js';
import { MysqlRowVersions } from './row-versions.js';
import { Rows } from './rows.js';

/** A pipeline's name cannot contain a slash, so this lock cannot collide with an owner's. */
const LOCK = 'prune/';

export async function prunedTable(
  { sql, queries }: { readonly sql: MysqlClient; readonly queries: LongQueries },
  { table, outbox }: MappedTable,
  config: MysqlConfig,
  request: PrunerRequest,
): Promise<PrunedTable & ErasableTable> {
  const indexes = (await readIndexes(sql, [table])).flat().filter(({ isBtree }) => isBtree);
  const key = keyOf(indexes, table);
  const age = ageTest(request, table, key);
  const byAge = age.column !== null && indexes.some(({ columns }) => columns[0] === age.column);
  const mapper = new RowMapper(outbox, table.label, table.columns, config.nullKey, table.charsets);
  const { id, fields } = mapper;
  return {
    label: table.label,
    idPrefix: outbox.idPrefix,
    rows: new Rows({ sql, table, key, id, fields, age, byAge }),
    versions: new MysqlRowVersions({ sql, queries }, table, key, mapper),
    partitions: new Partitions(sql, table, age, request.log),
  };
}

/** Checks the DELETE privilege with a statement that matches no row. */
export async function checkDeletePrivilege(sql: MysqlClient, table: TableFacts): Promise<void> {
  try {
    await sql.run(`delete from ${quoteTable(table)} where false`);
  } catch (cause) {
    if (mysqlErrorKind(cause) !== 'privilege') throw cause;
    throw new MysqlSourceError(
      'MYSQL_PRUNE_PRIVILEGE',
      `This user may not delete rows of ${table.label}.`,
      `Run: grant delete on ${readableTable(table, backquoteTable)} to ${await readAccount(sql)};`,
      { cause },
    );
  }
}

/** The lock is released when the session ends. */
export async function tryLock(sql: MysqlClient, table: TableFacts): Promise<boolean> {
  const [row] = await queryRows(sql, 'select get_lock(?, 0) as locked', [lockName(table.label, LOCK)]);
  return Number(row?.['locked']) === 1;
}
