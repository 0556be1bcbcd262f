import { testKafka, waitUntil } from '@strandline/test-kit';
import { describe, expect, onTestFinished, test } from 'vitest';
import { DELICATE } from '../../upgrade/configured-pipeline.js';
import { fixture, releases } from '../../upgrade/fixtures.js';
import { PartitionPipeline } from '../../upgrade/partition-pipeline.js';
import { withText } from '../../upgrade/stored-text.js';
import { ownDatabases } from '../shared/own-databases.js';
import { restoreOffsets } from './upgrade-stage.js';

const database = ownDatabases();

describe.each(releases('partition'))('a Kafka partition of release %s', (release) => {
  test('keeps its dead letter in front of the later events of its key', async () => {
    const stored = fixture(release, 'partition');
    const [db, kafka] = [await database('postgres'), await testKafka()];
    onTestFinished(() => kafka[Symbol.asyncDispose]());
    const topic = await kafka.topic();
    const later = { key: DELICATE.key, value: '{"n": 2}' };
    await kafka.produce(
      topic,
      [...stored.records, later].map((record) => ({ ...record, partition: 0 })),
    );
    const { id: cluster, topics } = await kafka.admin.metadata({ topics: [topic], forceUpdate: true });
    const { dump, raw } = Object.entries({ cluster, topic, topicId: topics.get(topic)?.id ?? '' }).reduce(
      (done, [field, value]) => withText(done, stored.identity[field] ?? expect.fail(`no ${field}`), value),
      stored,
    );
    for (const statement of dump) await db.run(statement);
    const golden = new PartitionPipeline(db, await restoreOffsets(db.library, raw), kafka, topic);
    await using pipeline = golden.define();
    await pipeline.start();
    await pipeline.retryAll();
    await waitUntil('the key is handled', () => golden.events.length === 2);
    expect(golden.events.map(({ payloadText }) => payloadText)).toEqual([DELICATE.payload, later.value]);
  });
});
