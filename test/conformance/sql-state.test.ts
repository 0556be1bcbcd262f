import { databaseKinds, testDatabase, testMysqlDatabase } from '@strandline/test-kit';
import { deadLetters, definePipeline, memoryOffsets, postgres, type Pipeline } from 'strandline';
import { describe } from 'vitest';
import { describeControls } from './offset-store-controls.js';
import { eachOf } from './offset-store-fixtures.js';
import { describeInstances } from './offset-store-instances.js';

const source = postgres({
  url: 'postgres://unused/unused',
  outbox: { table: 'outbox', id: 'id', key: 'key' },
});

describe.each(databaseKinds)('the state tables on %s', (kind) => {
  const each = eachOf(async () => {
    const db = await (kind === 'postgres' ? testDatabase() : testMysqlDatabase(kind));
    const pipelines: Pipeline[] = [];
    const open = (): Pipeline => {
      const pipeline = definePipeline({
        name: 'shop',
        source,
        // Each has an offset store of its own, so what they share can only be in the tables.
        offsets: memoryOffsets(),
        deadLetters: deadLetters({ [kind === 'postgres' ? 'postgres' : 'mysql']: { url: db.url } }),
        handle: () => undefined,
      });
      pipelines.push(pipeline);
      return pipeline;
    };
    await open().deadLetters?.migrate({ apply: true });
    return {
      open: () => open().offsets,
      lose: () => Promise.reject(new Error('These suites lose nothing.')),
      damages: {},
      async [Symbol.asyncDispose]() {
        await Promise.all(pipelines.map((pipeline) => pipeline.stop()));
        await db[Symbol.asyncDispose]();
      },
    };
  });
  describeControls(each);
  describeInstances(each);
});
