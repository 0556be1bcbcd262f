import type { Offset } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { MemorySqlStore } from '@strandline/test-kit/memory-sql-store';
import { expect, test } from 'vitest';
import { event, recordingLog, until } from '../../../delivery/test/helpers/fixtures.js';
import { ScriptedLog } from '../../../delivery/test/helpers/scripted-log.js';
import { definePipeline } from '../../src/api/define-pipeline.js';

test('a move is described from the checkpoint if the offset lacks only the last commit', async () => {
  const [source, storage, sql] = [new ScriptedLog([]), new Map<string, Offset>(), new MemorySqlStore()];
  let handled = 0;
  const define = () =>
    definePipeline({
      name: 'orders',
      source,
      offsets: memoryOffsets({ storage }),
      deadLetters: sql.store({ state: true }),
      // Only a stop commits.
      commitInterval: 60_000,
      log: recordingLog().log,
      handle: () => void (handled += 1),
    });
  const deliver = async (count: number) => {
    await using pipeline = define();
    await pipeline.start();
    source.append(event('a', source.head + 1));
    await until('the event is handled', () => handled === count);
    await pipeline.stop();
    return storage.get('orders') ?? expect.fail('There is no offset.');
  };
  const [earlier, { watermark }] = [await deliver(1), await deliver(2)];
  storage.set('orders', earlier);
  await using command = define();
  expect(await command.offset.set({ position: watermark })).toMatchObject({
    from: watermark,
    direction: 'none',
  });
});
