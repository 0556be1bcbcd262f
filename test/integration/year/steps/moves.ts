/** Steps after which an environment has the same events in another database. None of them loses a commit. */
import type { DumpContents } from '../servers/database-host.js';
import { NEXT, reopen, shutDown } from './downtime.js';
import { combinations, type Step } from './step.js';

const LASTING = ['production', 'staging'];

/** A dump is restored beside the database, and then takes its name. The former database stays, on Postgres with its slots. */
export const swapNames: Step = {
  name: 'swap-names',
  weight: 2,
  choices: () => combinations(LASTING, NEXT),
  async run(team, name, next) {
    const environment = team.environment(name);
    const { host, database } = environment;
    const [restored, former] = [`${database}_restored`, `${database}_old`];
    await shutDown(environment);
    await host.createDatabase(restored);
    await host.restore(restored, environment, 'both');
    await host.dropDatabase(former);
    await host.renameDatabase(database, former, 'both');
    await host.renameDatabase(restored, database, 'both');
    environment.touch('restored');
    await reopen(team, next, environment);
  },
};

/** On MySQL and MariaDB the SQL store is a second database, which a team can overlook. */
export const renameDatabase: Step = {
  name: 'rename-database',
  weight: 2,
  choices: ({ kind }) =>
    combinations(LASTING, kind === 'postgres' ? ['both'] : ['both', 'application'], NEXT),
  async run(team, name, contents, next) {
    const environment = team.environment(name);
    const { host, database } = environment;
    await shutDown(environment);
    await host.renameDatabase(database, `${database}_new`, contents as 'both' | 'application');
    environment.relocate(host, `${database}_new`);
    if (contents === 'application') environment.formerStore = { host, database };
    environment.touch('renamed');
    await reopen(team, next, environment);
  },
};

/** A dump goes to a new server, which lacks the pipeline's role. The former database stays. */
export const move: Step = {
  name: 'move',
  weight: 3,
  choices: () => combinations(LASTING, ['both', 'application'], NEXT),
  async run(team, name, contents, next) {
    const environment = team.environment(name);
    const former = { host: environment.host, database: environment.database };
    const [host] = await Promise.all([
      former.host.startAnother().then((started) => team.own(started)),
      shutDown(environment),
    ]);
    await host.createDatabase(former.database);
    await host.restore(former.database, former, contents as DumpContents);
    environment.relocate(host);
    if (contents === 'application') environment.formerStore = former;
    environment.touch('moved');
    await reopen(team, next, environment);
  },
};
