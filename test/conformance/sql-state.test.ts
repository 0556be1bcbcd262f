import { databaseKinds, testDatabase, testMysqlDatabase } from '@strandline/test-kit';
import { deadLetters, definePipeline, memoryOffsets, type Pipeline } from 'strandline';
import { memorySource } from 'strandline/testing';
import { controlCases } from './control-cases.js';
import { describeSuite } from './describe-suite.js';
import { instanceCases } from './instance-cases.js';
import { casesOf } from './state-suite.js';

for (const kind of databaseKinds) {
  const setUp = async () => {
    const db = await (kind === 'postgres' ? testDatabase() : testMysqlDatabase(kind));
    const pipelines: Pipeline[] = [];
    const open = (): Pipeline => {
      const pipeline = definePipeline({
        name: 'shop',
        source: memorySource(),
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
      async [Symbol.asyncDispose]() {
        await Promise.all(pipelines.map((pipeline) => pipeline.stop()));
        await db[Symbol.asyncDispose]();
      },
    };
  };
  describeSuite(`the state tables on ${kind}`, casesOf(setUp, [controlCases, instanceCases]));
}

const inMemory = () => {
  const storage = new Map<string, never>();
  return Promise.resolve({
    open: () => memoryOffsets({ storage }),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  });
};
describeSuite('the state in memoryOffsets', casesOf(inMemory, [controlCases, instanceCases]));
