import type { SourceIdentity } from '@strandline/core';
import {
  obstacleStep,
  tablesOf,
  withAccess,
  type Choice,
  type ConnectionTarget,
  type Database,
  type OutboxAccess,
  type Step,
  type Survey,
  type TableFacts,
} from '@strandline/source-kit/setup';
import { tableText } from './table-text.js';

/** A database, as its administrator sees it. */
export interface Surveyed {
  readonly admin: ConnectionTarget;
  readonly server: Database;
  readonly survey: Survey;
}

/** The inspected tables that the pipeline reads. */
export function outboxesOf({ tables }: Survey, choice: Choice): TableFacts[] {
  const names = new Set(tablesOf(choice).map(tableText));
  return tables.filter((table) => names.has(tableText(table)));
}

/**
 * The steps that the server still needs for one pipeline. It changes nothing.
 *
 * @param saved what a pipeline of this name has saved, if the name is to be refused for other tables
 */
export async function planSteps(
  { server, survey }: Surveyed,
  choice: Choice,
  access: OutboxAccess,
  saved: SourceIdentity | null = null,
): Promise<Step[]> {
  // Changes to the table come first, because without them its rows do not reach the log.
  const obstacles = outboxesOf(survey, choice).flatMap(({ obstacle }) => obstacle ?? []);
  return [...obstacles.map(obstacleStep), ...withAccess(await server.missing(choice, saved), access)];
}
