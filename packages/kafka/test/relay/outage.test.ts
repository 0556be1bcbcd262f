import { TestLog, waitUntil } from '@strandline/test-kit';
import { definePipeline, memoryOffsets, relayKafka, type PipelineOptions } from 'strandline';
import { memorySource } from 'strandline/testing';
import { expect, test } from 'vitest';
import { ScriptedBroker } from './scripted-broker.js';

test.each([{}, { batch: { max: 5 } }, { batch: { across: 'keys' } }])(
  'a partition without a leader outlasts ten timeouts, and the status names it: %j',
  async (mode) => {
    await using broker = await ScriptedBroker.start();
    broker.isLed = false;
    await using pipeline = definePipeline({
      name: 'orders',
      source: memorySource(['1', '2'].map((payloadText) => ({ key: 'a', payloadText }))),
      offsets: memoryOffsets(),
      log: new TestLog(),
      handle: relayKafka({ brokers: broker.address, topic: broker.topic }),
      handlerTimeout: 50,
      retry: { initialDelay: 5, maxDelay: 20 },
      ...mode,
    } as unknown as PipelineOptions);
    await pipeline.start();
    await waitUntil('the key has failed more than ten times for want of a leader', () =>
      pipeline
        .details()
        .failing.some(({ attempt, error }) => attempt > 11 && JSON.stringify(error).includes('no leader')),
    );
    expect(pipeline.totals().exhausted).toBe(0);
    broker.isLed = true;
    await waitUntil('both events are settled', () => pipeline.totals().succeeded === 2);
    expect([...new Set(broker.log.names)]).toEqual(['1', '2']);
  },
);
