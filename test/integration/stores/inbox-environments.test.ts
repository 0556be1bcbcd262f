import type { Offset } from '@strandline/core';
import { TestLog, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import {
  definePipeline,
  memoryOffsets,
  mysql,
  postgres,
  route,
  setup,
  type HandlerContext,
  type InboxOptions,
  type OutboxEvent,
  type Pipeline,
} from 'strandline';
import { describe, expect, test } from 'vitest';
import { increment, InboxDatabase } from '../shared/inbox-database.js';
import { moduleOf } from '../shared/threads-shop.js';

const REFUSED = { code: 'INBOX_ENVIRONMENT' };

const request = () => ({ signal: new AbortController().signal, log: new TestLog() });

/** One environment of the pipeline `shop`. */
class Environment implements AsyncDisposable {
  readonly #storage = new Map<string, Offset>();

  static async create(kind: DatabaseKind): Promise<Environment> {
    const db = await InboxDatabase.create(kind);
    await db.run('CREATE TABLE outbox (id serial PRIMARY KEY, k varchar(10) NOT NULL)');
    return new Environment(db);
  }

  private constructor(readonly db: InboxDatabase) {}

  define(options: object): Pipeline {
    const source = { url: this.db.url, outbox: { table: 'outbox', id: 'id', key: 'k' } };
    return definePipeline({
      name: 'shop',
      source: this.db.isPostgres ? postgres(source) : mysql(source),
      offsets: memoryOffsets({ storage: this.#storage }),
      log: new TestLog(),
      handle: () => undefined,
      ...options,
    });
  }

  /** Runs the pipeline for two new events. Rejects if it fails. */
  async deliver(options: object): Promise<void> {
    await using pipeline = this.define(options);
    await pipeline.start();
    pipeline.finished.catch(() => undefined);
    await this.db.run("INSERT INTO outbox (k) VALUES ('k'), ('k')");
    const log = await pipeline.source.inspect({ pipeline: 'shop', ...request() });
    await waitUntil('it has handled them, or failed', () => {
      const { state, watermark } = pipeline.status();
      return state === 'failed' || (watermark !== null && log.compare(watermark, log.head) >= 0);
    });
    await pipeline.stop().catch(() => undefined);
    await pipeline.finished;
  }

  /** Runs a command, once the server has noticed that the last reader is gone. */
  async stopped<T>(options: object, command: (pipeline: Pipeline) => Promise<T>): Promise<T> {
    await using pipeline = this.define(options);
    await waitUntil('nothing reads the log', () => pipeline.destroy({ dryRun: true }).catch(() => null));
    return await command(pipeline);
  }

  reset(options: object): Promise<unknown> {
    return this.stopped(options, (pipeline) => setup(pipeline, { reset: true }));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.db[Symbol.asyncDispose]();
  }
}

function inboxOn(db: InboxDatabase, options?: InboxOptions): ReturnType<InboxDatabase['handler']> {
  return db.handler(increment(db.isPostgres), options, { max: 2 });
}

const SHAPES = {
  'an inbox': (db: InboxDatabase) => ({ handle: inboxOn(db), onFailure: 'skip' }),
  'shared transactions': (db: InboxDatabase) => ({ handle: inboxOn(db, { shareTransactions: true }) }),
  'a route in a batch': (db: InboxDatabase) => ({
    handle: route({}, { unknown: inboxOn(db) }),
    batch: { max: 10 },
  }),
  'a thread': (db: InboxDatabase) => ({
    handle: new URL(`?database=${encodeURIComponent(db.url)}`, moduleOf('counting-inbox')),
    threads: 2,
  }),
  'a wrapper': (db: InboxDatabase) => {
    const handle = inboxOn(db);
    return {
      handle: (event: OutboxEvent, ctx: HandlerContext) =>
        handle(event, ctx).catch((cause: unknown) => Promise.reject(new Error('wrapped', { cause }))),
    };
  },
};

describe.each<DatabaseKind>(['postgres', 'mysql', 'mariadb'])(
  'on %s, an inbox with two environments',
  (kind) => {
    const shapes = Object.entries(SHAPES).slice(0, kind === 'postgres' ? undefined : 1);

    test.each(shapes)(
      "stops staging at production's database, and loses nothing, through %s",
      async (name, on) => {
        await using live = await Environment.create(kind);
        await using staging = await Environment.create(kind);
        await live.deliver(on(live.db));
        await expect(staging.deliver(on(live.db))).rejects.toMatchObject({
          ...REFUSED,
          message: expect.stringContaining(
            `connects to the database ${new URL(live.db.url).pathname.slice(1)} on `,
          ) as string,
        });
        const findings = await staging.stopped(on(live.db), (pipeline) => pipeline.diagnoseStores(request()));
        const failed = findings.filter(({ result }) => result === 'fail').map(({ check }) => check);
        expect(failed).toEqual(name === 'a wrapper' ? [] : ['inbox-environment']);
        await staging.deliver(on(staging.db));
        expect([await live.db.counter('k'), await staging.db.counter('k')]).toEqual([2, 4]);

        const records = await live.db.records('strandline_inbox');
        await staging.reset(on(live.db));
        if (name === 'an inbox')
          expect(await staging.stopped(on(live.db), setup)).toMatchObject({ complete: false });
        await staging.stopped(on(live.db), (pipeline) => pipeline.destroy());
        expect(await live.db.records('strandline_inbox')).toBe(records);
      },
    );

    test.each(shapes)(
      'loses the records in a database that is reset, whoever wrote them, through %s',
      async (_, on) => {
        await using live = await Environment.create(kind);
        await using staging = await Environment.create(kind);
        await live.deliver(on(staging.db));
        await live.reset({});
        await live.deliver({ handle: inboxOn(staging.db, { severalEnvironments: true }) });
        await staging.reset(on(staging.db));
        expect(await staging.db.records('strandline_inbox')).toBe(0);
        await staging.deliver(on(staging.db));
        expect(await staging.db.counter('k')).toBe(6);
      },
    );

    test.each(shapes.filter(([name]) => name !== 'a wrapper'))(
      'loses its own records in another database at a reset, through %s',
      async (_, on) => {
        await using live = await Environment.create(kind);
        await using totals = await InboxDatabase.create(kind);
        await live.deliver(on(totals));
        await live.reset(on(totals));
        expect(await totals.records('strandline_inbox')).toBe(0);
        await live.deliver(on(totals));
        expect(await totals.counter('k')).toBe(4);
      },
    );

    test('refuses a rebuild before its hook clears anything', async () => {
      await using live = await Environment.create(kind);
      await using staging = await Environment.create(kind);
      for (const one of [live, staging]) await one.deliver({ handle: inboxOn(one.db) });
      const onReplayStart = (): Promise<unknown> => live.db.run('DELETE FROM counters');
      await using pipeline = staging.define({ handle: inboxOn(live.db), onReplayStart });
      await expect(pipeline.rebuild({ key: 'k' })).rejects.toMatchObject(REFUSED);
      const unreachable = Object.assign(new URL(live.db.url), { port: '1' }).href;
      const handle = live.db.handler(increment(live.db.isPostgres), {}, { url: unreachable });
      await using unasked = staging.define({ handle, onReplayStart });
      await expect(unasked.rebuild({ key: 'k' })).rejects.toMatchObject({ code: 'REPLAY_FAILED' });
      await using plain = staging.define({ handle: inboxOn(live.db) });
      await expect(plain.replay({ from: 'earliest' })).rejects.toMatchObject(REFUSED);
      expect(await live.db.counter('k')).toBe(2);

      // A replay that cannot see the inbox is stopped by it.
      await using wrapped = staging.define({
        ...SHAPES['a wrapper'](live.db),
        onReplayStart: () => undefined,
      });
      await expect(wrapped.rebuild({ key: 'k' }).then(({ finished }) => finished)).rejects.toMatchObject(
        REFUSED,
      );
    });

    test('gives each region its own records and idempotency keys, in replays too', async () => {
      await using eu = await Environment.create(kind);
      await using us = await Environment.create(kind);
      const keys: string[] = [];
      const apply = increment(eu.db.isPostgres);
      const options = (): object => ({
        handle: eu.db.handler(
          (tx, event, ctx) => {
            keys.push(ctx.idempotencyKey);
            return apply(tx, event, ctx);
          },
          { severalEnvironments: true },
          { max: 2 },
        ),
      });
      for (const region of [eu, us]) await region.deliver(options());
      expect([await eu.db.counter('k'), new Set(keys).size]).toEqual([4, 4]);
      expect(keys[0]).toMatch(/^shop\/[\da-f]{12}\/\w+\.outbox\/1$/);

      await using pipeline = us.define(options());
      const replay = await pipeline.replay({ from: 'earliest' });
      expect(await replay.finished).toMatchObject({ events: 0, inbox: { recorded: 2 } });
      await using clearing = us.define({ ...options(), onReplayStart: () => undefined });
      const rebuild = await clearing.rebuild({ key: 'k' });
      await rebuild.finished;
      expect(keys.slice(4)).toEqual(keys.slice(2, 4));
    });
  },
);
