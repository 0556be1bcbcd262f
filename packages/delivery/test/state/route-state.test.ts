import { NO_CONTROLS, StrandlineError, type LogState, type OffsetStore } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { expect, it, vi } from 'vitest';
import { MemorySqlStore } from '../../../../test/kit/src/memory-sql-store.js';
import type { PipelineOptions } from '../../src/config/options.js';
import { overlay } from '../../src/support/overlay.js';
import { events, recordingLog } from '../helpers/fixtures.js';
import { livePipeline } from '../helpers/live-pipeline.js';
import { useManualClock } from '../helpers/manual-clock.js';
import { ScriptedLog } from '../helpers/scripted-log.js';

useManualClock();

const PAUSED = { paused: { by: 'ann', at: '2020-01-02T03:04:05.678Z', note: '' }, held: [] };

function define(options: Pick<PipelineOptions, 'offsets'> & Partial<PipelineOptions>) {
  const source = new ScriptedLog(events('a'));
  return livePipeline({ name: 'shop', source, log: recordingLog().log, handle: () => undefined, ...options });
}

/** Like Redis and files. */
function onlyOffsets(): OffsetStore {
  return overlay<OffsetStore>(memoryOffsets(), { controls: undefined, instances: undefined });
}

it('a dead-letter store without state() is refused, unless the offset store can keep the pause', () => {
  const deadLetters = new MemorySqlStore().store({ state: false });
  expect(() => define({ offsets: onlyOffsets(), deadLetters })).toThrow('has no method state()');
  const durable = overlay<OffsetStore>(memoryOffsets(), { isVolatile: false });
  expect(() => define({ offsets: durable, deadLetters })).not.toThrow();
  expect(() => define({ offsets: durable, deadLetters, logKeys: 'none' })).toThrow('has no method state()');
});

it('a pipeline without a SQL store keeps its pause in memory', async () => {
  await using pipeline = define({ offsets: onlyOffsets() });
  await pipeline.start();
  await pipeline.control.pause();
  expect(await pipeline.control.controls()).toMatchObject({ revision: 1 });
  expect(await pipeline.offsets.instances.list('shop')).toMatchObject([{ state: 'running' }]);
});

it('the pause in a custom offset store moves before any handler is called', async () => {
  const [offsets, sql, handle] = [
    memoryOffsets(),
    new MemorySqlStore(() => Date.now()),
    vi.fn<() => undefined>(),
  ];
  await offsets.controls.change('shop', NO_CONTROLS, PAUSED);
  await using pipeline = define({ offsets, deadLetters: sql.store({ state: true }), handle });
  await pipeline.start();
  await vi.advanceTimersByTimeAsync(3_000);
  expect(handle).not.toHaveBeenCalled();
  expect(await sql.state().loadControls('shop', null)).toMatchObject(PAUSED);
  expect(await offsets.controls.load('shop')).toMatchObject({ paused: null });
});

it('the former pause stays in the offset store until the last process of 0.7.0 has ended', async () => {
  const [offsets, sql] = [memoryOffsets(), new MemorySqlStore(() => Date.now())];
  await offsets.controls.change('shop', NO_CONTROLS, PAUSED);
  const older = { id: 'older', host: '', pid: 1, state: 'standby', epoch: null, details: {} };
  await sql.state().instances.report('shop', { ...older, startedAt: '', reportedAt: '' }, 5_000);
  await using pipeline = define({ offsets, deadLetters: sql.store({ state: true }) });
  await pipeline.start();
  await vi.advanceTimersByTimeAsync(4_000);
  expect(await offsets.controls.load('shop')).toMatchObject(PAUSED);
  await vi.advanceTimersByTimeAsync(2_000);
  expect(await offsets.controls.load('shop')).toMatchObject({ paused: null });
  expect(await pipeline.control.controls()).toMatchObject(PAUSED);
});

it('a command is refused while the owner does not use the SQL store', async () => {
  const [offsets, source] = [memoryOffsets(), new ScriptedLog(events('a'))];
  await offsets.controls.change('shop', NO_CONTROLS, PAUSED);
  const inspect = vi.spyOn(source, 'inspect').mockResolvedValue({ isOwned: true } as LogState);
  const { control } = define({ offsets, source, deadLetters: new MemorySqlStore().store({ state: true }) });
  await expect(control.resume()).rejects.toMatchObject({ code: 'PIPELINE_RUNNING' });
  await expect(control.hold('a')).rejects.toMatchObject({ code: 'PIPELINE_RUNNING' });
  inspect.mockResolvedValue({ isOwned: false } as LogState);
  expect(await control.resume()).toMatchObject({ changed: true });
  expect(await control.controls()).toMatchObject({ paused: null });
});

it('an idle process notices an outage of the offset store, and commands work during it', async () => {
  const [offsets, sql] = [memoryOffsets(), new MemorySqlStore(() => Date.now())];
  await using pipeline = define({ offsets, deadLetters: sql.store({ state: true }) });
  await pipeline.start();
  await vi.advanceTimersByTimeAsync(2_000);
  const down = new StrandlineError('OFFSETS_UNAVAILABLE', 'It is down.', 'Wait.', { transient: true });
  vi.spyOn(offsets.bookmarks, 'get').mockRejectedValue(down);
  vi.spyOn(offsets.controls, 'load').mockRejectedValue(down);
  await define({ offsets, deadLetters: sql.store({ state: true }) }).control.pause();
  await vi.advanceTimersByTimeAsync(2_000);
  expect(pipeline.status()).toMatchObject({ offsetsReached: false, paused: 'operator' });
  vi.restoreAllMocks();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(pipeline.status().offsetsReached).toBe(true);
});
