import { sourceKinds, storedName, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { writeFileSync } from 'node:fs';
import {
  fileOffsets,
  type Pipeline,
  type PipelineOptions,
  type RebuildOptions,
  type Source,
} from 'strandline';

import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { range, VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

type Change = (options: PipelineOptions) => object;

/** Defines a pipeline from the project's config, with some options replaced. */
async function defineWith(app: VerifyProject, change: Change): Promise<Pipeline> {
  Object.assign(globalThis, { [`change ${app.name}`]: change });
  const pipeline = await app.define();
  Object.assign(globalThis, { [`change ${app.name}`]: undefined });
  pipeline.finished.catch(() => undefined);
  return pipeline;
}

async function project(kind: DatabaseKind, ...flags: string[]): Promise<VerifyProject> {
  const app = await VerifyProject.create(kind, servers);
  await app.init(...flags);
  app.edit(
    'export default definePipeline(',
    `export default ((all) => definePipeline({ ...all, ...globalThis['change ${app.name}']?.(all) }))(`,
  );
  app.captureLog();
  return app;
}

/** The keys that a rebuild clears. */
async function changedSince(
  app: VerifyProject,
  since: RebuildOptions['keysChangedSince'],
): Promise<string[]> {
  const keys: string[] = [];
  await using pipeline = await defineWith(app, () => ({
    onReplayStart: ({ key }: { key: string }) => keys.push(key),
  }));
  const replay = await pipeline.rebuild({ keysChangedSince: since, handler: () => undefined });
  expect(await replay.finished).toMatchObject({ complete: true });
  return keys.sort();
}

describe('on postgres, while the owner releases the log', () => {
  /** Each reader that is to begin at a position opens only after the owner has released that position. */
  const outrun: Change = (options) => {
    const source = options.source as Source;
    const reader: Source['reader'] = async (request) => {
      const { from } = request;
      if (typeof from === 'object' && 'after' in from)
        await waitUntil('the position is released', async () => {
          const state = await source.inspect(request);
          return state.compare(state.earliest ?? from.after, from.after) > 0;
        });
      return source.reader(request);
    };
    const get = (target: Source, name: keyof Source): unknown => {
      const value: unknown = name === 'reader' ? reader : Reflect.get(target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    };
    return { source: new Proxy(source, { get }) };
  };

  /** The owner needs two minutes for the backlog. */
  async function lagging(app: VerifyProject): Promise<Pipeline> {
    const owner = await defineWith(app, () => ({
      concurrency: 1,
      window: { events: 10 },
      handle: () => new Promise((resolve) => setTimeout(resolve, 100)),
    }));
    await owner.start();
    await owner.bookmark('deploy');
    await app.sql(`do $$ begin for id in 1..1200 loop
      set local synchronous_commit = off;
      insert into outbox (id, k, payload) values (id, 'k' || id, 'p'); commit;
    end loop; end $$`);
    await app.insert([1_201], 'last');
    await owner.waitFor({ key: 'k5', id: 5, timeout: '1m' });
    return owner;
  }

  test('the changed keys are listed', async () => {
    await using app = await project('postgres');
    await using _owner = await lagging(app);
    await using other = await defineWith(app, outrun);
    const replay = await other.replay({
      from: 'earliest',
      keysChangedSince: { bookmark: 'deploy' },
      dryRun: true,
    });
    expect(replay.status().keyCounts).toMatchObject({ total: 1_201 });
    await replay.stop();
  });

  test('a replay gets each event once', async () => {
    await using app = await project('postgres');
    await using _owner = await lagging(app);
    await using other = await defineWith(app, outrun);
    const ids: number[] = [];
    const replay = await other.replay({
      from: { bookmark: 'deploy' },
      handler: ({ id }: { id: string }) => void ids.push(Number(id)),
    });
    await replay.finished;
    expect(ids.sort((a, b) => a - b)).toEqual(range(1, 1_201));
  });
});

describe.each(sourceKinds)('on %s, keysChangedSince with', (kind) => {
  /** Handles an event of the key `before`, in a segment of the history that is closed. */
  async function handleEarlier(app: VerifyProject): Promise<void> {
    await app.start();
    await app.insert([1], 'before');
    await app.untilHandled(1);
    await app.stop();
    await app.sql(`update ${app.table('history_segments')} set opened_at = 0`);
  }

  test('a bookmark or a time includes the backlog of a stopped pipeline', async () => {
    await using app = await project(kind);
    await handleEarlier(app);
    await app.insert([2], 'backlog');
    // MySQL logs whole seconds, and a time includes its own.
    const committed = Date.now();
    await waitUntil('the next second has begun', () => Date.now() > committed + 1_000);
    const time = new Date().toISOString();
    await using stopped = await app.define();
    const bookmark = await stopped.bookmark('deploy');
    // An earlier release stored nothing else.
    const offsets = fileOffsets({ directory: app.folder.file('offsets') });
    await offsets.bookmarks.create(await storedName(offsets, app.name), { ...bookmark, name: 'released' });
    await offsets.close();
    await app.insert([3], 'later');
    await app.start();
    await app.untilHandled(2, 3);
    await app.stop();
    await stopped.bookmarks.create('at-time', { time });
    await stopped.bookmarks.create('at-bookmark', { bookmark: 'deploy' });
    await stopped.bookmarks.create('at-released', { bookmark: 'released' });

    const names = ['deploy', 'released', 'at-time', 'at-bookmark', 'at-released'];
    for (const since of [{ time }, ...names.map((name) => ({ bookmark: name }))])
      expect(await changedSince(app, since), JSON.stringify(since)).toEqual(['backlog', 'later']);
    writeFileSync(app.folder.file('handled'), '');
    await (
      await stopped.replay({ from: { bookmark: 'deploy' } })
    ).finished;
    expect(app.handled()).toEqual(['3']);
  });

  test('a bookmark includes the keys that were held, parked or skipped', async () => {
    await using app = await project(kind);
    await handleEarlier(app);
    await using owner = await app.start();
    app.fail(2, 3);
    await app.insert([2], 'parked');
    await app.insert([3], 'skipped');
    await app.insert([4], 'between');
    await owner.waitFor({ key: 'parked', id: 2, timeout: '1m' });
    await owner.waitFor({ key: 'skipped', id: 3, timeout: '1m' });
    await owner.deadLetters?.skip('skipped');
    await app.untilHandled(4);
    await owner.control.hold('held');
    await owner.stop();
    await using next = await app.start();
    await app.insert([5], 'held');
    await app.insert([6], 'overtook');
    await app.untilHandled(6);
    await next.bookmark('deploy');
    await expect(next.bookmark('deploy')).rejects.toMatchObject({ code: 'PIPELINE_BOOKMARK' });

    app.fail();
    await next.control.release('held');
    await next.deadLetters?.retry({ key: 'parked' });
    await next.deadLetters?.retry({ key: 'skipped', state: 'skipped' });
    await app.untilHandled(2, 3, 5);
    await next.bookmarks.create('copy', { bookmark: 'deploy' });
    for (const bookmark of ['deploy', 'copy'])
      expect(await changedSince(app, { bookmark })).toEqual(['held', 'overtook', 'parked', 'skipped']);

    for (const bookmark of ['deploy', 'copy']) await next.bookmarks.delete(bookmark);
    expect(await app.sql(`select 1 from ${app.table('id_lists')} where list_name like 'backlog%'`)).toEqual(
      [],
    );
  });

  test('a bookmark includes the rest of a start snapshot', async () => {
    await using app = await project(kind, '--start', 'snapshot');
    await app.insert([1], 'held');
    await app.insert([2], 'other');
    await using owner = await app.define();
    await owner.control.hold('held');
    await owner.start();
    await app.untilHandled(2);
    await owner.bookmark('deploy');
    await owner.control.release('held');
    await app.insert([3], 'later');
    await app.untilHandled(1, 3);
    await owner.stop();
    expect(await changedSince(app, { bookmark: 'deploy' })).toEqual(['held', 'later', 'other']);
  });
});
