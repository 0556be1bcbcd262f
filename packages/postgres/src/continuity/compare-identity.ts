import {
  differingFields,
  type IdentityMismatch,
  type IdentityRequest,
  type SourceIdentity,
} from '@strandline/core';
import { tableMismatch } from '@strandline/source-kit';
import type pg from 'pg';
import { resolveOutboxes } from '../catalog/outboxes.js';
import { inspectServer } from '../catalog/server.js';
import { findOutboxTable } from '../catalog/table.js';
import { PostgresSourceError } from '../config/errors.js';
import { withSession } from '../connection/connection.js';
import { findOtherPipeline, tableFields } from './other-pipeline.js';
import type { SessionRequest } from './session-request.js';

/** Needs neither table nor publication, which the wrong database may lack. */
export async function compareIdentity(
  request: SessionRequest,
  { saved, connect }: IdentityRequest,
): Promise<IdentityMismatch | null> {
  const { connector, config, slot } = request;
  const compare = (server: Readonly<Record<string, string | undefined>>): IdentityMismatch | null => {
    const fields = differingFields(saved.identity, { source: 'postgres', ...server, slot });
    if (fields.size === 0) return null;
    return {
      differences: [...fields.values()],
      mayHaveMoved: !(fields.has('database') && fields.has('slot')),
    };
  };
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
