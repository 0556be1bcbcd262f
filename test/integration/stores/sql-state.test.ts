import { NO_CONTROLS, type ControlStore, type InstanceReport, type Order } from '@strandline/core';
import {
  databaseKinds,
  sourceKinds,
  testOutbox,
  waitUntil,
  type DatabaseKind,
  type TestOutbox,
} from '@strandline/test-kit';
import { deadLetters, memoryOffsets, PermanentError, type OffsetStore, type Pipeline } from 'strandline';
import { describe, expect, test } from 'vitest';
import { letterDatabase, type LetterDatabase } from '../shared/dead-letter-database.js';
import { Pipelines } from '../shared/pipelines.js';

const NAME = 'orders';
const UNREACHABLE = 'postgres://nobody@127.0.0.1:1/nothing';

function order(): Order {
  return { by: 'ann', at: new Date().toISOString(), note: 'secret note' };
}

/** A pipeline with a SQL store. `older` is its offset store, as a release without state tables uses it. */
class Shop implements AsyncDisposable {
  readonly pipelines: Pipelines;
  readonly older: OffsetStore;
  readonly seen: string[] = [];

  private constructor(
    readonly outbox: TestOutbox,
    readonly database: LetterDatabase,
  ) {
    this.pipelines = new Pipelines(outbox, NAME);
    this.older = memoryOffsets({ storage: this.pipelines.storage });
  }

  static async open(kind: DatabaseKind = 'postgres'): Promise<Shop> {
    return new Shop(await testOutbox(kind), await letterDatabase(kind));
  }

  define(url: string = this.database.url): Pipeline {
    return this.pipelines.define(({ key }) => void this.seen.push(key), {
      deadLetters: deadLetters(this.database.options(url)),
    });
  }

  async start(url?: string): Promise<Pipeline> {
    const pipeline = this.define(url);
    await pipeline.start();
    return pipeline;
  }

  async olderCommand(by: Parameters<ControlStore['change']>[2]): Promise<void> {
    const { controls } = this.older;
    while ((await controls.change(NAME, await controls.load(NAME), by)) === null);
  }

  async inOffsetStore(): Promise<string> {
    return JSON.stringify([await this.older.controls.load(NAME), await this.older.instances.list(NAME)]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.pipelines[Symbol.asyncDispose]();
    await this.database[Symbol.asyncDispose]();
    await this.outbox[Symbol.asyncDispose]();
  }
}

describe('with a SQL store', () => {
  test.each(sourceKinds)('%s: the offset store holds no pause, hold or status', async (kind) => {
    await using shop = await Shop.open(kind);
    const owner = await shop.start();
    const command = shop.define();
    await command.control.hold('secret key', order());
    await command.control.pause(order());
    await waitUntil('the owner is paused', () => owner.status().paused === 'operator');
    await waitUntil('it reports', async () => (await command.offsets.instances.list(NAME)).length === 1);
    expect(await shop.inOffsetStore()).toBe(JSON.stringify([NO_CONTROLS, []]));
    await owner.stop();
    const removed = await command.destroy();
    expect(removed.map(({ detail }) => detail).join()).toContain('strandline_controls: 1 row');
    expect(await command.control.controls()).toEqual(NO_CONTROLS);
  });

  test('the controls of an older release move there, and its commands keep working', async () => {
    await using shop = await Shop.open();
    await shop.olderCommand({ paused: order(), held: [{ key: 'secret key', ...order() }] });
    const owner = await shop.start();
    expect(owner.status().paused).toBe('operator');
    await waitUntil('they have moved', async () => !(await shop.inOffsetStore()).includes('secret'));
    expect(await owner.control.controls()).toMatchObject({
      paused: { by: 'ann' },
      held: [{ key: 'secret key' }],
    });

    await shop.outbox.insert([{ key: 'secret key' }, { key: 'other' }]);
    await shop.olderCommand({ paused: null, held: [] });
    await waitUntil('the older resume has worked', () => shop.seen.length > 0);
    expect(shop.seen).toEqual(['other']);
    await shop.olderCommand({ paused: order(), held: [] });
    await waitUntil('the older pause has worked', () => owner.status().paused === 'operator');
  });

  test('an older process gets a copy for as long as it runs', async () => {
    await using shop = await Shop.open();
    const owner = await shop.start();
    const { at } = order();
    const standby: InstanceReport = {
      id: 'old',
      host: 'h',
      pid: 1,
      state: 'standby',
      epoch: null,
      startedAt: at,
      reportedAt: at,
      details: {},
    };
    await shop.older.instances.report(NAME, standby, 600_000);
    const command = shop.define();
    await command.control.hold('secret 1');
    await command.control.hold('secret 2');
    const { held } = await shop.older.controls.load(NAME);
    expect(held).toMatchObject([{ key: 'secret 1' }, { key: 'secret 2' }]);
    await waitUntil('it sees the owner', async () => (await shop.older.instances.list(NAME)).length === 2);
    expect(await command.offsets.instances.list(NAME)).toHaveLength(2);

    await shop.olderCommand({ paused: null, held: held.slice(1) });
    await shop.older.instances.leave(NAME, 'old');
    await waitUntil('the copy is gone', async () => !(await shop.inOffsetStore()).includes('secret'));
    expect((await owner.control.controls()).held).toMatchObject([{ key: 'secret 2' }]);
  });

  test('a role without DDL rights runs, and moves its controls once the tables exist', async () => {
    await using shop = await Shop.open();
    const store = deadLetters(shop.database.options());
    await store.migrate?.({ apply: true });
    await store.close();
    const poor = await shop.database.poorUser();
    await poor.grant();
    const owner = await shop.start(poor.url);
    await owner.control.hold('secret key');
    expect(await shop.inOffsetStore()).toContain('secret key');
    expect(await owner.deadLetters?.diagnose()).toContainEqual(
      expect.objectContaining({ check: 'state-tables', result: 'warn' }),
    );

    await shop.database.run((await owner.deadLetters?.migrate())?.sql ?? '');
    await waitUntil('the hold has moved', async () => !(await shop.inOffsetStore()).includes('secret'));
    expect((await owner.control.controls()).held).toMatchObject([{ key: 'secret key' }]);
  });

  test('whose state tables are locked or unwritable, the owner is still listed and obeys a pause', async () => {
    await using shop = await Shop.open();
    const administrator = shop.define();
    await administrator.deadLetters?.migrate({ apply: true });
    const poor = await shop.database.poorUser();
    const role = new URL(poor.url).username;
    await shop.database.run(`grant all on all tables in schema public to ${role}`);
    await shop.database.run(`alter role ${role} set default_transaction_read_only = on`);
    const owner = await shop.start(poor.url);
    const isListed = async (): Promise<boolean> =>
      (await shop.define(poor.url).offsets.instances.list(NAME)).some(({ state }) => state === 'running');
    await waitUntil('it reports', isListed);
    {
      await using holder = await shop.database.hold();
      await holder.run('lock table strandline_instances in share mode');
      await waitUntil('it reports elsewhere', async () => (await shop.older.instances.list(NAME)).length > 0);
    }
    await shop.database.run(
      `revoke insert, update on strandline_instances, strandline_controls from ${role}`,
    );
    await waitUntil('it reports the problem', () => owner.details().sqlStoreUnwritable === true);
    expect(shop.pipelines.log.count('Cannot write to the SQL store')).toBe(1);
    expect(await isListed()).toBe(true);
    await shop.define(poor.url).control.pause(order());
    await waitUntil('it is paused', () => owner.status().paused === 'operator');

    await shop.database.run(`grant all on all tables in schema public to ${role}`);
    await waitUntil('it has recovered', () => owner.details().sqlStoreUnwritable === undefined);
  });

  test('that is unreachable, an operator can still pause', async () => {
    await using shop = await Shop.open();
    const owner = await shop.start();
    expect(await shop.define(UNREACHABLE).control.pause(order())).toMatchObject({ changed: true });
    expect(await shop.inOffsetStore()).not.toContain('secret');
    await waitUntil('the owner is paused', () => owner.status().paused === 'operator');
  });
});

describe.each(databaseKinds)('%s: a config of another source that shares the offset store', (kind) => {
  test('changes nothing', async () => {
    await using shop = await Shop.open(kind);
    const settings = (): Parameters<Pipelines['define']>[1] => ({
      offsets: memoryOffsets({ storage: shop.pipelines.storage }),
      deadLetters: deadLetters(shop.database.options()),
    });
    const production = await shop.start();
    await production.bookmark('kept');
    await production.stop();
    const offset = await shop.older.load(NAME);
    await using outbox = await testOutbox(kind);
    await using others = new Pipelines(outbox, NAME);
    const staging = others.define(() => Promise.reject(new PermanentError('not called')), settings());
    const commands = {
      pause: () => staging.control.pause(),
      resume: () => staging.control.resume(),
      hold: () => staging.control.hold('a'),
      release: () => staging.control.release('a'),
      retryAll: () => staging.retryAll(),
      bookmark: () => staging.bookmark('new'),
      deleteBookmark: () => staging.bookmarks.delete('kept'),
      retry: () => staging.deadLetters?.retry(),
      skip: () => staging.deadLetters?.skip('a'),
      discard: () => staging.deadLetters?.discard('a'),
      set: () => staging.offset.set('now'),
      reset: () => staging.offset.reset(),
      undo: () => staging.offset.undo(),
      skipEvent: () => staging.offset.skip(offset?.watermark ?? ''),
      replay: () => staging.replay({ from: 'earliest' }),
      prune: () => staging.prune({ keep: 60_000 }),
    };
    for (const [name, command] of Object.entries(commands))
      await expect(command(), name).rejects.toMatchObject({ code: 'PIPELINE_IDENTITY' });
    expect(await shop.older.load(NAME)).toEqual(offset);
    expect(await shop.define().control.controls()).toEqual(NO_CONTROLS);

    await others.define(() => undefined, { offsets: shop.older }).offset.reset(undefined, { force: true });
    expect(await shop.older.load(NAME)).toBeNull();
  });
});

test('a config that cannot reach its source can pause, and resumes no pipeline that reaches its own', async () => {
  await using outbox = await testOutbox('postgres');
  await using pipelines = new Pipelines(outbox, NAME);
  const owner = await pipelines.start(() => undefined);
  const url = Object.assign(new URL(outbox.url), { port: '1' });
  const { control } = pipelines.define(() => undefined, { source: { url: url.href } });
  expect(await control.pause()).toMatchObject({ changed: true });
  await waitUntil('the owner is paused', () => owner.status().paused === 'operator');
  await expect(control.resume()).rejects.toMatchObject({ code: 'PIPELINE_IDENTITY' });
  const staging = pipelines.define(() => undefined, { source: { url: UNREACHABLE } });
  await expect(staging.control.hold('a')).rejects.toThrow('belongs to another source');
});
