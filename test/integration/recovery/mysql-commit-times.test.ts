import type { Offset, OutboxEvent } from '@strandline/core';
import { startMariadb, startReplica, withConnection } from '@strandline/servers';
import { TestLog, waitUntil } from '@strandline/test-kit';
import type { RowDataPacket } from 'mysql2/promise';
import {
  definePipeline,
  memoryOffsets,
  mysql,
  PermanentError,
  type Pipeline,
  type PipelineOptions,
  type ReplayOptions,
} from 'strandline';
import { afterAll, describe, expect, test } from 'vitest';
import { HistoryStage } from '../shared/history-stage.js';
import { nextSecond, outboxDatabase, POSITION_KINDS, purgeAll } from '../shared/mysql-database.js';
import { bothKinds, insert } from '../shared/mysql-follower.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';
import { BesideOwner, inspect } from './mysql-reader.js';

const own = new OwnMysqlServers();
afterAll(() => own[Symbol.asyncDispose]());

interface SlowInsert {
  /** Statements for its session. */
  readonly before?: readonly string[];
  readonly rows?: number;
  /** The outbox of a stage requires two further columns. */
  readonly hasToken?: boolean;
}

/** Commits an insert of the key `slow` without BEGIN, and returns a time between its start and its commit. */
function insertSlowly(
  { url }: { url: string },
  { before = [], rows = 1, hasToken = false }: SlowInsert = {},
): Promise<string> {
  return withConnection(url, (holder) =>
    withConnection(url, async (writer) => {
      await holder.query('do get_lock(database(), 0)');
      for (const statement of before) await writer.query(statement);
      const [column, value] = hasToken ? [', token, place', ', uuid(), 0'] : ['', ''];
      const inserted = writer.query(
        `insert into outbox (\`key\`, payload${column}) select 'slow', get_lock(database(), 60)${value}
          from json_table('[${'0,'.repeat(rows - 1)}0]', '$[*]' columns (n int path '$')) as numbers`,
      );
      await waitUntil('the insert waits', async () => {
        const waiting = "select 1 from information_schema.processlist where state = 'User lock' and id = ?";
        return (await holder.query<RowDataPacket[]>(waiting, [writer.threadId]))[0].length > 0;
      });
      const time = await nextSecond({ url });
      await holder.query('do release_lock(database())');
      await inserted;
      return time;
    }),
  );
}

/** The events from a time up to the one with the payload `last`. */
async function readFrom(url: string, time: string): Promise<OutboxEvent[]> {
  await using reader = await BesideOwner.start(url, { time });
  await reader.until('the last event came', () => reader.payloads.includes('last'));
  return reader.events.slice(0, -1);
}

/** Releases up to 0.6.0 wrote the same rows, but without the delay of the commit. */
function asOldRelease(stage: HistoryStage): Promise<void> {
  return stage.sql('update strandline_history set key_hash = 0 where ordinal between 4096 and 65535');
}

describe.each(POSITION_KINDS)('a log reader on %s from a time', (title, kind, settings) => {
  const variants: (readonly [string, SlowInsert])[] = [
    ['of one row', {}],
    ['that is too large to hold, and fills its binlog file', { rows: 5_000 }],
  ];
  if (kind === 'mysql')
    variants.push(
      ['that is compressed', { before: ['set binlog_transaction_compression = on'] }],
      ['after SET TIMESTAMP', { before: ['set timestamp = 1000'] }],
    );
  if (title === 'mysql')
    variants.push(['with a tagged GTID', { before: ["set gtid_next = 'AUTOMATIC:tag'"] }]);

  test.each(variants)('includes an insert %s that was running then', async (_, slow) => {
    const server = await own.fresh(kind, { ...settings, 'max-binlog-size': '16384' });
    await using db = await outboxDatabase(kind, server.url);
    await insert(db.pool, 'earlier');
    const time = await insertSlowly(db, slow);
    await insert(db.pool, 'last');
    const events = await readFrom(db.url, time);
    expect(events.map(({ key }) => key)).toEqual(Array.from({ length: slow.rows ?? 1 }, () => 'slow'));
    for (const { transaction } of [events[0], events.at(-1)].flatMap((event) => event ?? []))
      expect(Date.parse(transaction.commitTime)).toBeGreaterThanOrEqual(Date.parse(time));
  });
});

test.each(bothKinds)('%s: a replica that applies an insert later has the same commit time', async (kind) => {
  const server = await own.fresh(kind);
  await using replica = await startReplica(server);
  await using db = await outboxDatabase(kind, server.url);
  await withConnection(replica.url, (sql) => sql.query('stop replica'));
  const time = await insertSlowly(db);
  await insert(db.pool, 'last');
  await nextSecond(db);
  await withConnection(replica.url, (sql) => sql.query('start replica'));
  await replica.catchUp();
  const [original] = await readFrom(db.url, time);
  const [copy] = await readFrom(Object.assign(new URL(db.url), { port: String(replica.port) }).href, time);
  expect(original?.key).toBe('slow');
  expect(copy?.transaction).toEqual(original?.transaction);
});

test('only a server that does not log such a commit warns of it', async () => {
  await using old = await startMariadb({ version: '10.11' });
  await using before = await outboxDatabase('mariadb', old.url);
  await using current = await outboxDatabase('mariadb');
  expect((await inspect(before.url)).timeWarning).toContain('choose a time before it began');
  expect((await inspect(current.url)).timeWarning).toBeUndefined();
});

/** Defines one pipeline anew at each call. */
function definer(
  { url }: { url: string },
  handle: (event: OutboxEvent) => unknown,
): (options?: Partial<Pick<PipelineOptions, 'name' | 'startFrom'>>) => Pipeline {
  const storage = new Map<string, Offset>();
  return (options) =>
    definePipeline({
      name: 'times',
      source: mysql({ url, outbox: { table: 'outbox', id: 'id', key: 'key' } }),
      offsets: memoryOffsets({ storage }),
      log: new TestLog(),
      handle,
      ...options,
    });
}

test('a replay or a move from a time is in doubt on such a server, and one from a position is not', async () => {
  await using old = await startMariadb({ version: '10.11' });
  await using db = await outboxDatabase('mariadb', old.url);
  const handled: OutboxEvent[] = [];
  const define = definer(db, (event) => handled.push(event));
  await using pipeline = define();
  await pipeline.start();
  await insert(db.pool, 'earlier');
  const time = await nextSecond(db);
  await insert(db.pool, 'later');
  await waitUntil('both are handled', () => handled.length === 2);
  const replay = async (from: ReplayOptions['from']): Promise<unknown> =>
    (await pipeline.replay({ from, handler: () => undefined })).finished;
  expect(await replay({ time })).toMatchObject({
    complete: false,
    omissions: [expect.stringContaining('choose a time before it began')],
  });
  expect(await replay({ position: handled[0]?.position ?? '' })).toMatchObject({ complete: true });
  await pipeline.bookmarks.create('then', { time });
  await pipeline.bookmarks.create('copy', { bookmark: 'then' });
  await pipeline.bookmarks.create('exact');
  for (const bookmark of ['then', 'copy'])
    expect(await replay({ bookmark })).toMatchObject({
      complete: false,
      omissions: [expect.stringContaining('choose a time before it began')],
    });
  expect(await replay({ bookmark: 'exact' })).toMatchObject({ complete: true });
  await pipeline.stop();
  await using stopped = define();
  const reviewed: (string | undefined)[] = [];
  for (const target of [{ time }, { bookmark: 'then' }, { position: handled[0]?.position ?? '' }])
    await stopped.offset.set(target, ({ timeWarning }) => reviewed.push(timeWarning));
  const doubt: unknown = expect.stringContaining('choose a time before it began');
  expect(reviewed).toEqual([doubt, doubt, undefined]);
});

test('startFrom stops at a time on such a server', async () => {
  await using old = await startMariadb({ version: '10.11' });
  await using db = await outboxDatabase('mariadb', old.url);
  const handled: OutboxEvent[] = [];
  const define = definer(db, (event) => handled.push(event));
  await using first = define();
  await first.start();
  const time = await nextSecond(db);
  await insert(db.pool, 'later');
  await waitUntil('it is handled', () => handled.length === 1);
  await first.stop();
  const startFrom = { pipeline: 'times', at: { time } };
  await using refused = define({ name: 'second', startFrom });
  await expect(refused.start()).rejects.toThrow(/choose a time before it began[^]*allowIncomplete/);
  await using allowed = define({ name: 'second', startFrom: { ...startFrom, allowIncomplete: true } });
  await allowed.start();
  await waitUntil('it is handled again', () => handled.length === 2);
  expect(allowed.status().startFrom).toMatchObject({ complete: false });
});

test('a move to a time is in doubt if a later XA transaction was prepared in a purged file', async () => {
  const server = await own.fresh('mysql');
  await using db = await outboxDatabase('mysql', server.url);
  const define = definer(db, () => undefined);
  await using first = define();
  await first.start();
  await first.stop();
  await using pipeline = define();
  const time = await withConnection(db.url, async (xa) => {
    await xa.query("xa start 'x'");
    await insert(xa, 'prepared');
    await xa.query("xa end 'x'");
    await xa.query("xa prepare 'x'");
    await purgeAll(db);
    const next = await nextSecond(db);
    await xa.query("xa commit 'x'");
    return next;
  });
  expect((await pipeline.offset.set({ time })).timeWarning).toContain('may lack');
});

describe.each(bothKinds)('with a history on %s', (kind) => {
  /** Delivers the keys `earlier`, `slow` and `later`, and returns a time at which the second was being inserted. */
  async function record(stage: HistoryStage): Promise<string> {
    const live = await stage.start();
    await stage.insert('earlier');
    const time = await insertSlowly(stage.outbox, { hasToken: true });
    await stage.untilHandled(await stage.insert('later'));
    await live.stop();
    return time;
  }

  /** @param hasLog false hides the binlog */
  async function replay(stage: HistoryStage, request: ReplayOptions, hasLog: boolean) {
    const keys: string[] = [];
    const source = hasLog ? stage.source() : stage.releasedSource();
    await using pipeline = stage.define({ source, concurrency: 1 });
    const started = await pipeline.replay({
      handler: ({ key }: OutboxEvent) => void keys.push(key),
      ...request,
    });
    return { ...(await started.finished), sorted: keys.toSorted() };
  }

  test('an insert that was running at a time belongs to the range after it', async () => {
    await using stage = await HistoryStage.create(kind);
    const time = await record(stage);
    for (const hasLog of [true, false])
      expect(await replay(stage, { from: { time } }, hasLog)).toMatchObject({
        sorted: ['later', 'slow'],
        complete: true,
      });
    expect((await replay(stage, { from: 'earliest', to: { time } }, true)).sorted).toEqual(['earlier']);
    const changed = await replay(stage, { from: { time }, keysChangedSince: { time } }, false);
    expect(changed.sorted).toEqual(['later', 'slow']);
    const replayed = await stage.replay({ from: { time } });
    expect(replayed.find(({ key }) => key === 'slow')?.transaction).toEqual(stage.handled[1]?.transaction);
  });

  test('such an insert is found in a segment whose statements all began earlier', async () => {
    await using stage = await HistoryStage.create(kind);
    const live = await stage.start();
    await stage.insert('earlier');
    const time = await insertSlowly(stage.outbox, { hasToken: true });
    await waitUntil('both are handled', () => stage.handled.length === 2);
    await live.stop();
    expect((await replay(stage, { from: { time } }, false)).sorted).toEqual(['slow']);
  });

  test('the binlog corrects the times of an earlier release, and without it the replay is not complete', async () => {
    await using stage = await HistoryStage.create(kind);
    const time = await record(stage);
    await asOldRelease(stage);
    expect(await replay(stage, { from: { time } }, true)).toMatchObject({
      sorted: ['later', 'slow'],
      complete: true,
    });
    for (const keys of [{}, { keys: ['slow', 'later'] }])
      expect(await replay(stage, { from: { time }, ...keys }, false)).toMatchObject({
        complete: false,
        omissions: [expect.stringContaining('choose a time before it began')],
      });
  });
});

test('a dead letter, its discard mark and its entry have the time that earlier releases compare, and match their event', async () => {
  await using stage = await HistoryStage.create('mysql');
  const failed: OutboxEvent[] = [];
  const handle = (event: OutboxEvent): void => {
    failed.push(event);
    throw new PermanentError('poison');
  };
  const live: Pipeline = await stage.start({ handle });
  const time = await insertSlowly(stage.outbox, { hasToken: true });
  const letter = await waitUntil(
    'it is parked',
    async () => (await live.deadLetters?.list({ key: 'slow' }, { after: null, limit: 1 }))?.[0],
  );
  const { commitTime = '', statementTime = '' } = failed[0]?.transaction ?? {};
  expect([commitTime, statementTime].map((one) => Date.parse(one) >= Date.parse(time))).toEqual([
    true,
    false,
  ]);
  expect(letter.event.transaction.commitTime).toBe(statementTime);
  await live.deadLetters?.discard('slow');
  await live.stop();
  const kept = await stage.deliver(['kept']);

  const rebuilt = async (): Promise<string[]> => {
    const before = stage.handled.length;
    await using pipeline = stage.rebuildable();
    await (
      await pipeline.rebuild({})
    ).finished;
    return stage.handled.slice(before).map(({ id }) => id);
  };
  expect(await rebuilt()).toEqual(kept);
  await asOldRelease(stage);
  const [entry] = (await stage.define().history?.ofKey('slow'))?.events ?? [];
  expect(entry?.committedAt).toBe(statementTime);
  expect(await rebuilt()).toEqual(kept);
});
