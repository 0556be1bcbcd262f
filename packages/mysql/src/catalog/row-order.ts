import type { Boundaries, Boundary } from '@strandline/core';
import { boundaryOf, knownOrder, type KnownOrder, type OrderCandidate } from '@strandline/source-kit';
import { quoteName, quoteTable, type MysqlClient } from '@strandline/sql';
import { queryRows } from '../connection/connection.js';
import { readIndexes } from './definitions.js';
import type { MappedTable, TableFacts } from './table.js';

export function orderOf({ table, outbox }: MappedTable): KnownOrder {
  return knownOrder(outbox, { columns: candidatesOf(table), uniqueKeys: table.uniqueKeys });
}

export function candidatesOf({
  columns,
  counter,
}: Pick<TableFacts, 'counter'> & {
  readonly columns: readonly { readonly name: string; readonly type: string }[];
}): OrderCandidate[] {
  return columns.map(({ name, type }) => {
    if (name === counter) return { name, kind: 'counter' };
    if (/^(tiny|small|medium|big)?int\b/.test(type)) return { name, kind: 'integer' };
    return { name, kind: /^(timestamp|datetime)/.test(type) ? 'time' : 'other' };
  });
}

/** `OutboxReader.boundaries` for one table. */
export function readBoundary(
  sql: MysqlClient,
  mapped: MappedTable,
  recorded: Boundaries,
): Promise<Boundary | null> {
  const { table, outbox } = mapped;
  return boundaryOf(
    { table: table.label, known: orderOf(mapped) },
    recorded,
    async (counter, limit, isAdded) => {
      if (!isAdded && counter.toLowerCase() === outbox.id.toLowerCase()) return 0n;
      const indexes = isAdded ? [] : (await readIndexes(sql, [table])).flat();
      if (indexes.some(({ name, columns }) => name === 'PRIMARY' && columns.includes(counter))) return 0n;
      const column = quoteName(counter);
      const where = `${column} > 0 and ${column} < ${limit}`;
      const [row] = await queryRows(
        sql,
        `select max(${column}) as highest from ${quoteTable(table)} where ${where}`,
      );
      return BigInt(row?.['highest'] ?? 0);
    },
  );
}
