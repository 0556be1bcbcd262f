import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { MemoryDeadLetters } from '@strandline/test-kit';
import { definePipeline, memoryOffsets, route, webhook, webhookBatch } from 'strandline';
import { memorySource, testContext } from 'strandline/testing';
import { expect, onTestFinished, test, vi } from 'vitest';

const KEYS = Array.from({ length: 255 }, (_, n) => `k${String(n)}`);
const WAIT = { timeout: 25_000, interval: 10 };
const batch = { across: 'keys' } as const;

test.each([
  ['webhook', (url: string) => ({ handle: webhook({ url, secret: null }) })],
  ['webhookBatch', (url: string) => ({ batch, handle: webhookBatch({ url, secret: null }) })],
  [
    'a batched route',
    (url: string) => ({ batch, handle: route({}, { unknown: webhook({ url, secret: null }) }) }),
  ],
])('%s recovers without an operator from a receiver that refused every key', async (_, optionsFor) => {
  let isRefusing = true;
  const accepted: { key: string; id: string }[] = [];
  const receiver = createServer((request, response) => {
    void json(request).then((body) => {
      if (!isRefusing) accepted.push(...([body].flat() as typeof accepted));
      response.writeHead(isRefusing ? 401 : 204).end();
    });
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void receiver.close());
  await once(receiver, 'listening');
  const source = memorySource();
  for (const id of ['1', '2']) for (const key of KEYS) source.append({ key, id: `${key}/${id}` });
  const pipeline = definePipeline({
    name: 'refused',
    source,
    offsets: memoryOffsets(),
    deadLetters: new MemoryDeadLetters().store(),
    log: testContext().log,
    ...optionsFor(`http://127.0.0.1:${String((receiver.address() as AddressInfo).port)}/`),
  });
  onTestFinished(() => pipeline.stop());
  await pipeline.start();
  await vi.waitUntil(() => pipeline.status().breaker?.state === 'open', WAIT);
  isRefusing = false;
  await vi.waitUntil(() => accepted.length >= 2 * KEYS.length, WAIT);
  const idsOf = (key: string): string[] => accepted.filter((one) => one.key === key).map(({ id }) => id);
  expect(KEYS.map(idsOf)).toEqual(KEYS.map((key) => [`${key}/1`, `${key}/2`]));
});
