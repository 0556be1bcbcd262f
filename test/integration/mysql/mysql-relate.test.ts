import type { LogRelation, OffsetSeed } from '@strandline/core';
import { startMariadb, startReplica } from '@strandline/servers';
import { afterAll, describe, expect, test } from 'vitest';
import { bothKinds } from '../shared/mysql-follower.js';
import { InitProject } from '../shared/mysql-init-project.js';
import { endDumps, purge, Topology } from '../shared/mysql-topology.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';

const primaries = new OwnMysqlServers();
afterAll(() => primaries[Symbol.asyncDispose]());

const SAME = { kind: 'same' };
const UNRELATED = { kind: 'unrelated' };

async function relate(app: InitProject, saved: OffsetSeed): Promise<LogRelation | undefined> {
  return (await app.source.recovery?.(app.request))?.relate?.(saved);
}

async function isUnproven(app: InitProject, saved: OffsetSeed): Promise<boolean | undefined> {
  return (await app.source.recovery?.(app.request))?.isUnproven?.(saved);
}

async function head(app: InitProject): Promise<OffsetSeed> {
  const { identity, head: watermark } = await app.source.inspect(app.request);
  return { identity, watermark };
}

async function isWhole(app: InitProject): Promise<boolean> {
  return (await app.source.inspect(app.request)).isWhole === true;
}

describe.each(bothKinds)('the relation of a %s log to a saved position', (kind) => {
  test('a failover forks it at the last common transaction, and lag does not', async () => {
    await using topology = await Topology.start(await primaries.fresh(kind));
    const { app, replica } = topology;
    await app.deliver(1, 2);
    const common = await head(app);
    await topology.cut();
    await app.deliver(3, 4);
    const lost = await head(app);
    expect(await isUnproven(app, lost)).toBe(false);

    app.server = replica;
    expect(await isWhole(app)).toBe(true);
    await expect(relate(app, lost)).rejects.toMatchObject({ code: 'MYSQL_POSITION_AHEAD', transient: true });

    await topology.failOver();
    // MariaDB uses the lost sequence numbers again, and passes them.
    await topology.note(5);
    expect(await relate(app, common)).toEqual(SAME);
    // Only a MySQL GTID set that contains the offset's is a guarantee.
    expect([await isUnproven(app, common), await isUnproven(app, lost)]).toEqual([kind === 'mariadb', true]);
    const relation = await relate(app, lost);
    if (relation?.kind !== 'forked') throw new Error(`The log is ${String(relation?.kind)}.`);
    const state = await app.source.inspect(app.request);
    const positions = [
      ...app.handled.map(({ position }) => position),
      common.watermark,
      lost.watermark,
      state.head,
    ];
    expect(positions.map((position) => Math.sign(state.compare(position, relation.at)))).toEqual([
      -1, -1, 1, 1, 0, 1, 1,
    ]);
    expect(await relate(app, { identity: state.identity, watermark: relation.at })).toEqual(SAME);

    await purge(app);
    expect([await relate(app, common), await relate(app, lost)]).toEqual([SAME, relation]);
  });

  test('a purge keeps it, a reset ends it, and the owner is not disturbed', async () => {
    await using topology = await Topology.start(await primaries.fresh(kind));
    const { app, primary, replica } = topology;
    await replica.catchUp();
    app.server = replica;
    const onReplica = await head(app);
    await replica.promote();
    app.server = primary;
    expect(await relate(app, onReplica)).toEqual(SAME);

    app.options.serverId = 4_000_000;
    await app.start();
    await app.insert(1);
    await app.delivered(1);
    const saved = { ...(await head(app)), watermark: app.handled[0]?.position ?? '' };
    expect(await relate(app, saved)).toEqual(SAME);
    expect(await relate(app, { ...saved, watermark: 'snapshot:start' })).toEqual(SAME);
    expect(await relate(app, { identity: { source: 'postgres' }, watermark: '0/1:0' })).toEqual(UNRELATED);
    const flavour = kind === 'mysql' ? 'mariadb' : 'mysql';
    expect(await relate(app, { ...saved, identity: { ...saved.identity, flavour } })).toEqual(UNRELATED);
    await app.insert(2);
    await app.delivered(1, 2);
    await app.stop();
    expect(app.log.has('lost the binlog connection')).toBe(false);

    expect(await isWhole(app)).toBe(true);
    await purge(app);
    expect([await relate(app, saved), await isWhole(app)]).toEqual([SAME, false]);
    await endDumps(primary);
    await app.sql(kind === 'mysql' ? 'reset binary logs and gtids' : 'reset master');
    expect(await relate(app, saved)).toEqual(UNRELATED);
    expect(await relate(app, onReplica)).not.toEqual(SAME);
  });
});

test('two MariaDB servers with the same server id are unrelated', async () => {
  await using one = await startMariadb({ origin: 'local', settings: { 'server-id': '1' } });
  await using other = await startMariadb({ origin: 'local', settings: { 'server-id': '1' } });
  await using before = await InitProject.create(one);
  await using after = await InitProject.create(other);
  await before.sql('flush binary logs');
  const saved = await head(before);
  // Its GTIDs now include those of the first server.
  await after.insert(1, 2, 3);
  expect(await relate(after, saved)).toEqual(UNRELATED);
  const identity = { ...saved.identity, table: `${after.name}.outbox` };
  await expect(
    after.source.reader({ ...after.request, from: { after: saved.watermark, identity } }),
  ).rejects.toMatchObject({ code: 'MYSQL_POSITION_AHEAD' });
});

test('the binlog of a seeded MariaDB replica is not whole', async () => {
  await using primary = await startMariadb({ origin: 'local', exclusive: true });
  await using app = await InitProject.create(primary);
  await using replica = await startReplica(primary, { origin: 'local' });
  await app.sqlOn(replica, 'stop replica', 'reset master', 'start replica');
  await app.insert(1);
  await replica.catchUp();
  app.server = replica;
  expect(await isWhole(app)).toBe(false);
});
