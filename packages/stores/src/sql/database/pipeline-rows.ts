import { existingTables } from './migrate.js';
import { integerOf } from './row.js';
import { tableName, type Namespace, type TableGroup } from './table-group.js';
import { hashOf } from './text.js';
import type { Transactions } from './transactions.js';

/** Rows for each statement, so that a large table does not exceed the statement timeout. */
const DELETE_BATCH = 10_000;

/** Counts or deletes the rows of some pipelines. Tables without any, and tables that do not exist, are left out. */
export async function pipelineRows(
  transactions: Transactions,
  namespace: Namespace,
  groups: readonly TableGroup[],
  pipelines: readonly string[],
  remove: boolean,
): Promise<readonly { readonly table: string; readonly rows: number }[]> {
  const found: { table: string; rows: number }[] = [];
  for (const group of groups) {
    const tables = await transactions.run((session) => existingTables(session, namespace, group));
    for (const { name, ofPipeline } of tables) {
      const selection = {
        table: tableName(namespace, name),
        where: ofPipeline?.(namespace) ?? 'pipeline_hash = ?',
      };
      let rows = 0;
      for (const pipeline of pipelines) {
        rows += await (remove
          ? deleteRows(transactions, namespace, selection, pipeline)
          : countRows(transactions, selection, pipeline));
      }
      if (rows > 0) found.push({ table: namespace.prefix + name, rows });
    }
  }
  return found;
}

interface Selection {
  readonly table: string;
  readonly where: string;
}

async function countRows(
  transactions: Transactions,
  { table, where }: Selection,
  pipeline: string,
): Promise<number> {
  const [row] = await transactions.rows(`select count(*) as n from ${table} where ${where}`, [
    hashOf(pipeline),
  ]);
  return row === undefined ? 0 : integerOf(row, 'n');
}

async function deleteRows(
  transactions: Transactions,
  { dialect }: Namespace,
  { table, where }: Selection,
  pipeline: string,
): Promise<number> {
  const limited = `${table} where ${where} limit ${String(DELETE_BATCH)}`;
  const sql =
    dialect.kind === 'mysql'
      ? `delete from ${limited}`
      : `delete from ${table} where ctid = any (array(select ctid from ${limited}))`;
  let total = 0;
  for (;;) {
    const { changed } = await transactions.run((session) => session.run(sql, [hashOf(pipeline)]));
    total += changed;
    if (changed < DELETE_BATCH) return total;
  }
}
