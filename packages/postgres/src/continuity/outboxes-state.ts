import { warning, type SourceIdentity } from '@strandline/core';
import { DryRunEnd, listTables, type OutboxSet } from '@strandline/source-kit';
import type pg from 'pg';
import { findMatches, findWritten, type MatchedTable } from '../catalog/outboxes.js';
import { OutboxesCoverage } from '../catalog/outboxes-coverage.js';
import {
  findUnpublished,
  mayPublish,
  publishRemedy,
  tryToPublish,
  type Publication,
} from '../catalog/publication.js';
import { PostgresSourceError } from '../config/errors.js';
import { checkColumns } from '../protocol/row-mapper.js';
import type { SessionRequest } from './session-request.js';

/** The tables of `outboxes`, checked against the publication. */
export interface OutboxesState {
  readonly set: OutboxSet;
  readonly tables: readonly MatchedTable[];
  /** The tables that the publication lacks. They were empty when they were read. */
  readonly missing: readonly MatchedTable[];
  readonly coverage: OutboxesCoverage;
  /** Taken before the tables were read, so that a change in between shows at the next check. */
  readonly fingerprint: string;
}

/**
 * Reads the tables, and adds new ones to the pipeline's own publication if the role may. Throws
 * `PG_PUBLICATION_MISMATCH` for a table that has been written outside the publication; an empty one is only logged.
 */
export async function readOutboxes(
  sql: pg.Client,
  set: OutboxSet,
  found: Publication,
  request: SessionRequest,
  version: number,
): Promise<OutboxesState> {
  const { config, publication, log } = request;
  const coverage = new OutboxesCoverage(set, publication, version);
  const read = async (): Promise<OutboxesState & { written: string[] }> => {
    const fingerprint = await coverage.fingerprint(sql);
    const tables = await findMatches(sql, set);
    const missing = await findUnpublished(sql, found, tables, config);
    return { set, tables, coverage, fingerprint, missing, written: await findWritten(sql, missing) };
  };
  let state = await read();
  // An exception from all tables is an administrator's decision.
  const mayAlter = config.create && config.publication === null && !found.allTables;
  if (request.dryRun === true) {
    // A dry run may not add the tables, so it cannot know what the check after that would find.
    if (state.written.length > 0 && mayAlter && (await mayPublish(sql, found, state.missing)))
      throw new DryRunEnd(`a start would publish ${listTables(state.written)}, and check for missed rows`);
  } else if (state.missing.length > 0 && mayAlter && (await tryToPublish(sql, publication, state.missing))) {
    log.info({ tables: state.missing.map(({ table }) => table.name) }, 'added tables to the publication');
    state = await read();
  }
  const { missing, written } = state;
  const remedy = publishRemedy(found, missing);
  if (written.length > 0) {
    throw new PostgresSourceError(
      'PG_PUBLICATION_MISMATCH',
      `The publication ${publication} does not contain ${listTables(written)}, and rows have been inserted there.`,
      remedy,
    );
  }
  if (missing.length > 0) {
    log.warn(
      { tables: missing.map(({ table }) => table.name), ...warning('PG_PUBLICATION_MISMATCH', remedy) },
      'new outbox tables are not in the publication; the pipeline stops if a row is inserted before they are added',
    );
  }
  return state;
}

/** Throws if a new entry of `outboxes` names a table that is missing or does not fit its mapping. */
export function checkNewEntries(
  { set, tables }: Pick<OutboxesState, 'set' | 'tables'>,
  saved: SourceIdentity,
  { log }: SessionRequest,
): void {
  set.checkNewEntries(tables, saved, {
    log,
    columns: ({ table, outbox }) => {
      checkColumns(outbox, table.name, table.columns);
    },
    missing: (name) =>
      new PostgresSourceError(
        'PG_TABLE_MISSING',
        `There is no table ${name} in this database.`,
        'Create it, or correct its name in outboxes. Names are case-sensitive, and a partition is read through its root table.',
      ),
  });
}
