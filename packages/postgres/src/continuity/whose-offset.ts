import {
  mismatchOf,
  type IdentityMismatch,
  type IdentityRequest,
  type OffsetSeed,
  type SourceIdentity,
} from '@strandline/core';
import {
  nameTaken,
  otherPipelineTables,
  readsTable,
  tableMismatch,
  type OutboxSet,
} from '@strandline/source-kit';
import type pg from 'pg';
import { resolveOutboxes } from '../catalog/outboxes.js';
import { readPublications, readPublishedTables } from '../catalog/publication.js';
import { inspectServer } from '../catalog/server.js';
import { findOutboxTable, type TableFacts } from '../catalog/table.js';
import { PostgresSourceError } from '../config/errors.js';
import { withSession } from '../connection/connection.js';
import type { SessionRequest } from './session-request.js';

/* The questions about a saved identity that only the server can answer. */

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

/** `Source.compareIdentity`. Needs neither table nor publication, which the wrong database may lack. */
export async function compareIdentity(
  request: SessionRequest,
  { saved, connect }: IdentityRequest,
): Promise<IdentityMismatch | null> {
  const { connector, config, slot } = request;
  const compare = (server: { system?: string; database: string | undefined }): IdentityMismatch | null =>
    mismatchOf(saved.identity, { source: 'postgres', ...server, slot });
  if (!connect) return compare({ database: config.connection.options.database });
  return withSession(connector, async (sql) => {
    const { systemIdentifier: system, database } = await inspectServer(connector, sql);
    return compare({ system, database }) ?? (await compareTables(sql, request, saved.identity));
  });
}

async function compareTables(
  sql: pg.Client,
  { config }: SessionRequest,
  saved: SourceIdentity,
): Promise<IdentityMismatch | null> {
  try {
    const table = config.outbox && (await findOutboxTable(sql, config.outbox));
    const set = await resolveOutboxes(sql, config.outboxes, table);
    return tableMismatch(await findOtherPipeline(sql, saved, tableFields(table, set)));
  } catch (error) {
    // A missing or unusable table is for a start to report.
    if (error instanceof PostgresSourceError && !error.transient) return null;
    throw error;
  }
}
