import { onceEach, waitUntil } from '@strandline/test-kit';
import { listen } from 'strandline';
import { describe, expect, test } from 'vitest';
import { moduleOf, row, ThreadsShop, type Step } from '../shared/threads-shop.js';

const sleep = (ms: number): Step => ({ what: 'sleep', ms });

describe('handlers run in threads', () => {
  test('in order per key, keys in parallel, and each event once', async () => {
    await using shop = await ThreadsShop.open();
    const witness = await shop.outbox.witness();
    const pipeline = await shop.start();
    expect(pipeline.status().threads).toEqual({ count: 2, alive: 2, replaced: 0 });
    const rows = Array.from({ length: 400 }, (_, i) => row(`k${String(i % 20)}`, sleep(i % 3)));
    await shop.outbox.insert(rows);
    await shop.history.untilSucceeded(400);

    expect(shop.outbox.check(await witness.events(), shop.history)).toEqual(onceEach);
    const open = new Set<string>();
    let most = 0;
    for (const { what, key } of shop.history.entries) {
      if (what === 'started') open.add(key);
      else open.delete(key);
      most = Math.max(most, open.size);
    }
    expect(most).toBeGreaterThan(4);
  });

  test('with the context of their turn, and lines of their log that somebody wants', async () => {
    await using shop = await ThreadsShop.open();
    Object.assign(shop.log, { isLevelEnabled: (level: string) => level !== 'debug' });
    const pipeline = await shop.start({ drainTimeout: 50, handlers: { other: moduleOf('handler') } });
    // It holds the log, so that nothing is released before it is replayed.
    await shop.outbox.insert([row('held', { what: 'until-aborted' })]);
    const told = row('k\u0001ä🙂', { what: 'tell', text: '\u2028"' });
    const [id = ''] = await shop.outbox.insert([told]);
    await shop.history.untilSucceeded(1);

    const lineOf = (message: string): object | undefined =>
      shop.log.lines.find((line) => line.message === message)?.fields;
    const { idempotencyKey } = lineOf('told') as { idempotencyKey: string };
    expect(idempotencyKey).toMatch(new RegExp(`^threads/[0-9a-f]{12}/public.outbox/${id}$`));
    expect(lineOf('told')).toMatchObject({
      ...{ pipeline: 'threads', replay: false, attempt: 1, idempotencyKey, same: idempotencyKey },
      ...told,
    });
    expect(lineOf('odd')).toMatchObject({
      ...{ more: 1, attempt: 1, odd: '(cannot be copied from its thread)' },
      err: { name: 'TypeError', message: 'odd' },
    });
    expect(shop.log.has('for whoever wants it')).toBe(false);

    const replay = await pipeline.replay({ from: 'earliest', key: told.key, handler: 'other', as: 'again' });
    expect(await replay.finished).toMatchObject({ events: 1 });
    expect(shop.log.lines.findLast(({ message }) => message === 'told')?.fields).toMatchObject({
      ...{ pipeline: 'again', replay: true, idempotencyKey },
    });
  });

  test('and what they throw comes to the retry policy: its kind, its code, its fields, and when to try again', async () => {
    await using shop = await ThreadsShop.open();
    const asked: unknown[] = [];
    await shop.start({
      retry: {
        ...{ initialDelay: 1, maxDelay: 1 },
        retryable: (error) => {
          asked.push(error);
          return true;
        },
      },
    });
    await shop.outbox.insert([row('a', { what: 'fail', attempts: 1, retryAfter: 300 })]);
    await shop.history.untilSucceeded(1);
    expect(asked).toEqual([expect.any(Error)]);
    expect(asked[0]).toMatchObject({
      ...{ name: 'RangeError', message: 'is to fail', code: 'E_TO_FAIL', status: 503 },
      cause: { message: 'deeper' },
    });
    const [, failed, again] = shop.history.ofKey('a');
    expect((again?.at ?? 0) - (failed?.at ?? 0)).toBeGreaterThanOrEqual(299);
  });

  test('32 keys at once for each thread, unless concurrency says otherwise', async () => {
    await using shop = await ThreadsShop.open();
    const pipeline = await shop.start({ drainTimeout: 50 });
    await shop.outbox.insert(Array.from({ length: 70 }, (_, i) => row(String(i), { what: 'until-aborted' })));
    await shop.history.until('they run', () => shop.history.ids('started').length >= 64);
    await pipeline.stop();
    expect(shop.history.ids('started')).toHaveLength(64);
  });

  test('in batches, too', async () => {
    await using shop = await ThreadsShop.open();
    await shop.start({ batch: { max: 2 }, handle: moduleOf('batch') });
    const ids = await shop.outbox.insert(['a', 'b', 'a', 'a', 'a'].map((key) => row(key)));
    await waitUntil('they are handled', () => {
      const batches = shop.log.lines.filter(({ message }) => message === 'batch');
      return batches.flatMap(({ fields }) => (fields as { ids: string[] }).ids).length === ids.length;
    });
    const ofA = shop.log.lines.filter(({ fields }) => (fields as { key?: string }).key === 'a');
    const [a1, , a2, a3, a4] = ids;
    expect(ofA.flatMap(({ fields }) => (fields as { ids: string[] }).ids)).toEqual([a1, a2, a3, a4]);
    expect(ofA.some(({ fields }) => (fields as { ids: string[] }).ids.length === 2)).toBe(true);
  });
});

describe('a thread that ends', () => {
  test.each<[string, Step]>([
    ['by process.exit', { what: 'exit' }],
    ['by what is thrown outside of the handler', { what: 'throw-outside' }],
    ['because its heap is full', { what: 'fill-memory' }],
  ])('%s is replaced; what it had is handled again, in order', async (_, step) => {
    await using shop = await ThreadsShop.open();
    const lost: string[] = [];
    const end = listen('strandline:thread:lost', ({ why }) => lost.push(why));
    const pipeline = await shop.start({
      threads: { count: 2, resourceLimits: { maxOldGenerationSizeMb: 24 } },
      retry: { attempts: Infinity, initialDelay: 1, maxDelay: 20 },
    });
    // Beside the one that ends the thread others run, and more of their keys wait.
    const rows = Array.from({ length: 60 }, (_, i) => row(`k${String(i % 12)}`, sleep(5)));
    const ids = await shop.outbox.insert([...rows, row('poison', sleep(2), step), row('poison'), ...rows]);
    await shop.history.untilSucceeded(ids.length);
    end();

    expect(shop.faults(ids)).toEqual([]);
    expect(lost.length).toBeGreaterThan(0);
    expect(new Set(lost)).toEqual(new Set(['died']));
    expect(pipeline.status().threads).toMatchObject({ count: 2, replaced: lost.length });
    // Innocents have no failed attempt.
    expect(new Set(shop.failures.map(({ key, code }) => `${key} ${code}`))).toEqual(
      new Set(['poison THREAD_DIED']),
    );
  });

  test('again and again for one event: it goes the way of what fails for good, and the others go on', async () => {
    await using shop = await ThreadsShop.open();
    const pipeline = await shop.start({
      retry: { attempts: 3, initialDelay: 1, maxDelay: 5 },
    });
    const rows = Array.from({ length: 40 }, (_, i) => row(`k${String(i % 8)}`, sleep(3)));
    await shop.outbox.insert([...rows, row('poison', { what: 'exit', attempts: 100 }), ...rows]);
    await shop.history.untilSucceeded(80);
    await waitUntil('the poison is parked', () => pipeline.status().parkedEvents > 0);
    const parked = (await pipeline.deadLetters?.list({ key: 'poison' })) ?? [];
    expect(parked[0]?.failure).toMatchObject({ attempts: 3, error: { code: 'THREAD_DIED' } });
    // Its handler was on the stack, so each death is its own: three, and no more.
    expect(pipeline.status().threads?.replaced).toBe(3);
  });

  test.each<[string, Step]>([
    ['is known', { what: 'exit', attempts: 2 }],
    ['has to be looked for', { what: 'throw-outside', attempts: 2 }],
  ])('beside a slow key stops no other key, when the event that has ended it %s', async (_, step) => {
    await using shop = await ThreadsShop.open();
    await shop.start({ threads: 1, drainTimeout: 50 });
    await shop.outbox.insert([row('slow', { what: 'until-aborted' })]);
    await waitUntil('the slow one runs', () => shop.log.has('waits for its signal'));
    const ids = await shop.outbox.insert([row('poison', step), row('poison')]);
    await shop.history.untilSucceeded(2);
    const others = await shop.outbox.insert([row('a'), row('b')]);
    await shop.history.untilSucceeded(4);
    expect(shop.faults([...ids, ...others])).toEqual([]);
    // Only the first death has taken it along.
    await shop.history.until('the slow one runs again', () => shop.history.ofKey('slow').length > 1);
    expect(shop.history.ofKey('slow').map(({ what }) => what)).toEqual(['started', 'started']);
  });

  test('with more suspects than may run at once: those that wait are let go when the pipeline stops', async () => {
    await using shop = await ThreadsShop.open();
    const pipeline = await shop.start({ threads: 1, drainTimeout: 50 });
    const slow = Array.from({ length: 6 }, (_, i) => row(`slow${String(i)}`, { what: 'until-aborted' }));
    await shop.outbox.insert([...slow, row('poison', { what: 'throw-outside' })]);
    await shop.history.until('four run again', () => shop.history.ids('started').length === 7 + 4);
    await shop.outbox.insert([row('a')]);
    await shop.history.untilSucceeded(1);
    await pipeline.stop();
    expect(shop.history.ids('started')).toHaveLength(7 + 4 + 1);
    expect(shop.log.has('handlers did not end in time')).toBe(false);
  });
});

describe('a thread that hangs', () => {
  test.each<[string, Step]>([
    ['in a handler', { what: 'hang' }],
    ['in what a handler goes on with', { what: 'hang-later', ms: 5 }],
  ])('%s is ended and replaced; what it had is handled again, in order', async (_, step) => {
    await using shop = await ThreadsShop.open();
    const pipeline = await shop.start({ threads: { count: 2, hangTimeout: 800 } });
    const rows = Array.from({ length: 24 }, (_, i) => row(`k${String(i % 12)}`, sleep(5)));
    const ids = await shop.outbox.insert([...rows, row('poison', step), row('poison'), ...rows]);
    await shop.history.untilSucceeded(ids.length);
    expect(shop.faults(ids)).toEqual([]);
    expect(pipeline.status().threads?.replaced).toBeGreaterThan(0);
    expect(shop.failures).toEqual([{ key: 'poison', code: 'THREAD_HUNG' }]);
  });

  test('is not one whose handlers are slow and let its event loop turn', async () => {
    await using shop = await ThreadsShop.open();
    const pipeline = await shop.start({ threads: { count: 1, hangTimeout: 1_000 } });
    const slow = Array.from({ length: 6 }, () => [{ what: 'work', ms: 100 }, sleep(0)]).flat();
    await shop.outbox.insert([row('a', ...slow), row('b', ...slow)]);
    await shop.history.untilSucceeded(2);
    expect(pipeline.status().threads).toEqual({ count: 1, alive: 1, replaced: 0 });
  });
});

describe('ctx.signal', () => {
  test('aborts in the thread after handlerTimeout, with its reason', async () => {
    await using shop = await ThreadsShop.open();
    await shop.start({ handlerTimeout: 100, onFailure: 'halt', retry: { attempts: 1 } });
    await shop.outbox.insert([row('a', { what: 'until-aborted' }), row('b')]);
    await waitUntil('the signal has come', () => shop.log.has('has its signal'));
    const { fields = {} } = shop.log.lines.find(({ message }) => message === 'has its signal') ?? {};
    expect(fields).toMatchObject({ reason: { code: 'HANDLER_TIMEOUT' } });
    await waitUntil('it has failed', () => shop.log.has('handler failed permanently'));
  });

  test('aborts when the time to drain is over; what has not begun does not begin', async () => {
    await using shop = await ThreadsShop.open();
    const pipeline = await shop.start({ threads: 1, drainTimeout: 100 });
    const [a, b] = await shop.outbox.insert([row('a', { what: 'until-aborted' }), row('b', sleep(5))]);
    await waitUntil('it waits', () => shop.log.has('waits for its signal'));
    await shop.history.until('the other is done', () => shop.history.succeeded.has(b ?? ''));
    await pipeline.stop();
    expect(shop.log.has('has its signal')).toBe(true);
    expect(shop.history.ofKey('a').map(({ what, ids: [id] }) => [what, id])).toEqual([
      ['started', a],
      ['failed', a],
    ]);
    expect(pipeline.status().threads).toMatchObject({ alive: 0, replaced: 0 });
  });

  test('that is not heeded for abortTimeout ends the thread, and nothing else of it fails', async () => {
    await using shop = await ThreadsShop.open();
    await shop.start({ threads: { count: 1, abortTimeout: 200 }, handlerTimeout: 500 });
    await shop.outbox.insert([row('a', { what: 'never' }), row('b'), row('c', sleep(20))]);
    await shop.history.untilSucceeded(3);
    expect(shop.failures).toEqual([{ key: 'a', code: 'THREAD_UNHEEDING' }]);
  });
});

describe('a pipeline drains', () => {
  test('what its threads have ends in order, and then they end', async () => {
    await using shop = await ThreadsShop.open();
    const witness = await shop.outbox.witness();
    const pipeline = await shop.start();
    await shop.outbox.insert(Array.from({ length: 60 }, (_, i) => row(`k${String(i % 6)}`, sleep(4))));
    await shop.history.until('some are done', () => shop.history.succeeded.size > 5);
    await pipeline.stop();
    expect(shop.history.ids('started').length).toBe(shop.history.succeeded.size);

    await shop.start();
    await shop.history.untilSucceeded(60);
    expect(shop.outbox.check(await witness.events(), shop.history)).toEqual(onceEach);
  });
});

describe('a module of handlers', () => {
  test.each([
    ['does not load', 'broken', 'this module does not load'],
    ['exports no function', 'no-function', 'must be a function'],
    ['is not there', 'not-there', 'not-there.mjs'],
  ])('that %s keeps the pipeline from starting', async (_, name, words) => {
    await using shop = await ThreadsShop.open();
    const pipeline = shop.define({ handle: moduleOf(name) });
    const error: unknown = await pipeline.start().catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ code: 'THREAD_MODULE', message: expect.stringContaining(words) as string });
    expect(pipeline.status()).toMatchObject({ state: 'failed', threads: { alive: 0 } });
    expect(await findings(pipeline)).toMatchObject([
      { check: 'threads-module', result: 'fail' },
      { check: 'threads-count' },
    ]);
  });

  test('that loads is told as such by the doctor', async () => {
    await using shop = await ThreadsShop.open();
    const pipeline = shop.define({ threads: 200 });
    expect(await findings(pipeline)).toMatchObject([
      { check: 'threads-module', result: 'pass' },
      { check: 'threads-count', result: 'warn' },
    ]);
  });

  async function findings({ handlerParts, name, log }: ReturnType<ThreadsShop['define']>): Promise<unknown> {
    const { signal } = new AbortController();
    const found = await Promise.all(
      handlerParts.map(async (part) => part.diagnose?.({ pipeline: name, signal, log })),
    );
    return found.flat();
  }
});
