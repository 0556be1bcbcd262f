import type { Offset } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { describe, expect, it, vi } from 'vitest';
import { livePipeline } from '../helpers/live-pipeline.js';
import { event, recordingLog, position } from '../helpers/fixtures.js';
import { ScriptedStream, sourceOf } from '../helpers/scripted-stream.js';
import { ControlHarness } from '../helpers/control-harness.js';
import { useManualClock } from '../helpers/manual-clock.js';

useManualClock();

describe('a store that goes back to a snapshot', () => {
  it.each(['a poll', 'a command'])('revives no lifted pause or hold at %s', async (noticedBy) => {
    const harness = await new ControlHarness().start();
    const { control } = harness.pipeline;
    await control.pause();
    await control.hold('a');
    const snapshot = harness.store.controls.controls;
    await vi.advanceTimersByTimeAsync(10);
    await control.resume();
    await control.release('a');
    await control.hold('b');
    harness.store.controls.controls = snapshot;
    await (noticedBy === 'a poll' ? vi.advanceTimersByTimeAsync(1_000) : control.release('c'));
    expect(await control.controls()).toMatchObject({ paused: null, held: [{ key: 'b' }] });
    await harness.pipeline.stop();
  });

  it.each(['while idle', 'at the stop'])('gets the offset and the bookmarks back %s', async (when) => {
    const storage = new Map<string, Offset>();
    const store = memoryOffsets({ storage });
    const stream = new ScriptedStream(await store.claim('shop', { identity: {}, watermark: position(0) }));
    const snapshot = await store.load('shop');
    const pipeline = livePipeline({
      name: 'shop',
      source: sourceOf(stream),
      offsets: memoryOffsets({ storage }),
      log: recordingLog().log,
      handle: () => undefined,
    });
    await pipeline.start();
    stream.give([event('a', 1)]);
    for (const name of ['deleted', 'lost'])
      await store.bookmarks.create('shop', {
        name,
        position: 'p1',
        identity: {},
        committedAt: null,
        createdAt: '',
      });
    await vi.advanceTimersByTimeAsync(1_500);
    await store.bookmarks.delete('shop', 'deleted');
    await vi.advanceTimersByTimeAsync(1_000);

    storage.set('shop', snapshot ?? expect.fail('no offset'));
    await store.bookmarks.delete('shop', 'lost');
    await (when === 'while idle' ? vi.advanceTimersByTimeAsync(1_000) : pipeline.stop());
    expect(await store.load('shop')).toMatchObject({ watermark: position(1) });
    expect(await store.bookmarks.list('shop')).toMatchObject([{ name: 'lost' }]);
    await pipeline.stop();
  });
});
