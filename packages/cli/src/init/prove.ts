import path from 'node:path';
import { definePipeline, env, type Pipeline } from '@strandline/pipeline';
import { listTables } from '@strandline/source-kit';
import { hasPassword, type Choice, type ConnectionTarget } from '@strandline/source-kit/setup';
import { backquoteName, backquoteTable } from '@strandline/sql';
import { examine, type ComponentFinding } from '../inspect/examine.js';
import { createLog } from '../output/log.js';
import { firstLineOf } from '../output/print-error.js';
import { configuredOf, type PipelineFacts } from './configured.js';
import { parseTarget } from './connection-url.js';
import { valueIn } from './env-text.js';
import { noteFirstStart, type Logins } from './first-start.js';
import { generatedPipeline, isGenerated, variablesIn } from './generated-pipeline.js';
import { openDatabase } from './open-database.js';
import type { InitPlan } from './plan.js';
import type { Checks, InitReport } from './report.js';
import { tableText } from './table-text.js';
import { textOf } from './variables.js';

/**
 * Runs the checks of `doctor` as the pipeline's role, on a config that this or an earlier run of `init` has generated.
 *
 * @param before the text of the config before this run
 * @param known the values that this run has for the config's variables
 * @param url the role's; undefined if its login is unknown
 */
export async function prove(
  { config, server, steps, envFile }: InitReport,
  { decision: { choice }, kept, warnings }: InitPlan,
  before: string,
  known: ReadonlyMap<string, string>,
  url: string | undefined,
): Promise<Checks> {
  const { role } = choice;
  const skipped = (reason: string): Checks => ({ role, skipped: reason, findings: [] });
  const isKept = config.result === 'kept';
  if (isKept && (kept.length === 0 || !isGenerated(before)))
    return skipped(`${config.file} is not the config that init generated`);
  // The remedy of a failed check would be a grant on that environment's tables.
  if (isKept && warnings.length > 0) return skipped(`${config.file} may be another environment's config`);
  if (steps.some((step) => hasPassword(step) && !step.done)) return skipped(`${role} has not been created`);
  if (url === undefined) return skipped(`the password of ${role} is unknown`);
  const text = isKept ? before : config.text;
  const envText = envFile === null ? '' : textOf(path.resolve(envFile.file));
  const variables = new Map(
    variablesIn(text).map((name) => [name, known.get(name) ?? serviceValue(name, envText)]),
  );
  for (const [name, value] of variables) if (value === '') return skipped(`the value of ${name} is unknown`);
  let generated: Pipeline;
  try {
    generated = await generatedPipeline(text, variables);
  } catch (error) {
    if (!isKept) throw error;
    return skipped(`${config.file} cannot be loaded (${firstLineOf(error)})`);
  }
  await using pipeline = generated;
  const [{ findings }, unseen] = await Promise.all([
    examine(pipeline),
    // The catalog of Postgres shows every table to every role.
    server.flavour === 'postgres' ? [] : compareTables(url, choice),
  ]);
  return { role, skipped: null, findings: [...findings, ...unseen] };
}

/** Empty if it is not set. A database URL that is not the role's would prove nothing, and may be the administrator's. */
function serviceValue(name: string, envText: string): string {
  if (name.endsWith('DATABASE_URL')) return '';
  try {
    return valueIn(envText, name) ?? env(name, '');
  } catch {
    // Its `_FILE` cannot be read here.
    return '';
  }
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
  const sentences: string[] = [];
  const note = async (pipeline: Pipeline, choice: Choice): Promise<void> => {
    await using own = pipeline;
    const configured = configuredOf(own);
    if (configured !== null) sentences.push(...(await noteFirstStart(configured, choice, logins)).notes);
  };
  if (config.result !== 'kept') await note(await generatedPipeline(config.text, variables), decision.choice);
  else
    for (const [one, choice] of kept)
      // Only the implied store is known to be on this server.
      if (one.store === null) await note(await standIn(one, logins.admin), choice);
  return sentences;
}

/** A pipeline with the name, tables and first start of one in a kept config, and none of that config's code. */
async function standIn(
  { name, settings, hasStartFrom }: PipelineFacts,
  { protocol, url }: ConnectionTarget,
): Promise<Pipeline> {
  const { memoryOffsets } = await import('@strandline/stores/local');
  const sourceOf =
    protocol === 'postgres'
      ? (await import('@strandline/postgres')).postgres
      : (await import('@strandline/mysql')).mysql;
  const outboxes = settings.tables.map((table) => ({ table, id: 'id', key: 'key' }));
  // It only matters whether the config decides the first start.
  const isOpen = settings.start === null && !hasStartFrom;
  return definePipeline({
    name,
    source: sourceOf({ url, outboxes, ...(!isOpen && { start: 'now' }) }),
    offsets: memoryOffsets(),
    log: createLog('silent'),
    handle: () => undefined,
  });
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
      remedy: unseen
        .map((table) => `grant select on ${backquoteTable(table)} to ${backquoteName(role)};`)
        .join(' '),
    },
  ];
}
