import type { Verdict } from '@strandline/core';
import { counterName, orderVerdict } from '@strandline/source-kit';
import { counterStatements } from '@strandline/source-kit/setup';
import type { MysqlClient } from '@strandline/sql';
import { countsInOrder } from '../catalog/counter-step.js';
import { isPartitioned } from '../catalog/definitions.js';
import { orderOf } from '../catalog/row-order.js';
import type { MappedTable } from '../catalog/table.js';

const STEP_OF_ONE =
  'set global auto_increment_increment = 1; -- also in the configuration of each server, and only if one server takes all writes';

/** A table can have one auto-increment column. If that is no counter, the cause is the server's step. */
export async function knownOrderVerdict(sql: MysqlClient, tables: readonly MappedTable[]): Promise<Verdict> {
  const unordered = tables.filter((one) => orderOf(one).basis === null).map(({ table }) => table);
  const statements = unordered.length === 0 || (await countsInOrder(sql)) ? [] : [STEP_OF_ONE];
  for (const table of unordered) {
    if (table.autoIncrementColumn !== undefined) continue;
    const counter = { column: counterName(table.columns), partitioned: await isPartitioned(sql, table) };
    const adding = counterStatements('mysql', table, counter).join(' ');
    statements.push(`${adding} -- as a user that may alter the table; inserts wait while it is rebuilt`);
  }
  return orderVerdict(
    unordered.map(({ label }) => label),
    statements,
  );
}
