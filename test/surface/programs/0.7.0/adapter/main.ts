import { setTimeout as delay } from 'node:timers/promises';
import { definePipeline, memoryOffsets, PermanentError } from 'strandline';
import { createEvent, recordOf, type Handler, type HandlerParts } from 'strandline/adapter';
import { memorySource, runPipeline } from 'strandline/testing';

const calls: string[] = [];
const send: Handler = (event) => void calls.push(createEvent(recordOf(event)).key);
const parts: HandlerParts = {
  open: async () => void calls.push('open'),
  close: async () => void calls.push('close'),
};
await runPipeline({ handle: Object.assign(send, parts) }, [{ key: 'a' }]);
console.log(calls.join());

const withDefaults = (options: Parameters<typeof definePipeline>[0]) =>
  definePipeline({ handlerTimeout: '30s', ...options });
const source = memorySource();
source.append({ key: 'b' });
const pipeline = withDefaults({
  name: 'orders',
  source,
  offsets: memoryOffsets(),
  batch: { max: 10 },
  handle: (events) => console.log(events.map(({ key }) => key).join()),
});
await pipeline.start();
while (pipeline.totals().succeeded === 0) await delay(10);
await pipeline.stop();

const { failed } = await runPipeline({ threads: 1, handle: new URL('../thread.ts', import.meta.url) }, [
  { key: 'c' },
]);
for (const { error } of failed)
  console.log(String(error instanceof PermanentError), (error as Error).message);
