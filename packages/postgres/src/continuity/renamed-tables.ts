import type { LogDoubt, SourceIdentity } from '@strandline/core';
import { savedPatterns, tableLabel } from '@strandline/source-kit';
import type pg from 'pg';
import { findRenamed, type MatchedTable } from '../catalog/outboxes.js';

/*
 * A table that is renamed out of `outboxes` looks like a dropped one, but the application can still write to it. Neither the catalog nor
 * the log has its former name, so each offset records the oids of the tables that matched.
 */

/** The differences between the sorted oids, which take two or three bytes for each of thousands of tenants. */
export function formatOids(tables: readonly MatchedTable[]): string {
  const oids = tables.map(({ table }) => table.oid).sort((a, b) => a - b);
  return oids.map((oid, index) => (oid - (oids[index - 1] ?? 0)).toString(36)).join('.');
}

function parseOids(text = ''): Set<number> {
  let oid = 0;
  return new Set(text.match(/\w+/g)?.map((step) => (oid += parseInt(step, 36))));
}

/** The doubts about tables that matched at a checkpoint, and have since got a name that does not. */
export async function findRenamedOut(
  sql: pg.Client,
  tables: readonly MatchedTable[],
  before: SourceIdentity,
  slot: string,
): Promise<LogDoubt[]> {
  const [former, present] = [
    parseOids(before['outboxesOids']),
    new Set(tables.map(({ table }) => table.oid)),
  ];
  const renamed = await findRenamed(
    sql,
    [...former.difference(present)],
    [...present.difference(former)],
    slot,
  );
  // A name that matches a former entry has been taken out of the config.
  const patterns = savedPatterns(before);
  return renamed
    .filter((table) => !patterns.some((pattern) => pattern.matches(table)))
    .map((table) => ({
      name: `table ${table.oid} renamed to ${tableLabel(table)}`,
      problem: `A table of outboxes was renamed to ${tableLabel(table)}, which does not match, so its later rows would not be delivered.`,
      remedy: 'If they are events, add the new name to outboxes.',
    }));
}
