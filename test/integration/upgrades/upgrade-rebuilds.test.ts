import { databaseKinds, waitUntil } from '@strandline/test-kit';
import type { HandlerContext, OutboxEvent } from 'strandline';
import { describe, expect, test } from 'vitest';
import { fixture, releases } from '../../upgrade/fixtures.js';
import { KEY_REBUILD, untilParked } from '../../upgrade/recovery-pipeline.js';
import { expectWhole, restorer, verified } from './upgrade-stage.js';

const restored = restorer();

describe.each(releases('postgres-rebuilds'))('rebuilds of release %s', (release) => {
  describe.each(databaseKinds)('on %s', (kind) => {
    const { failed, killed, stopped, expired } = fixture(release, `${kind}-rebuilds`);

    test('its failed rebuild of several keys continues, and its parked events take effect once', async () => {
      const golden = await restored(kind, failed);
      await expectWhole(golden, failed);
      await using pipeline = golden.rebuildable();
      const causes: unknown = expect.stringContaining('the warehouse is closed');
      expect(await pipeline.deadLetters?.list({ error: 'warehouse' })).toMatchObject([
        { event: { id: '3' }, failure: { error: { message: 'refused', causes } } },
        { event: { id: '6' } },
      ]);

      // Only the bookmark's backlog names these keys: their events were committed before it.
      const since = { keysChangedSince: { bookmark: 'deploy' }, as: 'since', dryRun: true };
      const { topKeys } = await (await pipeline.rebuild(since)).finished;
      expect(topKeys.map(({ name }) => name).toSorted()).toEqual(['bad', 'worse']);

      await golden.insert({ 8: 'a', 9: 'other' });
      await pipeline.start();
      await golden.untilHandled(9);
      expect(golden.live).toEqual(['9']);
      expect(await (await pipeline.rebuild(KEY_REBUILD)).finished).toMatchObject({
        state: 'completed',
        complete: true,
        unsettledKeys: ['worse'],
      });
      expect(golden.cleared.filter((key) => key !== 'b')).toEqual(['a']);
      await golden.insert({ 10: 'a' });
      await golden.untilHandled(10);
      expect(golden.idsOf('a')).toEqual(['1', '2', '8', '10']);
      await pipeline.stop();

      const calls: unknown[] = [];
      await using retrying = golden.define({
        handle: ({ id }: OutboxEvent, { replayRun }: HandlerContext) => calls.push([id, replayRun?.id]),
      });
      await retrying.start();
      await retrying.retryAll();
      await untilParked(retrying, 0);
      // An inbox has the records of the rebuilt key under that run.
      expect(calls).toEqual([['6', failed.run]]);
    });

    test('its stopped rebuild of all keys resumes without clearing, ahead of the live events', async () => {
      const golden = await restored(kind, stopped);
      await expectWhole(golden, stopped);
      await golden.insert({ 6: 'a' });
      await using pipeline = golden.rebuildable();
      await pipeline.start();
      expect(await (await pipeline.rebuild({})).finished).toMatchObject({
        state: 'completed',
        complete: true,
      });
      await golden.untilHandled(6);
      expect([golden.cleared, golden.idsOf('a')]).toEqual([[], ['5', '6']]);
      expect((await pipeline.control.controls()).held).toEqual([]);
    });

    test('its killed rebuild of all keys starts over, with the expired rows', async () => {
      const golden = await restored(kind, killed);
      await expectWhole(golden, killed);
      await using pipeline = golden.rebuildable();
      expect(await (await pipeline.rebuild({})).finished).toMatchObject({
        state: 'completed',
        complete: true,
      });
      expect([golden.cleared, golden.replayed]).toEqual([[undefined], ['1', '2', '3', '4', '5']]);
      expect((await pipeline.control.controls()).held).toEqual([]);
      await golden.insert({ 6: 'a' });
      await pipeline.start();
      await waitUntil('6 is handled', () => golden.live.length > 0);
      await pipeline.stop();
      expect(golden.live).toEqual(['6']);
      expect(await verified(golden)).toMatchObject({ verdict: 'complete', rows: 6, delivered: 6 });
    });

    test('its expired keys show that a row of another key has taken an expired id', async () => {
      const golden = await restored(kind, stopped);
      await golden.insert({ 6: 'a' });
      await golden.db.loseLog();
      expect(await verified(golden)).toMatchObject({ missing: 1, doubts: [] });
      await golden.db.run("update outbox set k = 'v' where id = 2");
      // A key stamp shows which row it is. Without one, the list only shows that some row has a new key.
      const hasStamps = release !== 'eaeb910' && release !== '2775013';
      expect(await verified(golden)).toMatchObject({
        missing: hasStamps ? 2 : 1,
        doubts: [{ code: 'reused-ids' }],
      });
    });

    test('its expired keys and its checksums of JSON decide which keys can be rebuilt', async () => {
      const golden = await restored(kind, expired);
      expect(await golden.historyVersion()).toBe(4);
      await expectWhole(golden, expired);
      await using pipeline = golden.rebuildable();
      const incomplete = async (): Promise<string[] | undefined> => {
        const { incompleteKeys } = await (await pipeline.rebuild({ keys: ['a', 'b'] })).finished;
        return incompleteKeys?.map(({ key }) => key).toSorted();
      };
      expect(await incomplete()).toEqual(['a']);
      await golden.db.run(`update outbox set payload = '{"n": 0}' where id = 5`);
      expect(await incomplete()).toEqual(['a', 'b']);
      expect([golden.cleared, golden.replayed]).toEqual([['b'], ['4', '5']]);
    });
  });
});
