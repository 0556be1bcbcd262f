import { MemoryDeadLetters } from '@strandline/test-kit';
import { definePipeline, memoryOffsets, type OutboxEvent, type PipelineOptions } from 'strandline';
import { memorySource, runPipeline, testContext } from 'strandline/testing';
import { expect, test, vi } from 'vitest';

const ids = (events: readonly OutboxEvent[]): string => events.map(({ id }) => id).join(' ');
const EVENTS = ['keep', 'drop', 'keep', 'drop'].map((type) => ({ type }));
const { log } = testContext();
const waitFor = (check: () => void): Promise<void> => vi.waitFor(check, { timeout: 50_000, interval: 5 });

test('filtered events reach no handler, move the offset and are counted', async () => {
  const seen: OutboxEvent[] = [];
  const filter = vi.fn<(event: OutboxEvent) => boolean>(({ type }) => type === 'keep');
  await using pipeline = definePipeline({
    name: 'a',
    source: memorySource(EVENTS),
    offsets: memoryOffsets(),
    log,
    filter,
    handle: (event: OutboxEvent) => seen.push(event),
  });
  await pipeline.start();
  await waitFor(() => {
    expect(pipeline.status().savedWatermark).toBe('4');
  });
  expect(ids(seen)).toBe('1 3');
  expect(filter).toHaveBeenCalledTimes(4);
  expect(pipeline.status()).toMatchObject({ succeeded: 2, filtered: 2 });
  expect(pipeline.totals()).toMatchObject({ admitted: 2, settled: 2, filtered: 2 });
});

test('a list of types filters batches too', async () => {
  const seen: OutboxEvent[] = [];
  const handle = (events: readonly OutboxEvent[]): number => seen.push(...events);
  const { filtered } = await runPipeline({ filter: { types: ['keep'] }, batch: { max: 10 }, handle }, EVENTS);
  expect([ids(seen), ids(filtered)]).toEqual(['1 3', '2 4']);
});

test.each([
  [
    'throws',
    (): boolean => {
      throw new Error('broken');
    },
    { message: 'broken' },
  ],
  ['returns nothing', (): unknown => undefined, { code: 'PIPELINE_FILTER' }],
  ['returns a promise', (): unknown => Promise.reject(new Error('late')), { code: 'PIPELINE_FILTER' }],
])('a filter that %s fails the event and blocks only its key', async (_, broken, error) => {
  const filter = ({ id }: OutboxEvent): boolean => (id === '1' ? (broken() as boolean) : true);
  const result = await runPipeline({ filter, handle: () => undefined }, [
    { key: 'a' },
    { key: 'a' },
    { key: 'b' },
  ]);
  expect(result.failed).toMatchObject([{ event: { id: '1' }, error }]);
  expect([ids(result.blocked), ids(result.handled)]).toEqual(['2', '3']);
});

test('an event that the filter rejects on a retry is not delivered', async () => {
  let calls = 0;
  const filter = (): boolean => {
    calls += 1;
    if (calls < 3) throw new Error('not yet');
    return false;
  };
  const handle = vi.fn<PipelineOptions['handle']>();
  expect(await runPipeline({ filter, handle }, [{}])).toMatchObject({ failed: [], blocked: [] });
  expect(handle).not.toHaveBeenCalled();
});

test('a dead letter passes through the filter when it is retried', async () => {
  let isCorrected = false;
  const seen: OutboxEvent[] = [];
  const filter = ({ type }: OutboxEvent): boolean => {
    if (type === 'drop' && !isCorrected) throw new Error('broken');
    return type === 'keep';
  };
  await using pipeline = definePipeline({
    name: 'a',
    source: memorySource(EVENTS),
    offsets: memoryOffsets(),
    deadLetters: new MemoryDeadLetters().store(),
    retry: { attempts: 1 },
    log,
    filter,
    handle: (event: OutboxEvent) => seen.push(event),
  });
  await pipeline.start();
  await waitFor(() => {
    expect(pipeline.status().parkedEvents).toBe(3);
  });
  isCorrected = true;
  await pipeline.deadLetters?.retry();
  await waitFor(() => {
    expect(pipeline.totals().lettersHandled).toBe(3);
  });
  expect(ids(seen)).toBe('1 3');
});

test('an async filter is refused', async () => {
  const filter = async (): Promise<boolean> => Promise.resolve(true);
  await expect(runPipeline({ filter: filter as never, handle: () => undefined }, [])).rejects.toThrow(
    /filter.*synchronous/,
  );
});

test('a replay applies the filter, with any handler and in a dry run', async () => {
  const seen: OutboxEvent[] = [];
  await using pipeline = definePipeline({
    name: 'a',
    source: memorySource(EVENTS),
    offsets: memoryOffsets(),
    log,
    filter: { types: ['keep'] },
    handle: () => undefined,
    handlers: { other: (event: OutboxEvent) => seen.push(event) },
  });
  for (const options of [{ handler: 'other' }, { dryRun: true }]) {
    const replay = await pipeline.replay({ from: 'earliest', ...options });
    expect(await replay.finished).toMatchObject({ events: 2, skipped: 2 });
  }
  expect(ids(seen)).toBe('1 3');
});
