/** Steps that take something from a pipeline whose database stays. */
import { startRedis } from '@strandline/servers';
import { Redis } from 'ioredis';
import type { Environment } from '../team/environment.js';
import type { Team } from '../team/team.js';
import { shutDown, tenantsOf } from './downtime.js';
import { combinations, namesOf, type Step } from './step.js';

/** A copy may have a Redis of its own. */
function usersOfRedis({ environments, redis }: Team): Environment[] {
  return environments.filter(({ variables }) => variables['REDIS_URL'] === redis.url);
}

export const flushRedis: Step = {
  name: 'flush-redis',
  choices: () => combinations(['running', 'stopped']),
  async run(team, when) {
    const users = usersOfRedis(team);
    if (when === 'stopped') await shutDown(...users);
    for (const user of users) user.touch('lost Redis');
    const redis = new Redis(team.redis.url);
    try {
      await redis.flushall();
    } finally {
      redis.disconnect();
    }
  },
};

/** An empty Redis at another address replaces one that has died under the running pipelines. */
export const replaceRedis: Step = {
  name: 'replace-redis',
  choices: () => [[]],
  async run(team) {
    const users = usersOfRedis(team);
    await team.redis.kill();
    team.redis = team.own(await startRedis({ exclusive: true }));
    for (const user of users) {
      user.touch('lost Redis');
      user.setVariable('REDIS_URL', team.redis.url);
    }
    await Promise.all(users.map((user) => user.stop('SIGKILL')));
  },
};

/** An administrator frees the disk while the environment is stopped and has undelivered events. All on a server share its binlog. */
export const loseLog: Step = {
  name: 'lose-log',
  weight: 2,
  choices: (team) => combinations(namesOf(team.environments)),
  async run(team, name) {
    const environment = team.environment(name);
    const { host, database } = environment;
    await shutDown(environment);
    for (const tenant of team.kind === 'postgres' ? [environment] : tenantsOf(team, host))
      tenant.touch('lost log');
    await host.loseLog(database);
  },
};

/** An administrator gives the pipeline's role a new password, and nobody changes the env files of those who use it. */
export const changePassword: Step = {
  name: 'change-password',
  choices: (team) => combinations(namesOf(team.environments), ['running', 'stopped']),
  async run(team, name, when) {
    const { host, url } = team.environment(name);
    const users = tenantsOf(team, host).filter((tenant) => tenant.url.username === url.username);
    const password = `rotated${String(team.clock.serial)}`;
    if (when === 'stopped') await shutDown(...users);
    for (const user of users) {
      user.touch('new password');
      user.spareValues.set('STRANDLINE_DATABASE_URL', Object.assign(user.url, { password }).href);
    }
    await host.changePassword(url.username, password);
  },
};
