/** Steps that deploy a mistake, which the product must refuse until the operator has taken it back. */
import { INBOX_URL } from '../team/repository.js';
import { NEXT, reopen, shutDown } from './downtime.js';
import { combinations, namesOf, type Step } from './step.js';

/**
 * One environment is the first to get a config with another name for a pipeline, whose handler stays. It has undelivered events, or
 * with `rolling` its former process still runs.
 */
export const renamePipeline: Step = {
  name: 'rename-pipeline',
  weight: 2,
  choices: ({ environments, repository }) =>
    combinations(namesOf(environments), repository.pipelines, [...NEXT, 'rolling']),
  async run(team, name, pipeline, next) {
    const environment = team.environment(name);
    if (next !== 'rolling') await shutDown(environment);
    team.repository.renamePipeline(pipeline, 'sales');
    environment.touch('renamed pipeline');
    await reopen(team, next, environment);
    if (next === 'rolling') await environment.start();
    await team.catchUp(environment);
  },
};

/** The handler's client gets production's URL, or in production staging's, while the environment has undelivered events. */
export const wrongInboxUrl: Step = {
  name: 'wrong-inbox-url',
  weight: 2,
  choices: (team) => combinations(namesOf(team.environments), NEXT),
  async run(team, name, next) {
    const environment = team.environment(name);
    const other = team.environment(name === 'production' ? 'staging' : 'production');
    await shutDown(environment);
    environment.setVariable(INBOX_URL, other.url.href);
    environment.touch('wrong inbox URL');
    await reopen(team, next, environment);
  },
};
