import type { Environment } from '../team/environment.js';
import type { Team } from '../team/team.js';
import { combinations, namesOf, type Step } from './step.js';

/** Starts a new process beside the running ones, and then ends those. */
async function roll(team: Team, environment: Environment, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  const old = environment.processes.count;
  await environment.start();
  await team.operator.keepRunning(environment);
  environment.note(`${signal} for the former process`);
  await environment.processes.stop(signal, old);
}

/** `setup && deploy`. The new process stands by. With `standby`, another one stays beside it for the next steps. */
export const deploy: Step = {
  name: 'deploy',
  beforeUpgrade: true,
  choices: (team) => combinations(namesOf(team.environments), ['stop', 'kill', 'standby']),
  async run(team, name, how) {
    const environment = team.environment(name);
    await team.setUp(environment);
    await roll(team, environment, how === 'kill' ? 'SIGKILL' : 'SIGTERM');
    if (how === 'standby') await environment.start();
  },
};

/** The config is shared, so every environment gets the pipeline, and production last. Events are written between its set-up and its start. */
export const addPipeline: Step = {
  name: 'add-pipeline',
  weight: 2,
  choices: ({ repository }) => (repository.pipelines.length === 1 ? [['rolling'], ['restart']] : []),
  async run(team, how) {
    team.repository.addPipeline('billing');
    for (const environment of team.environments.toReversed()) {
      environment.touch('new pipeline');
      await team.setUp(environment);
      await environment.application.write();
      await (how === 'rolling' ? roll(team, environment, 'SIGTERM') : environment.stop());
    }
  },
};

/** The steps of docs/reference/upgrading.md. */
export const upgradeStrandline: Step = {
  name: 'upgrade-strandline',
  weight: 3,
  beforeUpgrade: true,
  choices: ({ release }) => (release === '0.7.0' ? [[]] : []),
  async run(team) {
    await team.install('current');
    await team.command(team.production, 'migrate');
    for (const environment of team.environments) await roll(team, environment, 'SIGTERM');
    await team.settle();
    for (const environment of team.environments) await deploy.run(team, environment.name, 'stop');
  },
};
