import { execFileSync } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { databaseOf } from '@strandline/core';
import { startRedis } from '@strandline/servers';
import { runSql, TestLog, waitUntil } from '@strandline/test-kit';
import { mysql, postgres } from 'strandline';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { EnvironmentRecords } from '../../../packages/delivery/src/environment/record.js';
import { derivedScope } from '../../../packages/delivery/src/environment/scope.js';
import { Deployment } from '../shared/deployment.js';
import { environmentServer, type EnvironmentServer } from '../shared/environment-server.js';

const DERIVED = /^orders\/\w+\.[0-9a-f]{8}$/;
const RANDOM = /^orders\/\w+\.[0-9a-f]{8}\.[0-9a-f]{12}$/;

let redisUrl: string;
let prefixes = 0;
beforeAll(async () => {
  const redis = await startRedis({ exclusive: true });
  redisUrl = redis.url;
  return () => redis[Symbol.asyncDispose]();
});

function sharedRedis(): string {
  prefixes += 1;
  return `redisOffsets({ url: '${redisUrl}', keyPrefix: 'test${String(prefixes)}' })`;
}

function folder(): string {
  const made = mkdtempSync(path.join(tmpdir(), 'strandline-names-'));
  chmodSync(made, 0o755);
  onTestFinished(() => {
    rmSync(made, { recursive: true, force: true });
  });
  return made;
}

/** Gives the pipelines a name without a random part, as their first start did under the `defaults: '0.6'` of earlier releases. */
async function takeDerivedName({ url }: Deployment, pipelines: readonly string[]): Promise<void> {
  const source = (url.startsWith('postgres') ? postgres : mysql)({ url, outbox: { preset: 'strandline' } });
  const database = databaseOf(source) ?? expect.fail('The source has no database.');
  const { signal } = new AbortController();
  const scope = derivedScope(await database.identify({ pipeline: 'orders', signal, log: new TestLog() }));
  const store = database.store('own');
  for (const name of pipelines) await new EnvironmentRecords(store).setId(name, { scope, id: scope });
  await store.close();
}

describe.each(['postgres', 'mysql', 'mariadb'] as const)('on %s', { timeout: 400_000 }, (kind) => {
  let server: EnvironmentServer;
  beforeAll(async () => {
    server = await environmentServer(kind);
    return () => server[Symbol.asyncDispose]();
  });

  async function created(name: string, offsets = sharedRedis()): Promise<Deployment> {
    await server.create(name);
    const one = new Deployment(kind, server, name, offsets);
    await one.setup();
    return one;
  }

  const loseStore = (name: string): Promise<unknown> =>
    kind === 'postgres'
      ? runSql(server.url(name), 'drop schema strandline cascade')
      : server.run(`drop database strandline_${name}`);

  test('processes that start together take one name, which a restart keeps', async () => {
    const live = await created('together');
    await live.does('offsets show');
    const both = await Promise.all([live.run(), live.run()]);
    await live.handles(1, ...both);
    const names = await live.names();
    expect(names).toEqual([expect.stringMatching(RANDOM)]);
    await Promise.all(both.map((one) => live.stop(one)));
    await live.delivers(2);
    expect([await live.names(), live.handled]).toEqual([names, [1, 2]]);
  });

  test.each([
    ['derived', DERIVED],
    ['random', RANDOM],
  ])(
    'a lost SQL store stops a pipeline with a %s name, and each remedy reaches its offset',
    async (how, form) => {
      const name = `lost${how}`;
      const live = await created(name);
      if (how === 'derived') await takeDerivedName(live, ['orders']);
      await live.delivers(1);
      const names = await live.names();
      expect(names).toEqual([expect.stringMatching(form)]);
      await loseStore(name);
      expect((await live.ask(`setup --url ${server.url(name)}`)).code).toBe(1);
      await server.pay(name, 2);
      const refusal = await live.refusal();
      expect(refusal).toContain('PIPELINE_STORE_BEHIND');
      await live.does(`offsets set ${/offsets set '?([^'` ]+)/.exec(refusal)?.[1] ?? ''} --yes`);
      await live.does('verify --accept');
      await live.delivers(3);
      expect([await live.names(), live.handled]).toEqual([names, [1, 2, 3]]);

      await loseStore(name);
      await (how === 'derived' ? live.destroy() : live.setup('--reset', '--yes'));
      expect(await live.names()).toEqual([]);
    },
  );

  test('a dropped preview is cleared away, and its successor starts', async () => {
    const offsets = kind === 'mariadb' ? `fileOffsets({ directory: '${folder()}' })` : sharedRedis();
    const preview = await created('pr_1', offsets);
    const owner = await preview.run();
    await preview.handles(1, owner);
    await preview.does('bookmark create before');
    const [{ name, ...listed } = { name: '' }] = await preview.offsets();
    expect(listed).toMatchObject({ database: 'pr_1', address: new URL(preview.url).host });
    expect((await preview.ask(`offsets remove ${name} --yes`)).stderr).toContain('PIPELINE_RUNNING');
    if (kind === 'postgres')
      await expect(server.run('drop database pr_1 with (force)')).rejects.toThrow(
        'active logical replication slot',
      );
    await preview.stop(owner);
    await server.run('drop database pr_1');
    expect(await server.slots('pr_1')).toEqual([]);

    const other = (part: object): string => Object.assign(new URL(preview.url), part).href;
    for (const [command, url, code] of [
      ['offsets reset --yes', other({ password: 'wrong' }), /AUTHENTICATION|LETTERS/],
      ['offsets reset --yes', other({ pathname: 'pr_9' }), /PIPELINE_NO_OFFSET|AUTHENTICATION|LETTERS/],
      ['offsets remove orders --yes', preview.url, /PIPELINE_NO_OFFSET/],
      [`offsets remove ${name}`, preview.url, /CLI_CONFIRMATION/],
    ] as const)
      expect((await preview.ask(command, url)).stderr, command).toMatch(code);
    expect(await preview.names()).toEqual([name]);
    expect(JSON.parse(await preview.does('offsets reset --yes --json'))).toMatchObject({
      to: null,
      removed: name,
    });
    // It would find a bookmark, or the mark of a reset.
    expect((await preview.ask(`offsets remove ${name} --yes`)).stderr).toContain('PIPELINE_NO_OFFSET');

    await server.create('pr_2');
    await server.pay('pr_2', 10);
    const next = new Deployment(kind, server, 'pr_2', offsets);
    await next.setup();
    await next.delivers(11);
  });
});

describe('on Postgres servers from one image', { timeout: 400_000 }, () => {
  async function opened(disk: string): Promise<EnvironmentServer> {
    const server = await environmentServer('postgres', disk);
    onTestFinished(() => server[Symbol.asyncDispose]());
    return server;
  }

  function copyOf(disk: string): string {
    const copy = folder();
    execFileSync('cp', ['-a', `${disk}/.`, copy]);
    return copy;
  }

  /** Production has run, and is stopped. */
  async function environments(how = 'random', pipelines = ['orders']) {
    const [image, offsets] = [folder(), sharedRedis()];
    await using first = await environmentServer('postgres', image);
    await first.create('shop');
    // The set-up is part of the image. Without an explicit start, staging's pruner would rightly wait for the pipelines that staging does not run.
    const baked = new Deployment('postgres', first, 'shop', offsets);
    baked.configure('', pipelines, pipelines.length > 1 ? "start: 'now'" : '');
    await baked.setup();
    await first[Symbol.asyncDispose]();
    const disk = copyOf(image);
    const live = new Deployment('postgres', await opened(disk), 'shop', offsets);
    live.configure('', pipelines);
    if (how === 'derived') await takeDerivedName(live, pipelines);
    await live.delivers(1);
    return { live, disk, offsets, image };
  }

  test.each(['derived', 'random'])(
    'staging starts, prunes and is destroyed beside a production with %s names',
    async (how) => {
      const { live, image, offsets } = await environments(how, ['orders', 'mail']);
      await live.does('bookmark create start --pipeline orders');
      const before = await live.offsets();
      const staging = new Deployment('postgres', await opened(image), 'shop', offsets);
      const url = staging.server.url('shop');
      await runSql(
        url,
        "alter table outbox add created_at timestamptz not null default now() - interval '1 day'",
      );
      staging.configure('history: { payloads: true }, prune: { keep: 0, every: 100 }');
      expect((await staging.ask(`setup --url ${url}`)).stdout).toContain('setup --new-environment');
      await staging.setup('--new-environment');
      const owner = await staging.run();
      await staging.handles(11, owner);
      await waitUntil(
        'the row is pruned',
        async () => (await runSql(url, 'select 1 from outbox')).length === 0,
      );
      await staging.stop(owner);
      expect(await live.names()).toHaveLength(3);
      await staging.destroy();
      expect(await live.offsets()).toEqual(before);
      await live.delivers(2);
      expect([live.handled, staging.handled]).toEqual([[1, 2], [11]]);
    },
  );

  test('a lost SQL store is noticed after a restart at another address', async () => {
    const { live, disk } = await environments();
    await live.server[Symbol.asyncDispose]();
    live.server = await opened(disk);
    await runSql(live.server.url('shop'), 'drop schema strandline cascade');
    expect((await live.ask(`setup --url ${live.server.url('shop')}`)).code).toBe(1);
    expect(await live.refusal()).toMatch(/PIPELINE_IDENTITY[^]*Was the SQL store lost/);
    const names = await live.names();
    await live.server.pay('shop', 2);
    expect((await live.ask('verify --repair --failover --yes')).code).toBe(5);
    await live.delivers(3);
    expect([await live.names(), live.handled]).toEqual([names, [1, 1, 2, 3]]);
  });

  test("beside a copy's offset, the remedy for a lost SQL store keeps production's offset and keys", async () => {
    const { live, disk, offsets } = await environments();
    const [name] = await live.names();
    await live.server[Symbol.asyncDispose]();
    const copy = new Deployment('postgres', await opened(copyOf(disk)), 'shop', offsets);
    await copy.setup('--reset', '--yes');
    await copy.delivers(11);
    const both = await live.names();
    live.server = await opened(disk);
    await runSql(live.server.url('shop'), 'drop schema strandline cascade');
    await live.server.pay('shop', 2);
    expect((await live.ask(`setup --url ${live.server.url('shop')}`)).code).toBe(1);

    const remedy =
      /lost for good: .*several offsets.*offsets remove.*`strandline verify --repair --failover`/;
    const refusal = await live.refusal();
    expect(refusal).toMatch(remedy);
    expect((await live.ask('verify --repair --failover --yes')).stderr).toMatch(remedy);
    const other = new RegExp(`(?:own:|,) (\\S+) for the database shop at ${new URL(copy.url).host}`).exec(
      refusal,
    );
    await live.does(`offsets remove ${other?.[1] ?? ''} --yes`);
    expect((await live.ask('verify --repair --failover --yes')).code).toBe(5);
    await live.delivers(3);
    expect([await live.names(), live.handled]).toEqual([[name], [1, 1, 2, 3]]);

    await copy.server.pay('shop', 12);
    await copy.delivers(13);
    expect([await live.names(), [...new Set(copy.handled)]]).toEqual([both, [11, 12, 13]]);
  });

  test("a reset gives a physical copy a name of its own, and keeps production's offset", async () => {
    const { live, disk, offsets } = await environments();
    await live.server[Symbol.asyncDispose]();
    const copy = new Deployment('postgres', await opened(copyOf(disk)), 'shop', offsets);
    const [before] = await live.offsets();
    expect(await copy.setup('--reset', '--yes')).toContain(`offsets remove ${before?.name ?? ''}`);
    await copy.delivers(11);
    const after = await live.offsets();
    expect(after).toHaveLength(2);
    expect(after).toContainEqual(before);
  });
});
