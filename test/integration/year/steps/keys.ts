import { waitUntil } from '@strandline/test-kit';
import { KEYS } from '../team/application.js';
import type { Environment } from '../team/environment.js';
import { PATIENCE } from '../team/processes.js';
import type { Team } from '../team/team.js';
import { combinations, namesOf, type Step } from './step.js';

/** The last key always flows, to show that an environment delivers. */
const [HELD, PARKED] = KEYS;

const whereFlows = (team: Team, key: string): string[] =>
  namesOf(team.environments.filter(({ stuckKeys }) => !stuckKeys.has(key)));

/** The key stays held through the next steps. */
export const hold: Step = {
  name: 'hold',
  weight: 2,
  beforeUpgrade: true,
  choices: (team) => combinations(whereFlows(team, HELD), team.repository.pipelines),
  async run(team, name, pipeline) {
    const environment = team.environment(name);
    environment.stuckKeys.add(HELD);
    await team.command(environment, `keys hold ${HELD} --pipeline ${pipeline}`);
    // The owner applies a hold within two seconds.
    const isHeld = async (): Promise<boolean> => {
      await environment.application.write();
      await team.catchUp(environment);
      const effects = (await environment.effects()).filter((effect) => effect.pipeline === pipeline);
      return effects.slice(-4).every(({ key }) => key !== HELD);
    };
    await waitUntil('events wait for the hold', isHeld, { ...PATIENCE, everyMs: 300 });
  },
};

/** A bug in the handler parks the key in every pipeline. */
export const park: Step = {
  name: 'park',
  weight: 2,
  beforeUpgrade: true,
  choices: (team) => combinations(whereFlows(team, PARKED)),
  async run(team, name) {
    const environment = team.environment(name);
    environment.stuckKeys.add(PARKED);
    team.repository.addBug(name, PARKED);
    await team.catchUp(environment);
  },
};

/** Fixes the bug, and does what `status` says about the stuck keys. */
export async function freeKeys(team: Team, environment: Environment): Promise<void> {
  team.repository.fixBugs(environment.name);
  await team.operator.freeKeys(environment);
}

export const free: Step = {
  name: 'free',
  choices: (team) => combinations(namesOf(team.environments.filter(({ stuckKeys }) => stuckKeys.size > 0))),
  run: (team, name) => freeKeys(team, team.environment(name)),
};

export const rebuild: Step = {
  name: 'rebuild',
  beforeUpgrade: true,
  choices: ({ environments, repository }) =>
    environments.flatMap(({ name, stuckKeys }) =>
      combinations([name], repository.pipelines, stuckKeys.size === 0 ? [KEYS[2], 'all'] : [KEYS[2]]),
    ),
  async run(team, name, pipeline, key) {
    const environment = team.environment(name);
    await team.command(
      environment,
      `rebuild --yes --pipeline ${pipeline}${key === 'all' ? '' : ` --key ${key}`}`,
    );
    environment.life.rebuilds.push({ pipeline, key: key === 'all' ? null : key });
  },
};
