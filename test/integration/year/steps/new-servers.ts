/** Steps that replace a whole server, and so concern every environment on it. They name the first of these. */
import type { Address, DatabaseHost } from '../servers/database-host.js';
import { NEWEST_POSTGRES, PostgresHost } from '../servers/postgres-host.js';
import { migrate } from '../team/application.js';
import type { Environment, Fact } from '../team/environment.js';
import type { Team } from '../team/team.js';
import { NEXT, reopen, serversOf, shutDown, tenantsOf } from './downtime.js';
import { combinations, type Step } from './step.js';

function handOver(team: Team, tenants: readonly Environment[], successor: DatabaseHost, fact: Fact): void {
  team.own(successor);
  for (const tenant of tenants) {
    tenant.relocate(successor);
    tenant.touch(fact);
  }
}

function upgradable(team: Team, name: string): PostgresHost | null {
  const { host } = team.environment(name);
  return host instanceof PostgresHost && host.version < NEWEST_POSTGRES ? host : null;
}

/** With `drained`, the applications stop first, which lets `pg_upgrade` keep a slot. */
export const upgradePostgres: Step = {
  name: 'upgrade-postgres',
  weight: 2,
  choices: (team) =>
    combinations(
      serversOf(team).filter((name) => upgradable(team, name) !== null),
      ['drained', 'behind'],
      NEXT,
    ),
  async run(team, name, how, next) {
    const host = upgradable(team, name);
    if (host === null) throw new Error(`The server of ${name} has no later version.`);
    const tenants = tenantsOf(team, host);
    if (how === 'behind') await shutDown(...tenants);
    for (const { application } of tenants) await application.pause();
    for (const tenant of tenants) await tenant.stop();
    handOver(team, tenants, await host.upgrade(), 'upgraded');
    await reopen(team, next, ...tenants);
  },
};

/** A new container has the same volume, and another address. */
export const recreateContainer: Step = {
  name: 'recreate-container',
  choices: (team) => combinations(serversOf(team), NEXT),
  async run(team, name, next) {
    const { host } = team.environment(name);
    const tenants = tenantsOf(team, host);
    await shutDown(...tenants);
    handOver(team, tenants, await host.recreateOnVolume(), 'new container');
    await reopen(team, next, ...tenants);
  },
};

const previewOf = (team: Team): Environment | undefined =>
  team.environments.find(({ isPreview }) => isPreview);

/**
 * A preview has a container of its own, whose database has production's name. It is added first if there is none. The container is
 * recreated without its volume, migrated and seeded. With `running`, nobody has stopped the pipeline when `setup` runs.
 */
export const emptyContainer: Step = {
  name: 'empty-container',
  choices(team) {
    const preview = previewOf(team);
    return preview === undefined || tenantsOf(team, preview.host).length === 1
      ? combinations([...NEXT, 'running'])
      : [];
  },
  async run(team, next) {
    const preview = previewOf(team) ?? (await addContainer(team));
    if (next !== 'running') await preview.stop();
    await preview.application.pause();
    const host = team.own(await preview.host.recreateEmpty());
    preview.relocate(host);
    await host.createDatabase(preview.database);
    await migrate(team.kind, host.appUrl(preview.database));
    await preview.beginAnew('recreated');
    await reopen(team, next === 'running' ? 'setup' : next, preview);
  },
};

async function addContainer(team: Team): Promise<Environment> {
  const { host, database } = team.production;
  const preview = await team.create('preview', team.own(await host.startAnother()), database);
  await team.setUp(preview);
  await team.settle();
  return preview;
}

/**
 * The pipelines run during a failover. At a `new` address they are then restarted. A `rolling` deploy starts the new process while
 * the former one still waits for its server.
 */
export const failOver: Step = {
  name: 'fail-over',
  weight: 3,
  choices: (team) => combinations(serversOf(team), ['same', 'proxy', 'new', 'rolling']),
  async run(team, name, how) {
    const { host } = team.environment(name);
    const tenants = tenantsOf(team, host);
    const successor = await host.failOver(how === 'rolling' ? 'new' : (how as Address), async () => {
      for (const tenant of tenants) await team.catchUp(tenant);
      for (const { application } of tenants) await application.write().then(() => application.pause());
    });
    handOver(team, tenants, successor, 'failed over');
    await reopen(team, 'start', ...tenants);
    if (successor.port === host.port) return;
    await Promise.all(
      tenants.map(async (tenant) => {
        const former = tenant.processes.count;
        if (how === 'rolling') await tenant.start();
        await tenant.processes.stop('SIGTERM', former);
      }),
    );
  },
};
