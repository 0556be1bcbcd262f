import { sourceKinds, waitUntil } from '@strandline/test-kit';
import type { OutboxEvent, RebuildOptions, ReplayOptions, ReplaySummary } from 'strandline';
import { afterAll, describe, expect, test } from 'vitest';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { range, VerifyProject } from '../shared/verify-project.js';

const servers = new OwnMysqlServers();
afterAll(() => servers[Symbol.asyncDispose]());

const EARLIEST = { from: 'earliest' } as const;

/** Into a separate handler, which fails for one id. A request without `from` is a rebuild. */
async function replay(
  app: VerifyProject,
  options: ReplayOptions | RebuildOptions,
  failAt?: number,
): Promise<Partial<ReplaySummary> & { readonly ids: number[]; readonly code?: string }> {
  const ids: number[] = [];
  const handler = ({ id }: OutboxEvent): void => {
    if (Number(id) === failAt) throw new Error('not this one');
    ids.push(Number(id));
  };
  await using pipeline = await app.define();
  try {
    const run = await ('from' in options
      ? pipeline.replay({ handler, ...options })
      : pipeline.rebuild({ handler, ...options }));
    return { ...(await run.finished), ids };
  } catch (error) {
    return { ...(error as { code: string }), ids };
  }
}

async function init(app: VerifyProject): Promise<void> {
  await app.init();
  app.edit(
    '  async handle(event',
    '  retry: { attempts: 1 }, parking: { schedule: null },\n  async handle(event',
  );
}

async function deliver(app: VerifyProject, ids: readonly number[]): Promise<void> {
  await app.start();
  await app.insert(ids, 'a');
  await app.untilHandled(...ids);
  await app.stop();
}

async function repairLost(app: VerifyProject, ids: readonly number[]): Promise<void> {
  await app.insert(ids, 'a');
  await app.loseLog();
  const { code, stderr } = await app.command('verify --repair --yes');
  expect(code, stderr).toBe(0);
}

describe.each(sourceKinds)('on %s, with the config that init writes', (kind) => {
  test('a replay crosses repaired gaps with their rows, and resumes anywhere', async () => {
    await using app = await VerifyProject.create(kind, servers);
    await init(app);
    await deliver(app, [2, 1]);
    await app.command('bookmark create before');
    await repairLost(app, [3, 4]);
    await deliver(app, [6, 5]);
    await app.command('bookmark create between');
    await repairLost(app, [7]);
    await deliver(app, [8]);

    const live = app.handled().map(Number);
    expect(await replay(app, EARLIEST)).toMatchObject({ ids: live, complete: true });
    expect(await replay(app, { from: { bookmark: 'before' }, key: 'a' })).toMatchObject({
      ids: live.slice(2),
    });
    expect(await replay(app, { from: { bookmark: 'between' } })).toMatchObject({ ids: [7, 8] });
    const parts: number[] = [];
    for (const failAt of [1, 3, 4, 6, 7, undefined]) parts.push(...(await replay(app, EARLIEST, failAt)).ids);
    expect(parts).toEqual(live);
  });

  test('a rebuild after expiry is whole from the table, and is refused before its hook once a row is gone', async () => {
    await using app = await VerifyProject.create(kind, servers);
    await init(app);
    await deliver(app, range(1, 4));
    await app.sql(`update ${app.table('history_segments')} set opened_at = 0, written_at = 0`);
    await app.start();
    await waitUntil(
      'the entries have expired',
      async () => (await app.sql(`select 1 from ${app.table('history')}`)).length === 0,
    );
    await app.stop();
    await repairLost(app, [5]);
    await deliver(app, [6, 7]);

    expect(await replay(app, EARLIEST)).toMatchObject({ ids: [5, 6, 7], complete: false });
    app.edit(
      '  async handle(event',
      "  onReplayStart({ complete }) { appendFileSync(FOLDER + 'handled', `hook ${complete}\\n`); },\n  async handle(event",
    );
    expect(await replay(app, EARLIEST)).toMatchObject({ code: 'REPLAY_REFUSED', ids: [] });
    expect(app.handled('hook')).toEqual([]);
    expect(await replay(app, {}, 3)).toMatchObject({ ids: [1, 2] });
    expect(await replay(app, {})).toMatchObject({ ids: range(1, 7), complete: true, tableOrder: 'id' });

    await app.sql('delete from outbox where id = 2');
    expect(await replay(app, {})).toMatchObject({ code: 'REPLAY_INCOMPLETE', ids: [] });
    expect(app.handled('hook')).toEqual(['true', 'true']);
    expect(await replay(app, { allowIncomplete: true })).toMatchObject({
      ids: [1, ...range(3, 7)],
      complete: false,
    });
    expect(app.handled('hook')).toEqual(['true', 'true', 'false']);
  });
});

test('an event that was waiting when the log was lost is replayed once', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await init(app);
  app.edit('  async handle(event', '  maxPerKey: 100,\n  async handle(event');
  const { control } = await app.start();
  await control.hold('a');
  await control.hold('c');
  await app.insert([1], 'c');
  await app.insert([2], 'a');
  await app.insert([3], 'b');
  await app.untilHandled(3);
  await app.stop();
  await app.command('keys release a');
  await app.insert([4], 'a');
  await app.loseLog();
  // The second session of the repair reads the rows of `a` again.
  expect((await app.command('verify --repair')).code).toBe(3);
  await app.command('keys release c');
  expect((await app.command('verify --repair')).code).toBe(0);

  expect(await replay(app, { ...EARLIEST, key: 'a' })).toMatchObject({ ids: [2, 4], complete: true });
});

test('after a move to another cluster, replays and bookmarks reach back into the old one', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await init(app);
  await deliver(app, [2, 1]);
  await deliver(app, [4, 3]);
  const [, second] = (await (await app.define()).history?.ofKey('a'))?.events ?? [];
  await app.stop();
  const old = { source: 'postgres', system: '1', database: app.name, slot: app.slot };
  await app.sql(`update ${app.table('history_spans')} set source_identity = '${JSON.stringify(old)}'`);
  await app.savedElsewhere(old);
  await repairLost(app, [5]);
  await deliver(app, [6]);

  expect(await replay(app, EARLIEST)).toMatchObject({ ids: [2, 1, 4, 3, 5, 6], complete: true });
  const target = { position: second?.position ?? '', identity: old };
  expect(await replay(app, { from: target }, 3)).toMatchObject({ ids: [4] });
  expect(await replay(app, { from: target })).toMatchObject({ ids: [3, 5, 6] });
  expect(await replay(app, { ...EARLIEST, to: target })).toMatchObject({ ids: [2, 1] });
});

test('an interrupted replay keeps its entries, and starts over on another server', async () => {
  await using app = await VerifyProject.create('postgres', servers);
  await init(app);
  await deliver(app, [1, 2, 3]);
  expect(await replay(app, EARLIEST, 2)).toMatchObject({ ids: [1] });
  await app.sql(`update ${app.table('history_segments')} set opened_at = 0, written_at = 1`);
  await deliver(app, [4]);
  expect(await replay(app, EARLIEST, 3)).toMatchObject({ ids: [2] });

  await app.sql(`update ${app.table('history_segments')} set written_at = ${String(Date.now())}`);
  await app.editOffset(
    (offset) => ({ ...offset, identity: { ...offset.identity, replayServer: 'another' } }),
    `${app.name}-replay`,
  );
  expect(await replay(app, EARLIEST)).toMatchObject({ ids: [1, 2, 3, 4], complete: true });
  expect(await app.sql(`select from ${app.table('history_holds')}`)).toEqual([]);
});

test('on MariaDB, a replay survives the rename of a mapped column', async () => {
  await using app = await VerifyProject.create('mariadb', servers);
  await init(app);
  await deliver(app, [1]);
  await app.sql('alter table outbox rename column payload to body');
  app.edit("payload: 'payload'", "payload: 'body'");
  await app.start();
  await app.sql("insert into outbox (id, k, body) values (2, 'a', 'p')");
  await app.untilHandled(2);
  await app.stop();

  expect(await replay(app, EARLIEST)).toMatchObject({ ids: [1, 2], complete: true });
});
