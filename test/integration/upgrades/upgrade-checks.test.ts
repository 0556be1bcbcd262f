import { CALL_RECORD, restoreEvent } from '@strandline/core';
import { databaseKinds, TestLog, waitUntil } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { outboxServerOf } from '../../../packages/delivery/src/support/outbox-server.js';
import { fixture, PIPELINE, releases } from '../../upgrade/fixtures.js';
import { context } from '../shared/inbox-database.js';
import { expectWhole, restorer, verified } from './upgrade-stage.js';

const restored = restorer();

describe.each(releases('postgres-checks'))('checks of release %s', (release) => {
  describe.each(databaseKinds)('on %s', (kind) => {
    const { converting, reused, tableMark, checking, refuted, newServer } = fixture(
      release,
      `${kind}-checks`,
    );

    test('its half converted history is read whole, and a start converts the rest', async () => {
      const golden = await restored(kind, converting);
      expect(await golden.historyVersion()).toBe(3);
      await expectWhole(golden, converting);
      expect(await golden.entries()).toMatchObject(converting.entries);
      await using pipeline = golden.define();
      await pipeline.start();
      await waitUntil('it is converted', async () => (await golden.historyVersion()) >= 4);
      await pipeline.stop();
      expect(
        await golden.db.run('select 1 from strandline_history where ordinal between 0 and 4095'),
      ).toEqual([]);
      expect(await golden.entries()).toMatchObject(converting.entries);
      expect(await verified(golden)).toMatchObject(converting.verified);
    });

    test("its inbox's records tell a redelivery from a reused id, and its doubt stays", async () => {
      const golden = await restored(kind, reused);
      await expectWhole(golden, reused);
      expect(await verified(golden)).toMatchObject({ verdict: 'unknown', doubts: [{ code: 'reused-ids' }] });

      const effects: string[] = [];
      const inbox = golden.db.inbox((_, { transaction }) => effects.push(transaction.id));
      const outboxServer = outboxServerOf(reused.offsets[PIPELINE]?.identity ?? {});
      const ctx = Object.assign(context({ pipeline: PIPELINE }), { [CALL_RECORD]: { outboxServer } });
      const applied = reused.applied.map(restoreEvent);
      const [, second = expect.fail('no event')] = applied;
      // Only the checksums of server and transaction show that the first of these is new.
      await inbox({ ...second, transaction: { ...second.transaction, id: 'another' } }, ctx);
      // A repair reads a row without its transaction, so only the content shows that it was applied.
      for (const event of applied) await inbox({ ...event, position: 'snapshot:["repair"]' }, ctx);
      for (const event of applied) await inbox(event, ctx);
      expect(effects).toEqual(['another']);
    });

    if (tableMark !== undefined)
      test('a lost log is repaired beside its table mark', async () => {
        const golden = await restored(kind, tableMark);
        await expectWhole(golden, tableMark);
        await golden.insert({ 11: 'a', 12: 'a' });
        await golden.db.loseLog();
        {
          await using pipeline = golden.define({ onGap: 'repair' });
          await pipeline.start();
          await golden.insert({ 13: 'a' });
          await golden.untilHandled(13);
        }
        expect(golden.live).toEqual(['11', '12', '13']);
        expect(await verified(golden)).toMatchObject({ verdict: 'complete', rows: 5, delivered: 5 });
      });

    test('a damaged note of a gap is reported, and counts again once it is restored', async () => {
      const golden = await restored(kind, reused);
      const name = 'gap:reused ids';
      const note = (await golden.notes()).get(name) ?? '';
      await golden.withStore((store) => store.idLists?.().setNote(PIPELINE, name, note.slice(0, 20)));
      await expect(verified(golden)).rejects.toMatchObject({ code: 'HISTORY_CORRUPT' });
      await golden.withStore((store) => store.idLists?.().setNote(PIPELINE, name, note));
      expect(await verified(golden)).toMatchObject({ verdict: 'unknown', doubts: [{ code: 'reused-ids' }] });
    });

    test('its unfinished comparison continues, also beside a violated table mark', async () => {
      const golden = await restored(kind, checking);
      await expectWhole(golden, checking);
      // Otherwise the progress would expire as the fixture ages.
      const saved = JSON.parse((await golden.notes()).get('check') ?? '') as object;
      const note = JSON.stringify({ ...saved, at: Date.now() });
      await golden.withStore((store) => store.idLists?.().setNote(PIPELINE, 'check', note));
      const log = new TestLog();
      await using pipeline = golden.define({ log });
      expect(await pipeline.repair({ review: () => undefined })).toMatchObject({ verdict: 'complete' });
      expect(log.has('continuing an earlier comparison')).toBe(true);
      expect(golden.live).toEqual(['11']);
      expect((await golden.notes()).has('check')).toBe(false);
      expect(await verified(golden)).toMatchObject({ verdict: 'complete', rows: 5, delivered: 5 });
    });

    if (newServer !== undefined)
      test('a replay that may lack the rows of its repair on a new server is not complete', async () => {
        const golden = await restored(kind, newServer);
        await expectWhole(golden, newServer);
        await using pipeline = golden.define();
        const isCompleteAfter = async (id: string): Promise<boolean | undefined> =>
          (await pipeline.previewReplay({ from: { position: newServer.positions[id] ?? '' } })).complete;
        expect([await isCompleteAfter('3'), await isCompleteAfter('5')]).toEqual([false, true]);
      });

    if (refuted !== undefined)
      test('the rows that its refuted log omits are replayed in order', async () => {
        const golden = await restored(kind, refuted);
        await expectWhole(golden, refuted);
        await golden.insert({ 5: 'a' });
        await using pipeline = golden.define();
        await pipeline.start();
        await golden.untilHandled(5);
        expect(await (await pipeline.replay({ from: 'earliest' })).finished).toMatchObject({
          complete: true,
        });
        expect([golden.live, golden.replayed]).toEqual([['5'], ['1', '2', '3', '4', '5']]);
      });
  });
});
