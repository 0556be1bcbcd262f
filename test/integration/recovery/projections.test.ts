import { sourceKinds, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { readFileSync, writeFileSync } from 'node:fs';
import { startAdmin } from 'strandline/admin';
import type { Pipeline, ReplaySummary } from 'strandline';
import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { CONFIG } from '../shared/strandline-command.js';
import { range, VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const HANDLE = '  async handle(event';

/** The hook is recorded as the id 0 of its key. */
async function project(kind: DatabaseKind, options = ''): Promise<VerifyProject> {
  const app = await VerifyProject.create(kind, servers);
  await app.init();
  app.edit(
    HANDLE,
    `  onReplayStart({ key }) { appendFileSync(FOLDER + 'handled', key + ' 0\\n'); },${options}\n${HANDLE}`,
  );
  return app;
}

async function expire(app: VerifyProject): Promise<void> {
  await app.sql(`update ${app.table('history_segments')} set opened_at = 0, written_at = 0`);
  await app.start();
  await waitUntil(
    'the entries have expired',
    async () => (await app.sql(`select 1 from ${app.table('history')}`)).length === 0,
  );
  await app.stop();
}

async function rebuild(
  app: VerifyProject,
  flags: string,
): Promise<ReplaySummary & { readonly code: number }> {
  writeFileSync(app.folder.file('handled'), '');
  const { code, stdout, stderr } = await app.command(`rebuild --yes --json ${flags}`);
  expect(stdout, stderr).not.toBe('');
  return { ...(JSON.parse(stdout) as ReplaySummary), code };
}

/** A copy of the config under another name, which records its events under the key `v2:<key>`. */
async function second(app: VerifyProject, startFrom: string, suffix = '2'): Promise<Pipeline> {
  const original = readFileSync(app.folder.file(CONFIG));
  app.edit(
    `name: '${app.name}',`,
    `name: '${app.name}_${suffix}', startFrom: { pipeline: '${app.name}', ${startFrom} },`,
  );
  if (app.isPostgres) app.edit('    outbox: {', `    publication: 'strandline_${app.name}',\n    outbox: {`);
  app.edit("event.key + ' '", "'v2:' + event.key + ' '");
  const pipeline = await app.define();
  writeFileSync(app.folder.file(CONFIG), original);
  pipeline.finished.catch(() => undefined);
  return pipeline;
}

const ids = (app: VerifyProject, key: string): number[] => app.handled(key).map(Number);

describe.each(sourceKinds)('on %s, with the config that init writes', (kind) => {
  test('waitFor answers in any process, before and after the event, whatever other keys do', async () => {
    await using app = await project(kind, "\n  filter: ({ id }) => id !== '7',");
    await using other = await app.define();
    expect(await other.waitFor({ key: 'a', id: 1, timeout: 0 })).toEqual({ state: 'timeout' });
    const early = other.waitFor({ key: 'a', id: 1, timeout: '1m' });
    const owner = await app.start();
    await using admin = await startAdmin({
      pipelines: [owner],
      address: '127.0.0.1:0',
      token: 'all',
      waitToken: 'wait',
    });
    const get = (path: string): Promise<Response> =>
      fetch(`${admin.url}/api/v1/pipelines/${app.name}${path}`, {
        headers: { authorization: 'Bearer wait', connection: 'close' },
      });
    const polled = get('/wait?key=a&id=1&timeout=50s');
    await owner.control.hold('held');
    app.fail(3);
    await app.insert([2], 'held');
    await app.insert([3, 4], 'bad');
    await app.insert([1, 7], 'a');

    expect(await (await polled).json()).toEqual({ state: 'delivered' });
    expect(await early).toEqual({ state: 'delivered' });
    expect((await get('/key?key=a')).status).toBe(403);
    expect((await get('/wait?key=a&id=1&timeout=2m')).status).toBe(400);
    const states = async (timeout: number, ...events: [string, number][]): Promise<string[]> =>
      Promise.all(events.map(async ([key, id]) => (await other.waitFor({ key, id, timeout })).state));
    expect(await states(60_000, ['bad', 3], ['bad', 4], ['a', 7])).toEqual(['parked', 'parked', 'skipped']);
    expect(await states(0, ['held', 2], ['other', 1], ['a', 99])).toEqual(['timeout', 'timeout', 'timeout']);
    await owner.deadLetters?.skip('bad');
    await owner.control.release('held');
    expect(await states(60_000, ['bad', 3], ['bad', 4], ['held', 2])).toEqual([
      'skipped',
      'delivered',
      'delivered',
    ]);

    await app.stop();
    await expire(app);
    expect(await states(0, ['a', 1], ['bad', 3], ['a', 7], ['other', 1])).toEqual([
      'delivered',
      'skipped',
      'skipped',
      'timeout',
    ]);
  });

  test('a pipeline that is reset starts from the history again, behind its dead letters', async () => {
    await using app = await project(kind);
    await app.start();
    await app.insert([1, 2], 'a');
    await app.untilHandled(1, 2);
    await app.stop();
    app.fail(2);
    const waiting = ({ deadLetters }: Pipeline, count: number) =>
      waitUntil('they wait', async () => (await deadLetters?.list({ state: 'waiting' }))?.length === count);
    await using first = await second(app, "at: 'earliest'");
    await first.start();
    await waiting(first, 1);
    await first.stop();

    await using again = await second(app, "at: 'earliest'");
    await again.offset.reset();
    await again.start();
    await waiting(again, 3);
    app.fail();
    await again.deadLetters?.retry({ key: 'a' });
    await waiting(again, 0);
    expect(ids(app, 'v2:a')).toEqual([1, 2, 1, 2]);
  });

  // changed-keys.test.ts and rebuild.test.ts select the changed keys on MySQL.
  if (kind === 'postgres')
    test('a rebuild of the changed keys lists those that it leaves out, and resumes', async () => {
      await using app = await project(kind);
      await app.start();
      await app.insert([1], 'expired');
      await app.untilHandled(1);
      await app.stop();
      await expire(app);
      await app.start();
      await app.insert([2], 'untouched');
      await app.untilHandled(2);
      await app.stop();
      await using owner = await app.start();
      await app.insert([3], 'a');
      await app.insert([4], 'b');
      await owner.bookmark('deploy');
      await app.insert([5], 'a');
      await app.insert([6], 'b');
      await app.insert([7], 'expired');
      await owner.waitFor({ key: 'expired', id: 7, timeout: '1m' });
      await app.untilHandled(5, 6);

      await owner.control.hold('expired');
      app.fail(6);
      expect(await rebuild(app, '--keys-changed-since deploy')).toMatchObject({ code: 1, state: 'failed' });
      expect((await owner.control.controls()).held.map(({ key }) => key)).toEqual([
        'expired',
        `replay:${app.name}-replay:b`,
      ]);
      expect(ids(app, 'a')).toEqual([0, 3, 5]);
      app.fail();
      expect(await rebuild(app, '--keys-changed-since deploy')).toMatchObject({
        code: 5,
        complete: false,
        keyCounts: { total: 3, replayed: 2, incomplete: 1 },
        incompleteKeys: [{ key: 'expired' }],
      });
      expect(app.handled()).toEqual(['0', '4', '6']);
      await owner.control.release('expired');
      expect((await owner.control.controls()).held).toEqual([]);

      await owner.stop();
      writeFileSync(app.folder.file('keys'), '\ufeffexpired\r\n\r\n');
      expect(await rebuild(app, `--keys-file ${app.folder.file('keys')} --from-table`)).toMatchObject({
        code: 0,
        complete: true,
      });
      expect(app.handled()).toEqual(['0', '1', '7']);
    });

  test('a second pipeline catches up from a bookmark through a restart and a parked key, and continues live', async () => {
    await using app = await project(kind);
    await using first = await app.start();
    await app.insert([1], 'a');
    await first.bookmark('here');
    await app.insert([5, 2], 'a');
    await app.insert([3, 4], 'b');
    await app.insert(range(100, 1_299), 'c');
    await app.untilHandled(2, 4, 1_299);
    await first.stop();
    // Only the first pipeline's log has this one.
    await app.insert([6], 'a');

    {
      await using mistyped = await second(app, "at: { bookmark: 'there' }");
      await expect(mistyped.start()).rejects.toMatchObject({ code: 'PIPELINE_START_FROM' });
    }
    app.fail(3);
    {
      await using behind = await second(app, "at: { bookmark: 'here' }");
      await behind.start();
      expect(await behind.waitFor({ key: 'b', id: 4, timeout: '1m' })).toEqual({ state: 'parked' });
      expect(behind.status().startFrom).toMatchObject({ caughtUp: false, events: 1_205, complete: true });
    }
    app.fail();
    await app.insert([7], 'a');
    await using next = await second(app, "at: { bookmark: 'here' }");
    await next.start();
    await next.retryAll();
    await waitUntil('it has caught up', () => next.status().startFrom?.caughtUp === true);
    expect([ids(app, 'v2:a'), ids(app, 'v2:b'), ids(app, 'v2:c')]).toEqual([
      [5, 2, 6, 7],
      [3, 4],
      range(100, 1_299),
    ]);
    await app.insert([8], 'b');
    expect(await next.waitFor({ key: 'b', id: 8, timeout: '1m' })).toEqual({ state: 'delivered' });
    expect(await next.verify()).toMatchObject({ verdict: 'complete', preexisting: 1 });
  });

  test('a second pipeline that loses its log while it catches up stops, and starts over under a new name', async () => {
    await using app = await project(kind, "\n  onGap: 'repair',");
    await app.start();
    await app.insert([1, 3, 2], 'a');
    await app.untilHandled(2);
    await app.stop();
    {
      await using behind = await second(app, "at: 'earliest'");
      await behind.control.hold('a');
      await behind.start();
      await waitUntil('it can be verified', () => behind.verify().catch(() => null));
    }
    await app.insert([4], 'a');
    await app.loseLog(`${app.name}_2`);
    // On MySQL the first pipeline has lost its log too, and repairs itself.
    await app.deliver([5]);

    await using stopped = await second(app, "at: 'earliest'");
    await expect(stopped.start()).rejects.toThrow('start the pipeline under a new name');
    await using next = await second(app, "at: 'earliest'", '3');
    await next.start();
    await waitUntil('it has caught up', () => next.status().startFrom?.caughtUp === true);
    expect(ids(app, 'v2:a')).toEqual([1, 3, 2, 4]);
  });
});
