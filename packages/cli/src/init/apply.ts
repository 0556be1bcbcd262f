import { listTables } from '@strandline/source-kit';
import { hasPassword, type Choice, type Step } from '@strandline/source-kit/setup';
import { backquoteName, backquoteTable } from '@strandline/sql';
import { examine, type ComponentFinding } from '../inspect/examine.js';
import { configuredOf } from './configured.js';
import { parseTarget } from './connection-url.js';
import { noteFirstStart } from './first-start.js';
import { generatedPipeline } from './generated-pipeline.js';
import { openDatabase } from './open-database.js';
import type { InitPlan } from './plan.js';
import type { Checks, ReportedStep } from './report.js';
import { tableText } from './table-text.js';

/** The config that `init` has written. */
interface WrittenConfig {
  readonly text: string;
  /** From which it takes the role's URL. */
  readonly variable: string;
  /** The values of its variables. That of the role's URL is missing if its password is unknown. */
  readonly values: ReadonlyMap<string, string>;
}

export interface Applied {
  readonly steps: readonly ReportedStep[];
  readonly checks: Checks | null;
  /** Sentences that say where the first start will begin. */
  readonly starts: readonly string[];
  /** Why the set-up has stopped. It is thrown once the steps that have run are reported. */
  readonly error?: Error;
}

/** Runs the plan, and then the checks as the pipeline's role. */
export async function applyPlan(
  plan: InitPlan,
  { text, variable, values }: WrittenConfig,
  password: string | null,
): Promise<Applied> {
  const {
    admin,
    server,
    decision: { choice },
  } = plan;
  const { role } = choice;
  const url = values.get(variable);
  const done = new Set<Step>();
  const steps = (): ReportedStep[] => plan.steps.map((step) => ({ ...step, done: done.has(step) }));
  await using pipeline = await generatedPipeline(text, new Map([[variable, admin.url], ...values]));
  const one = configuredOf(pipeline);
  let starts: readonly string[] = [];
  try {
    if (plan.steps.some(({ by }) => by === null))
      await server.run(plan.steps, password, (step) => done.add(step));
    if (one !== null) starts = (await noteFirstStart(one, choice, { admin, url: url ?? null })).notes;
  } catch (error) {
    return { steps: steps(), checks: null, starts, error: error as Error };
  }
  const applied = (skipped: string | null, findings: readonly ComponentFinding[] = []): Applied => ({
    steps: steps(),
    checks: { role, skipped, findings },
    starts,
  });
  if (steps().some((step) => hasPassword(step) && !step.done)) return applied(`${role} has not been created`);
  if (url === undefined) return applied(`the password of ${role} is unknown`);
  const [{ findings }, unseen] = await Promise.all([
    examine(pipeline),
    // The catalog of Postgres shows every table to every role.
    admin.protocol === 'postgres' ? [] : compareTables(url, choice),
  ]);
  return applied(null, [...findings, ...unseen]);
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
