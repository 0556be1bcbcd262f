/** What the steps that replace a database or a server have in common. */
import type { DatabaseHost } from '../servers/database-host.js';
import type { Environment } from '../team/environment.js';
import type { Team } from '../team/team.js';

/** After such a step, a team deploys as always with `setup` first, or only starts the process again. */
export const NEXT = ['setup', 'start'];

export function tenantsOf(team: Team, host: DatabaseHost): Environment[] {
  return team.environments.filter((environment) => environment.host === host);
}

/** The name of one environment on each server. */
export function serversOf(team: Team): string[] {
  return team.environments.filter((each) => tenantsOf(team, each.host)[0] === each).map(({ name }) => name);
}

/** The pipelines stop before the application does, so each environment has undelivered events. */
export async function shutDown(...environments: Environment[]): Promise<void> {
  await Promise.all(
    environments.map(async (environment) => {
      await environment.stop();
      await environment.application.pause();
      await environment.application.write();
    }),
  );
}

/** The application is the first to use the new database. */
export async function reopen(team: Team, next: string, ...environments: Environment[]): Promise<void> {
  for (const { application } of environments) {
    await application.write();
    application.resume();
  }
  if (next === 'setup') for (const environment of environments) await team.setUp(environment);
}
