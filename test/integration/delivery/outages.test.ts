import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { testOutbox, TestLog, waitUntil } from '@strandline/test-kit';
import { definePipeline, memoryOffsets, webhook } from 'strandline';
import { expect, onTestFinished, test } from 'vitest';
import { moduleOf, row, ThreadsShop } from '../shared/threads-shop.js';

const KEYS = 40;

test('a webhook recovers by itself from 503s and then 429s that outlast its attempts', async () => {
  await using outbox = await testOutbox('postgres');
  // The first event to be refused eleven times ends the outage. Then one key is rate-limited eleven times.
  const refusals = new Map<string, number>();
  const delivered = new Map<string, string[]>();
  let isDown = true;
  let rateLimited = 0;
  const server = createServer((request, response) => {
    const [key, id] = [String(request.headers['strandline-key']), String(request.headers['strandline-id'])];
    request.resume();
    if (isDown) {
      refusals.set(id, (refusals.get(id) ?? 0) + 1);
      isDown = refusals.get(id) !== 11;
      response.writeHead(503).end();
    } else if (key === 'k0' && (rateLimited += 1) <= 11) {
      response.writeHead(429, { 'retry-after': '0' }).end();
    } else {
      delivered.set(key, [...(delivered.get(key) ?? []), id]);
      response.end();
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${String((server.address() as AddressInfo).port)}/`;
  const log = new TestLog();
  await using pipeline = definePipeline({
    name: 'outage',
    source: outbox.source(),
    offsets: memoryOffsets(),
    retry: { initialDelay: 1, maxDelay: 10 },
    // One call at a time, so that no key can use up its attempts while the others wait for a connection.
    concurrency: 1,
    log,
    handle: webhook({ url, secret: null, body: 'payload' }),
  });
  await pipeline.start();
  await outbox.insert(Array.from({ length: 2 * KEYS }, (_, n) => row(`k${String(n % KEYS)}`)));
  await waitUntil('every event is delivered', () => pipeline.status().settled === 2 * KEYS);
  expect(delivered.size).toBe(KEYS);
  for (const ids of delivered.values())
    expect(ids.map(Number)).toEqual([Number(ids[0]), Number(ids[0]) + KEYS]);
  expect(log.count('circuit breaker opened')).toBe(1);
  expect(log.has('limiting the rate')).toBe(true);
  expect(pipeline.totals().exhausted).toBe(0);
});

test('a batch handler in a thread defers and is rate-limited without spending attempts', async () => {
  await using shop = await ThreadsShop.open();
  const pipeline = await shop.start({ batch: { max: 2 }, handle: moduleOf('limited') });
  await shop.outbox.insert([row('deferred'), row('limited')]);
  await waitUntil(
    'both are handled',
    () => shop.log.has('handled deferred') && shop.log.has('handled limited'),
  );
  const fieldsOf = (message: string): unknown =>
    shop.log.lines.find((line) => line.message === message)?.fields;
  expect(fieldsOf('handled deferred')).toMatchObject({ calls: 1 });
  expect(fieldsOf('handled limited')).toMatchObject({ calls: 13 });
  expect(pipeline.totals().exhausted).toBe(0);
});

test('a key that gets 429 waits alone, although all other keys are in another thread', async () => {
  await using shop = await ThreadsShop.open();
  // Of two threads, these keys hash to the one that `over` does not.
  const others = ['a', 'c', 'e'];
  let [accepted, refusedSince] = [0, 0];
  const server = createServer((request, response) => {
    request.resume();
    if (request.headers['strandline-key'] !== 'over') {
      accepted += 1;
      response.end();
      return;
    }
    if (accepted > 0) refusedSince += 1;
    response.writeHead(429, { 'retry-after': refusedSince < 3 ? '0' : '3600' }).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const payload = JSON.stringify({
    url: `http://127.0.0.1:${String((server.address() as AddressInfo).port)}/`,
  });
  const pipeline = await shop.start({ handle: moduleOf('webhook') });
  await shop.outbox.insert([{ key: 'over', payload }]);
  await waitUntil('all keys have waited', () => shop.log.has('limiting the rate'));
  await shop.outbox.insert(others.map((key) => ({ key, payload })));
  await waitUntil('it is to wait for an hour', () => refusedSince === 3 && pipeline.status().running === 0);
  await shop.outbox.insert(others.map((key) => ({ key, payload })));
  await waitUntil('the others continue', () => accepted === 2 * others.length);
  expect(pipeline.status().breaker?.throttledUntil).toBeNull();
});
