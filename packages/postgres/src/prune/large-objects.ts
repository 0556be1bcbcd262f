import { pagesOf, type RemainingCopy } from '@strandline/core';
import { postgresErrorKind, quoteName } from '@strandline/sql';
import type pg from 'pg';
import type { TableFacts } from '../catalog/table.js';
import { textRows, withoutTimeout } from '../connection/connection.js';
import { OID_TYPE } from '../protocol/row-mapper.js';

/** Objects in each statement. */
const STATEMENT_OBJECTS = 500;

/** The indexes of the columns that can refer to a large object. One that is not mapped belongs to its row too. */
export function objectColumns({ columns }: TableFacts): number[] {
  return columns.flatMap(({ typeOid }, index) => (typeOid === OID_TYPE ? [index] : []));
}

/**
 * Unlinks the large objects of erased rows, and names those that remain. The statement spares an object to which a row
 * still refers, so it is safe at any time: that row may be another key's, or may have been spared because it has changed.
 */
export async function removeObjects(
  sql: pg.Client,
  table: TableFacts,
  objects: readonly string[],
): Promise<RemainingCopy[]> {
  const remaining: string[] = [];
  for (const page of inPages([...new Set(objects)].filter((oid) => /^\d+$/.test(oid)))) {
    await sql.query(withoutTimeout(unlinking(table, page))).catch((error: unknown) => {
      if (postgresErrorKind(error) !== 'privilege') throw error;
    });
    const text = `select oid::text from pg_largeobject_metadata where oid in (${page.join(', ')}) order by 1`;
    remaining.push(...(await textRows(sql, { text })).map(([oid]) => String(oid)));
  }
  if (remaining.length === 0) return [];
  return [
    {
      problem: `Large objects of the rows of ${table.name} remain: ${String(remaining.length)}. This user may not unlink them, or a row still refers to them.`,
      remedy: 'Run the statements as a privileged user.',
      statements: inPages(remaining).map((page) => `${unlinking(table, page)};`),
    },
  ];
}

/** Pruning, or a deletion by hand, leaves a row's objects behind, and nothing then shows whose they were. */
export async function findOrphans(sql: pg.Client, table: TableFacts): Promise<RemainingCopy[]> {
  const text = `select from pg_largeobject_metadata m where ${isUnused(table)} limit 1`;
  if ((await textRows(sql, withoutTimeout(text))).length === 0) return [];
  return [
    {
      problem: `Rows of the keys were deleted before their erasure, and may have left their large objects: the database has some to which no row of ${table.name} refers.`,
      remedy: "Remove the objects that no table refers to, as with Postgres's vacuumlo.",
      statements: [],
    },
  ];
}

function unlinking(table: TableFacts, oids: readonly string[]): string {
  return `select lo_unlink(m.oid) from pg_largeobject_metadata m where m.oid in (${oids.join(', ')}) and ${isUnused(table)}`;
}

function isUnused({ sqlName, columns }: TableFacts): string {
  const unused = columns
    .filter(({ typeOid }) => typeOid === OID_TYPE)
    .map(({ name }) => `not exists (select from ${sqlName} o where o.${quoteName(name)} = m.oid)`);
  return unused.join(' and ') || 'true';
}

function inPages(oids: readonly string[]): readonly (readonly string[])[] {
  return pagesOf(oids, () => 0, Infinity, STATEMENT_OBJECTS);
}
