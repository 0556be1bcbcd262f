import type { DiagnosisRequest, Finding, Verdict } from '@strandline/core';
import {
  GROWTH_WHY,
  growthVerdict,
  listTables,
  TablePattern,
  type DiagnosticQueries,
} from '@strandline/source-kit';
import { quoteTable } from '@strandline/sql';
import type pg from 'pg';
import { findAllTables } from '../catalog/outboxes.js';
import { asOwner } from '../catalog/owners.js';
import { readTablePrivileges } from '../catalog/privileges.js';
import { deletePolicyStatement } from '../catalog/row-security.js';
import { readLeaves } from '../catalog/statistics.js';
import type { PostgresFacts } from './facts.js';

/** A few deletions by hand do not bound a table, so there must be one for this many inserts. */
const INSERTS_PER_DELETE = 10;

type Request = Pick<DiagnosisRequest, 'prunes'> & { readonly facts: PostgresFacts };

export function diagnoseGrowth(
  sql: pg.Client,
  request: Request,
  queries: DiagnosticQueries,
): Promise<readonly Finding[]> {
  return queries.attempt([
    /**
     * The outbox is empty, `prune` is set and the role may delete, or the server has counted a delete for every ten inserts.
     * Never fails.
     */
    { check: 'postgres-outbox-growth', why: GROWTH_WHY, isDue: true, run: () => judge(sql, request) },
  ]);
}

async function judge(
  sql: pg.Client,
  { facts: { config, server }, prunes = false }: Request,
): Promise<Verdict | null> {
  // Other checks report a table that is missing or unusable.
  const mapped = await findAllTables(sql, config).catch(() => []);
  const tables = mapped.flatMap(({ table }) => new TablePattern(table.sqlName, '').table ?? []);
  if (tables.length === 0) return null;
  const leaves = await readLeaves(sql, tables);
  const total = (field: 'rows' | 'bytes' | 'inserted' | 'deleted'): number =>
    leaves.reduce((sum, leaf) => sum + leaf[field], 0);
  const grants = (await readTablePrivileges(sql, tables)).flatMap((table) =>
    [
      ...(table.mayDelete ? [] : [`grant delete on ${quoteTable(table)} to ${server.role};`]),
      ...(table.skipsDeletes ? [deletePolicyStatement(table, server.roleName)] : []),
    ].map((statement) => asOwner(statement, table.owner)),
  );
  return growthVerdict({
    names: listTables(mapped.map(({ table }) => table.name)),
    rows: total('rows'),
    bytes: total('bytes'),
    prunes,
    grants: grants.join('\n'),
    hasDeletes: () => Promise.resolve(total('deleted') * INSERTS_PER_DELETE > total('inserted')),
  });
}
