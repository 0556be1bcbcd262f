import { uniqueName } from '@strandline/test-kit';
import { SqsBroker } from '@strandline/test-kit/brokers';
import { relaySqs } from 'strandline';
import { runPipeline } from 'strandline/testing';
import { expect, test } from 'vitest';
import { diagnose, relaySuite } from './relay-suite.js';

const broker = relaySuite(() => SqsBroker.start());

test('a queue that is not FIFO fails doctor and the start', async () => {
  const { sqs } = broker();
  const { QueueUrl = '' } = await sqs.createQueue({ QueueName: uniqueName() });
  const handle = relaySqs({ client: sqs, queueUrl: QueueUrl });
  expect(await diagnose(handle)).toMatchObject({ 'broker-fifo': { result: 'fail' } });
  await expect(runPipeline({ handle }, [{}])).rejects.toMatchObject({ code: 'BROKER_CONFIG' });
});

test('a request that is rejected for the size of one entry fails only that one', async () => {
  const destination = await broker().destination();
  const handle = relaySqs({ ...destination.options(), maxBytes: '4MB' } as never);
  const events = ['1', 'x'.repeat(2_000_000), '3'].map((payloadText, key) => ({
    key: String(key),
    payloadText,
  }));
  const { failed } = await runPipeline({ handle, retry: { attempts: 1 } }, events);
  expect(failed).toMatchObject([{ event: { key: '1' }, error: { code: 'BROKER_TOO_LARGE' } }]);
  expect((await destination.receive()).map(({ body }) => String(body)).toSorted()).toEqual(['1', '3']);
});
