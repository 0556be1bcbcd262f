import { definePipeline, memoryOffsets, type Pipeline } from 'strandline';
import { memorySource, testContext } from 'strandline/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { webhook, webhookBatch } from '../../src/webhook/index.js';
import { TestReceiver } from './test-receiver.js';

const OTHERS = ['a', 'b', 'c'];

it.each([
  ['a fixed URL', false, false],
  ['a url function', true, false],
  ['a fixed URL and batches across keys', false, true],
  ['a url function and batches across keys', true, true],
])('with %s, a key that keeps getting 429 comes to wait alone', async (_, isFunction, isBatched) => {
  await using receiver = await TestReceiver.listen();
  const source = memorySource();
  const append = (keys: readonly string[]): void => {
    for (const key of keys) source.append({ key });
  };
  let lone = 0;
  receiver.react = ({ body }, response) => {
    if (!body.includes('"over"')) return void response.end();
    // The first refusals take 100 ms each. The last would stop the other keys for good, if it paused them.
    if (!OTHERS.some((key) => body.includes(`"key":"${key}"`))) lone += 1;
    response.writeHead(429, { 'retry-after': lone < 4 ? '0' : '3600' }).end();
    if (lone < 3) append(OTHERS);
  };
  const options = { url: isFunction ? () => receiver.url() : receiver.url(), secret: null };
  const common = { name: 'limits', source, offsets: memoryOffsets(), log: testContext().log, concurrency: 1 };
  const pipeline: Pipeline = isBatched
    ? definePipeline({ ...common, batch: { across: 'keys' }, handle: webhookBatch(options) })
    : definePipeline({ ...common, handle: webhook(options) });
  onTestFinished(() => pipeline.stop());
  append(['over', ...OTHERS]);
  await pipeline.start();
  const until = (condition: () => boolean): Promise<unknown> =>
    vi.waitUntil(condition, { timeout: 20_000, interval: 5 });
  await until(() => lone === 4 && pipeline.status().running === 0 && pipeline.status().unsettled === 1);
  const { settled } = pipeline.status();
  append(OTHERS);
  await until(() => pipeline.status().settled === settled + OTHERS.length);
  expect([lone, pipeline.totals().exhausted]).toEqual([4, 0]);
});
