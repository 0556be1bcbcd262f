import type { Offset, OffsetStore, PipelineResource, Source } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { describe, expect, it } from 'vitest';
import { definePipeline } from '../../src/api/define-pipeline.js';
import { recordingLog, noSource } from '../../../delivery/test/helpers/fixtures.js';

/** A pipeline `shop` with an offset, on a source that keeps a slot for it. */
async function retired(adapt: (store: OffsetStore) => OffsetStore = (store) => store) {
  const storage = new Map<string, Offset>();
  const store = memoryOffsets({ storage });
  const server = { hasSlot: true, failing: false };
  const slot: PipelineResource = {
    name: 'slot',
    remove() {
      if (server.failing) return Promise.reject(new Error('connection lost'));
      server.hasSlot = false;
      return Promise.resolve('removed');
    },
  };
  const resources: Source['resources'] = () =>
    Promise.resolve({
      resources: server.hasSlot ? [slot] : [],
      isSameLog: (identity) => identity['log'] === 'ours',
    });
  const source = { ...noSource, resources };
  const save = (name: string, identity: Record<string, string>) =>
    store.claim(name, { identity, watermark: '1' });
  await save('shop', { log: 'ours' });
  const pipeline = definePipeline({
    name: 'shop',
    source,
    offsets: adapt(store),
    log: recordingLog().log,
    handle: () => undefined,
  });
  return { pipeline, store, server, save, names: () => [...storage.keys()].sort() };
}

describe('destroy', () => {
  it('keeps the offset after a failure, and finishes when repeated', async () => {
    const { pipeline, server, names } = await retired();
    server.failing = true;
    await expect(pipeline.destroy()).rejects.toMatchObject({ code: 'PIPELINE_DESTROY' });
    expect(names()).toEqual(['shop']);
    server.failing = false;
    await pipeline.destroy();
    expect([server.hasSlot, names(), await pipeline.destroy()]).toEqual([false, [], []]);
  });

  it('removes nothing when a process starts during the confirmation', async () => {
    const { pipeline, store, server } = await retired();
    const report = { id: 'i', host: 'h', pid: 1, state: 'standby', epoch: null, details: {} };
    const review = () =>
      store.instances.report('shop', { ...report, startedAt: '', reportedAt: '' }, 600_000);
    await expect(pipeline.destroy({ review })).rejects.toMatchObject({ code: 'PIPELINE_RUNNING' });
    expect(server.hasSlot).toBe(true);
  });

  it('removes its replays, but not those that may belong to another pipeline', async () => {
    const { pipeline, save, names } = await retired();
    await save('mail', { log: 'ours' });
    for (const name of ['shop-replay', 'mail-replay', 'rebuild'])
      await save(name, { log: 'ours', replay: '{}' });
    await save('elsewhere', { log: 'theirs', replay: '{}' });
    expect(await pipeline.destroy()).toContainEqual(
      expect.objectContaining({ name: 'replay rebuild in memory', outcome: 'kept' }),
    );
    expect(names()).toEqual(['elsewhere', 'mail', 'mail-replay', 'rebuild']);
  });

  it('empties an offset store that has no `remove`', async () => {
    const { pipeline, store, names } = await retired((own) => Object.assign(own, { remove: undefined }));
    await store.controls.change('shop', await store.controls.load('shop'), {
      paused: { by: 'ann', at: '', note: '' },
      held: [],
    });
    await pipeline.destroy();
    expect([names(), (await store.controls.load('shop')).paused]).toEqual([[], null]);
    expect(await pipeline.destroy()).toEqual([]);
  });
});
