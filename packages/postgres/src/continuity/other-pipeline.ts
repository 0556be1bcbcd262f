import type { OffsetSeed, SourceIdentity } from '@strandline/core';
import { nameTaken, otherPipelineTables, readsTable, type OutboxSet } from '@strandline/source-kit';
import type pg from 'pg';
import { readPublications, readPublishedTables } from '../catalog/publication.js';
import type { TableFacts } from '../catalog/table.js';
import { PostgresSourceError } from '../config/errors.js';

/** The fields of an identity that name its tables. */
export function tableFields(table: TableFacts | null, set: OutboxSet | null): SourceIdentity {
  return {
    table: table?.name ?? '',
    tableOid: table === null ? '' : String(table.oid),
    ...(set && { outboxes: set.description }),
  };
}

/** See `otherPipelineTables`. A table that was taken out of the offset's publication counts as gone. */
export async function findOtherPipeline(
  sql: pg.Client,
  saved: SourceIdentity,
  now: SourceIdentity,
): Promise<string | null> {
  const { tableOid = '' } = saved;
  if (tableOid !== '' && tableOid === now['tableOid']) return null;
  return otherPipelineTables(saved, now, async () => {
    const publication = (await readPublications(sql)).find(
      ({ oid }) => Number(oid) === Number(saved['publication']),
    );
    if (publication === undefined) return [];
    return [...(await readPublishedTables(sql, publication.name)).keys()].filter(readsTable(saved));
  });
}

/** The code is not that of a gap, because a repair would take the slot from the other pipeline. */
export async function refuseOtherPipeline(
  sql: pg.Client,
  saved: OffsetSeed,
  now: SourceIdentity,
): Promise<void> {
  const tables = await findOtherPipeline(sql, saved.identity, now);
  if (tables !== null) throw new PostgresSourceError('PG_CONFIG', ...nameTaken(tables, saved.watermark));
}
