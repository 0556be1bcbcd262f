import { testDatabase, testKafka } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { BadEventApp } from '../shared/bad-event-app.js';
import { ONLY_ITS_DATABASE } from '../shared/strandline-command.js';

test('Kafka: the printed commands pass one undeliverable record and keep the rest of its partition', async () => {
  await using kafka = await testKafka();
  await using db = await testDatabase();
  const topic = await kafka.topic(2);
  const records = [
    { key: 'held', value: '1' },
    { key: 'a', value: '2' },
    { value: '3' },
    { key: 'a', value: Buffer.from([0xff]) },
    { key: 'a', value: '5' },
  ];
  await kafka.produce(
    topic,
    records.map((record) => ({ ...record, partition: 1 })),
  );
  const id = (offset: number): string => `${topic}/1/${String(offset)}`;
  await using app = new BadEventApp({
    source: `kafka(${JSON.stringify({ brokers: kafka.brokers, topic, group: kafka.group(), start: 'earliest' })})`,
    deadLetters: JSON.stringify({ postgres: { url: db.url } }),
  });
  await app.use((pipeline) => pipeline.control.hold('held'));

  const keyless = await app.runUntilError();
  expect(keyless).toMatchObject({ code: 'KAFKA_NULL_KEY', position: '1:2' });
  expect(await app.follow(keyless, 'skip')).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(ONLY_ITS_DATABASE) as string,
  });
  const binary = await app.runUntilError();
  expect(binary.message).toContain(id(3));
  expect(await app.follow(binary, 'dead-letter')).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(ONLY_ITS_DATABASE) as string,
  });

  await app.use((pipeline) => pipeline.control.release('held'));
  await app.runUntil([id(0), id(4)]);
  expect(app.handled.toSorted()).toEqual([id(0), id(1), id(4)]);
  expect(await app.letters()).toMatchObject([{ state: 'skipped', event: { key: 'a', payloadText: '0xff' } }]);
});
