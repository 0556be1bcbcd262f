import { pass, warn, type Finding, type Verdict } from '@strandline/core';
import {
  counterName,
  listTables,
  ORDER_WHY,
  orderVerdict,
  TablePattern,
  type DiagnosticQueries,
} from '@strandline/source-kit';
import { counterStatements } from '@strandline/source-kit/setup';
import type pg from 'pg';
import { findAllTables } from '../catalog/outboxes.js';
import { asOwner } from '../catalog/owners.js';
import { readTablePrivileges } from '../catalog/privileges.js';
import { progressColumns } from '../catalog/progress-columns.js';
import { orderOf } from '../catalog/row-order.js';
import type { MappedTable } from '../catalog/table.js';
import type { PostgresFacts } from './facts.js';

/** Checks that a key's events come in order from every outbox table: in a repair, and when rows are updated. */
export async function diagnoseRowOrder(
  sql: pg.Client,
  { config, repairsGaps }: PostgresFacts,
  queries: DiagnosticQueries,
): Promise<readonly Finding[]> {
  // Other checks report a table that is missing or unusable.
  const tables = await findAllTables(sql, config).catch((): MappedTable[] => []);
  return queries.attempt([
    {
      /** With `onGap: 'repair'`, every outbox table has a counter, a version within the key, or `snapshotOrder`. */
      check: 'postgres-order',
      why: ORDER_WHY,
      isDue: repairsGaps && tables.length > 0,
      run: () => knownOrderVerdict(sql, tables),
    },
    {
      /** No outbox is partitioned by a column that can mark progress, such as a flag or a nullable time. */
      check: 'postgres-partition-key',
      why: 'An update that moves a row to another partition is logged as an insert, and so looks like a new event.',
      isDue: tables.some(({ table }) => table.partitioned),
      run: () => Promise.resolve(partitionKeyVerdict(tables)),
    },
  ]);
}

async function knownOrderVerdict(sql: pg.Client, tables: readonly MappedTable[]): Promise<Verdict> {
  const unordered = tables.filter((one) => orderOf(one).basis === null).map(({ table }) => table);
  const statements: string[] = [];
  for (const { sqlName, columns } of unordered) {
    const name = new TablePattern(sqlName, '').table;
    if (name === null) continue;
    const owners = (await readTablePrivileges(sql, [name])).map(({ owner }) => owner);
    const adding = counterStatements('postgres', name, { column: counterName(columns) });
    statements.push(asOwner(adding.join(' '), ...owners));
  }
  return orderVerdict(
    unordered.map(({ name }) => name),
    statements,
  );
}

function partitionKeyVerdict(tables: readonly MappedTable[]): Verdict {
  const found = tables.flatMap(({ table }) =>
    progressColumns(table.columns).map((name) => `${table.name}.${name}`),
  );
  if (found.length === 0) return pass('no partitioning column looks like a mark of progress');
  return warn(
    `partitioned by ${listTables(found)}, which can mark progress`,
    'Stop whatever updates that column, such as a polling relay, or partition by a column that never changes, such as the creation time.',
  );
}
