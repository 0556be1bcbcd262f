/** The steps of "From 0.7.0" in docs/reference/upgrading.md, beside processes of that release and an application that keeps writing. */
import { testRedis, waitUntil, type DatabaseKind, type TestRedis } from '@strandline/test-kit';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { INSTALL_TIMEOUT } from '../packaging/package/project.js';
import { Releases, type Release } from '../shared/releases.js';
import type { StrandlineCommand } from '../shared/strandline-command.js';
import type { DatabaseHost } from './servers/database-host.js';
import { MysqlHost } from './servers/mysql-host.js';
import { startHost } from './servers/start-host.js';
import { PATIENCE } from './team/processes.js';
import { sourceOf, type Options } from './upgrade/config.js';
import { HELD, PARKED, Shop, stop } from './upgrade/shop.js';

const NOT_SET_UP = 'has run with an earlier release, and is not set up for this one';
const CONTINUES = 'has run with an earlier release, and keeps its offset';
const IS_ASKED = /verify --repair --failover.*setup --new-environment/;

const releases = new Releases();
beforeAll(async () => {
  await releases.modules('0.7.0');
  await releases.modules('current');
}, 2 * INSTALL_TIMEOUT);
afterAll(() => releases[Symbol.asyncDispose]());

function owned<T extends AsyncDisposable>(resource: T): T {
  onTestFinished(async () => resource[Symbol.asyncDispose]());
  return resource;
}

interface Running {
  readonly shop: Shop;
  readonly redis: TestRedis;
  /** Of 0.7.0. */
  readonly process: StrandlineCommand;
}

let shops = 0;

async function newShop(
  host: DatabaseHost,
  before: Options,
  after?: Options,
): Promise<Omit<Running, 'process'>> {
  const redis = owned(await testRedis());
  const shop = owned(new Shop(`shop${String((shops += 1))}`, host, redis));
  await shop.createDatabase();
  await shop.install(releases, before, after);
  return { shop, redis };
}

async function deliver(shop: Shop): Promise<StrandlineCommand> {
  const process = await shop.start('0.7.0');
  shop.startWriting();
  await shop.delivers('0.7.0');
  return process;
}

/** A pipeline that 0.7.0 has set up, with its own role, and that delivers. */
async function running(host: DatabaseHost, before: Options, after?: Options): Promise<Running> {
  const { shop, redis } = await newShop(host, before, after);
  await shop.command('0.7.0', shop.setup);
  return { shop, redis, process: await deliver(shop) };
}

/** Parks or halts one key, holds another, and pauses. Returns the effects until then. */
async function stall(shop: Shop): Promise<unknown[]> {
  await shop.addBug();
  await shop.command('0.7.0', `keys hold ${HELD}`);
  await shop.delivers('0.7.0');
  await shop.command('0.7.0', 'pause');
  let [effects, earlier] = [await shop.effects(), -1];
  const isPaused = async (): Promise<boolean> => {
    await shop.written();
    [earlier, effects] = [effects.length, await shop.effects()];
    return effects.length === earlier;
  };
  await waitUntil('the pause applies', isPaused, PATIENCE);
  return effects;
}

/** Resolves when this process has become the owner, and has had further events to deliver. */
async function owns(shop: Shop, process: StrandlineCommand): Promise<void> {
  await process.says('"msg":"running"');
  await shop.written();
}

async function effectsOf(shop: Shop, ...keys: string[]): Promise<unknown[]> {
  return (await shop.effects()).filter(({ key }) => keys.includes(key));
}

async function expectRefused(shop: Shop): Promise<void> {
  expect(await shop.refusal()).toMatch(new RegExp(`${NOT_SET_UP}.*strandline setup`));
  for (const command of ['doctor', 'status']) {
    const { code, text } = await shop.ask('current', command);
    expect([command, code, text]).toEqual([command, 1, expect.stringContaining(NOT_SET_UP)]);
  }
}

async function setUp(shop: Shop, args = shop.setup): Promise<void> {
  const text = await shop.command('current', args);
  expect(text).toContain(CONTINUES);
  expect(text).not.toMatch(/first start of|outbox was empty/i);
}

/** The statements that a set-up leaves to an administrator. */
async function manualSteps(shop: Shop, args: string): Promise<string[]> {
  const { text } = await shop.ask('current', `${args} --json`);
  const { steps } = JSON.parse(text.replace(/ strandline: acting on .*/, '')) as {
    steps: { text: string; optional?: true }[];
  };
  return steps.filter(({ optional }) => !optional).map((step) => step.text);
}

/** Frees the keys that `stall` has stopped, and asks the oracle. */
async function finish(shop: Shop): Promise<void> {
  shop.fixBug();
  await shop.command('current', 'retry-all');
  await shop.command('current', `keys release ${HELD}`);
  await shop.expectEachOnce();
}

describe.each<DatabaseKind>(['postgres', 'mysql'])('from 0.7.0 on %s', { timeout: 600_000 }, (kind) => {
  const source = sourceOf(kind);
  const store = (options = ''): string =>
    `deadLetters: strandline.deadLetters({ ${source}: { url }, ${options} }),`;
  /** As `init --no-dead-letters` wrote it. */
  const plain = { source: kind === 'postgres' ? "url, start: 'now'" : "url, firstStart: 'now'" };
  let host: DatabaseHost;
  beforeAll(async () => {
    host = await startHost(kind);
    // Each test leaves its slot behind.
    if (kind === 'postgres') {
      await host.sql(undefined, 'alter system set max_replication_slots = 30');
      host = await host.recreateOnVolume();
    }
  });
  afterAll(() => host[Symbol.asyncDispose]());

  test.for<[string, Options, Options?]>([
    ["defaults: '0.7'", { pipeline: "defaults: '0.7'," }],
    ["defaults: '0.6'", { pipeline: "defaults: '0.6'," }, {}],
    ['only deadLetters', { ...plain, pipeline: store(kind === 'postgres' ? "schema: 'strandline'" : '') }],
  ])('with %s, both releases take turns', async ([name, before, after]) => {
    const { shop, redis, process } = await running(host, before, after);
    const [paused, names, records] = [await stall(shop), await shop.names(), await shop.inboxRecords()];
    const stuck = await effectsOf(shop, PARKED, HELD);
    if (name === 'only deadLetters') {
      await expectRefused(shop);
      await setUp(shop);
    }
    let owner = process;
    const handOver = async (release: Release, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> => {
      const next = await shop.start(release);
      expect([owner.child.exitCode, next.stderr]).toEqual([null, expect.stringContaining('standing by')]);
      await stop(owner, signal);
      await owns(shop, (owner = next));
    };

    await handOver('current', 'SIGTERM');
    expect(await shop.effects()).toEqual(paused);
    await shop.command('current', 'resume');
    await shop.delivers('current');
    await handOver('0.7.0', 'SIGKILL');
    await shop.delivers('0.7.0');
    await handOver('current', 'SIGKILL');
    await shop.delivers('current');

    expect(await effectsOf(shop, PARKED, HELD)).toEqual(stuck);
    await finish(shop);
    expect(await shop.names()).toEqual(names);
    expect(await shop.inboxRecords()).toEqual(expect.arrayContaining(records));
    expect((await redis.keys()).filter((key) => !/:(offset|bookmarks)$/.test(key))).toEqual([]);
    expect(await shop.command('current', 'verify')).toContain(' 0 missing');
  });

  test('without a SQL store, it continues after a set-up and a stop', async () => {
    const { shop, redis, process } = await running(host, plain);
    const [paused, names, records] = [await stall(shop), await shop.names(), await shop.inboxRecords()];
    const stuck = await effectsOf(shop, PARKED, HELD);
    await expectRefused(shop);
    await setUp(shop);
    expect(await shop.command('current', shop.setup)).not.toMatch(/first start of/i);
    expect((await shop.ask('current', 'status')).text).not.toContain('strandline setup');
    await shop.written();
    expect([process.child.exitCode, await shop.effects()]).toEqual([null, paused]);

    await stop(process);
    await owns(shop, await shop.start('current'));
    expect(await shop.effects()).toEqual(paused);
    await shop.command('current', 'resume');
    await shop.delivers('current');

    expect(await effectsOf(shop, PARKED, HELD)).toEqual(stuck);
    await finish(shop);
    expect(await shop.names()).toEqual(names);
    expect(await shop.inboxRecords()).toEqual(expect.arrayContaining(records));
    expect((await redis.keys()).filter((key) => !/:(offset|bookmarks)$/.test(key))).toEqual([]);
    expect(await shop.command('current', 'verify')).toContain(' 0 missing');
  });

  test('a role that may create the SQL store waits for a set-up too, and needs no administrator', async () => {
    const { shop } = await newShop(host, plain);
    shop.variables['STRANDLINE_DATABASE_URL'] = host.adminUrl(shop.name);
    const process = await deliver(shop);
    expect(await shop.refusal()).toContain(NOT_SET_UP);
    await shop.command('current', 'bookmark create before');
    expect(await shop.refusal()).toContain(NOT_SET_UP);
    await setUp(shop, 'setup');
    await stop(process);
    await shop.start('current');
    await shop.expectEachOnce();
  });

  test("with the driver's options and no administrator, a migration gives the grants", async () => {
    const options = kind === 'postgres' ? "slot: 'named_slot'" : "start: 'now'";
    const { shop, process } = await running(
      host,
      { source: `url, ${options}` },
      { source: `connection: driver, ${options}` },
    );
    const [names, setup] = [await shop.names(), `setup --url ${shop.roleUrl()}`];
    expect((await shop.ask('current', setup)).text).toContain('The set-up is not finished');
    expect(await shop.refusal()).toContain(NOT_SET_UP);
    await host.sql(shop.name, ...(await manualSteps(shop, setup)));
    await setUp(shop, setup);
    await stop(process);
    await shop.written();
    await shop.start('current');
    await shop.expectEachOnce();
    expect(await shop.names()).toEqual(names);
  });

  if (kind === 'postgres')
    test("a store in the application's schema gets the tables that its role may not create", async () => {
      const { shop } = await newShop(host, { pipeline: store() });
      await shop.ask('0.7.0', shop.setup);
      const { sql } = JSON.parse(await shop.command('0.7.0', 'migrate --json')) as { sql: string };
      await host.sql(shop.name, sql);
      const process = await deliver(shop);
      await setUp(shop);
      await shop.start('current');
      await stop(process);
      await shop.delivers('current');
      await shop.expectEachOnce();
    });

  test.for(['before', 'after'])('an offset that is lost %s the set-up gives no first start', async (when) => {
    // Without firstStart, MySQL has no start record, and only the set-up's record shows that the pipeline has run.
    const options = when === 'after' && kind === 'mysql' ? { source: "url, start: 'now'" } : plain;
    const { shop, redis, process } = await running(host, options, {});
    await stop(process);
    await shop.written();
    if (when === 'after') await setUp(shop);
    await redis.client.del(await redis.keys());
    if (when === 'before') {
      expect(await shop.refusal()).toContain(NOT_SET_UP);
      expect((await shop.ask('current', shop.setup)).text).not.toMatch(/first start of/i);
    }
    if (kind === 'mysql') {
      expect(await shop.refusal()).toMatch(/MYSQL_OFFSET_MISSING.*offsets set earliest/);
      await shop.command('current', 'offsets set earliest --yes');
    }
    await shop.start('current');
    await shop.expectEachOnce();
  });

  test('at a new address of a restarted server it asks, even if the outbox is empty', async () => {
    const { shop, process } = await running(owned(await startHost(kind)), plain, {});
    await stop(process);
    await shop.written();
    await shop.stopWriting();
    const names = await shop.names();
    await shop.host.sql(shop.name, 'delete from outbox_events');
    shop.host = owned(await shop.host.recreateOnVolume());

    const { code, text } = await shop.ask('current', shop.setup);
    expect([code, text]).toEqual([1, expect.stringMatching(IS_ASKED)]);
    expect(await shop.refusal()).toMatch(IS_ASKED);
    // Without a history there is nothing to compare, which the exit code says.
    const declared = await shop.ask('current', 'verify --repair --failover --yes');
    expect([declared.code, declared.text]).toEqual([5, expect.stringContaining('The failover is declared')]);
    await shop.start('current');
    await shop.expectEachOnce();
    expect(await shop.names()).toEqual(names);
  });

  test('after a failover behind the same address, it never skips the waiting events', async () => {
    const { shop, process } = await running(owned(await startHost(kind, { gtids: true })), plain, {});
    const meanwhile = async (): Promise<void> => {
      // The replica's binlog begins at its backup.
      await shop.delivers('0.7.0');
      await stop(process);
      await shop.written();
      await shop.stopWriting();
    };
    shop.host = owned(await shop.host.failOver('same', meanwhile));
    if (kind === 'mysql') await setUp(shop);
    else {
      // The address shows that this is the pipeline's server, but the standby has no slot.
      expect((await shop.ask('current', shop.setup)).text).toContain(CONTINUES);
      expect(await shop.refusal()).toMatch(/PG_SLOT_MISSING.*offsets reset.*start: 'snapshot'/);
      await shop.command('current', 'offsets reset --yes');
      shop.configure('current', { source: "url, start: 'snapshot'" });
    }
    await shop.start('current');
    await shop.expectEachOnce();
  });

  test('a new environment on a copy of the disk leaves the offset, pause and hold of production alone', async () => {
    const { shop, redis, process } = await running(owned(await startHost(kind)), plain);
    const paused = await stall(shop);
    const stuck = await effectsOf(shop, HELD);
    const staging = owned(new Shop(shop.name, owned(await shop.host.startPhysicalCopy()), redis));
    await staging.install(releases, {});
    const [copied, names] = [await staging.effects(), await shop.names()];

    expect((await staging.ask('current', staging.setup)).text).toMatch(IS_ASKED);
    expect(await staging.refusal()).toMatch(IS_ASKED);
    await staging.command('current', `${staging.setup} --reset --yes`);
    const other = await staging.start('current');
    await staging.command('current', 'pause');
    await staging.command('current', 'resume');
    await stop(other);
    expect(await staging.effects()).toEqual(copied);

    await shop.written();
    expect([process.child.exitCode, await shop.effects()]).toEqual([null, paused]);
    expect(await shop.names()).toEqual(expect.arrayContaining(names));
    await shop.command('0.7.0', 'resume');
    await shop.delivers('0.7.0');
    expect(await effectsOf(shop, HELD)).toEqual(stuck);
    await setUp(shop);
    await stop(process);
    await shop.start('current');
    await finish(shop);
  });

  if (kind === 'mysql')
    test.for(['the primary', 'another server'])(
      "a replica's reader continues with deadLetters on %s",
      async (where) => {
        const primary = owned(await MysqlHost.start(kind, { gtids: true }));
        const { shop } = await newShop(primary, {});
        await shop.ask('0.7.0', shop.setup);
        const replica = owned(await primary.startReplica());
        await replica.sql(undefined, 'set global super_read_only = on');
        shop.variables['STRANDLINE_DATABASE_URL'] = shop.roleUrl(replica);
        await shop.command('0.7.0', 'offsets set now --yes');
        const process = await deliver(shop);

        const schema = `schema: 'strandline_${shop.name}'`;
        expect(await shop.refusal()).toContain(`with the options { mysql: { url }, ${schema} }`);
        const onPrimary = where === 'the primary';
        const options = onPrimary
          ? `mysql: { url: '${shop.roleUrl()}' }, ${schema}`
          : `mysql: { url: '${host.appUrl(shop.name)}' }`;
        shop.configure('current', { pipeline: `deadLetters: strandline.deadLetters({ ${options} }),` });
        if (onPrimary) {
          await primary.sql(shop.name, ...(await manualSteps(shop, 'setup')));
          // 0.7.0 reads the replica, which then has the grants too.
          await shop.delivers('0.7.0');
        } else await host.createDatabase(shop.name);
        expect(await shop.refusal()).toContain(NOT_SET_UP);
        await setUp(shop, 'setup');
        await stop(process);
        await shop.written();
        await shop.start('current');
        await shop.expectEachOnce();
      },
    );
});
