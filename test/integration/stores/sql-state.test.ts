import { AdminServer, parseAddress } from '@strandline/admin';
import { NO_CONTROLS, type Order } from '@strandline/core';
import {
  ADMIN_TOKEN,
  adminFetch,
  databaseKinds,
  sourceKinds,
  testOutbox,
  waitUntil,
  type DatabaseKind,
  type TestOutbox,
} from '@strandline/test-kit';
import { deadLetters, memoryOffsets, PermanentError, type Pipeline } from 'strandline';
import { describe, expect, test } from 'vitest';
import { letterDatabase, type LetterDatabase } from '../shared/dead-letter-database.js';
import { Pipelines } from '../shared/pipelines.js';

const NAME = 'orders';
const UNREACHABLE = 'postgres://nobody@127.0.0.1:1/nothing';
const HOW_TO_STOP = /stop all of the pipeline's processes/;

function order(): Order {
  return { by: 'ann', at: new Date().toISOString(), note: 'secret note' };
}

/** A pipeline with a SQL store. */
class Shop implements AsyncDisposable {
  readonly pipelines: Pipelines;
  readonly seen: string[] = [];

  private constructor(
    readonly outbox: TestOutbox,
    readonly database: LetterDatabase,
  ) {
    this.pipelines = new Pipelines(outbox, NAME);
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

  async [Symbol.asyncDispose](): Promise<void> {
    await this.pipelines[Symbol.asyncDispose]();
    await this.database[Symbol.asyncDispose]();
    await this.outbox[Symbol.asyncDispose]();
  }
}

describe('with a SQL store', () => {
  test.each(sourceKinds)('%s: it has the pause, holds and status until `destroy`', async (kind) => {
    await using shop = await Shop.open(kind);
    const owner = await shop.start();
    const command = shop.define();
    await command.control.hold('secret key', order());
    await command.control.pause(order());
    await waitUntil('the owner is paused', () => owner.status().paused === 'operator');
    await waitUntil('it reports', async () => (await command.offsets.instances.list(NAME)).length === 1);
    await owner.stop();
    const removed = await command.destroy();
    expect(removed.map(({ detail }) => detail).join()).toContain('strandline_controls: 1 row');
    expect(await command.control.controls()).toEqual(NO_CONTROLS);
  });

  test('a role without DDL rights starts only once the state tables exist', async () => {
    await using shop = await Shop.open();
    const store = deadLetters(shop.database.options());
    // These calls add their tables to the migration.
    store.idLists?.();
    store.history?.('required');
    store.keyMappings?.();
    await store.migrate?.({ apply: true });
    await store.close();
    const poor = await shop.database.poorUser();
    const grant = `grant all on all tables in schema public to ${new URL(poor.url).username}`;
    await shop.database.run(grant);
    const command = shop.define(poor.url);
    const refusal = {
      code: 'LETTERS_SCHEMA',
      message: expect.stringMatching(/state tables[^]*strandline (setup|migrate)/) as string,
    };
    await expect(shop.start(poor.url)).rejects.toMatchObject(refusal);
    await expect(command.control.pause()).rejects.toMatchObject(refusal);
    expect(await command.control.controls()).toEqual(NO_CONTROLS);
    expect(await command.deadLetters?.diagnose()).toContainEqual(
      expect.objectContaining({ check: 'state-tables', result: 'fail' }),
    );

    await shop.database.run((await command.deadLetters?.migrate())?.sql ?? '');
    await shop.database.run(grant);
    const owner = await shop.start(poor.url);
    await command.control.pause();
    await waitUntil('the owner is paused', () => owner.status().paused === 'operator');
  });

  test('whose state tables are locked or unwritable, the owner says so and delivers, and a pause fails', async () => {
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
      await waitUntil('it reports the lock', () => owner.details().sqlStoreUnwritable === true);
    }
    await waitUntil('the lock is gone', () => owner.details().sqlStoreUnwritable === undefined);
    await shop.database.run(
      `revoke insert, update on strandline_instances, strandline_controls from ${role}`,
    );
    await waitUntil('it reports the problem', () => owner.details().sqlStoreUnwritable === true);
    await expect(shop.define(poor.url).control.pause()).rejects.toThrow(HOW_TO_STOP);
    await shop.outbox.insert([{ key: 'a' }]);
    await waitUntil('it delivers', () => shop.seen.length > 0);
    expect(owner.status().offsetsReached).toBe(true);

    await shop.database.run(`grant all on all tables in schema public to ${role}`);
    await waitUntil('it has recovered', () => owner.details().sqlStoreUnwritable === undefined);
  });

  test('that is unreachable, a pause or hold fails and says how to stop delivery', async () => {
    await using shop = await Shop.open();
    await shop.start();
    await expect(shop.define(UNREACHABLE).control.pause(order())).rejects.toMatchObject({
      code: 'LETTERS_UNAVAILABLE',
      transient: true,
      remedy: expect.stringMatching(HOW_TO_STOP) as string,
    });
    await expect(shop.define(UNREACHABLE).control.hold('a')).rejects.toThrow(HOW_TO_STOP);
    const pipelines = [shop.define(UNREACHABLE)];
    const admin = new AdminServer({
      pipelines,
      address: parseAddress('0'),
      token: ADMIN_TOKEN,
      log: shop.pipelines.log,
    });
    try {
      const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
      const answer = await adminFetch(`${await admin.start()}/api/v1/pipelines/${NAME}/pause`, request);
      expect([answer.status, await answer.text()]).toEqual([503, expect.stringMatching(HOW_TO_STOP)]);
    } finally {
      await admin.stop();
    }
    expect(await shop.define().control.controls()).toEqual(NO_CONTROLS);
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
    const offset = shop.pipelines.savedOffset(NAME);
    expect(offset).toBeDefined();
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
    expect(shop.pipelines.savedOffset(NAME)).toEqual(offset);
    expect(await shop.define().control.controls()).toEqual(NO_CONTROLS);
  });
});

test('a config that reaches the SQL store but not its source can pause', async () => {
  await using shop = await Shop.open();
  const owner = await shop.start();
  const url = Object.assign(new URL(shop.outbox.url), { port: '1' });
  const { control } = shop.pipelines.define(undefined, {
    source: { url: url.href },
    deadLetters: deadLetters(shop.database.options()),
  });
  expect(await control.pause()).toMatchObject({ changed: true });
  await waitUntil('the owner is paused', () => owner.status().paused === 'operator');
});
