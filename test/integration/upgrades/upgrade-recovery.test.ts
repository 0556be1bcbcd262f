import { databaseKinds, TestLog, waitUntil } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { loadConfig } from '../../../packages/cli/src/config/load-config.js';
import { loadYaml } from '../../upgrade/defaults.js';
import { fixture, releases } from '../../upgrade/fixtures.js';
import { skip } from '../../upgrade/generate/stage.js';
import { untilParked } from '../../upgrade/recovery-pipeline.js';
import { searchable } from '../../upgrade/stored-text.js';
import { expectWhole, restorer, verified } from './upgrade-stage.js';

const restored = restorer();

describe.each(releases('yaml'))('release %s', (release) => {
  describe.each(databaseKinds)('on %s', (kind) => {
    const { replaying, repairing } = fixture(release, `${kind}-recovery`);
    const hasOldHistory = release === '453ab46' || release === '5b5a124';

    test('its pause, holds, dead letters, key mapping, history and unfinished replay continue', async () => {
      const golden = await restored(kind, replaying);
      await expectWhole(golden, replaying);
      {
        await using remapped = golden.define({ source: golden.source('type') });
        await expect(remapped.start()).rejects.toMatchObject({ code: 'PIPELINE_KEY_MAPPING' });
      }

      await using pipeline = golden.define();
      const { groups = [] } = (await pipeline.deadLetters?.migrate({ apply: false })) ?? {};
      expect(groups.flatMap(({ conversion }) => conversion ?? [])).toEqual(
        hasOldHistory ? [expect.stringMatching(/stored in version [12]\..*cannot be undone/)] : [],
      );
      await pipeline.start();
      expect(pipeline.status().paused).toBe('operator');
      await golden.insert({ 11: 'a', 12: 'held', 13: 'bad', 14: 'b' });
      await pipeline.control.resume();
      await golden.untilHandled(14);
      await untilParked(pipeline, 3);
      expect(golden.live).toEqual(['14']);

      const replay = await pipeline.replay({ from: { position: replaying.replayFrom }, key: 'a' });
      expect(await replay.finished).toMatchObject({ state: 'completed' });
      expect(golden.replayed).toEqual(['7']);
      await golden.untilHandled(11);
      await pipeline.control.release('held');
      await golden.untilHandled(12);
      await pipeline.retryAll();
      await golden.untilHandled(13);
      expect(golden.live).toEqual(['14', '11', '12', '8', '9', '13']);
      await pipeline.stop();

      await using stopped = golden.define();
      expect(await stopped.verify()).toMatchObject({ rows: 14, delivered: 13, preexisting: 1, missing: 0 });
    });

    test('a new key is replayed whole although other events have expired', async () => {
      const golden = await restored(kind, replaying);
      await using pipeline = golden.define();
      await pipeline.start();
      await pipeline.control.resume();
      await golden.insert({ 11: 'new', 12: 'new' });
      await golden.untilHandled(11, 12);
      const handler = (): void => undefined;
      const options = { from: 'earliest', key: 'new', handler, as: 'new' } as const;
      expect(await (await pipeline.replay(options)).finished).toMatchObject({ events: 2, complete: true });
      expect(await (await pipeline.replay({ ...options, key: 'b' })).finished).toMatchObject({
        complete: false,
      });

      // The earlier release noted no deletions, so a table without its first row may have lost the rows of any key.
      const complete = release !== '453ab46';
      await golden.db.run('delete from outbox where id = 1');
      const omissions = complete ? [] : [expect.stringContaining('version 0.2.0 has expired their events')];
      expect(await (await pipeline.replay(options)).finished).toMatchObject({
        events: 2,
        complete,
        omissions,
      });
      await using rebuilding = golden.rebuildable();
      const rebuild = await rebuilding.rebuild({ key: 'new', handler, as: 'new' });
      expect(await rebuild.finished).toMatchObject({ events: complete ? 2 : 0, complete });
    });

    test('pruning waits for its replay, and then deletes the rows that its history remembers', async () => {
      const golden = await restored(kind, replaying);
      await using pipeline = golden.define();
      const loose = 'select 1 from strandline_history_ids where pending = 0';
      expect(await golden.db.run(loose)).toHaveLength(hasOldHistory ? 2 : 0);
      await pipeline.start();
      await waitUntil('its remembered ids are packed', async () => (await golden.db.run(loose)).length === 0);
      const rowsLeft = async (): Promise<number[]> => {
        await pipeline.prune({ keep: 0, patience: 60_000 });
        return (await golden.db.run('select id from outbox order by id')).map(({ id }) => Number(id));
      };
      expect(await rowsLeft()).toHaveLength(10);
      await pipeline.control.release('replay:golden-replay');
      expect(await rowsLeft()).toEqual([1, 4, 5, 6, 7, 8, 9, 10]);
    });

    if (searchable(replaying).includes('sampleKeys:'))
      test('its sample of keys shows that a new row has taken an id from before the history', async () => {
        const golden = await restored(kind, replaying);
        await golden.db.run('delete from outbox where id = 1');
        await skip(golden, { 1: 'v' });
        expect(await verified(golden)).toMatchObject({
          verdict: 'missing',
          doubts: [{ code: 'reused-ids' }, { code: 'unrecorded' }],
        });
      });

    if (hasOldHistory)
      test('a start converts its history to chunks, with the same entries', async () => {
        const golden = await restored(kind, replaying);
        const before = await golden.entries();
        const old = 'select 1 from strandline_history where ordinal between 0 and 4095';
        expect(await golden.db.run(old)).toHaveLength(before.length);
        const log = new TestLog();
        await using pipeline = golden.define({ log });
        await pipeline.start();
        await waitUntil('it is converted', () => log.has('converted the history of an earlier release'));
        expect(await golden.db.run(old)).toEqual([]);
        expect(before).not.toEqual([]);
        expect(await golden.entries()).toEqual(before);
      });

    test('its unfinished repair continues before the log', async () => {
      const golden = await restored(kind, repairing);
      await expectWhole(golden, repairing);
      await golden.insert({ 6: 'held' });
      await using pipeline = golden.define();
      await pipeline.start();
      await pipeline.control.release('held');
      await golden.untilHandled(6);
      expect(golden.live).toEqual(['3', '5', '6']);
      await pipeline.stop();

      await using stopped = golden.define();
      expect(await stopped.verify()).toMatchObject({ rows: 6, delivered: 6, missing: 0 });
    });
  });

  test('its strandline.yaml is accepted', async () => {
    const { lines, pipelines } = fixture(release, 'yaml');
    const loaded = await loadYaml(loadConfig, lines);
    expect(loaded.map(({ name, source }) => ({ name, source: source.name }))).toEqual(pipelines);
  });
});
