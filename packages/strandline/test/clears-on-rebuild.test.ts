import {
  definePipeline,
  memoryOffsets,
  route,
  webhook,
  webhookBatch,
  type PipelineOptions,
} from 'strandline';
import { memorySource } from 'strandline/testing';
import { expect, test } from 'vitest';

const OPTIONS = { url: 'http://127.0.0.1/', secret: null };
const declared = () => webhook({ ...OPTIONS, clearsOnRebuild: true });
const own = (): void => undefined;

const ACCEPTED = 'completed';
const REFUSED = 'To send the events again without clearing';

test.each<[string, object, string | undefined, string]>([
  [
    'batches',
    { batch: { max: 5 }, handle: webhookBatch({ ...OPTIONS, clearsOnRebuild: true }) },
    undefined,
    ACCEPTED,
  ],
  [
    'a route whose targets all have it',
    { handle: route({ a: declared() }, { unknown: declared() }) },
    undefined,
    ACCEPTED,
  ],
  [
    'a route with a webhook without it',
    { handle: route({ a: declared(), b: webhook(OPTIONS) }, { unknown: 'fail' }) },
    undefined,
    REFUSED,
  ],
  [
    'a route with a function for unknown types',
    { handle: route({ a: declared() }, { unknown: own }) },
    undefined,
    REFUSED,
  ],
  ['a named handler that has it', { handle: own, handlers: { other: declared() } }, 'other', ACCEPTED],
  [
    'a named handler without it',
    { handle: declared(), handlers: { other: webhook(OPTIONS) } },
    'other',
    REFUSED,
  ],
])('clearsOnRebuild must cover every destination of a rebuild: %s', async (_, options, handler, message) => {
  await using pipeline = definePipeline({
    name: 'shop',
    source: memorySource(),
    offsets: memoryOffsets(),
    ...(options as Pick<PipelineOptions, 'handle'>),
  });
  const outcome = await pipeline.rebuild(handler === undefined ? {} : { handler }).then(
    async ({ finished }) => (await finished).state,
    (error: unknown) => String(error),
  );
  expect(outcome).toContain(message);
});
