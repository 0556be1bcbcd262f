import type { StrandlineError } from '@strandline/core';
import { startMariadb, startMysql, startReplica, withConnection } from '@strandline/servers';
import { databaseKinds, TcpProxy, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import type pg from 'pg';
import { PermanentError, route, type Handler, type Pipeline } from 'strandline';
import { describe, expect, test } from 'vitest';
import { adapterInbox } from '../shared/inbox-adapters.js';
import { InboxDatabase, type TestEffect } from '../shared/inbox-database.js';
import { append, HANDLERS, Shop } from '../shared/inbox-shop.js';
import { Cluster } from '../shared/postgres-cluster.js';
import { run } from '../shared/postgres-deployment.js';

/** The shortest that there is. */
const KEEP = 1_000;

function throughAdapter({ db }: Shop): object {
  return { handle: adapterInbox(db, append) };
}

async function stopOf(pipeline: Pipeline): Promise<StrandlineError> {
  const error: unknown = await pipeline.finished.catch((failure: unknown) => failure);
  expect(error).toMatchObject({ code: 'INBOX_EFFECTS_LOST' });
  return error as StrandlineError;
}

/** Runs the replay that the error has printed. */
async function replayAsTold(shop: Shop, { remedy }: StrandlineError): Promise<void> {
  const [, time = ''] = /strandline replay --from ([\w:.-]+Z)/.exec(remedy) ?? [];
  const replay = await shop.define().replay({ from: { time } });
  expect(await replay.finished).toMatchObject({ complete: true, omissions: [] });
}

async function acceptAsTold(db: InboxDatabase, { remedy }: StrandlineError): Promise<void> {
  const [, ...statements] = /(DELETE .*?); (INSERT .*?);/.exec(remedy) ?? [];
  for (const statement of statements) await db.run(statement);
}

function plain({ db }: Shop, options = {}): object {
  return { handle: db.handler(append, options) };
}

describe.each(databaseKinds)('on %s, a pipeline whose inbox has been restored', (kind) => {
  const all: typeof HANDLERS = { ...HANDLERS, 'an adapter': throughAdapter };
  const names = Object.keys(all).filter((name) => kind === 'postgres' || name !== 'threads');

  test.each(names)(
    'stops before the next effect, until the printed replay has run, with %s',
    async (name) => {
      await using shop = await Shop.create(kind);
      const start = (): Promise<Pipeline> => shop.start(all[name]?.(shop) ?? {});
      await start();
      await shop.commit('a', 'b');
      const restore = await shop.backUp();
      await shop.commit('a', 'c', 'a');
      await restore();
      await shop.insert('a');
      const error = await stopOf(shop.pipeline);
      expect((await stopOf(await start())).message, 'after a restart').toBe(error.message);
      expect(await shop.trail()).toBe('1 2');

      await replayAsTold(shop, error);
      await start();
      await shop.commit('c');
      await waitUntil('all is applied', async () => (await shop.trail()) === '1 2 3r 4r 5r 6 7');
    },
  );

  test('stops if the backup is older than its table, and spares the events from before the inbox', async () => {
    await using shop = await Shop.create(kind);
    await shop.start({ handle: () => undefined });
    await shop.commit('a');
    // The binlog has whole seconds.
    const second = Math.ceil(Date.now() / 1_000) * 1_000;
    await waitUntil('the next second', () => Date.now() > second);
    await shop.start(plain(shop));
    await shop.commit('a');
    await shop.pipeline.stop();
    await shop.db.run('DROP TABLE strandline_inbox');
    await shop.db.run('DELETE FROM trail');
    await shop.insert('a');
    await replayAsTold(shop, await stopOf(await shop.start(plain(shop))));
    await shop.start(plain(shop));
    await waitUntil('all is applied', async () => (await shop.trail()) === '2r 3');
  });

  test('goes on once the loss is accepted, and stops again at the next', async () => {
    await using shop = await Shop.create(kind);
    const options = plain(shop);
    await shop.start(options);
    await shop.commit('a');
    const restore = await shop.backUp();
    await shop.commit('a');
    await restore();
    await shop.insert('a');
    const first = await stopOf(shop.pipeline);
    await acceptAsTold(shop.db, first);
    await shop.start(options);
    await shop.commit('b');
    await waitUntil('it goes on', async () => (await shop.trail()) === '1 3 4');

    const restoreAgain = await shop.backUp('again');
    await shop.commit('a');
    await restoreAgain();
    await acceptAsTold(shop.db, first);
    await shop.insert('a');
    await stopOf(shop.pipeline);
    expect(await shop.trail()).toBe('1 3 4');
  });

  test('takes no expired record for a loss, and replays from where the records begin', async () => {
    await using shop = await Shop.create(kind);
    await shop.start(plain(shop, { keep: KEEP }));
    await shop.commit('a');
    await shop.pipeline.stop();
    // This process leaves the saved witness as it is, while its record expires.
    await shop.start(plain(shop, { keep: KEEP, detectFailover: false }));
    await shop.expire();
    await shop.start(plain(shop));
    await shop.commit('a');
    expect(shop.pipeline.totals().ownershipsLost).toBe(0);

    const restore = await shop.backUp();
    const before = await shop.trail();
    const [lost = ''] = await shop.commit('a');
    await restore();
    await shop.insert('a');
    await replayAsTold(shop, await stopOf(shop.pipeline));
    expect(await shop.trail()).toBe(`${before} ${lost}r`);
  });

  test('finds every witness of many concurrent keys, and misses that of one', async () => {
    await using shop = await Shop.create(kind);
    await shop.start({ handle: shop.db.handler(append, {}, { max: 12 }) });
    await shop.insert(...Array.from({ length: 400 }, (_, index) => `k${String(index % 50)}`));
    await waitUntil('they are settled', () => shop.pipeline.status().settled === 400);
    expect(shop.pipeline.totals()).toMatchObject({ ownershipsLost: 0, retries: 0 });
    const restore = await shop.backUp();
    await shop.commit('k1');
    await restore();
    await shop.insert('k1');
    await stopOf(shop.pipeline);
  });
});

describe.each(databaseKinds)('on %s, after a replay', (kind) => {
  /** A rebuild clears the trail of its keys. */
  const rebuildable = (shop: Shop): object => ({
    ...plain(shop),
    onReplayStart: ({ key }: { key?: string }) =>
      shop.db.run('DELETE FROM trail WHERE k LIKE ?', [key ?? '%']),
  });
  const NARROW: Record<string, (pipeline: Pipeline) => ReturnType<Pipeline['replay']>> = {
    'one key': (pipeline) => pipeline.replay({ from: { bookmark: 'backup' }, key: 'a' }),
    'listed keys': (pipeline) => pipeline.replay({ from: { bookmark: 'backup' }, keys: ['a'] }),
    'a late start': (pipeline) => pipeline.replay({ from: { bookmark: 'late' } }),
    'a rebuild of one key': (pipeline) => pipeline.rebuild({ key: 'a' }),
  };

  test.each(Object.keys(NARROW))('with %s, the stop remains while other effects are lost', async (name) => {
    await using shop = await Shop.create(kind);
    const options = rebuildable(shop);
    await shop.start(options);
    await shop.commit('c');
    const restore = await shop.backUp();
    await shop.commit('b');
    await shop.pipeline.bookmark('late');
    // The first effect of a session replaces all witnesses.
    await shop.start(options);
    await shop.commit('a');
    await restore();
    expect(await (await NARROW[name]?.(shop.pipeline))?.finished).toMatchObject({ events: 1 });
    await shop.insert('b');
    const error = await stopOf(shop.pipeline);
    expect(await shop.trail()).toBe('1 3r');

    await replayAsTold(shop, error);
    await shop.start(options);
    await waitUntil('all is applied', async () => (await shop.trail()) === '1 2r 3r 4');
  });

  test.each(['key', 'keys'])(
    'that rebuilds with the option %s through a function of the user, the stop remains',
    async (how) => {
      await using shop = await Shop.create(kind);
      const apply = shop.db.handler(append);
      const handle: Handler = (event, ctx) => apply(event, ctx);
      const options = { ...rebuildable(shop), handle };
      const rebuild = async (request: object) => (await shop.define(options).rebuild(request)).finished;
      await shop.start(options);
      await shop.commit('c');
      const restore = await shop.backUp();
      await shop.commit('b');
      // The first effect of a session replaces all witnesses.
      await shop.start(options);
      await shop.commit('a');
      await shop.pipeline.stop();
      await restore();
      const some = how === 'keys' ? { keys: ['a'] } : { key: 'a' };
      await expect(rebuild(some)).rejects.toThrow(/release replay:orders-replay[^]*all keys/);
      await shop.define().control.release('replay:orders-replay');
      await shop.insert('b');
      await stopOf(await shop.start(options));

      await rebuild({});
      await shop.start(options);
      await shop.commit('a');
      await rebuild(some);
      await shop.commit('a');
      expect((await shop.trail()).replaceAll('r', '')).toBe('1 2 3 4 5 6');
    },
  );

  test("that has applied all lost effects, the pipeline goes on, although the range was the operator's", async () => {
    await using shop = await Shop.create(kind);
    await shop.start(plain(shop));
    await shop.commit('a');
    const restore = await shop.backUp();
    await shop.commit('a', 'b');
    await restore();
    await shop.replay({ from: { bookmark: 'backup' } });
    await shop.commit('a');
    expect([await shop.trail(), shop.pipeline.totals().ownershipsLost]).toEqual(['1 2r 3r 4', 0]);
  });

  test('that was a rebuild, the loss of its last effects is noticed, and needs another', async () => {
    await using shop = await Shop.create(kind);
    const options = rebuildable(shop);
    await shop.start(options);
    await shop.commit('a', 'b');
    await (
      await shop.pipeline.rebuild({ key: 'b' })
    ).finished;
    await shop.commit('a');
    expect(shop.pipeline.totals().ownershipsLost).toBe(0);
    // As if it were made just after the hook.
    await shop.db.run('DELETE FROM trail');
    const restore = await shop.backUp();
    await (
      await shop.pipeline.rebuild({})
    ).finished;
    await restore();
    await shop.insert('a');
    expect((await stopOf(shop.pipeline)).commands?.map(({ args }) => args[0])).toEqual(['rebuild']);

    await (
      await shop.define().replay({ from: { bookmark: 'backup' } })
    ).finished;
    await stopOf(await shop.start(options));
    await (
      await shop.define().rebuild({})
    ).finished;
    await shop.start(options);
    await shop.commit('a');
    expect((await shop.trail()).replaceAll('r', '')).toBe('1 2 3 4 5');
  });
});

describe('on postgres, a restore of the inbox', () => {
  test('stops the standby that takes over', async () => {
    await using shop = await Shop.create('postgres');
    await shop.start(plain(shop));
    const standby = shop.define(plain(shop));
    await standby.start();
    await shop.commit('a');
    const restore = await shop.backUp();
    await shop.commit('a');
    await shop.pipeline.stop();
    await restore();
    await shop.insert('a');
    await stopOf(standby);
    expect(await shop.trail()).toBe('1');
  });

  test('is noticed inside a function, whose remedy is a rebuild', async () => {
    await using shop = await Shop.create('postgres');
    const apply = shop.db.handler(append);
    const handle: Handler = (event, ctx) => apply(event, ctx);
    const options = { handle, onReplayStart: () => shop.db.run('DELETE FROM trail') };
    await shop.start(options);
    await shop.commit('a');
    const restore = await shop.backUp();
    await shop.commit('a');
    await restore();
    await shop.insert('a');
    expect((await stopOf(shop.pipeline)).commands?.map(({ args }) => args[0])).toEqual(['rebuild']);
    await (
      await shop.define().rebuild({})
    ).finished;
    await shop.start(options);
    await shop.commit('a');
    expect((await shop.trail()).replaceAll('r', '')).toBe('1 2 3 4');
  });

  test('is noticed if it takes only the effect of an old dead letter, which needs a rebuild', async () => {
    await using shop = await Shop.create('postgres');
    let isBroken = true;
    const handle = shop.db.handler(
      (tx, event, ctx) => {
        if (isBroken && event.type === 'bad') throw new PermanentError('bad');
        return append(tx, event, ctx);
      },
      { keep: KEEP },
    );
    await shop.start({ handle });
    await shop.commit('a:bad', 'b');
    await shop.expire();
    const restore = await shop.backUp();
    isBroken = false;
    await shop.pipeline.retryAll();
    await waitUntil('it is handled', async () => (await shop.pipeline.deadLetters?.counts())?.waiting === 0);
    await shop.pipeline.stop();
    await restore();
    await shop.insert('a');
    expect((await stopOf(await shop.start({ handle }))).remedy).toContain('strandline rebuild');
  });

  test('is noticed if it takes only the effects of a replay', async () => {
    await using shop = await Shop.create('postgres');
    await shop.start({ handle: () => undefined });
    await shop.commit('a');
    await shop.start(plain(shop));
    await shop.commit('b');
    const restore = await shop.backUp();
    await shop.replay({ from: 'earliest' });
    await restore();
    await shop.insert('a');
    await replayAsTold(shop, await stopOf(shop.pipeline));
    await shop.start(plain(shop));
    await waitUntil('all is applied', async () => (await shop.trail()) === '1r 2 3');
  });

  test("is not suspected after an erasure, a rollback, or the expiry of a rebuild's records", async () => {
    await using shop = await Shop.create('postgres');
    const effect: TestEffect = async (tx, event, ctx) => {
      await append(tx, event, ctx);
      if (event.type === 'bad') throw new PermanentError('bad');
    };
    const options = { handle: shop.db.handler(effect, { keep: KEEP }), onReplayStart: () => undefined };
    await shop.start(options);
    await shop.commit('a', 'erased');
    await shop.pipeline.erase({ key: 'erased' });
    await (
      await shop.pipeline.rebuild({ key: 'a' })
    ).finished;
    await shop.commit('b:bad');
    await shop.expire();
    expect(shop.pipeline.totals().ownershipsLost).toBe(0);
    await shop.start(options);
    await shop.commit('a');
    expect(shop.pipeline.totals().ownershipsLost).toBe(0);
  });

  test('is not suspected because another route has a database of its own', async () => {
    await using shop = await Shop.create('postgres');
    await using other = await InboxDatabase.create('postgres');
    const routes = (): object => ({
      handle: route(
        { paid: shop.db.handler(append), other: other.handler(() => undefined) },
        { unknown: 'fail' },
      ),
    });
    for (const events of [['a'], ['a:other', 'a'], ['a', 'a:other']]) {
      await shop.start(routes());
      await shop.commit(...events);
      expect(shop.pipeline.totals().ownershipsLost).toBe(0);
    }
    await shop.pipeline.stop();
  });

  test("is not suspected because a later route's database has the same name, but still noticed in each", async () => {
    using cluster = new Cluster();
    await using server = await cluster.start('other');
    await using shop = await Shop.create('postgres');
    const namesake = Object.assign(new URL(server.url), { pathname: new URL(shop.db.url).pathname });
    await run(server.url, `CREATE DATABASE "${namesake.pathname.slice(1)}"`);
    const { pool } = shop.db.open(3, namesake.href);
    const routes = (): object => ({
      handle: route(
        { paid: shop.db.handler(append), other: shop.db.handlerOn(pool, () => undefined) },
        { unknown: 'fail' },
      ),
    });
    for (const event of ['a', 'a:other', 'a']) {
      await shop.start(routes());
      await shop.commit(event);
      expect(shop.pipeline.totals().ownershipsLost).toBe(0);
    }
    await shop.pipeline.stop();
    await run(namesake.href, 'DELETE FROM strandline_inbox');
    await shop.insert('a:other');
    await stopOf(await shop.start(routes()));
  });
});

interface Pair extends AsyncDisposable {
  readonly primary: string;
  /** The replica has all commits until now, and gets no further ones. */
  detach(): Promise<void>;
  /** Returns the replica's URL. */
  promote(): Promise<string>;
}

async function pairOf(kind: DatabaseKind): Promise<Pair> {
  const stack = new AsyncDisposableStack();
  const dispose = { [Symbol.asyncDispose]: () => stack.disposeAsync() };
  if (kind === 'postgres') {
    const cluster = stack.use(new Cluster());
    const primary = stack.use(await cluster.start('primary'));
    return {
      ...dispose,
      primary: primary.url,
      async detach() {
        await primary.stop();
        cluster.copyAsStandby('primary', 'standby');
        await primary.start();
      },
      async promote() {
        const { url } = stack.use(await cluster.start('standby'));
        await run(url, 'select pg_promote()');
        return url;
      },
    };
  }
  const primary = stack.use(
    await (kind === 'mysql' ? startMysql : startMariadb)({ origin: 'local', exclusive: true }),
  );
  const replica = stack.use(await startReplica(primary, { origin: 'local' }));
  return {
    ...dispose,
    primary: primary.url,
    async detach() {
      await replica.catchUp();
      await withConnection(replica.url, (connection) => connection.query('STOP REPLICA'));
    },
    promote: () => replica.promote().then(() => replica.url),
  };
}

test.each(databaseKinds.flatMap((kind) => [[kind, 'an effect'] as const, [kind, 'nothing'] as const]))(
  '%s: the server of the inbox fails over behind one address, and loses %s',
  async (kind, loses) => {
    await using pair = await pairOf(kind);
    await using shop = await Shop.create(kind, pair.primary);
    await using address = await TcpProxy.start(shop.db.url);
    const { pool } = shop.db.open(3, address.url);
    const options = { handle: shop.db.handlerOn(pool, append) };
    const trail = async (): Promise<string> => {
      const result: unknown = await (pool as pg.Pool).query('SELECT id FROM trail ORDER BY id');
      const rows = (Array.isArray(result) ? result[0] : (result as pg.QueryResult).rows) as { id: string }[];
      return rows.map(({ id }) => id).join(' ');
    };
    await shop.start(options);
    await shop.commit('a');
    await pair.detach();
    if (loses === 'an effect') await shop.commit('a');
    address.redirect(await pair.promote());
    address.cut();
    address.mend();
    await shop.insert('a');

    if (loses === 'an effect') {
      const error = await stopOf(shop.pipeline);
      expect(await trail()).toBe('1');
      await replayAsTold(shop, error);
      await shop.start(options);
    }
    await shop.commit('a');
    expect(await trail()).toBe(loses === 'nothing' ? '1 2 3' : '1 2 3 4');
    await shop.pipeline.stop();
  },
  120_000,
);
