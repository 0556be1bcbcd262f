import { databaseKinds, waitUntil } from '@strandline/test-kit';
import type { OutboxEvent } from 'strandline';
import { describe, expect, test } from 'vitest';
import { fixture, releases } from '../../upgrade/fixtures.js';
import { untilParked, type RecoveryPipeline } from '../../upgrade/recovery-pipeline.js';
import { expectWhole, restorer, verified } from './upgrade-stage.js';

const restored = restorer();

/** Runs the pipeline until it has handled a new event of the keys a and b, and so all their earlier ones. */
async function continueBothKeys(golden: RecoveryPipeline): Promise<void> {
  await golden.insert({ 20: 'a', 21: 'b' });
  await using pipeline = golden.define();
  await pipeline.start();
  await golden.untilHandled(20, 21);
}

/** Replays the whole history, which must be complete, and returns the ids of each key in the order of the calls. */
async function replayed(golden: RecoveryPipeline): Promise<Record<string, string[]>> {
  const ids: Record<string, string[]> = {};
  await using pipeline = golden.define();
  const handler = ({ id, key }: OutboxEvent): unknown => (ids[key] ??= []).push(id);
  const replay = await pipeline.replay({ from: 'earliest', handler });
  expect(await replay.finished).toMatchObject({ state: 'completed', complete: true });
  return ids;
}

describe.each(releases('postgres-progress'))('release %s', (release) => {
  describe.each(databaseKinds)('on %s', (kind) => {
    const { crashed, moved, openGaps, doubtful, accepted } = fixture(release, `${kind}-progress`);

    test('events that settled after its checkpoint are recorded and not delivered again', async () => {
      const golden = await restored(kind, crashed);
      await expectWhole(golden, crashed);
      await continueBothKeys(golden);
      expect(golden.live.toSorted()).toEqual(['20', '21']);
      expect(await verified(golden)).toMatchObject({ verdict: 'complete', rows: 5, delivered: 5 });
      expect(await replayed(golden)).toEqual({ a: ['1', '2', '3', '20'], b: ['21'] });
    });

    test('after a failover of the SQL store, those events are delivered again', async () => {
      const { storeServer: _, ...failedOver } = crashed;
      const golden = await restored(kind, failedOver);
      await continueBothKeys(golden);
      expect(golden.idsOf('a')).toEqual(['2', '3', '20']);
      expect(await verified(golden)).toMatchObject({ verdict: 'complete', rows: 5, delivered: 5 });
    });

    test('its checkpoint replaces a lost offset', async () => {
      const golden = await restored(kind, crashed);
      golden.storage.clear();
      await continueBothKeys(golden);
      expect(golden.idsOf('a')).toEqual(['2', '3', '20']);
      expect(await verified(golden)).toMatchObject({ verdict: 'complete', rows: 5, delivered: 5 });
    });

    test('dead letters and history of its earlier log stay in front of the new one', async () => {
      const golden = await restored(kind, moved);
      await expectWhole(golden, moved);
      await golden.insert({ 7: 'bad', 8: 'a' });
      {
        await using pipeline = golden.define();
        await pipeline.start();
        await golden.untilHandled(8);
        await untilParked(pipeline, 3);
        expect(golden.live).toEqual(['8']);
        await pipeline.retryAll();
        await golden.untilHandled(7);
        expect(golden.live).toEqual(['8', '2', '5', '7']);
      }
      expect(await verified(golden)).toMatchObject({ verdict: 'complete', rows: 8, delivered: 8 });
      expect(await replayed(golden)).toEqual({ a: ['1', '4', '6', '8'], b: ['3'], bad: ['2', '5', '7'] });
    });

    test('its open gaps are reported and repaired, and its repaired gap is not', async () => {
      const golden = await restored(kind, openGaps);
      await expectWhole(golden, openGaps);
      expect(await verified(golden)).toMatchObject({
        verdict: 'missing',
        doubts: [],
        missingRows: [{ id: '4' }, { id: '6' }],
      });
      {
        await using pipeline = golden.define();
        const to = { position: openGaps.beforeOpenGaps };
        const before = await pipeline.replay({ from: 'earliest', to, handler: () => undefined });
        expect(await before.finished).toMatchObject({ events: 3, complete: true });
        await expect(pipeline.replay({ from: 'earliest' })).rejects.toMatchObject({
          code: 'REPLAY_INCOMPLETE',
        });
        expect(await pipeline.repair({ review: () => undefined })).toMatchObject({ verdict: 'complete' });
        expect(golden.live).toEqual(['4', '6']);
      }
      {
        await using pipeline = golden.define({ onGap: 'repair' });
        await pipeline.start();
        const lastRepair = await waitUntil('the repair is shown', () => pipeline.status().lastRepair);
        expect(lastRepair).toMatchObject({ rows: 1 });
      }
      expect(await replayed(golden)).toEqual({ a: ['1', '2', '3', '5'], b: ['4', '6'] });
    });

    test('its doubt is reported until an operator accepts it', async () => {
      const golden = await restored(kind, doubtful);
      await continueBothKeys(golden);
      expect(golden.live.toSorted()).toEqual(['20', '21']);
      await using stopped = golden.define();
      expect(await stopped.verify()).toMatchObject({
        verdict: 'unknown',
        doubts: [{ code: 'deleted-rows' }],
        missing: 0,
      });
      await stopped.verify({ accept: true });
      expect(await stopped.verify()).toMatchObject({ verdict: 'complete', doubts: [] });
    });

    test('a doubt that was accepted stays accepted', async () => {
      const golden = await restored(kind, accepted);
      expect(await verified(golden)).toMatchObject({ ...accepted.verified, verdict: 'complete', doubts: [] });
    });
  });

  // The slot begins at the reserved position, which is past the checkpoint's own. Only Postgres has a final release.
  test('the position that its final release reserved replaces a lost offset', async () => {
    const golden = await restored('postgres', fixture(release, 'postgres-progress').moved);
    golden.storage.clear();
    await continueBothKeys(golden);
    expect(golden.live.toSorted()).toEqual(['20', '21']);
    expect(await verified(golden)).toMatchObject({ verdict: 'complete', gap: null, rows: 8 });
    await using stopped = golden.define();
    expect(await stopped.previewReplay({ from: 'earliest' })).toMatchObject({ complete: true });
  });
});
