import { recordOf } from '@strandline/core';
import { MemoryDeadLetters, waitUntil } from '@strandline/test-kit';
import { definePipeline, memoryOffsets, route, type HandlerContext, type OutboxEvent } from 'strandline';
import { memorySource, runPipeline, testContext } from 'strandline/testing';
import { expect, test } from 'vitest';
import { z } from 'zod';

const ROW = { type: 'paid', payload: { items: [1, 2] }, headers: { tags: ['a'] }, columns: { tenant: 't' } };
const EVENTS = ['a', 'b', 'c', 'd'].map((key) => ({ ...ROW, id: key, key }));

/** Notes what it was given, and then changes all of it. */
function consume(seen: unknown[], event: OutboxEvent): void {
  const { type, payload, headers, columns } = event;
  seen.push(structuredClone({ type, payload, headers, columns }));
  (payload as typeof ROW.payload).items.shift();
  (headers as typeof ROW.headers).tags.pop();
  Object.assign(columns, { tenant: 'other' });
  Object.assign(event, { id: 'other', key: 'other', type: 'other', payloadText: '{}' });
}

type Fail = (event: OutboxEvent, ctx: HandlerContext) => void;

test.each<[string, (fail: Fail) => object]>([
  ['a handler', (fail) => ({ handle: fail })],
  ['a route', (fail) => ({ handle: route({ paid: fail }, { unknown: 'fail' }) })],
  [
    'a route with a schema',
    (fail) => ({ handle: route({ paid: { schema: z.unknown(), handle: fail } }, { unknown: 'fail' }) }),
  ],
  [
    'a route in a batch',
    (fail) => ({ batch: { across: 'keys' }, handle: route({ paid: fail }, { unknown: 'fail' }) }),
  ],
  [
    'a batch that is split',
    (fail) => ({
      batch: { across: 'keys' },
      handle(events: readonly OutboxEvent[], ctx: HandlerContext) {
        for (const event of events) fail(event, ctx);
      },
    }),
  ],
])('each attempt of %s gets the event of the row', async (_, optionsOf) => {
  const seen: unknown[] = [];
  const fail: Fail = (event, { attempt }) => {
    const isPoison = event.key === 'c';
    consume(seen, event);
    if (isPoison && attempt < 3) throw new Error('try again');
  };
  const { handled } = await runPipeline(optionsOf(fail) as Parameters<typeof runPipeline>[0], EVENTS);
  expect(handled.map(({ id }) => id)).toEqual(['a', 'b', 'c', 'd']);
  expect(seen.length).toBeGreaterThanOrEqual(6);
  expect(seen).toEqual(seen.map(() => ROW));
});

test('what a filter and a handler change reaches neither the handler nor the dead letter', async () => {
  const seen: unknown[] = [];
  const table = new MemoryDeadLetters();
  const source = memorySource();
  const stored = source
    .append({ ...ROW, id: '1', key: 'a' })
    .map((event) => structuredClone(recordOf(event)));
  await using pipeline = definePipeline({
    name: 'a',
    source,
    offsets: memoryOffsets(),
    deadLetters: table.store(),
    log: testContext().log,
    retry: { attempts: 2, initialDelay: 0 },
    filter(event) {
      consume(seen, event);
      return true;
    },
    handle(event: OutboxEvent) {
      consume(seen, event);
      throw new Error('no');
    },
  });
  await pipeline.start();
  await waitUntil('the key is parked', () => pipeline.status().parkedEvents === 1);
  expect(seen).toEqual([ROW, ROW, ROW]);
  expect(table.all('a').map(({ event }) => recordOf(event))).toEqual(stored);
});
