import { startReplica, withConnection } from '@strandline/servers';
import { waitUntil } from '@strandline/test-kit';
import { createConnection, type RowDataPacket } from 'mysql2/promise';
import { afterAll, describe, expect, test } from 'vitest';
import {
  binlogFiles,
  dumps,
  killDumps,
  nextSecond,
  outboxDatabase,
  POSITION_KINDS,
  purgeAll,
  purgeTo,
  userWith,
  WITHOUT_GTIDS,
} from '../shared/mysql-database.js';
import { bothKinds, Follower, insert, numbered } from '../shared/mysql-follower.js';
import { BesideOwner, inspect } from './mysql-reader.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';

const own = new OwnMysqlServers();
afterAll(() => own[Symbol.asyncDispose]());

describe.each(POSITION_KINDS)('a log reader on %s', (_, kind, settings) => {
  test('starts at the first commit of a given time in any file, and reports that position as its start', async () => {
    const server = await own.fresh(kind, settings);
    await using db = await outboxDatabase(kind, server.url);
    await using owner = await Follower.start(db.url);
    const times: string[] = [];
    for (let n = 1; n <= 3; n += 1) {
      await db.pool.query('FLUSH BINARY LOGS');
      times.push(await nextSecond(db));
      await insert(db.pool, `${String(n)}a`);
      await insert(db.pool, `${String(n)}b`);
    }
    await owner.untilEvents(6);
    const { identity } = await inspect(db.url);
    for (const [index, time] of times.entries()) {
      await using reader = await BesideOwner.start(db.url, { time });
      // A reader that resumes from that position does not know the time.
      await using again = await BesideOwner.start(db.url, { after: reader.reader.start, identity });
      await again.untilEvents((3 - index) * 2);
      expect(again.payloads).toEqual(owner.payloads.slice(index * 2));
      await reader.untilEvents((3 - index) * 2);
      expect(reader.payloads).toEqual(owner.payloads.slice(index * 2));
    }
    await using earlier = await BesideOwner.start(db.url, { time: '2001-01-01T00:00:00Z' });
    await using later = await BesideOwner.start(db.url, { time: await nextSecond(db) });
    await insert(db.pool, 'last');
    await earlier.untilEvents(7);
    await later.untilEvents(1);
    expect(earlier.payloads).toEqual([...owner.payloads.slice(0, 6), 'last']);
    expect(later.payloads).toEqual(['last']);
  });

  test('includes a transaction that began before the given time and committed after it', async () => {
    const server = await own.fresh(kind, settings);
    await using db = await outboxDatabase(kind, server.url);
    await insert(db.pool, 'before');
    const late = await db.pool.getConnection();
    await late.beginTransaction();
    await insert(late, 'late');
    const time = await nextSecond(db);
    await insert(db.pool, 'after');
    await db.pool.query('FLUSH BINARY LOGS');
    await late.commit();
    late.release();
    await using reader = await BesideOwner.start(db.url, { time });
    await reader.untilEvents(2);
    expect(reader.payloads).toEqual(['after', 'late']);
  });

  test('starts at any position of many files, and reconnects between two files', async () => {
    const server = await own.fresh(kind, settings);
    await using db = await outboxDatabase(kind, server.url);
    await using owner = await Follower.start(db.url);
    for (const payload of numbered(6, 'p')) {
      await insert(db.pool, payload);
      await db.pool.query('FLUSH BINARY LOGS');
    }
    await owner.untilEvents(6);
    const { identity } = (await inspect(db.url)) as { identity: Record<string, string> };
    for (const [index, { position }] of owner.events.entries()) {
      await using reader = await BesideOwner.start(db.url, { after: position, identity });
      await reader.untilEvents(5 - index);
      expect(reader.payloads).toEqual(owner.payloads.slice(index + 1));
    }
    await using reader = await BesideOwner.start(db.url, 'earliest');
    await reader.untilEvents(6);
    for (const payload of ['q1', 'q2', 'q3']) {
      await killDumps(db);
      await db.pool.query('FLUSH BINARY LOGS');
      await insert(db.pool, payload);
      await db.pool.query('FLUSH BINARY LOGS');
    }
    for (const follower of [reader, owner]) {
      await follower.untilEvents(9);
      expect(follower.payloads).toEqual([...numbered(6, 'p'), ...numbered(3, 'q')]);
    }
  });

  test('refuses a start in a purged file, and names the earliest time that it can read', async () => {
    const server = await own.fresh(kind, settings);
    await using db = await outboxDatabase(kind, server.url);
    await using owner = await Follower.start(db.url);
    const time = await nextSecond(db);
    await insert(db.pool, 'purged');
    await owner.untilEvents(1);
    await nextSecond(db);
    await db.pool.query('FLUSH BINARY LOGS');
    const file = (await binlogFiles(db.pool)).names.at(-1) ?? '';
    await nextSecond(db);
    await insert(db.pool, 'there');
    await owner.untilEvents(2);
    await purgeTo(db.pool, file);
    const { identity } = await inspect(db.url);
    const refusals = [
      await failure(BesideOwner.start(db.url, { time })),
      await failure(BesideOwner.start(db.url, { after: owner.events[0]?.position ?? '', identity })),
    ];
    // No event is missing after the last purged one, but only GTIDs can prove that.
    for (const error of refusals.slice(0, settings === WITHOUT_GTIDS ? 2 : 1)) {
      expect(error).toMatchObject({ code: 'MYSQL_HISTORY_GONE' });
      expect(error.message).toContain(file);
      expect(error.message).toContain('binlog_expire_logs_seconds');
      const [earliest = ''] = /[\d-]+T[\d:.]+Z(?= or later)/.exec(error.message) ?? [];
      for (const from of [{ time: earliest }, 'earliest' as const]) {
        await using reader = await BesideOwner.start(db.url, from);
        await reader.untilEvents(1);
        expect(reader.payloads).toEqual(['there']);
      }
    }
    expect(owner.failure).toBeNull();
  });

  test('fails if unread files are purged while it is disconnected', async () => {
    const server = await own.fresh(kind, settings);
    await using db = await outboxDatabase(kind, server.url);
    const reconnect = { initialDelay: 2_000, maxDelay: 2_000 };
    await using reader = await BesideOwner.start(db.url, 'now', { reconnect });
    await insert(db.pool, 'first');
    await reader.untilEvents(1);
    await killDumps(db);
    await insert(db.pool, 'lost');
    await purgeAll(db);
    await insert(db.pool, 'must not come');
    expect(await reader.untilFailed()).toMatchObject({ code: 'MYSQL_HISTORY_GONE' });
    expect(reader.payloads).toEqual(['first']);
  });

  test('passes the head of an idle log, and counts bytes across files', async () => {
    const server = await own.fresh(kind, settings);
    await using db = await outboxDatabase(kind, server.url);
    await using owner = await BesideOwner.start(db.url, 'earliest');
    for (const payload of ['a', 'b', 'c']) {
      await insert(db.pool, payload);
      await db.pool.query('FLUSH BINARY LOGS');
    }
    await owner.untilEvents(3);
    // MariaDB logs a checkpoint for a new file some time after the flush.
    if (kind === 'mariadb')
      await waitUntil('the last file has its checkpoint', async () => {
        const [files] = await db.pool.query<RowDataPacket[]>('SHOW BINARY LOGS');
        const last = String(files.at(-1)?.['Log_name']);
        const [events] = await db.pool.query<RowDataPacket[]>('SHOW BINLOG EVENTS IN ?', [last]);
        return events.some((event) => event['Event_type'] === 'Binlog_checkpoint' && event['Info'] === last);
      });
    const state = await inspect(db.url);
    const { head } = state;
    expect(state.retainedBytes).toBe((await binlogFiles(db.pool)).bytes);
    await owner.until('the head is passed', () => owner.passed.some((at) => state.compare(at, head) >= 0));
    expect(state.bytesBehind(owner.passed.at(-1) ?? '')).toBe(0);
    const [first = '', second = ''] = owner.events.map(({ position }) => position);
    const [behindFirst, behindSecond] = [state.bytesBehind(first) ?? 0, state.bytesBehind(second) ?? 0];
    expect(behindFirst).toBeGreaterThan(behindSecond);
    await using later = await BesideOwner.start(db.url, 'now');
    expect(later.reader.bytesBetween(first, head)).toBe(behindFirst);
    expect(later.reader.bytesBetween(first, second)).toBe(behindFirst - behindSecond);
  });

  test('refuses a position from before a reset of the log', async () => {
    const server = await own.fresh(kind, settings);
    await using db = await outboxDatabase(kind, server.url);
    for (let n = 0; n < 5; n += 1) await insert(db.pool, 'x');
    await using first = await BesideOwner.start(db.url, 'earliest');
    await first.untilEvents(5);
    await first.reader.close();
    const { identity } = await inspect(db.url);
    await nextSecond(db);
    await db.pool.query(kind === 'mysql' ? 'RESET BINARY LOGS AND GTIDS' : 'RESET MASTER');
    const { position: after = '' } = first.events.at(-1) ?? {};
    expect(await failure(BesideOwner.start(db.url, { after, identity }))).toMatchObject({
      code: expect.stringMatching(/^MYSQL_(POSITION_AHEAD|OFFSET_FOREIGN)$/) as string,
    });
  });
});

describe.each(bothKinds)('a log reader on a default %s', (kind) => {
  test('uses another server id than the owner, even a configured one', async () => {
    await using db = await outboxDatabase(kind);
    const serverId = db.serverId();
    await using owner = await Follower.start(db.url, { serverId });
    await using one = await BesideOwner.start(db.url, 'now', { serverId });
    await using other = await BesideOwner.start(db.url, 'now', { serverId });
    for (const payload of numbered(20, 'p')) await insert(db.pool, payload);
    for (const follower of [owner, one, other]) {
      await follower.untilEvents(20);
      expect(follower.payloads).toEqual(numbered(20, 'p'));
    }
    expect(owner.log.has('lost the binlog connection')).toBe(false);
    expect(await dumps(db)).toHaveLength(3);
  });

  test('reads from a position of a replaced server, whose file names differ', async () => {
    const source = await own.fresh(kind);
    await using db = await outboxDatabase(kind, source.url);
    await using replica = await startReplica(source);
    await using first = await BesideOwner.start(db.url, 'now');
    const { identity } = await inspect(db.url);
    for (const payload of ['a', 'b', 'c']) await insert(db.pool, payload);
    await first.untilEvents(3);
    await replica.catchUp();
    await replica.promote();
    const url = new URL(db.url);
    const there = new URL(replica.url);
    [url.hostname, url.port] = [there.hostname, there.port];
    const after = first.events[0]?.position ?? '';
    await using second = await BesideOwner.start(url.href, { after, identity });
    await second.untilEvents(2);
    expect(second.payloads).toEqual(['b', 'c']);
    const state = await inspect(url.href);
    expect(state.compare(after, state.head)).toBeLessThan(0);
    expect(state.bytesBehind(after)).toBeNull();
  });

  test('refuses a start that could miss a prepared XA transaction, unless it is told to ignore them', async () => {
    // The XA transactions of other tests would interfere.
    const server = await own.fresh(kind);
    await using db = await outboxDatabase(kind, server.url);
    await using before = await BesideOwner.start(db.url, 'now');
    const { identity } = await inspect(db.url);
    const xa = await createConnection({ uri: db.url, allowPublicKeyRetrieval: true });
    await xa.query("XA START 'x'");
    await insert(xa, 'prepared');
    await xa.query("XA END 'x'");
    await xa.query("XA PREPARE 'x'");
    await insert(db.pool, 'between');
    await before.untilEvents(1);
    expect(await failure(BesideOwner.start(db.url, 'now'))).toMatchObject({ code: 'MYSQL_XA_PREPARED' });
    await using after = await BesideOwner.start(db.url, {
      after: before.events[0]?.position ?? '',
      identity,
    });
    await using ignoring = await BesideOwner.start(db.url, 'now', { undecidedXa: 'ignore' });
    await xa.query("XA COMMIT 'x'");
    await xa.end();
    await insert(db.pool, 'last');
    await after.untilEvents(2);
    await ignoring.untilEvents(1);
    // The position records the prepared transaction, whose rows come earlier in the log.
    expect(after.payloads).toEqual(['prepared', 'last']);
    expect(ignoring.payloads).toEqual(['last']);
  });

  test('from a time includes an XA transaction that was prepared in an earlier file', async () => {
    const server = await own.fresh(kind);
    await using db = await outboxDatabase(kind, server.url);
    const xa = await createConnection({ uri: db.url, allowPublicKeyRetrieval: true });
    await xa.query("XA START 'x'");
    await insert(xa, 'prepared');
    await xa.query("XA END 'x'");
    await xa.query("XA PREPARE 'x'");
    await withConnection(server.url, (sql) => sql.query('flush binary logs'));
    await insert(db.pool, 'earlier');
    const time = await nextSecond(db);
    await xa.query("XA COMMIT 'x'");
    await xa.end();
    await insert(db.pool, 'last');
    await using reader = await BesideOwner.start(db.url, { time });
    await reader.until('the last event came', () => reader.payloads.includes('last'));
    expect(reader.payloads).toEqual(['prepared', 'last']);
  });

  test('needs no more privileges than an owner', async () => {
    await using db = await outboxDatabase(kind);
    await using user = await userWith(db, ['REPLICATION SLAVE', 'REPLICATION CLIENT', 'SELECT']);
    const { url } = user;
    await insert(db.pool, 'a');
    await using owner = await BesideOwner.start(db.url, 'earliest');
    await owner.untilEvents(1);
    const { identity, retainedBytes } = await inspect(url);
    expect(retainedBytes).toBeGreaterThan(0);
    const { position: after = '', transaction } = owner.events[0] ?? {};
    await using earliest = await BesideOwner.start(url, 'earliest');
    await using time = await BesideOwner.start(url, { time: transaction?.commitTime ?? '' });
    await using behind = await BesideOwner.start(url, { after, identity });
    await insert(db.pool, 'b');
    for (const reader of [earliest, time]) {
      await reader.untilEvents(2);
      expect(reader.payloads).toEqual(['a', 'b']);
    }
    await behind.untilEvents(1);
    expect(behind.payloads).toEqual(['b']);
  });

  test('that is stopped while it opens leaves nothing behind', async () => {
    await using db = await outboxDatabase(kind);
    await insert(db.pool, 'a');
    // Each delay aborts another step. The fixture fails the test if a connection remains.
    for (const delay of [0, 5, 10, 20, 30, 50]) {
      const signal = AbortSignal.timeout(delay);
      await BesideOwner.start(db.url, { time: new Date().toISOString() }, {}, signal).catch(
        (error: unknown) => {
          if (!signal.aborted) throw error;
        },
      );
    }
  });

  test('refuses a malformed time, and a position in a start snapshot', async () => {
    await using db = await outboxDatabase(kind);
    const { identity } = await inspect(db.url);
    expect(await failure(BesideOwner.start(db.url, { time: 'noon' }))).toMatchObject({
      code: 'MYSQL_POSITION',
    });
    expect(await failure(BesideOwner.start(db.url, { after: 'snapshot:["1"]', identity }))).toMatchObject({
      code: 'MYSQL_HISTORY_GONE',
    });
  });
});

async function failure(opening: Promise<BesideOwner>): Promise<Error & { code: string }> {
  const opened = await opening.catch((error: unknown) => error as Error & { code: string });
  if (!(opened instanceof BesideOwner)) return opened;
  await opened.reader.close();
  throw new Error('It was opened.');
}
