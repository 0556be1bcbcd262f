import { restoreEvent } from '@strandline/core';
import { databaseKinds } from '@strandline/test-kit';
import { inbox } from 'strandline';
import { describe, expect, onTestFinished, test } from 'vitest';
import { fixture, PIPELINE, releases } from '../../upgrade/fixtures.js';
import { deliver } from '../../upgrade/generate/stage.js';
import { context } from '../shared/inbox-database.js';
import { expectWhole, restorer, verified } from './upgrade-stage.js';

const restored = restorer();

describe.each(releases('postgres-ids'))('ids of release %s', (release) => {
  describe.each(databaseKinds)('on %s', (kind) => {
    const { remembered, corrected, ormInbox } = fixture(release, `${kind}-ids`);

    test('a repair repeats none of its expired events, and leaves no doubt', async () => {
      const golden = await restored(kind, remembered);
      await expectWhole(golden, remembered);
      // Without key stamps, only a newer record shows that the ids have not started over.
      await deliver(golden, { 4: 'a' });
      await golden.insert({ 5: 'z' });
      await golden.db.loseLog();
      {
        await using pipeline = golden.define({ onGap: 'repair' });
        await pipeline.start();
        await golden.untilHandled(4, 5);
      }
      expect(golden.live.toSorted()).toEqual(['4', '5']);
      expect(await verified(golden)).toMatchObject({ verdict: 'complete', rows: 5, delivered: 5 });
    });

    if (remembered.stamped !== undefined)
      test('its key stamps are read whole, and a repair delivers rows of other keys with its expired ids', async () => {
        const golden = await restored(kind, remembered);
        expect(await golden.rememberedIds()).toEqual(remembered.stamped);
        // Row 2 keeps its key, and all have the same type and payload as before.
        await golden.db.run('truncate table outbox');
        await golden.insert({ 1: 'v', 2: 'b', 3: 'v' });
        await golden.db.loseLog();
        await using pipeline = golden.define();
        expect(await pipeline.repair({ review: () => undefined })).toMatchObject({ state: 'completed' });
        expect(golden.live).toEqual(['1', '3']);
      });

    // Without key stamps, such rows look like the expired events.
    if (remembered.stamped === undefined)
      test('rows of other keys with its expired ids are doubted, kept, and not delivered', async () => {
        const golden = await restored(kind, remembered);
        await golden.db.run('truncate table outbox');
        await golden.insert({ 1: 'b', 2: 'v', 3: 'a', 4: 'v' });
        await golden.db.loseLog();
        await using automatic = golden.define({ onGap: 'repair' });
        await expect(automatic.start()).rejects.toThrow('cannot be told from the earlier events');
        await using repairing = golden.define();
        const doubtful = { verdict: 'unknown', doubts: [{ code: 'reused-ids' }] };
        expect(await repairing.repair({ review: () => undefined })).toMatchObject(doubtful);
        expect(await verified(golden)).toMatchObject(doubtful);

        await using pipeline = golden.define();
        await pipeline.start();
        expect((await pipeline.prune({ keep: 0, patience: 30_000 })).figures.rowsDeleted).toBe(0);
        await golden.db.run('insert into outbox select id + 4, k, type, payload from outbox where id < 4');
        await golden.untilHandled(5, 6, 7);
        await pipeline.verify({ accept: true });
        expect(await pipeline.verify()).toMatchObject({ verdict: 'complete' });
        expect(golden.live.toSorted()).toEqual(['4', '5', '6', '7']);
      });

    if (remembered.stamped === undefined)
      test('the printed remedy delivers such rows once and in order', async () => {
        const golden = await restored(kind, remembered);
        await golden.db.run('truncate table outbox');
        await golden.insert({ 1: 'v', 2: 'v', 3: 'v', 4: 'v' });
        await golden.db.loseLog();
        await using pipeline = golden.define();
        await expect(pipeline.repair()).rejects.toThrow('before earlier ones of their keys');
        await golden.db.run('update outbox set id = id + 4');
        expect(await pipeline.repair({ accept: true })).toMatchObject({ verdict: 'complete' });
        expect(golden.live).toEqual(['5', '6', '7', '8']);
      });

    test('a rebuild has its reformatted row, and the row that replaced a discarded one', async () => {
      const golden = await restored(kind, corrected);
      await expectWhole(golden, corrected);
      await using pipeline = golden.rebuildable({ history: { payloads: true } });
      expect(await (await pipeline.rebuild({ key: 'a' })).finished).toMatchObject({ complete: true });
      expect(golden.events).toMatchObject([
        { id: '1', payloadText: '{"n": 1e0}' },
        { id: '2', type: 'corrected' },
      ]);
    });

    test("its ORM inbox's table is found, and a half applied event stays reported", async () => {
      const golden = await restored(kind, ormInbox);
      const { db } = golden;
      if (kind !== 'postgres')
        onTestFinished(async () => {
          await db.run(`drop schema ${db.ownSchema}`);
        });
      for (const statement of ormInbox.inboxDump) await db.run(statement);
      await expectWhole(golden, ormInbox);
      const effects: string[] = [];
      const handle = inbox(db.adapter(), (_, { id }) => effects.push(id));
      const deliverAll = async (): Promise<void> => {
        for (const event of ormInbox.events)
          await handle(restoreEvent(event), context({ pipeline: PIPELINE }));
      };
      if (kind !== 'postgres') {
        const error = await deliverAll().catch((thrown: unknown) => thrown);
        expect([error, effects]).toMatchObject([{ code: 'INBOX_ENDED' }, []]);
        await db.run(/DELETE FROM [^;]+/.exec(String(error))?.[0] ?? expect.fail('no remedy'));
      }
      await deliverAll();
      await deliverAll();
      expect(effects).toEqual(['2']);
    });
  });
});
