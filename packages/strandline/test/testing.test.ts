import { definePipeline, memoryOffsets, PermanentError, type Pipeline } from 'strandline';
import { memorySource, runPipeline, testContext, testEvent } from 'strandline/testing';
import { expect, test, vi } from 'vitest';

test('an event is decoded from its text, as one from a database is', () => {
  const event = testEvent({ payload: { at: new Date(0) }, headers: { tenant: 't' } });
  expect([event.payload, event.headers]).toEqual([{ at: '1970-01-01T00:00:00.000Z' }, { tenant: 't' }]);
  expect(testEvent({ payload: Buffer.from('hi') }).payload).toEqual(Buffer.from('hi'));
  expect(() => testEvent({ payloadText: '{' }).payload).toThrow(/Invalid JSON/);
  expect(testEvent().id).not.toBe(testEvent().id);
});

test('a context names its event and records what the handler reports', () => {
  const ctx = testContext({ event: testEvent({ id: '7' }), attempt: 3 });
  ctx.retryAfter('2s', { rateLimited: 'key' });
  expect(ctx).toMatchObject({
    attempt: 3,
    idempotencyKey: 'test/public.outbox/7',
    retries: [{ delay: 2_000, rateLimited: 'key' }],
  });
});

test('runPipeline retries without delay, and keeps the order of each key', async () => {
  const seen: string[] = [];
  const { handled } = await runPipeline(
    {
      handle(event, ctx) {
        if (event.id === '1' && ctx.attempt < 10) throw new Error('not yet');
        seen.push(event.id);
      },
    },
    [{ key: 'a' }, testEvent({ key: 'a', id: 'own' })],
  );
  expect(seen).toEqual(['1', 'own']);
  expect(handled).toHaveLength(2);
});

test('runPipeline ends when many keys fail and more than a default window is blocked', async () => {
  const error = new PermanentError('no');
  const events = Array.from({ length: 10_500 }, (_, index) => ({ key: String(index % 20) }));
  const { failed, blocked } = await runPipeline({ handle: () => Promise.reject(error) }, events);
  expect(failed.map((failure) => failure.error)).toEqual(Array.from({ length: 20 }, () => error));
  expect(blocked).toHaveLength(10_480);
});

test('runPipeline gives each event that a batch has reported its own error', async () => {
  const { failed, handled } = await runPipeline(
    {
      batch: { across: 'keys' },
      handle(events, ctx) {
        for (const event of events) if (event.key !== 'c') ctx.fail(event, new PermanentError(event.key));
      },
    },
    [{ key: 'a' }, { key: 'b' }, { key: 'c' }],
  );
  expect(failed.map(({ error }) => error)).toMatchObject([{ message: 'a' }, { message: 'b' }]);
  expect(handled).toMatchObject([{ key: 'c' }]);
});

test('a standby takes over a memory source at the saved offset', async () => {
  const source = memorySource([{}]);
  const storage = new Map<string, never>();
  const seen: string[] = [];
  const define = (label: string): Pipeline =>
    definePipeline({
      name: 'a',
      source,
      offsets: memoryOffsets({ storage }),
      log: testContext().log,
      handle: ({ id }: { id: string }) => seen.push(label + id),
    });
  const until = (length: number): Promise<void> =>
    vi.waitFor(
      () => {
        expect(seen).toHaveLength(length);
      },
      { timeout: 50_000, interval: 5 },
    );
  await using first = define('first');
  await using second = define('second');
  await first.start();
  await second.start();
  await until(1);
  await first.stop();
  source.append({});
  await until(2);
  expect(seen).toEqual(['first1', 'second2']);
});
