import { databaseKinds, TestLog, waitUntil } from '@strandline/test-kit';
import { memoryOffsets, setup } from 'strandline';
import { describe, expect, test } from 'vitest';
import type { ConfiguredPipeline } from '../../upgrade/configured-pipeline.js';
import { EnvironmentPipeline } from '../../upgrade/environment-pipeline.js';
import { fixture, PIPELINE, releases, type ConfiguredFixture } from '../../upgrade/fixtures.js';
import { OUTBOX } from '../../upgrade/recovery-pipeline.js';
import { withText } from '../../upgrade/stored-text.js';
import { deliver, restoreConfigured, roleDatabases, verified } from './upgrade-stage.js';

const database = roleDatabases();
const PAYLOADS = { history: { payloads: true } };

/** The names of the pipeline's id lists, with or without a note. */
async function listsOf({ db }: ConfiguredPipeline): Promise<string> {
  const rows = await db.run(`select distinct list_name from ${db.ownSchema}.strandline_id_lists`);
  return rows.map((row) => String(row['list_name'])).join();
}

describe.each(releases('postgres-records'))('records of release %s', (release) => {
  describe.each(databaseKinds)('on %s', (kind) => {
    const { empty, line, planned, erased, horizon, delayed } = fixture(release, `${kind}-records`);
    const restored = async (stored: ConfiguredFixture): Promise<ConfiguredPipeline> =>
      restoreConfigured(await database(kind), stored);

    test('a first start delivers the rows that its starting line does not list', async () => {
      const golden = await restored(line);
      await deliver(golden, 5);
      expect(golden.live).toEqual(['2', '4', '5']);
      expect(await verified(golden)).toMatchObject({ verdict: 'complete', delivered: 3, preexisting: 2 });
    });

    test('a first start stops if a row has taken an id of its starting line', async () => {
      const golden = await restored(line);
      await golden.db.run(`update outbox set k = 'b', payload = '{}' where id = 3`);
      await using pipeline = golden.define();
      await expect(pipeline.start()).rejects.toThrow('cannot tell which rows are new');
    });

    test("its starting line holds back another pipeline's pruning", async () => {
      const golden = await restored(line);
      await using other = golden.define({ name: 'other' });
      await setup(other, { url: golden.db.url });
      await golden.db.run('grant delete on outbox to golden');
      await other.start();
      expect(await other.prune({ keep: 0, patience: 2_000 })).toMatchObject({
        outcome: 'heldBack',
        figures: { rowsDeleted: 0, heldBack: [{ who: `pipeline ${PIPELINE}` }] },
      });
    });

    test('a set-up of the emptied outbox finds the ids of its starting line, and removes them', async () => {
      const golden = await restored(line);
      expect(await listsOf(golden)).toContain('baseline:');
      await golden.db.run('delete from outbox');
      await using pipeline = golden.define();
      await setup(pipeline, { url: golden.db.url });
      expect(await listsOf(golden)).not.toMatch(/baseline:|line draft:|starting line/);
    });

    test.each([
      ['the table that its set-up has seen', false],
      ['a table that was replaced since its set-up', true],
    ])('a first start judges old rows in %s', async (_, isReplaced) => {
      // A binlog server dates a table in whole seconds, so the restored one stands for the replacement.
      const { stamp: _stamp, ...unstamped } = empty;
      const golden = await restored(isReplaced ? unstamped : empty);
      if (isReplaced) await golden.db.run('truncate table outbox');
      await golden.db.run(`insert into outbox values (1, 'a', 'changed', '{}', '2020-01-02 03:04:05')`);
      await using pipeline = golden.define();
      if (isReplaced) await expect(pipeline.start()).rejects.toThrow('row 1 is dated before');
      else await pipeline.start().then(() => golden.untilHandled(1));
    });

    test('a lost offset gets its random name back before there is a checkpoint', async () => {
      const db = await database(kind);
      const [name = ''] = Object.keys(planned.offsets);
      const [, hash = '', random = ''] = name.split('.');
      const derived = await new EnvironmentPipeline(db).newOffsetName();
      // The record is named after the server's hash, like the offset.
      const here = withText(planned, `scope:${hash}`, `scope:${derived.slice(-hash.length)}`);
      const golden = await restoreConfigured(db, { ...here, raw: { files: {} } });
      await deliver(golden, 5);
      expect(golden.live).toEqual(['2', '4', '5']);
      expect(Object.keys(await golden.offsets())).toEqual([expect.stringMatching(`${hash}.${random}$`)]);
    });

    test('its erased events are not missed, rebuilt or repaired', async () => {
      const golden = await restored(erased);
      expect(await verified(golden)).toMatchObject({ verdict: 'complete', missing: 0 });
      {
        await using pipeline = golden.rebuildable(PAYLOADS);
        expect(await (await pipeline.rebuild({})).finished).toMatchObject({ complete: true });
        expect(golden.replayed).toEqual(['1', '4', '6']);
      }
      await golden.insert({ 7: 'gone' });
      await golden.db.loseLog();
      await using pipeline = golden.define({ ...PAYLOADS, onGap: 'repair' });
      await pipeline.start();
      await golden.untilHandled(7);
      expect(golden.live).toEqual(['7']);
    });

    test('the payloads beside its erased ones stay with their events', async () => {
      const golden = await restored(erased);
      await golden.db.run('delete from outbox');
      await using pipeline = golden.define(PAYLOADS);
      await (
        await pipeline.replay({ from: 'earliest', key: 'a' })
      ).finished;
      expect(golden.events.map(({ id, payloadText }) => [id, payloadText])).toEqual(
        [1, 4, 6].map((n) => [String(n), `{"n": ${String(n)}}`]),
      );
    });

    test('a new pipeline does not deliver the remaining row of an erased event', async () => {
      const golden = await restored(erased);
      const { library, url } = golden.db;
      // On MySQL and MariaDB this records that the restored server continues the one of the erasure.
      await deliver(golden, 7);
      const source = (kind === 'postgres' ? library.postgres : library.mysql)({
        url,
        outbox: OUTBOX,
        start: 'snapshot',
      });
      const seen: string[] = [];
      await using other = golden.define({
        name: 'other',
        source,
        offsets: memoryOffsets(),
        concurrency: 1,
        handle: ({ id }) => seen.push(id),
      });
      await setup(other, { url });
      await other.start();
      await waitUntil('the snapshot is delivered', () => seen.includes('7'));
      await other.stop();
      expect(seen).toEqual(['1', '4', '6', '7']);
    });

    if (horizon !== undefined)
      test('after a lost slot, its horizon spares the repair the rows that were checked', async () => {
        const golden = await restored(horizon);
        const isPast = `select 1 where txid_current() > ${horizon.transaction}`;
        while ((await golden.db.run(isPast)).length === 0);
        await golden.insert({ 4: 'a' });
        await golden.db.loseLog();
        const log = new TestLog();
        await using pipeline = golden.define({ onGap: 'repair', log });
        await pipeline.start();
        await golden.untilHandled(4);
        expect([golden.live, log.fieldsOf('repairing the gap')]).toMatchObject([['4'], { isBounded: true }]);
      });

    if (delayed !== undefined)
      test("a replay from a time goes by an event's commit, and not by its statement", async () => {
        const golden = await restored(delayed);
        expect(await golden.entries()).toEqual(delayed.entries);
        const { commitTime = '', statementTime = '' } = delayed.entries[1]?.transaction ?? {};
        const between = new Date((Date.parse(statementTime) + Date.parse(commitTime)) / 2);
        await using pipeline = golden.define(PAYLOADS);
        await (
          await pipeline.replay({ from: { time: between.toISOString() } })
        ).finished;
        expect(golden.replayed).toEqual(['2']);
        expect(golden.events[0]?.transaction.commitTime).toBe(commitTime);
      });
  });
});
