import { answerOf, fail, findingsOf, pass, type Finding, type Verdict } from '@strandline/core';
import { listTables, type DiagnosticQueries } from '@strandline/source-kit';
import type pg from 'pg';
import { findMatches, resolveOutboxes } from '../catalog/outboxes.js';
import { asOwner } from '../catalog/owners.js';
import { readOpenTables, type OpenTable } from '../catalog/public-access.js';
import type { SessionRequest } from '../continuity/session-request.js';
import type { PostgresFacts } from './facts.js';

const CHECK = {
  /** The roles `anon`, `anonymous` and `authenticated` cannot read or write an outbox, its partitions, or a table `strandline_*` of its database, for lack of a privilege or by row-level security. */
  check: 'postgres-public-access',
  why: "A host's HTTP API gives these roles to browsers. They could read every payload, and write events that the pipeline handles.",
};

export async function diagnosePublicAccess(
  sql: pg.Client,
  { config }: SessionRequest,
  { table, server }: PostgresFacts,
  queries: DiagnosticQueries,
): Promise<readonly Finding[]> {
  const single = table !== null && 'answer' in table && table.answer !== 'missing' ? [table.answer] : [];
  const verdict = await queries.ask(async () => {
    const set = await resolveOutboxes(sql, config.outboxes, null);
    const tables = [...single, ...(set === null ? [] : await findMatches(sql, set)).map((one) => one.table)];
    const oids = tables.map(({ oid }) => oid);
    return oids.length === 0 ? null : verdictOn(await readOpenTables(sql, oids), server.role);
  });
  return findingsOf([{ ...CHECK, judge: () => answerOf(verdict) }], null);
}

function verdictOn(open: readonly OpenTable[], pipelineRole: string): Verdict {
  if (open.length === 0) return pass('no public role can read or write the outbox');
  const roles = [...new Set(open.flatMap(({ roles: own }) => own))].join(', ');
  return fail(
    `${roles} can read or write ${listTables(open.map(({ sqlName }) => sqlName))}`,
    open.map((table) => remedyFor(table, pipelineRole)).join('\n'),
  );
}

function remedyFor({ sqlName, roles, grantees, owner, atStake }: OpenTable, pipelineRole: string): string {
  if (grantees.length === 0)
    return `-- Revoke the membership or the ownership that gives ${roles.join(', ')} the table without a grant.`;
  const keep = atStake.length === 0 ? '' : `grant ${atStake.join(', ')} on ${sqlName} to ${pipelineRole}; `;
  const statements = asOwner(`${keep}revoke all on ${sqlName} from ${grantees.join(', ')};`, owner);
  return `${statements}, once the application has grants of its own`;
}
