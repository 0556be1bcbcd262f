import { memoryOffsets } from '@strandline/stores/local';
import { expect, it, vi } from 'vitest';
import { MemorySqlStore } from '../../../../test/kit/src/memory-sql-store.js';
import { events, gate, recordingLog } from '../helpers/fixtures.js';
import { livePipeline } from '../helpers/live-pipeline.js';
import { useManualClock } from '../helpers/manual-clock.js';
import { ScriptedLog } from '../helpers/scripted-log.js';

useManualClock();

it('an owner stays visible in the SQL store while the offset store does not answer', async () => {
  const sql = new MemorySqlStore(() => Date.now()).store({ state: true });
  const offsets = memoryOffsets();
  const pipeline = livePipeline({
    name: 'shop',
    source: new ScriptedLog(events('a')),
    offsets,
    deadLetters: sql,
    log: recordingLog().log,
    handle: () => undefined,
  });
  await pipeline.start();
  await vi.advanceTimersByTimeAsync(2_000);
  const stall = gate();
  vi.spyOn(offsets.bookmarks, 'get').mockImplementation(() => stall.promise.then(() => null));
  await vi.advanceTimersByTimeAsync(20_000);
  expect(await sql.state?.().instances.list('shop')).toMatchObject([{ state: 'running' }]);

  stall.open();
  await pipeline.stop();
  expect(await sql.state?.().instances.list('shop')).toEqual([]);
});
