import {
  fail,
  failWith,
  pass,
  StrandlineError,
  type DiagnosisRequest,
  type Finding,
  type Verdict,
} from '@strandline/core';
import { listTables, TablePattern, type DiagnosticQueries } from '@strandline/source-kit';
import { isTransientKind, postgresErrorKind } from '@strandline/sql';
import type pg from 'pg';
import { findAllTables } from '../catalog/outboxes.js';
import { readTablePrivileges } from '../catalog/privileges.js';
import { refuseHiddenRows, rowSecurityRemedy } from '../catalog/row-security.js';
import type { MappedTable } from '../catalog/table.js';
import type { SessionRequest } from '../continuity/session-request.js';
import { checkSnapshotFilter } from '../snapshot/check-filter.js';
import { snapshotSort } from '../snapshot/snapshot-reader.js';
import { PostgresOutboxSession, queryError } from '../table/outbox-session.js';
import type { DiagnosedServer, PostgresFacts } from './facts.js';
import { readRemedy } from './statements.js';

/** Tries the queries of a snapshot, `verify` and a replay on every outbox table. Reads at most one row of each. */
export async function attemptReads(
  sql: pg.Client,
  request: SessionRequest,
  { facts, readsTable = false }: Pick<DiagnosisRequest, 'readsTable'> & { readonly facts: PostgresFacts },
  queries: DiagnosticQueries,
): Promise<readonly Finding[]> {
  const { config, offset, server, start } = facts;
  const takesSnapshot = config.start === 'snapshot' && offset === null;
  // The stream alone needs no privilege on the table.
  const isNeeded = readsTable || takesSnapshot;
  if (!isNeeded && config.outboxes.length === 0) return [];
  // Other checks report a table that is missing or unusable.
  const tables = await findAllTables(sql, config).catch((): MappedTable[] => []);
  if (tables.length === 0) return [];
  const selected = await queries.attempt([
    {
      /** The role can read every outbox table, and row security hides nothing. Tables of `outboxes` that nothing queries get a warning. */
      check: 'postgres-select',
      why: 'A start snapshot, verify, a repair, a replay and prune query the outbox, and must see every row.',
      isDue: true,
      run: async (): Promise<Verdict | null> => {
        const verdict = await selectVerdict(sql, request, tables, server);
        return verdict?.result === 'fail' && !isNeeded ? { ...verdict, result: 'warn' } : verdict;
      },
    },
  ]);
  const snapshot = await queries.attempt([
    {
      /** For a start snapshot, every table has an order, and the server accepts `snapshotWhere`. */
      check: 'postgres-snapshot',
      why: 'The start snapshot needs an order for the existing rows, and a filter that the server accepts.',
      isDue: takesSnapshot && selected[0]?.result === 'pass',
      run: () => snapshotVerdict(sql, tables, start.code),
    },
  ]);
  return [...selected, ...snapshot];
}

async function selectVerdict(
  sql: pg.Client,
  request: SessionRequest,
  tables: readonly MappedTable[],
  server: DiagnosedServer,
): Promise<Verdict | null> {
  const { role } = server;
  const denied: MappedTable[] = [];
  let reason: Error | undefined;
  for (const mapped of tables) {
    try {
      await refuseHiddenRows(sql, [mapped.table], 'session');
      await new PostgresOutboxSession(sql, mapped, request).probe();
    } catch (error) {
      const kind = postgresErrorKind(error);
      if (!(error instanceof Error) || isTransientKind(kind) || kind === 'time-limit') throw error;
      if (kind === 'table-missing') continue;
      if (kind !== 'privilege' && !(error instanceof StrandlineError && error.code === 'PG_PRIVILEGE'))
        return failWith(refusalOf(error, mapped, role));
      denied.push(mapped);
      reason ??= error;
    }
  }
  const [first] = denied;
  if (first === undefined || reason === undefined) return pass(`${role} has read ${namesOf(tables)}`);
  const grants = await missingGrants(sql, denied, server);
  if (grants === '') return failWith(refusalOf(reason, first, role));
  const cause =
    reason instanceof StrandlineError ? failWith(reason as StrandlineError).found : reason.message;
  return fail(`${role} cannot read ${namesOf(denied)} (${cause})`, grants);
}

function refusalOf(error: Error, { table }: MappedTable, role: string): StrandlineError {
  return error instanceof StrandlineError
    ? (error as StrandlineError)
    : queryError(error, table.name, false, role);
}

/** The server names only the first missing privilege of a query, so the catalog supplies the remedy. */
async function missingGrants(
  sql: pg.Client,
  denied: readonly MappedTable[],
  { role, roleName }: DiagnosedServer,
): Promise<string> {
  const tables = await readTablePrivileges(
    sql,
    denied.flatMap(({ table }) => new TablePattern(table.sqlName, '').table ?? []),
  );
  const hidden = tables.filter(({ hidesRows }) => hidesRows);
  return [readRemedy(tables, role), rowSecurityRemedy(hidden, roleName)]
    .filter((text) => text !== '')
    .join('\n');
}

/**
 * The dry run of a start gets this far only if the publication exists and the offset store answers.
 *
 * @param reported the error code that the dry run has already reported
 */
async function snapshotVerdict(
  sql: pg.Client,
  tables: readonly MappedTable[],
  reported: string | null,
): Promise<Verdict | null> {
  try {
    for (const { table, outbox } of tables) {
      snapshotSort(table, outbox);
      await checkSnapshotFilter(sql, table, outbox);
    }
  } catch (error) {
    if (!(error instanceof StrandlineError)) throw error;
    return error.code === reported ? null : failWith(error as StrandlineError);
  }
  return pass(`the snapshot can order and filter ${namesOf(tables)}`);
}

function namesOf(tables: readonly MappedTable[]): string {
  return listTables(tables.map(({ table }) => table.name));
}
