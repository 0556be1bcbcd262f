import { invariant } from '@strandline/core';
import { listTables } from '@strandline/source-kit';
import { hasPassword, type Choice } from '@strandline/source-kit/setup';
import { backquoteName, backquoteTable } from '@strandline/sql';
import type { ComponentFinding } from '../inspect/examine.js';
import { configuredOf } from '../init/configured.js';
import { parseTarget } from '../init/connection-url.js';
import { generatedPipeline } from '../init/generated-pipeline.js';
import { openDatabase } from '../init/open-database.js';
import type { InitPlan, WrittenConfig } from '../init/plan.js';
import type { Applied } from '../init/report.js';
import { tableText } from '../init/table-text.js';
import { Setup } from './setup.js';
import { examineStarts } from './start-checks.js';

/** Gives the plan of `init` to `Setup`, and then runs its checks as the pipeline's role. Unlike `setup`, it does so while manual steps remain. */
export async function applyPlan(
  plan: InitPlan,
  { text, variable, values }: WrittenConfig,
  password: string | null,
): Promise<Applied> {
  const [{ admin, server, survey }, { choice }] = [plan, plan.decision];
  const url = values.get(variable);
  await using pipeline = await generatedPipeline(text, new Map([[variable, admin.url], ...values]));
  const one = configuredOf(pipeline);
  invariant(one !== null, 'a generated config reads a database');
  const setup = await Setup.ofPlan(one, choice, { admin, server, survey }, { steps: plan.steps, password });
  // A user who runs init means a pipeline of its own, and not another one under a new name.
  const error = await setup.apply({ newConsumer: true }, url !== undefined).then(
    () => undefined,
    (reason: unknown) => reason as Error,
  );
  const done = new Set(setup.report.steps.flatMap((step) => (step.done ? step.text : [])));
  const steps = plan.steps.map((step) => ({ ...step, done: done.has(step.text) }));
  if (error !== undefined) return { steps, checks: null, starts: [], error };
  const { role } = choice;
  const applied = (skipped: string | null, findings: readonly ComponentFinding[] = []): Applied => ({
    steps,
    checks: { role, skipped, findings },
    starts: setup.report.notes,
  });
  if (steps.some((step) => hasPassword(step) && !step.done)) return applied(`${role} has not been created`);
  if (url === undefined) return applied(`the password of ${role} is unknown`);
  const [examined, unseen] = await Promise.all([
    examineStarts([pipeline]),
    // The catalog of Postgres shows every table to every role.
    admin.protocol === 'postgres' ? [] : compareTables(url, choice),
  ]);
  return applied(null, [...examined.flatMap(({ findings }) => findings), ...unseen]);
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
