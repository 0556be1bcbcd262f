import { fail, findingsOf, pass, warn, type Check, type Finding, type Verdict } from '@strandline/core';
import { DiagnosticQueries, listTables, type StartOutcome } from '@strandline/source-kit';
import type { MysqlClient } from '@strandline/sql';
import { tablesOf } from '../catalog/source-tables.js';
import { attempt } from './attempts.js';
import { BINLOG_CHECKS } from './binlog.js';
import { collectFacts, explainFailure, type Diagnosis } from './collect-facts.js';
import { columnsProblem, type MysqlFacts } from './facts.js';
import { RETENTION_CHECKS } from './retention.js';
import { ADDRESS_CHECK, SERVER_CHECKS } from './server.js';
import { PRIVILEGE_CHECKS, TABLE_CHECKS } from './table.js';
import type { MatchedTables } from '../catalog/outboxes.js';

/** Every check of a MySQL or MariaDB source, in the order in which they are reported. */
export const MYSQL_CHECKS: readonly Check<MysqlFacts>[] = [
  ...SERVER_CHECKS,
  ...BINLOG_CHECKS,
  ...RETENTION_CHECKS,
  ...TABLE_CHECKS,
  ...PRIVILEGE_CHECKS,
];

/** Checks whether the server meets the pipeline's requirements. Changes nothing. */
export async function diagnose(
  sql: MysqlClient,
  diagnosis: Diagnosis,
  dryStart: () => Promise<StartOutcome>,
): Promise<readonly Finding[]> {
  const { facts, tables } = await collectFacts(sql, diagnosis, dryStart);
  // The other facts come from several servers, and their remedies would be wrong.
  if (facts.isBalanced) return findingsOf([ADDRESS_CHECK], facts);
  // Skip the table checks if there is no table: a pattern may be waiting for its first tenant.
  const isEmpty = tables !== null && tablesOf(tables, diagnosis.config).length === 0;
  const checks = MYSQL_CHECKS.filter((check) => !isEmpty || !TABLE_CHECKS.includes(check));
  const queries = new DiagnosticQueries((error) => explainFailure(error, facts.server));
  return [
    ...findingsOf([...checks, outboxesCheck(tables?.outboxes ?? null)], facts),
    ...(tables === null ? [] : await attempt({ ...diagnosis, sql, facts, tables }, queries)),
  ];
}

/** One finding for all tables of `outboxes`: the most serious problem. */
function outboxesCheck(tables: MatchedTables | null): Check<MysqlFacts> {
  return {
    /** Every entry of `outboxes` matches a visible table, and each table fits its mapping. */
    check: 'mysql-outboxes',
    why: 'Every table of outboxes must fit its mapping.',
    judge: (facts) => tables && outboxesVerdict(tables, facts),
  };
}

function outboxesVerdict({ set, present }: MatchedTables, { config, offset, server }: MysqlFacts): Verdict {
  for (const mapped of present) {
    const refused = columnsProblem(mapped, config);
    if (refused !== null) return fail(`${refused.code}: ${refused.problem}`, refused.remedy);
  }
  const unmatched = set.unmatched(present.map(({ table }) => table));
  if (unmatched.length === 0) return pass(`${String(present.length)} tables match and fit their mappings`);
  const isFatal = offset === null && unmatched.some(({ table }) => table !== null);
  return (isFatal ? fail : warn)(
    `no table that this user may see matches ${listTables(unmatched.map(({ text }) => text))}`,
    `Create the table, correct or remove the entry in outboxes, or run: grant select on <database>.<table> to ${server.user};`,
  );
}
