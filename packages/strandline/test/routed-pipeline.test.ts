import { definePipeline, memoryOffsets, type Pipeline } from 'strandline';
import { memorySource, testContext, type TestEventOptions } from 'strandline/testing';
import { describe, expect, onTestFinished, test, vi } from 'vitest';

const MODULE = new URL('./routed-handler.mjs', import.meta.url);
const { default: router } = (await import(MODULE.href)) as { default: unknown };

/** Resolves when all events are settled. */
async function settle(options: object, events: readonly TestEventOptions[]): Promise<Pipeline> {
  const source = memorySource();
  for (const event of events) source.append(event);
  const pipeline = definePipeline({
    name: 'routed',
    source,
    offsets: memoryOffsets(),
    onFailure: 'halt',
    log: testContext().log,
    retry: { initialDelay: 0 },
    handle: () => undefined,
    ...options,
  });
  onTestFinished(() => pipeline.stop());
  await pipeline.start();
  await vi.waitUntil(() => pipeline.totals().settled === events.length, { timeout: 20_000, interval: 5 });
  return pipeline;
}

describe.each([
  ['on the main thread', { handle: router }],
  ['in a thread', { handle: MODULE, threads: 1 }],
])('a router %s', (_, where) => {
  test.each([{}, { batch: { max: 10 } }, { batch: { across: 'keys' } }])(
    'counts each ignored event once, and not as a success, with %o',
    async (options) => {
      const events = ['a other', 'a flaky', 'a other', 'b other', 'c ok', 'c other'].map((text) => ({
        key: text.charAt(0),
        type: text.slice(2),
      }));
      const pipeline = await settle({ ...where, ...options }, events);
      expect(pipeline.totals()).toMatchObject({ succeeded: 2, ignored: 4, filtered: 0 });
      expect(pipeline.status()).toMatchObject({ succeeded: 2, ignored: 4 });
    },
  );
});
