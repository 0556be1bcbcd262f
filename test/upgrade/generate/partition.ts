import { startKafka } from '@strandline/servers';
import assert from 'node:assert/strict';
import { testKafka } from '../../kit/src/kafka-fixture.js';
import { waitUntil } from '../../kit/src/wait-until.js';
import { DELICATE } from '../configured-pipeline.js';
import type { PartitionFixture } from '../fixtures.js';
import { PartitionPipeline } from '../partition-pipeline.js';
import { filesStore } from '../raw-stores.js';
import { untilParked } from '../recovery-pipeline.js';
import { storedTables, type Stage } from './stage.js';

const RECORDS = [
  { key: DELICATE.key, value: DELICATE.payload },
  { key: 'a', value: '{"n": 1}' },
];

/** A pipeline on a topic with one partition has parked the first record, and handled the second. */
export async function partitionFixture(stage: Stage): Promise<PartitionFixture> {
  await using server = await startKafka({ exclusive: true });
  await using kafka = await testKafka(server.brokers);
  using files = filesStore(stage.library);
  const topic = await kafka.topic();
  await kafka.produce(
    topic,
    RECORDS.map((record) => ({ ...record, partition: 0 })),
  );
  return await stage.play(async ({ db }) => {
    const golden = new PartitionPipeline(db, files, kafka, topic);
    golden.failing = [`${topic}/0/0`];
    {
      await using pipeline = golden.define();
      await pipeline.start();
      await waitUntil('the second record is handled', () => golden.idsOf('a').length > 0);
      await untilParked(pipeline, 1);
    }
    {
      // The tests have a new consumer group. A start copies the group's offset to the offset store.
      await using pipeline = golden.define();
      await pipeline.start();
    }
    const [{ identity, watermark } = assert.fail('no offset')] = Object.values(await golden.offsets());
    assert.equal(watermark, '0:1');
    return { identity, records: RECORDS, dump: (await storedTables(golden)).dump, raw: await files.dump() };
  }, []);
}
