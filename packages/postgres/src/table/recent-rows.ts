import { createHash } from 'node:crypto';
import { addTallies, NO_ROWS, type RowTally } from '@strandline/core';
import type { OutboxTable } from '@strandline/source-kit';
import { POSTGRES_INSTANCE, postgresLiteral, quoteName } from '@strandline/sql';
import type pg from 'pg';
import type { TableFacts } from '../catalog/table.js';
import { textRows, withoutTimeout } from '../connection/connection.js';

/* The SQL behind `HorizonOutbox`. */

/** `xmin` has 32 bits, so a longer range of transaction ids would not select anything worth the trouble. */
const LONGEST_RANGE = 2n ** 30n;

/** Expressions on a row of one table. */
export interface RowTerms {
  readonly hash: string;
  readonly isRecent: string;
}

/** Null if the role has grants only on columns, which let it neither read `xmin` nor lock the table. */
export async function readHorizon(
  sql: pg.Client,
  { oid }: TableFacts,
): Promise<{ horizon: bigint; server: string } | null> {
  const text = `select pg_snapshot_xmin(pg_current_snapshot()), ${POSTGRES_INSTANCE} where has_table_privilege($1::oid, 'select')`;
  const [[horizon, server] = []] = await textRows(sql, { text, values: [oid] });
  return typeof horizon === 'string' && typeof server === 'string'
    ? { horizon: BigInt(horizon), server }
    : null;
}

/** `isRecent` is right for the rows that the present snapshot has. */
export async function readRowTerms(
  sql: pg.Client,
  facts: TableFacts,
  outbox: OutboxTable,
  horizon: bigint | null,
): Promise<RowTerms> {
  // Renaming a column or the label of an enum changes events, and rewrites no row.
  const text = `select pg_snapshot_xmax(pg_current_snapshot()),
    array(select (attnum, attname, atttypid) from pg_attribute where attrelid = $1 and attnum > 0 order by attnum),
    array(select (oid, enumlabel) from pg_enum where enumtypid = any ($2::oid[]) order by oid)`;
  const values = [facts.oid, facts.columns.map(({ typeOid }) => typeOid)];
  const [[end, ...layout] = []] = await textRows(sql, { text, values });
  const { table, id, key, type, payload, payloadFormat, selectors, idPrefix } = outbox;
  const mapping = [table, id, String(key), type, payload, payloadFormat, selectors, idPrefix];
  const digest = createHash('sha256')
    .update(JSON.stringify([layout, mapping]))
    .digest();
  const seed = `tableoid::int8 + ${String(digest.readUIntBE(0, 6))}`;
  return { hash: hashOf(facts, id, seed), isRecent: writtenBetween(horizon, BigInt(end ?? 0)) };
}

/** The functions are those of hash partitioning, so their results never change. Casting every id to text would take half as long again. */
function hashOf({ columns }: TableFacts, name: string, seed: string): string {
  const [id, type = ''] = [quoteName(name), columns.find((column) => column.name === name)?.typeName];
  if (/^(smallint|integer|bigint)$/.test(type)) return `hashint8extended(${id}::int8, ${seed})`;
  if (type === 'uuid') return `uuid_hash_extended(${id}, ${seed})`;
  return `hashtextextended(${id}::text collate "C", ${seed})`;
}

/** The type `xid` has no order, and `age` would keep the scan from running in parallel. Its four bytes have an order. */
function writtenBetween(horizon: bigint | null, end: bigint): string {
  if (horizon === null || horizon > end || end - horizon > LONGEST_RANGE) return 'true';
  const [from, to] = [BigInt.asUintN(32, horizon), BigInt.asUintN(32, end)];
  const bytes = (xid: bigint): string =>
    `${postgresLiteral(`\\x${xid.toString(16).padStart(8, '0')}`)}::bytea`;
  return `(xidsend(xmin) >= ${bytes(from)} ${from <= to ? 'and' : 'or'} xidsend(xmin) < ${bytes(to)})`;
}

/**
 * One pass over the table. `first` is the `ctid` of the first recent row, or null. New rows are usually at the end, so listing them from
 * there on reads few pages.
 *
 * @param from `from … where …`
 */
export async function tallyTable(
  sql: pg.Client,
  from: string,
  { hash, isRecent }: RowTerms,
): Promise<{ all: RowTally; first: string | null }> {
  const text = `select count(*), sum(${hash}), min(ctid) filter (where ${isRecent}) ${from}`;
  const [[rows, sum, first = null] = []] = await textRows(sql, withoutTimeout(text));
  return { all: { rows: Number(rows), sum: BigInt(sum ?? 0) }, first };
}

export function tallyOf(hashes: readonly (string | null | undefined)[]): RowTally {
  return hashes.reduce((tally, hash) => addTallies(tally, { rows: 1, sum: BigInt(hash ?? 0) }), NO_ROWS);
}
