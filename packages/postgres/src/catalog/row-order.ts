import type { Boundaries, Boundary } from '@strandline/core';
import {
  boundaryOf,
  keyFields,
  knownOrder,
  type KnownOrder,
  type OrderCandidate,
} from '@strandline/source-kit';
import { quoteName } from '@strandline/sql';
import type pg from 'pg';
import { textRows, withoutTimeout } from '../connection/connection.js';
import { SEQUENCES, type ColumnFacts, type MappedTable } from './table.js';

export function orderOf({ table, outbox }: MappedTable): KnownOrder {
  return knownOrder(outbox, {
    columns: table.columns.map(candidateOf),
    uniqueKeys: table.uniqueColumns ?? [],
  });
}

export function candidateOf({ name, typeName, isSerial, isCounter }: ColumnFacts): OrderCandidate {
  if (/^(smallint|integer|bigint)$/.test(typeName))
    return { name, kind: isSerial === true && isCounter === true ? 'counter' : 'integer' };
  return { name, kind: typeName.startsWith('timestamp') ? 'time' : 'other' };
}

/** `OutboxReader.boundaries` for one table. */
export function readBoundary(
  sql: pg.Client,
  mapped: MappedTable,
  recorded: Boundaries,
): Promise<Boundary | null> {
  const { name, sqlName } = mapped.table;
  return boundaryOf({ table: name, known: orderOf(mapped) }, recorded, async (counter, limit, isAdded) => {
    if (!isAdded && (await looksOriginal(sql, mapped, counter))) return 0n;
    // A column that was added without a rewrite has left NULL or 0 in the older rows, and so has numbered none.
    const column = quoteName(counter);
    const text = `select case when not exists (select from ${sqlName} where coalesce(${column}, 0) = 0)
      then (select max(${column}) from ${sqlName} where ${column} > 0 and ${column} < ${limit}) end`;
    return BigInt((await textRows(sql, withoutTimeout(text)))[0]?.[0] ?? 0);
  });
}

/** Whether the catalog suggests that the table was created with its counter. */
async function looksOriginal(
  sql: pg.Client,
  { table, outbox }: MappedTable,
  counter: string,
): Promise<boolean> {
  const { oid, primaryKey, layout } = table;
  if (counter === outbox.id || primaryKey.includes(counter)) return true;
  // A new column goes to the end.
  if (keyFields(outbox).some(({ column }) => layout.indexOf(counter) < layout.indexOf(column))) return true;
  // CREATE TABLE creates the sequence of a serial or identity column first.
  const { rowCount } = await sql.query(
    `select from pg_attribute a join pg_depend d on d.refobjid = a.attrelid and d.refobjsubid = a.attnum
     where a.attrelid = $1::oid and a.attname = $2 and d.objid in ${SEQUENCES} and d.objid < a.attrelid
       and d.classid = 'pg_class'::regclass and d.deptype in ('a', 'i') limit 1`,
    [oid, counter],
  );
  return rowCount === 1;
}
