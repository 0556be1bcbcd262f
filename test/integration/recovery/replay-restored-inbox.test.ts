import { databaseKinds, waitUntil } from '@strandline/test-kit';
import { inbox, PermanentError, route, routeEffect, type Handler, type InboxOptions } from 'strandline';
import type pg from 'pg';
import { describe, expect, test } from 'vitest';
import { dump } from '../../upgrade/generate/dump.js';
import { gate, type TestEffect } from '../shared/inbox-database.js';
import { append, HANDLERS, inThread, Shop } from '../shared/inbox-shop.js';

const ALL = { from: 'earliest' } as const;
const BACKUP = { from: { bookmark: 'backup' } } as const;
const REFUSED = { code: 'REPLAY_REFUSED', remedy: expect.stringContaining('strandline rebuild') as string };
/** The shortest that there is. */
const KEEP = 1_000;
/** The live pipeline then goes on after a restore, as it did up to 0.7.0. */
const UNCHECKED = { detectFailover: false };

describe.each(databaseKinds)('on %s, a replay into an inbox', (kind) => {
  const handlers = Object.keys(HANDLERS).filter((name) => kind === 'postgres' || name !== 'threads');

  test.each(handlers)('applies only what a restore has lost, through %s', async (name) => {
    await using shop = await Shop.create(kind);
    await shop.start(HANDLERS[name]?.(shop) ?? {});
    await shop.commit('a', 'b', 'a');
    expect(await shop.replay(ALL)).toMatchObject({
      events: 0,
      skipped: 0,
      complete: true,
      inbox: { recorded: 3 },
    });
    const restore = await shop.backUp();
    await shop.commit('a', 'c', 'a');
    await restore();

    const counts = { complete: true, inbox: { recorded: 3, leftToPipeline: 0, refusedKeys: 0 } };
    const dryRun = await shop.replay({ ...ALL, dryRun: true });
    expect([dryRun, await shop.trail()]).toMatchObject([{ ...counts, plan: { events: 3 } }, '1 2 3']);
    expect(await shop.replay({ ...ALL, plan: dryRun.plan })).toMatchObject({ ...counts, events: 3 });
    expect(await shop.trail()).toBe('1 2 3 4r 5r 6r');
    expect(await shop.pipeline.previewReplay(BACKUP)).toMatchObject(counts);
    await shop.expectNothingLeft();
  });

  test('refuses a key whose missing event precedes a recorded one, wherever that is', async () => {
    await using shop = await Shop.create(kind);
    const onReplayStart = ({ key }: { key?: string }): unknown =>
      shop.db.run('DELETE FROM trail WHERE k = ?', [key]);
    const pipeline = await shop.start({ handle: shop.db.handler(append, UNCHECKED), onReplayStart });
    await shop.commit('a');
    const restore = await shop.backUp();
    await shop.commit('a', 'b');
    await pipeline.bookmark('restore');
    await restore();
    await shop.commit('a:shipped');

    const reason = expect.stringMatching(/applied a later one.*strandline rebuild --key a\b/) as string;
    const refusal = { complete: false, incompleteKeys: [{ key: 'a', reason }], inbox: { refusedKeys: 1 } };
    const dryRun = await shop.replay({ ...BACKUP, dryRun: true });
    expect(dryRun).toMatchObject({ ...refusal, plan: { events: 1, leftOut: [{ key: 'a' }] } });
    for (const options of [
      { key: 'a' },
      { keys: ['a', 'b'], allowIncomplete: true },
      { to: { bookmark: 'restore' } },
      { type: 'paid' },
      {},
    ])
      expect(await shop.replay({ ...BACKUP, ...options }), JSON.stringify(options)).toMatchObject(refusal);
    expect(await shop.trail()).toBe('1 3r 4');
    await shop.expectNothingLeft();
    await expect(shop.replay(ALL), 'the whole range, with onReplayStart').rejects.toMatchObject(REFUSED);

    await (
      await pipeline.rebuild({ key: 'a' })
    ).finished;
    expect(await shop.replay(BACKUP)).toMatchObject({ complete: true, events: 0 });
    expect(await shop.trail()).toBe('1r 2r 3r 4r');
  });

  test('refuses a key whose missing event follows a missing one of another type', async () => {
    await using shop = await Shop.create(kind);
    await shop.start({ handle: shop.db.handler(append) });
    await shop.commit('first');
    const restore = await shop.backUp();
    await shop.commit('a:placed', 'a:paid', 'b:paid', 'b:shipped');
    await restore();
    const summary = await shop.replay({ ...BACKUP, type: 'paid' });
    // This config would refuse the advised rebuild.
    const reason = expect.stringContaining('Add onReplayStart to the config first') as string;
    expect(summary).toMatchObject({ complete: false, incompleteKeys: [{ key: 'a', reason }] });
    expect(await shop.trail()).toBe('1 4r');
    expect(await shop.replay(BACKUP)).toMatchObject({ complete: true, events: 3 });
  });

  test('neither applies nor refuses what the inbox rightly lacks, and leaves the live pipeline its events', async () => {
    await using shop = await Shop.create(kind);
    let isBroken = true;
    const apply = shop.db.handler((tx, event, ctx) => {
      if (isBroken && event.type === 'bad') throw new PermanentError('bad');
      return append(tx, event, ctx);
    }, UNCHECKED);
    const pipeline = await shop.start({
      handle: route({ paid: apply, bad: apply, filtered: apply }, { unknown: 'ignore' }),
      filter: ({ type }: { type: string }) => type !== 'filtered',
    });
    await shop.commit('a');
    const restore = await shop.backUp();
    await shop.commit(
      'a:filtered',
      'a:ignored',
      'skips:bad',
      'discards:bad',
      'erased',
      'parked',
      'parked:bad',
    );
    await pipeline.deadLetters?.skip('skips');
    await pipeline.deadLetters?.discard('discards');
    await pipeline.erase({ key: 'erased' });
    await restore();
    await waitUntil('only one key is parked', () => pipeline.status().parked === 1);
    await shop.commit('a', 'skips', 'discards', 'erased');
    await pipeline.control.pause();
    await shop.insert('a');
    isBroken = false;

    expect(await shop.replay(BACKUP)).toMatchObject({
      complete: true,
      events: 1,
      inbox: { recorded: 4, leftToPipeline: 2, refusedKeys: 0 },
    });
    await pipeline.control.resume();
    await pipeline.retryAll();
    await expect.poll(() => shop.trail(), { timeout: 20_000 }).toBe('1 7r 8 9 10 11 12 13');
  });

  test.each<InboxOptions>([{}, { name: 'trail' }])(
    'refuses a range that reaches back further than the records of %o, as the restored table knows',
    async (options) => {
      await using shop = await Shop.create(kind);
      await shop.start({ handle: shop.db.handler(append, { ...options, keep: KEEP }) });
      await shop.commit('a');
      await shop.expire(options.name);
      // The mark decides, and not the option.
      await shop.start({ handle: shop.db.handler(append, options) });
      const before = await shop.trail();
      for (const request of [ALL, { ...ALL, dryRun: true }, { ...ALL, key: 'a', allowIncomplete: true }])
        await expect(shop.replay(request)).rejects.toMatchObject(REFUSED);
      expect(await shop.replay({ ...ALL, keys: ['a'] })).toMatchObject({
        events: 0,
        incompleteKeys: [{ key: 'a' }],
      });
      expect(await shop.trail()).toBe(before);
      await shop.expectNothingLeft();

      // The binlog has whole seconds, so the next event must be clear of the mark.
      const second = Math.ceil(Date.now() / 1_000) * 1_000;
      await waitUntil('the next second', () => Date.now() > second);
      const restore = await shop.backUp();
      await shop.start({ handle: shop.db.handler(append, { ...options, keep: KEEP }) });
      const [lost = ''] = await shop.commit('a');
      await shop.expire(options.name);
      await expect(shop.replay({ ...BACKUP, key: 'a' })).rejects.toMatchObject(REFUSED);
      await restore();
      expect(await shop.replay({ ...BACKUP, key: 'a' })).toMatchObject({ complete: true, events: 1 });
      expect(await shop.trail()).toBe(`${before} ${lost}r`);
    },
  );

  test('refuses after deletions without a mark, as 0.7.0 makes them, also beside this release', async () => {
    await using shop = await Shop.create(kind);
    await shop.start({ handle: shop.db.handler(append, { keep: KEEP }) });
    await shop.commit('a');
    expect(await shop.replay(ALL)).toMatchObject({ complete: true });
    const marks = await dump(shop.db, ['strandline_inbox']);
    await shop.expire();
    // That release would have left the earlier mark as it was, and deleted the sentinel with the records.
    await shop.db.run("DELETE FROM strandline_inbox WHERE inbox <> 'orders' OR recorded_at < '2000-01-01'");
    await expect(shop.replay({ ...ALL, dryRun: true })).rejects.toMatchObject(REFUSED);
    for (const row of marks.filter((statement) => statement.includes('orders:expired')))
      await shop.db.run(row);
    await expect(shop.replay(ALL)).rejects.toMatchObject(REFUSED);
  });

  test('fills a database whose backup is older than the inbox, and than keep, in several steps', async () => {
    await using shop = await Shop.create(kind);
    await shop.start({ handle: shop.db.handler(append) });
    await shop.commit('a', 'b');
    const committedAt = Date.now();
    await shop.start({ handle: shop.db.handler(append, { keep: KEEP }) });
    await shop.db.run('DROP TABLE strandline_inbox');
    await shop.db.run('DELETE FROM trail');
    await waitUntil('the events are older than keep', () => Date.now() > committedAt + KEEP);
    expect(await shop.replay({ ...ALL, dryRun: true })).toMatchObject({ events: 2 });
    for (const key of ['a', 'b']) expect(await shop.replay({ ...ALL, key })).toMatchObject({ events: 1 });
    expect(await shop.trail()).toBe('1r 2r');
  });

  test('suspends the expiry until it has finished', async () => {
    await using shop = await Shop.create(kind);
    const [begun, end] = [gate(), gate()];
    const effect: TestEffect = async (tx, event, ctx) => {
      if (ctx.replay) begun.open();
      if (ctx.replay) await end.promise;
      await append(tx, event, ctx);
    };
    await shop.start({ handle: shop.db.handler(effect) });
    await shop.commit('a');
    const restore = await shop.backUp();
    await shop.commit('a');
    await restore();
    const pipeline = await shop.start({ handle: shop.db.handler(effect, { ...UNCHECKED, keep: KEEP }) });
    const replay = await pipeline.replay({ ...ALL, key: 'a' });
    await begun.promise;
    const [before, since] = [await shop.rows('orders'), Date.now()];
    let added = 0;
    while (Date.now() < since + 3 * KEEP) added += (await shop.commit('clock')).length;
    // An id that can be reused has two records.
    expect(await shop.rows('orders')).toBe(before + 2 * added);
    end.open();
    expect(await replay.finished).toMatchObject({ complete: true, events: 1 });
    await shop.expire();
  });
});

describe('on postgres, a replay', () => {
  const hiding: Record<string, (shop: Shop) => object> = {
    'a function': ({ db }) => {
      const apply = db.handler(append);
      return { handle: ((event, ctx) => apply(event, ctx)) satisfies Handler };
    },
    'a function that swallows errors, around a route to a named inbox': ({ db }) => {
      const apply = route({}, { unknown: db.handler(append, { name: 'trail' }) });
      return { handle: ((event, ctx) => apply(event, ctx).catch(() => undefined)) satisfies Handler };
    },
    'a proxy': ({ db }) => ({ handle: new Proxy(db.handler(append), {}) }),
    'one route, although another shows it': ({ db }) => {
      const apply = db.handler(append);
      return {
        handle: route({ placed: apply, paid: (event, ctx) => apply(event, ctx) }, { unknown: 'fail' }),
      };
    },
    'a function in a thread': (shop) => inThread(shop, { hidden: '' }),
  };

  test.each(Object.keys(hiding))(
    'is refused by an inbox inside %s, and holds no key afterwards',
    async (name) => {
      await using shop = await Shop.create('postgres');
      await shop.start(hiding[name]?.(shop) ?? {});
      await shop.commit('a', 'b');
      for (const options of [{}, { keys: ['a', 'b'] }]) {
        await expect(shop.replay({ ...ALL, ...options })).rejects.toMatchObject(REFUSED);
        await shop.expectNothingLeft();
      }
      await shop.commit('a');
      expect(await shop.trail()).toBe('1 2 3');
    },
  );

  test('to another handler keeps its own records, which for a named inbox last', async () => {
    await using shop = await Shop.create('postgres');
    const live = shop.db.handler(append, { name: 'trail', keep: KEEP });
    const named = shop.db.handler(append, { name: 'copy' });
    const hidden: Handler = (event, ctx) => named(event, ctx);
    const hiddenLive: Handler = (event, ctx) => live(event, ctx);
    await shop.start({ handle: live, handlers: { own: shop.db.handler(append), named, hidden, hiddenLive } });
    await shop.commit('a');
    for (const handler of ['own', 'own', 'hidden', 'hidden', 'hiddenLive'])
      await shop.replay({ ...ALL, handler });
    expect(await shop.replay({ ...ALL, handler: 'named' })).toMatchObject({
      events: 0,
      inbox: { recorded: 1 },
    });
    expect((await shop.trail()).split(' ').toSorted()).toEqual(['1', '1r', '1r', '1r']);
    await shop.expire('trail');
    await expect(shop.replay({ ...ALL, handler: 'hiddenLive' })).rejects.toMatchObject(REFUSED);
  });

  test('delivers the other routes as ever, and overlooks what routeEffect ignores', async () => {
    await using shop = await Shop.create('postgres');
    const effect = routeEffect<unknown, pg.PoolClient>(
      { viewed: 'ignore' },
      { unknown: (tx, event, ctx) => append(shop.db.wrap(tx), event, ctx) },
    );
    const { record, handled } = shop.pipelines;
    const handle = route({ mailed: record }, { unknown: inbox(shop.db.open(3).pool as pg.Pool, effect) });
    await shop.start({ handle });
    await shop.commit('a');
    const restore = await shop.backUp();
    await shop.commit('a:viewed', 'a:mailed');
    await restore();
    await shop.commit('a');
    expect(await shop.replay(BACKUP)).toMatchObject({
      complete: true,
      events: 1,
      skipped: 1,
      inbox: { recorded: 1 },
    });
    expect(handled.map(({ id }) => id)).toEqual(['3', '3']);
    await shop.start({ handle, onReplayStart: () => undefined });
    await expect(shop.replay(BACKUP)).rejects.toMatchObject({ code: 'REPLAY_INCOMPLETE' });
  });

  test('that resumes still refuses the keys that it has passed', async () => {
    await using shop = await Shop.create('postgres');
    let isBroken = true;
    const effect: TestEffect = (tx, event, ctx) => {
      if (ctx.replay && isBroken && event.key === 'b') throw new PermanentError('broken');
      return append(tx, event, ctx);
    };
    await shop.start({ handle: shop.db.handler(effect, UNCHECKED) });
    await shop.commit('c');
    const restore = await shop.backUp();
    await shop.commit('a');
    await restore();
    await shop.commit('a');
    await shop.pipeline.bookmarks.delete('backup');
    const restoreAgain = await shop.backUp();
    await shop.commit('c', 'b', 'a');
    await restoreAgain();
    await expect(shop.replay(ALL)).rejects.toMatchObject({ code: 'REPLAY_FAILED' });
    expect(await shop.rows('orders:replaying')).toBe(1);
    isBroken = false;
    expect(await shop.replay(ALL)).toMatchObject({ complete: false, incompleteKeys: [{ key: 'a' }] });
    expect(await shop.trail()).toBe('1 3 4r 5r');
    await shop.expectNothingLeft();
  });

  test('that 0.7.0 has begun finishes with its own records', async () => {
    await using shop = await Shop.create('postgres');
    let isBroken = true;
    const effect: TestEffect = (tx, event, ctx) => {
      if (ctx.replay && isBroken) throw new PermanentError('broken');
      return append(tx, event, ctx);
    };
    const { offsets } = await shop.start({ handle: shop.db.handler(effect) });
    await shop.commit('a');
    const restore = await shop.backUp();
    await shop.commit('a');
    await restore();
    await expect(shop.replay(BACKUP)).rejects.toMatchObject({ code: 'REPLAY_FAILED' });
    const saved = (await offsets.load('orders-replay')) ?? expect.fail('no offset');
    const { replayMode: _, replay = '', ...identity } = saved.identity;
    const former = { ...identity, replay: replay.replace(String.raw`,\"replay\":true`, '') };
    await offsets.replace('orders-replay', saved, { ...saved, identity: former });
    const before = await shop.rows('orders-replay');
    isBroken = false;
    expect(await shop.replay(BACKUP)).not.toHaveProperty('inbox');
    expect([before, await shop.rows('orders-replay'), await shop.trail()]).toEqual([0, 2, '1 2r']);
  });
});
