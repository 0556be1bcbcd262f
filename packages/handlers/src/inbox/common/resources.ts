import type { PipelineResource } from '@strandline/core';
import { errorKind } from './driver-errors.js';
import { namesInTable } from './expiry.js';
import type { InboxTable } from './table.js';

/** Rows for each statement, so that no transaction is long. */
const BATCH = 10_000;

/**
 * The inbox rows recorded under these names. The table stays: it may hold other pipelines' rows.
 * @param name the inbox's option
 */
export async function inboxResources(
  { sql, dialect, name: table }: InboxTable,
  name: string | null,
  pipelines: readonly string[],
): Promise<PipelineResource[]> {
  const where = `inbox in (${(name === null ? pipelines : [name]).flatMap(namesInTable).map(dialect.literal).join(', ')})`;
  const countRows = async (): Promise<number> =>
    Number((await sql(`select count(*) as n from ${table} where ${where}`))[0]?.[0]);
  let detail: string | undefined;
  try {
    const count = await countRows();
    if (count === 0) return [];
    detail = `${String(count)} ${count === 1 ? 'row' : 'rows'}`;
  } catch (error) {
    if (errorKind(error) === 'table-missing' || errorKind(error) === 'database-missing') return [];
    if (errorKind(error) !== 'privilege') throw error;
  }
  const isNamed = name !== null && !pipelines.includes(name);
  return [
    {
      name: `inbox ${name ?? pipelines[0] ?? ''} in ${table}`,
      detail,
      shared: isNamed ? 'it has an explicit name, which other pipelines may share' : undefined,
      statement: `delete from ${table} where ${where};`,
      async remove() {
        try {
          for (let left = await countRows(); left > 0; left -= BATCH)
            await sql(dialect.deleteSome(table, where, BATCH));
          return 'removed';
        } catch (error) {
          if (errorKind(error) === 'privilege') return 'denied';
          throw error;
        }
      },
    },
  ];
}
