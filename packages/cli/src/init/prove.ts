import { listTables } from '@strandline/source-kit';
import { hasPassword, type Choice } from '@strandline/source-kit/setup';
import { backquoteTable } from '@strandline/sql';
import { examine, type ComponentFinding } from '../inspect/examine.js';
import { configuredOf } from './configured.js';
import { parseTarget } from './connection-url.js';
import { noteFirstStart, type Logins } from './first-start.js';
import { generatedPipeline } from './generated-pipeline.js';
import { openDatabase } from './open-database.js';
import type { InitPlan } from './plan.js';
import type { Checks, InitReport } from './report.js';
import { tableText } from './table-text.js';

/**
 * Runs the checks of `doctor` on the generated config, as the pipeline's role.
 *
 * @param variables the values that the config reads
 * @param url the role's; undefined if its login is unknown
 */
export async function prove(
  { config, server, steps }: InitReport,
  choice: Choice,
  variables: ReadonlyMap<string, string>,
  url: string | undefined,
): Promise<Checks> {
  const { role } = choice;
  const skipped = (reason: string): Checks => ({ role, skipped: reason, findings: [] });
  if (config.result === 'kept') return skipped(`${config.file} is not the config that init generated`);
  if (steps.some((step) => hasPassword(step) && !step.done)) return skipped(`${role} has not been created`);
  if (url === undefined) return skipped(`the password of ${role} is unknown`);
  await using pipeline = await generatedPipeline(config.text, variables);
  const [{ findings }, unseen] = await Promise.all([
    examine(pipeline),
    // The catalog of Postgres shows every table to every role.
    server.flavour === 'postgres' ? [] : compareTables(url, choice),
  ]);
  return { role, skipped: null, findings: [...findings, ...unseen] };
}

/**
 * Records for the first start of each pipeline whether its outbox is empty, and says where that start will begin.
 *
 * @param variables the values that the generated config reads, with the administrator's URL if the role's is unknown
 */
export async function noteFirstStarts(
  { config }: InitReport,
  { decision, kept }: InitPlan,
  variables: ReadonlyMap<string, string>,
  logins: Required<Logins>,
): Promise<string[]> {
  await using generated = config.result === 'kept' ? null : await generatedPipeline(config.text, variables);
  const pipelines = generated === null ? kept : [[configuredOf(generated), decision.choice] as const];
  const sentences: (string | null)[] = [];
  for (const [one, choice] of pipelines) {
    // The store of a kept config was given whatever URL the environment had.
    const isReachable = one !== null && (generated !== null || one.options.deadLetters === undefined);
    if (isReachable) sentences.push(await noteFirstStart(one, choice, logins));
  }
  return sentences.filter((sentence) => sentence !== null);
}

/** Only the administrator knows for certain which tables the server hides from the role. */
async function compareTables(url: string, { several, role }: Choice): Promise<readonly ComponentFinding[]> {
  if (several === undefined) return [];
  const database = await openDatabase(parseTarget(url));
  // The source's checks report a login that fails.
  const survey = await database.survey(several.patterns).catch(() => null);
  if (survey === null) return [];
  const seen = new Set([...survey.tables, ...survey.matches].map(tableText));
  const unseen = several.matches.filter((table) => !seen.has(tableText(table)));
  if (unseen.length === 0) return [];
  return [
    {
      place: 'source',
      /** On MySQL and MariaDB, the role sees every matching table that the administrator sees. Only `init` makes this check. */
      check: 'init-tables',
      result: 'fail',
      found: `${role} cannot see ${listTables(unseen.map(tableText))}`,
      why: 'A start snapshot, verify, a repair and prune cover only the tables that this user can see.',
      remedy: unseen.map((table) => `grant select on ${backquoteTable(table)} to \`${role}\`;`).join(' '),
    },
  ];
}
