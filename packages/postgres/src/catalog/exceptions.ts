import { invariant } from '@strandline/core';
import { postgresLiteral } from '@strandline/sql';
import type pg from 'pg';

/** The entries of a publication FOR ALL TABLES, which are its EXCEPT list. */
export interface ExceptionCount {
  readonly visible: number;
  /** Those that were removed within the log that a slot retains, or have not committed yet. */
  readonly hidden: number;
}

interface Plan {
  readonly 'Actual Rows': number;
  readonly Plans?: readonly Plan[];
}

/**
 * An exception that was added and removed again leaves no visible trace: Postgres 19 inserts and deletes a row of
 * pg_publication_rel, and does not touch the publication's own row. But the slot needs the deleted row for decoding, so
 * vacuum keeps it. A bitmap index scan counts it, because only the heap scan above it checks visibility.
 *
 * The plain index scan comes first because it discards the index entries that no slot needs any more.
 */
export async function countExceptions(sql: pg.Client, publicationOid: string): Promise<ExceptionCount> {
  const entries = `select prrelid from pg_publication_rel where prpubid = ${postgresLiteral(publicationOid)}`;
  const results = (await sql.query(`
    set local enable_seqscan = off; set local enable_indexonlyscan = off;
    set local enable_bitmapscan = off; set local enable_indexscan = on; ${entries};
    set local enable_bitmapscan = on; set local enable_indexscan = off; explain (analyze, format json) ${entries}
  `)) as unknown as pg.QueryResult<{ 'QUERY PLAN': [{ Plan: Plan }] }>[];
  const heap = results.at(-1)?.rows[0]?.['QUERY PLAN'][0].Plan;
  const index = heap?.Plans?.[0];
  invariant(heap !== undefined && index !== undefined, 'the exceptions are counted by a bitmap scan');
  return { visible: heap['Actual Rows'], hidden: index['Actual Rows'] - heap['Actual Rows'] };
}
