import { writeFileSync } from 'node:fs';
import type { StrandlineError } from '@strandline/core';
import { testRedis, waitUntil } from '@strandline/test-kit';
import { kafka, redisOffsets } from 'strandline';
import { expect, test } from 'vitest';
import { KafkaShop, NAME } from '../shared/kafka-shop.js';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';

test(
  'the printed command continues after deleted records, a recreated topic and a switch of topics',
  { timeout: 240_000 },
  async () => {
    await using redis = await testRedis();
    await using folder = new CommandFolder();
    await using shop = await KafkaShop.open(2);
    await using other = await KafkaShop.open(1);
    const offsets = { url: redis.url, keyPrefix: redis.prefix };
    const { admin } = shop.kafka;
    let source = shop.source;
    const handled: string[] = [];
    shop.act = ({ key }) => void handled.push(key);
    const start = () => shop.start({ source: kafka(source), offsets: redisOffsets(offsets) });
    const delivers = async (...keys: string[]): Promise<void> => {
      const pipeline = await start();
      await expect.poll(() => handled.toSorted(), { timeout: 60_000 }).toEqual(keys);
      await pipeline.stop();
      handled.length = 0;
    };
    /** Runs the last command of the error with which the pipeline stops. */
    const follow = async (): Promise<StrandlineError> => {
      const error = (await start()
        .then(({ finished }) => finished)
        .catch((thrown: unknown) => thrown)) as StrandlineError;
      writeFileSync(
        folder.file(CONFIG),
        `import { deadLetters, definePipeline, kafka, redisOffsets } from 'strandline';
      export default ['${NAME}', 'second'].map((name) => definePipeline({
        name, source: kafka(${JSON.stringify(source)}), offsets: redisOffsets(${JSON.stringify(offsets)}),
        deadLetters: deadLetters(${JSON.stringify(shop.store)}), handle() {} }));`,
      );
      const answer = await folder.ask([...(error.commands?.at(-1)?.args ?? []), '--yes']);
      expect(answer.code, error.message + answer.stderr).toBe(0);
      return error;
    };

    await shop.produce([0, 'a'], [1, 'b']);
    await delivers('a', 'b');
    await shop.produce([0, 'lost'], [0, 'lost'], [0, 'c']);
    await admin.deleteRecords({ topics: [{ name: shop.topic, partitions: [{ partition: 0, offset: 3n }] }] });
    expect(await follow()).toMatchObject({ code: 'KAFKA_HISTORY_GONE', commands: [{ givesUp: 2 }] });
    await delivers('c');

    await admin.deleteTopics({ topics: [shop.topic] });
    await waitUntil('it can be made', () =>
      admin.createTopics({ topics: [shop.topic], partitions: 2 }).then(
        () => true,
        () => false,
      ),
    );
    await shop.produce([0, 'd']);
    expect(await follow()).toMatchObject({
      code: 'KAFKA_OFFSET_FOREIGN',
      commands: [{ givesUp: 'unknown' }],
    });
    await delivers('d');

    source = { ...source, topic: other.topic };
    await other.produce([0, 'e']);
    expect(await follow()).toMatchObject({ commands: [{ givesUp: 'unknown' }] });
    await delivers('e');
  },
);
