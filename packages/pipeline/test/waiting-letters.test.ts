import { PermanentError, type Offset } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { MemorySqlStore } from '@strandline/test-kit/memory-sql-store';
import { expect, onTestFinished, test } from 'vitest';
import type { PipelineOptions } from '../../delivery/src/config/options.js';
import { event, recordingLog, until } from '../../delivery/test/helpers/fixtures.js';
import { ScriptedLog } from '../../delivery/test/helpers/scripted-log.js';
import { definePipeline } from '../src/api/define-pipeline.js';
import { PartitionHarness } from './partitions/partition-harness.js';

// A process of 0.7.0 without a SQL store reads these records, and refuses to start.

function refuse(): never {
  throw new PermanentError('refused');
}

function shop() {
  const [source, storage, sql] = [new ScriptedLog([]), new Map<string, Offset>(), new MemorySqlStore()];
  const define = (more: Partial<PipelineOptions> = {}) => {
    const pipeline = definePipeline({
      name: 'orders',
      source,
      offsets: memoryOffsets({ storage }),
      deadLetters: sql.store({ state: true }),
      parking: { poll: 10 },
      commitInterval: 1,
      log: recordingLog().log,
      handle: refuse,
      ...more,
    });
    onTestFinished(() => pipeline.stop());
    return pipeline;
  };
  const write = () => {
    source.append(event('a', source.head + 1));
  };
  const record = () => storage.get('orders')?.identity['lettersWait'];
  return { define, write, record, storage };
}

test('an owner with a SQL store marks the offset from its claim on, and a move keeps the mark', async () => {
  const { define, write, record } = shop();
  const first = define();
  await first.start();
  expect(record()).toBe('yes');
  write();
  await until('the parked event is saved', () => first.totals().lettersStored.failed > 0);
  await first.stop();
  expect(record()).toBe('yes');
  await define().offset.set('now');
  expect(record()).toBe('yes');
});

test('an offset that is imported into an emptied store keeps the mark', async () => {
  const { define, record, storage } = shop();
  const first = define();
  await first.start();
  await first.stop();
  const exported = await define().offset.export();
  storage.clear();
  await define().offset.import(exported);
  expect(record()).toBe('yes');
});

test('a partition says so with a bookmark, and its offset gets no further field', async () => {
  const harness = new PartitionHarness(1);
  onTestFinished(() => harness.stop());
  harness.handle = refuse;
  const { pipeline } = await harness.started([0], {
    deadLetters: harness.deadLetters.store(),
    parking: { poll: 10 },
  });
  const { identity } = (await harness.offsets.load('orders@0')) ?? {};
  const bookmark = () => harness.offsets.bookmarks.get('orders@0', 'dead-letters');
  harness.group.append(0, 'a');
  await until('it is saved as settled', () => pipeline.status().savedWatermark === '0:1');
  expect((await harness.offsets.load('orders@0'))?.identity).toEqual(identity);
  expect(await bookmark()).not.toBeNull();
});
