import { AsyncLocalStorage } from 'node:async_hooks';
import { parsePipelineOptions, pipelineOf } from '@strandline/pipeline/parsed';
import { memoryOffsets, type OutboxEvent } from 'strandline';
import { memorySource, testContext } from 'strandline/testing';
import { FaultError } from './check.js';
import { now } from './reading.js';

export interface InMemorySettings {
  readonly rows: number;
  readonly hasOwnContexts: boolean;
  /** Before Node 24, a storage that is in use slows down every promise. */
  readonly usesStorage: boolean;
}

const KEYS = 1_000;

/** Returns the microseconds for each event. Without a log to decode, the handler's call is a large part of them. */
export async function handleInMemory({
  rows,
  hasOwnContexts,
  usesStorage,
}: InMemorySettings): Promise<number> {
  const source = memorySource();
  for (let row = 0; row < rows; row += 1) source.append({ id: String(row), key: String(row % KEYS) });
  const next = Array.from({ length: KEYS }, (_, key) => key);
  let [left, wrong] = [rows, 0];
  let done = (): void => undefined;
  const config = parsePipelineOptions({
    ...{ name: 'context', source, offsets: memoryOffsets(), log: testContext().log },
    async handle({ id, key }: OutboxEvent) {
      await Promise.resolve();
      if (next[Number(key)] !== Number(id)) wrong += 1;
      next[Number(key)] = Number(id) + KEYS;
      if (--left === 0) done();
    },
  });
  if (!hasOwnContexts) config.origin.run = (call) => call();
  if (usesStorage) new AsyncLocalStorage().enterWith('tenant');
  await using pipeline = pipelineOf(config);
  const startedAt = now();
  await Promise.all([new Promise<void>((resolve) => (done = resolve)), pipeline.start()]);
  if (wrong > 0) throw new FaultError(`${String(wrong)} events were out of order.`);
  return ((now() - startedAt) * 1_000) / rows;
}
