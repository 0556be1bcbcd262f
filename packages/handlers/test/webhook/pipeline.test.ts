import { definePipeline, memoryOffsets, route } from 'strandline';
import { memorySource, runPipeline, testContext, testEvent } from 'strandline/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { webhookBatch } from '../../src/webhook/index.js';
import { TestReceiver } from './test-receiver.js';

interface Envelope {
  readonly id: string;
  readonly idempotencyKey: string;
}

const KEYS = ['a', 'b', 'c', 'd'];
const EVENTS = [1, 2, 3].flatMap((ordinal) => KEYS.map((key) => ({ key, id: `${key}${String(ordinal)}` })));

it.each(['status 500', 'status 422', 'a report'])(
  'in a pipeline with batches across keys, only the event that causes %s fails',
  async (answer) => {
    await using receiver = await TestReceiver.listen();
    const applied: string[] = [];
    receiver.react = ({ body }, response) => {
      const envelopes = JSON.parse(body) as Envelope[];
      const ids = envelopes.map(({ id }) => id);
      const poison = envelopes.find(({ id }) => id === 'b2');
      if (poison === undefined) {
        applied.push(...ids);
        response.end();
      } else if (answer === 'a report') {
        applied.push(...ids.filter((id) => id !== 'b2' && id !== 'b3'));
        response.writeHead(409, { 'content-type': 'application/vnd.strandline.failures+json' });
        response.end(JSON.stringify({ failed: [{ idempotencyKey: poison.idempotencyKey }] }));
      } else response.writeHead(Number(answer.slice(-3))).end();
    };
    const handle = webhookBatch({ url: receiver.url(), secret: null, max: 5 });
    // With one attempt, a healthy event that spent one would fail.
    const result = await runPipeline({ batch: { across: 'keys' }, retry: { attempts: 1 }, handle }, EVENTS);
    expect(result.failed.map(({ event }) => event.id)).toEqual(['b2']);
    expect(result.blocked.map(({ id }) => id)).toEqual(['b3']);
    const byKey = KEYS.map((key) => applied.filter((id) => id.startsWith(key)).join(' '));
    expect(byKey).toEqual(['a1 a2 a3', 'b1', 'c1 c2 c3', 'd1 d2 d3']);
  },
);

it("one URL's Retry-After does not delay the keys of another", async () => {
  await using receiver = await TestReceiver.listen();
  receiver.react = ({ path }, response) =>
    response.writeHead(503, path === '/a' ? { 'retry-after': '600' } : {}).end();
  const source = memorySource();
  for (const key of ['a', 'b']) source.append({ key });
  const pipeline = definePipeline({
    name: 'two-urls',
    source,
    offsets: memoryOffsets(),
    log: testContext().log,
    onFailure: 'halt',
    batch: { across: 'keys' },
    retry: { attempts: 3, initialDelay: 0 },
    handle: webhookBatch({ url: ({ key }) => receiver.url(`/${key}`), secret: null }),
  });
  onTestFinished(() => pipeline.stop());
  await pipeline.start();
  await vi.waitUntil(() => pipeline.status().halted > 0, { timeout: 20_000, interval: 5 });
  expect(receiver.received.map(({ path }) => path).toSorted()).toEqual(['/a', '/b', '/b', '/b']);
});

it('a report stops its key in a route, also with a context that a test has built', async () => {
  await using receiver = await TestReceiver.listen();
  const applied: string[] = [];
  receiver.react = ({ body }, response) => {
    const [{ id, idempotencyKey }] = JSON.parse(body) as [Envelope];
    if (id !== 'a2') applied.push(id);
    response.writeHead(200, { 'content-type': 'application/vnd.strandline.failures+json' });
    response.end(JSON.stringify({ failed: id === 'a2' ? [{ idempotencyKey }] : [] }));
  };
  const handle = webhookBatch({ url: receiver.url(), secret: null });
  onTestFinished(() => handle.close());
  const events = ['a1', 'a2', 'a3', 'b1'].map((id) => testEvent({ id, key: id.charAt(0) }));
  await route({}, { unknown: (event, ctx) => handle([event], ctx) })(events, testContext());
  expect(applied).toEqual(['a1', 'b1']);
});
