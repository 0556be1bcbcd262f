import { startRedis } from '@strandline/servers';
import type { DumpContents } from '../servers/database-host.js';
import type { Environment } from '../team/environment.js';
import type { Team } from '../team/team.js';
import { NEXT, reopen, shutDown, tenantsOf } from './downtime.js';
import { combinations, type Step } from './step.js';

/**
 * Staging gets a dump of the running production, with or without the SQL store. The dump replaces staging's database, or goes to a
 * new server under production's name. Staging's offset stays in Redis.
 */
export const restoreToStaging: Step = {
  name: 'restore-to-staging',
  weight: 2,
  choices: () => combinations(['in-place', 'new-server'], ['both', 'application'], NEXT),
  async run(team, where, contents, next) {
    const [production, staging] = [team.production, team.environment('staging')];
    await shutDown(staging);
    await staging.host.dropDatabase(staging.database);
    if (where === 'new-server')
      staging.relocate(team.own(await production.host.startAnother()), production.database);
    await staging.host.createDatabase(staging.database);
    await staging.host.restore(staging.database, production, contents as DumpContents);
    await staging.beginAnew('copied');
    await reopen(team, next, staging);
  },
};

/** Staging moves to a snapshot of production's server, and so has its login. */
async function copyDisk(team: Team, redisUrl: string): Promise<Environment> {
  const [production, staging] = [team.production, team.environment('staging')];
  await shutDown(staging);
  await staging.host.dropDatabase(staging.database);
  const copy = team.own(await production.host.startPhysicalCopy());
  for (const other of tenantsOf(team, production.host))
    if (other !== production) await copy.dropDatabase(other.database);
  staging.setVariable('STRANDLINE_DATABASE_URL', production.url.href);
  staging.setVariable('REDIS_URL', redisUrl);
  staging.relocate(copy, production.database);
  await staging.beginAnew('copied');
  return staging;
}

/** Production runs, and nobody thinks of the shared Redis. */
export const physicalCopy: Step = {
  name: 'physical-copy',
  weight: 2,
  choices: () => combinations(NEXT),
  async run(team, next) {
    await reopen(team, next, await copyDisk(team, team.redis.url));
  },
};

/** The copy has production's waiting events and its Redis. Production starts again only when the copy delivers. */
export const copyWhileStopped: Step = {
  name: 'copy-while-stopped',
  weight: 2,
  choices: () => combinations(NEXT),
  async run(team, next) {
    await shutDown(team.production);
    const staging = await copyDisk(team, team.redis.url);
    await reopen(team, next, staging);
    await team.catchUp(staging);
  },
};

/** The copy has production's waiting events, and an empty Redis, so only its SQL store shows that it is a copy. */
export const copyWithOwnRedis: Step = {
  name: 'copy-with-own-redis',
  weight: 2,
  choices: () => combinations(NEXT),
  async run(team, next) {
    await shutDown(team.production);
    const staging = await copyDisk(team, team.own(await startRedis({ exclusive: true })).url);
    await team.catchUp(team.production);
    await reopen(team, next, staging);
  },
};
