import { startRedis } from '@strandline/servers';
import type { DumpContents } from '../servers/database-host.js';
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

/** Staging moves to a snapshot of production's server, and so has its login. Nobody thinks of the shared Redis. */
export const physicalCopy: Step = {
  name: 'physical-copy',
  weight: 2,
  choices: () => combinations(NEXT),
  async run(team, next) {
    const [production, staging] = [team.production, team.environment('staging')];
    await shutDown(staging);
    await staging.host.dropDatabase(staging.database);
    const copy = team.own(await production.host.startPhysicalCopy());
    for (const other of tenantsOf(team, production.host))
      if (other !== production) await copy.dropDatabase(other.database);
    staging.setVariable('STRANDLINE_DATABASE_URL', production.url.href);
    staging.relocate(copy, production.database);
    staging.spareValues.set('REDIS_URL', team.own(await startRedis({ exclusive: true })).url);
    await staging.beginAnew('copied');
    await reopen(team, next, staging);
  },
};
