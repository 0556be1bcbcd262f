import {
  PermanentError,
  type Offset,
  type OffsetStore,
  type OutboxEvent,
  type Source,
} from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { MemoryDeadLetters } from '@strandline/test-kit';
import { MemorySqlStore } from '@strandline/test-kit/memory-sql-store';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { PipelineOptions } from '../../delivery/src/config/options.js';
import { overlay } from '../../delivery/src/support/overlay.js';
import { event, recordingLog, until } from '../../delivery/test/helpers/fixtures.js';
import { ScriptedLog } from '../../delivery/test/helpers/scripted-log.js';
import { definePipeline } from '../src/api/define-pipeline.js';
import { PartitionHarness } from './partitions/partition-harness.js';

const REFUSAL = { code: 'PIPELINE_CONFIG', message: expect.stringContaining('dead-letter table') as string };
const WARNING = 'last ran with a SQL store';

/** One pipeline, whose processes have a config with or without the store. The events in `bad` fail for good. */
function shop(hasCheckpoints = true) {
  const [source, storage] = [new ScriptedLog([]), new Map<string, Offset>()];
  const [sql, table] = [new MemorySqlStore(), new MemoryDeadLetters()];
  const [handled, bad, logs] = [[] as string[], new Set<string>(), recordingLog()];
  const without = (more: Partial<PipelineOptions> = {}) => {
    const pipeline = definePipeline({
      name: 'orders',
      source,
      offsets: memoryOffsets({ storage }),
      commitInterval: 1,
      log: logs.log,
      handle: ({ id }: OutboxEvent) => {
        if (bad.has(id)) throw new PermanentError('refused');
        handled.push(id);
      },
      ...more,
    });
    pipeline.finished.catch(() => undefined);
    onTestFinished(() => pipeline.stop());
    return pipeline;
  };
  const withStore = (more: Partial<PipelineOptions> = {}) =>
    without({
      deadLetters: hasCheckpoints ? sql.store({ state: false }) : table.store(),
      parking: { poll: 10 },
      ...more,
    });
  const write = (key = 'a') => {
    const next = event(key, source.head + 1);
    source.append(next);
    return next.id;
  };
  /** Leaves two events of the key `a` in the table. */
  const park = async () => {
    const owner = withStore();
    await owner.start();
    bad.add(write());
    write();
    await until(
      'both are saved as settled',
      () => owner.status().savedWatermark === source.events.at(-1)?.position,
    );
    await owner.stop();
  };
  const change = (identity: (saved: Offset['identity']) => Offset['identity']) => {
    for (const [name, saved] of storage) storage.set(name, { ...saved, identity: identity(saved.identity) });
  };
  return { source, storage, handled, bad, logs, without, withStore, write, park, change };
}

describe.each([true, false])('a config without the SQL store (checkpoints: %s)', (hasCheckpoints) => {
  test('is refused while a key is parked, and runs once the key has been retried', async () => {
    const { handled, bad, logs, storage, without, withStore, write, park } = shop(hasCheckpoints);
    await park();
    const [ids, before] = [[...bad, write()], structuredClone(storage)];
    await expect(without().start()).rejects.toMatchObject(REFUSAL);
    expect([handled, storage]).toEqual([[], before]);

    bad.clear();
    const owner = withStore();
    await owner.start();
    await owner.deadLetters?.retry({ key: 'a' });
    await until('the key is live', () => handled.length === 3 && owner.status().releasing.length === 0);
    await owner.stop();
    await without().start();
    const last = write();
    await until('it delivers', () => handled.length === 4);
    expect(handled).toEqual([ids[0], expect.any(String), ids[1], last]);
    expect(logs.matching(WARNING)).toEqual([]);
  });

  test('runs once the dead letters are discarded, although no event has settled since', async () => {
    const { without, withStore, park } = shop(hasCheckpoints);
    await park();
    const owner = withStore();
    await owner.start();
    await owner.deadLetters?.discard('a');
    await until(
      'the key is live',
      () => owner.status().parked === 0 && owner.status().releasing.length === 0,
    );
    await owner.stop();
    await expect(without().start()).resolves.toBeUndefined();
  });

  test('is still refused after the offset was moved, or claimed by an owner that saved nothing', async () => {
    const { storage, without, withStore, park } = shop(hasCheckpoints);
    await park();
    await withStore().offset.set('now');
    await expect(without().start()).rejects.toMatchObject(REFUSAL);
    const store = memoryOffsets({ storage });
    const offsets = overlay<OffsetStore>(store, { commit: () => Promise.resolve('stale') });
    const owner = withStore({ offsets, drainTimeout: 1 });
    await owner.start();
    await owner.stop();
    await expect(without().start()).rejects.toMatchObject(REFUSAL);
  });
});

test('events that have overflowed count like parked ones', async () => {
  const { without, withStore, write } = shop();
  const owner = withStore({ maxPerKey: 2, overflow: 'park' });
  await owner.start();
  await owner.control.hold('a');
  for (let n = 0; n < 6; n += 1) write();
  await until('they are in the table', () => owner.totals().lettersStored.overflow > 0);
  await owner.stop();
  await expect(without().start()).rejects.toMatchObject(REFUSAL);
});

test('a key that the former owner parks between the load and the claim is noticed', async () => {
  const { source, without, withStore, change } = shop();
  const owner = withStore();
  await owner.start();
  await owner.stop();
  const late = overlay<Source>(source, {
    async open(request) {
      const offset = (await request.load()) ?? expect.fail('no offset');
      const identity = { ...offset.identity, lettersWait: 'yes' };
      await process.offsets.commit('orders', { ...offset, identity, revision: offset.revision + 1 });
      return source.stream(await request.claim({ identity: {}, watermark: offset.watermark }));
    },
  });
  change((identity) => ({ ...identity, lettersWait: 'no' }));
  const process = without({ source: late });
  await expect(process.start()).rejects.toMatchObject(REFUSAL);
  await expect(without().start()).rejects.toMatchObject(REFUSAL);
});

test('an offset of an earlier release gets one warning, and one that never had a store gets none', async () => {
  const { logs, without, park, change } = shop();
  await park();
  change((identity) =>
    Object.fromEntries(Object.entries(identity).filter(([field]) => field !== 'lettersWait')),
  );
  const request = { signal: new AbortController().signal, log: logs.log };
  expect(await without().diagnoseStores?.(request)).toMatchObject([
    { check: 'pipeline-checkpoint', result: 'warn' },
  ]);
  for (let start = 0; start < 2; start += 1) {
    const process = without();
    await process.start();
    await process.stop();
    expect(logs.matching(WARNING)).toHaveLength(1);
  }
});

test.each([
  ['orders/shop.3f9a1c0e', 1],
  ['orders-2/shop.3f9a1c0e', 0],
])('a first start beside the offset %s, whose keys are parked, gives %i warnings', async (name, count) => {
  const { logs, storage, without, park } = shop();
  await park();
  const offsets = [...storage.values()];
  storage.clear();
  for (const offset of offsets) storage.set(name, offset);
  const process = without();
  const findings =
    (await process.diagnoseStores?.({ signal: new AbortController().signal, log: logs.log })) ?? [];
  expect(findings.filter(({ check }) => check === 'pipeline-checkpoint')).toHaveLength(count);
  await process.start();
  expect(logs.matching('has run with defaults')).toHaveLength(count);
});

test('a partition is refused too, and its offset has no field that an earlier release would refuse', async () => {
  const harness = new PartitionHarness(1);
  onTestFinished(() => harness.stop());
  const withStore = () =>
    harness.started([0], { deadLetters: harness.deadLetters.store(), parking: { poll: 10 } });
  harness.handle = () => {
    throw new PermanentError('refused');
  };
  const first = await withStore();
  const { identity } = (await harness.offsets.load('orders@0')) ?? {};
  harness.group.append(0, 'a');
  await until('it is saved as settled', () => first.pipeline.status().savedWatermark === '0:1');
  await first.pipeline.stop();
  expect((await harness.offsets.load('orders@0'))?.identity).toEqual(identity);

  const { pipeline } = harness.process([0]);
  await expect(Promise.all([pipeline.finished, pipeline.start()])).rejects.toMatchObject(REFUSAL);

  harness.handle = () => undefined;
  const second = await withStore();
  await second.pipeline.deadLetters?.retry({ key: 'a' });
  await until(
    'the key is live',
    () => harness.callLog.length === 2 && second.pipeline.status().releasing.length === 0,
  );
  await second.pipeline.stop();
  await harness.started([0]);
  harness.group.append(0, 'a');
  await until('it delivers', () => harness.callLog.length === 3);
});
