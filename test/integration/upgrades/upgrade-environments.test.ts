import { databaseKinds, TestLog } from '@strandline/test-kit';
import { definePipeline, memoryOffsets, mysql } from 'strandline';
import { describe, expect, onTestFinished, test } from 'vitest';
import { DATABASE, type GoldenDatabase } from '../../upgrade/database.js';
import { EnvironmentPipeline } from '../../upgrade/environment-pipeline.js';
import { fixture, PIPELINE, releases } from '../../upgrade/fixtures.js';
import { OUTBOX, OUTBOX_DDL } from '../../upgrade/recovery-pipeline.js';
import { restore, restoreTables } from '../../upgrade/restore.js';
import { deliver, expectWhole, roleDatabases, verified } from './upgrade-stage.js';

const database = roleDatabases();

async function slotsOf(db: GoldenDatabase): Promise<unknown[]> {
  if (db.kind !== 'postgres') return [];
  return (await db.run('select slot_name from pg_replication_slots')).map((row) => row['slot_name']);
}

describe.each(releases('postgres-environments'))('environments of release %s', (release) => {
  describe.each(databaseKinds)('on %s', (kind) => {
    const { prepared, planned, running } = fixture(release, `${kind}-environments`);
    const slots = Object.values(running.offsets).flatMap(({ identity }) => identity['slot'] ?? []);

    test('after its set-up, a first start delivers the rows since then, under the same names', async () => {
      const golden = new EnvironmentPipeline(await database(kind));
      await restoreTables(golden.db, prepared);
      await deliver(golden, 3);
      expect(golden.live).toEqual(['1', '2', '3']);
      expect([...golden.storage.keys()].map((name) => name.replace(/\.\w{8}$/, ''))).toEqual([
        await golden.newOffsetName(),
      ]);
      expect(await slotsOf(golden.db)).toEqual(slots);
      expect(await verified(golden)).toMatchObject({ verdict: 'complete', rows: 3, delivered: 3 });
    });

    test('its planned first start continues although the offset is lost', async () => {
      const golden = await restore(await database(kind), planned);
      const [{ watermark } = expect.fail('no offset')] = Object.values(planned.offsets);
      golden.storage.clear();
      const log = new TestLog();
      {
        await using pipeline = golden.define({ log });
        await pipeline.start();
        await golden.insert({ 3: 'a' });
        await golden.untilHandled(3);
      }
      // A new plan would have another id.
      expect(log.fieldsOf('first start of this pipeline')).toEqual({ position: watermark });
      expect(golden.live).toEqual(['1', '2', '3']);
      expect(await verified(golden)).toMatchObject({ verdict: 'complete', rows: 3, delivered: 3 });
    });

    // On this server a new offset would get another name, so only the checkpoint leads to the saved one.
    test('its pipeline keeps its offset, slot, bookmarks and dead letters', async () => {
      const golden = await restore(await database(kind), running);
      await expectWhole(golden, running);
      await deliver(golden, 5);
      {
        await using pipeline = golden.define();
        expect(await pipeline.bookmarks.list()).toMatchObject([{ name: 'before', reachable: true }]);
        await pipeline.start();
        await pipeline.retryAll();
        await golden.untilHandled(3);
      }
      expect(golden.live).toEqual(['5', '3']);
      expect([...golden.storage.keys()]).toEqual(Object.keys(running.offsets));
      expect(await slotsOf(golden.db)).toEqual(slots);
      expect(await verified(golden)).toMatchObject({ verdict: 'complete', rows: 5, delivered: 5 });
    });

    if (kind !== 'postgres')
      test('its record of the URL keeps out a process of another database', async () => {
        const golden = await restore(await database(kind), running);
        const { db } = golden;
        await db.run('create database staging');
        onTestFinished(async () => {
          await db.run('drop database staging');
        });
        await db.run(OUTBOX_DDL.replace('outbox', 'staging.outbox'));
        await using staging = definePipeline({
          name: PIPELINE,
          source: mysql({
            url: new URL('staging', db.url).href,
            outbox: { ...OUTBOX, table: `${DATABASE}.outbox` },
          }),
          offsets: memoryOffsets(),
          deadLetters: golden.store(),
          log: new TestLog(),
          handle: () => undefined,
        });
        await expect(staging.start()).rejects.toMatchObject({
          code: 'PIPELINE_IDENTITY',
          message: expect.stringMatching(
            `belongs to the database ${DATABASE}\\b.*leads to the database staging`,
          ) as string,
        });
      });
  });
});
