import { databaseKinds, waitUntil } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { fixture, releases } from '../../upgrade/fixtures.js';
import { keyReplay, START_FROM } from '../../upgrade/recovery-pipeline.js';
import { expectWhole, restorer, verified } from './upgrade-stage.js';

const restored = restorer();

describe.each(releases('postgres-plans'))('release %s', (release) => {
  describe.each(databaseKinds)('on %s', (kind) => {
    const { marked, replayingKeys, catchingUp } = fixture(release, `${kind}-plans`);

    test('its discard marks, checksums and undeliverable dead letters keep their meaning', async () => {
      const golden = await restored(kind, marked);
      await expectWhole(golden, marked);
      await using pipeline = golden.define({ onUndeliverable: 'park' });
      expect((await pipeline.history?.ofKey('bad'))?.events).toMatchObject([{ id: '2', state: 'discarded' }]);
      golden.failing = ['2'];
      const replay = await pipeline.replay({ from: 'earliest' });
      expect(await replay.finished).toMatchObject({ state: 'completed', complete: true, passedOver: 2 });
      expect(golden.replayed).toEqual(['1', '4']);

      for (const change of ["type = 'other'", `type = 'changed', payload = '{"n": 5}'`]) {
        await golden.db.run(`update outbox set ${change} where id = 4`);
        const { omissions } = await pipeline.previewReplay({ from: 'earliest' });
        expect(omissions, change).toEqual([expect.stringMatching(/^Event 4 .* has changed/)]);
      }

      await pipeline.start();
      expect(await pipeline.deadLetters?.retry()).toEqual(['unordered:unknown']);
      await waitUntil('3 is parked again', async () => (await pipeline.deadLetters?.parkedKeys()) === 1);
      expect(golden.live).toEqual([]);
      await golden.db.run("update outbox set k = 'c' where id = 3");
      await pipeline.deadLetters?.retry();
      await golden.untilHandled(3);
      expect(golden.events.at(-1)).toMatchObject({ id: '3', key: 'c', payloadText: '{"n": 3}' });
    });

    test('its unfinished replay of several keys continues before their live events', async () => {
      const golden = await restored(kind, replayingKeys);
      await expectWhole(golden, replayingKeys);
      await golden.insert({ 8: 'b', 9: 'a' });
      await using pipeline = golden.define();
      await pipeline.start();
      await golden.untilHandled(9);
      expect(golden.live).toEqual(['9']);

      const { fillers = {}, replayed } = replayingKeys;
      expect(await (await pipeline.replay(keyReplay(fillers))).finished).toMatchObject({
        state: 'completed',
        incompleteKeys: [{ key: 'mistyped' }],
      });
      await golden.untilHandled(8);
      // The failed key starts over, and its range includes the event that waits for the hold.
      expect(golden.idsOf('b')).toEqual(['3', '4', '8', '8']);
      const untouched = ['5', '6', '7', ...Object.keys(fillers)].filter((id) => !replayed.includes(id));
      expect(golden.replayed.toSorted()).toEqual(['3', '4', ...untouched, '8'].toSorted());
      expect((await pipeline.control.controls()).held).toEqual([]);
    });

    test("its unfinished start from another pipeline's history continues in commit order", async () => {
      const golden = await restored(kind, catchingUp);
      await expectWhole(golden, catchingUp);
      await golden.insert({ 6: 'held' });
      {
        await using pipeline = golden.define({ startFrom: START_FROM });
        await pipeline.start();
        expect(pipeline.status().startFrom).toMatchObject({ events: 5, caughtUp: false });
        await pipeline.control.release('held');
        await waitUntil('it has caught up', () => pipeline.status().startFrom?.caughtUp);
        expect(pipeline.status().startFrom).toMatchObject({ remaining: 0, complete: true });
      }
      expect(golden.live).toEqual(['5', '2', '4', '6']);
      for (const { id, transaction } of golden.events.slice(0, 3))
        expect(transaction).toEqual(catchingUp.transactions[id]);
      expect(await verified(golden)).toMatchObject({ verdict: 'complete', rows: 6, delivered: 6 });
    });
  });
});
