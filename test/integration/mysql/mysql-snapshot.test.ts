import { setTimeout as sleep } from 'node:timers/promises';
import type { Offset } from '@strandline/core';
import { MysqlTestOutbox, rowsOf, waitUntil } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { inSession, userWith } from '../shared/mysql-database.js';
import { SnapshotStage } from '../shared/snapshot-stage.js';

/** Replaces the outbox. The reader keeps its grant on that name. */
async function recreate({ db }: MysqlTestOutbox, columns: string): Promise<void> {
  await db.pool.query('drop table outbox');
  await db.pool.query(`create table outbox (${columns}, \`key\` varchar(20), payload text)`);
}

/** Matches an offset with one completed range, which reaches at least this row of the snapshot. */
function settledUpTo(...row: readonly (string | undefined)[]): (offset: Offset) => boolean {
  return (offset) => {
    const [run, other] = offset.completed;
    if (run === undefined || other !== undefined || !run.first.startsWith('snapshot:')) return false;
    return run.last === `snapshot:${JSON.stringify(row)}` || !run.last.startsWith('snapshot:');
  };
}

describe.each(['mysql', 'mariadb'] as const)('a start snapshot on %s', (kind) => {
  test('resumes across pages when it is ordered by several columns, one of them binary', async () => {
    await using outbox = await MysqlTestOutbox.create(kind);
    await using stage = new SnapshotStage(outbox, { outbox: { snapshotOrder: ['created_at', 'id'] } });
    await recreate(outbox, 'id binary(16) primary key, created_at datetime(6)');
    // The ids descend among rows with the same time, and end in zero bytes.
    const hex = (n: number): string => `${(10_000 - n).toString(16).padStart(8, '0')}${'00'.repeat(12)}`;
    const rows = Array.from({ length: 2_500 }, (_, n) => [
      Buffer.from(hex(n), 'hex'),
      n === 1_250 ? 'slow' : 'done',
      `2026-11-30 00:00:00.${String(Math.floor(n / 100)).padStart(6, '0')}`,
    ]);
    await outbox.db.pool.query('insert into outbox (id, `key`, created_at) values ?', [rows]);
    const first = await stage.interrupt(
      ['done'],
      settledUpTo('2026-11-30 00:00:00.000024', `0x${hex(2_400)}`),
    );
    expect(new Set(first).size).toBe(2_499);
    expect(first.length).toBe(2_499);
    await stage.start();
    await stage.untilHandled(1);
    expect(stage.ids).toEqual([`0x${hex(1_250)}`]);
  });

  test.each([
    ['varchar(20) collate utf8mb4_bin', (n: number) => `it's ${String(n).padStart(6, '0')} 🌊`],
    ['char(20) character set latin1', (n: number) => `é${String(n).padStart(6, '0')}`],
    ['bigint', (n: number) => String(9_007_199_254_740_992n + BigInt(n))],
    ['decimal(30,5)', (n: number) => `-${String(9_000_000 - n)}.00001`],
    ['timestamp(6)', (n: number) => `2026-10-25 02:00:00.${String(n).padStart(6, '0')}`],
  ])('resumes without a gap or a repeat when it is ordered by a %s', async (type, text) => {
    await using outbox = await MysqlTestOutbox.create(kind);
    await using stage = new SnapshotStage(outbox, { outbox: { snapshotOrder: ['id'] } });
    await recreate(outbox, `id ${type} primary key`);
    const expected = Array.from({ length: 2_001 }, (_, n) => text(n));
    await inSession(outbox.db, async (session) => {
      await session.query("set time_zone = '+00:00'");
      const rows = expected.map((id, n) => [id, n === 1_500 ? 'slow' : 'done']);
      await session.query('insert into outbox (id, `key`) values ?', [rows]);
    });
    const first = await stage.interrupt(['done'], settledUpTo(expected.at(-1)));
    await stage.start();
    await stage.untilHandled(1);
    expect(stage.ids).toEqual([expected[1_500]]);
    expect([...first, ...stage.ids].sort()).toEqual([...expected].sort());
  });

  test('is refused without a usable order', async () => {
    await using outbox = await MysqlTestOutbox.create(kind);
    const outcome = async (columns: string, ...snapshotOrder: string[]): Promise<unknown> => {
      await recreate(outbox, columns);
      await using stage = new SnapshotStage(
        outbox,
        snapshotOrder.length > 0 ? { outbox: { snapshotOrder } } : {},
      );
      return await stage.start().then(
        () => 'started',
        (error: unknown) => error,
      );
    };
    const order = { code: 'MYSQL_SNAPSHOT_ORDER' };
    expect(await outcome('id varchar(9) primary key')).toBe('started');
    expect(await outcome('id int')).toMatchObject(order);
    expect(await outcome('id int primary key, d double', 'd')).toMatchObject(order);
    expect(await outcome('id int primary key, e json', 'e')).toMatchObject(order);
    expect(await outcome('id int primary key', 'x')).toMatchObject({ code: 'MYSQL_COLUMN_MISSING' });
    expect(await outcome('id int, other int primary key')).toBe('started');
    expect(await outcome('id varchar(9) primary key, n int unique not null', 'N')).toBe('started');
  });

  test('locks no other table, and the outbox for a moment only', async () => {
    await using outbox = await MysqlTestOutbox.create(kind);
    await using stage = new SnapshotStage(outbox);
    await outbox.db.pool.query('create table orders (id int primary key)');
    await using open = await outbox.session();
    await open.begin();
    await open.insert(rowsOf('open'));
    const hasWaited = (): boolean => stage.log.has('is waiting for an open transaction');
    const started = stage.start();
    await (kind === 'mysql' ? waitUntil('it waits', hasWaited) : started);
    // The transaction stays open, so a lock that waited for it would block these inserts for good.
    await outbox.db.pool.query('insert into orders values (1)');
    // A writer waits during each attempt to lock the outbox, and proceeds between the attempts.
    for (const key of ['x', 'y', 'z']) {
      await outbox.insert(rowsOf(key));
      await sleep(300);
    }
    await open.commit();
    await started;
    await stage.untilHandled(4);
    expect(stage.ids.toSorted()).toEqual(['1', '2', '3', '4']);
    expect(hasWaited()).toBe(kind === 'mysql');
  });
});

test('on MySQL, a user who may not lock the outbox gets the grant as a remedy', async () => {
  await using outbox = await MysqlTestOutbox.create('mysql');
  const { db } = outbox;
  await using user = await userWith(db, [
    'SELECT',
    'REPLICATION SLAVE',
    'REPLICATION CLIENT',
    'XA_RECOVER_ADMIN',
  ]);
  await using stage = new SnapshotStage(outbox, { url: user.url });
  expect(await stage.refusal(stage.define())).toMatchObject({
    code: 'MYSQL_PRIVILEGE',
    remedy: expect.stringContaining('lock tables') as string,
  });
  await db.pool.query(`grant lock tables on ${db.name}.* to ${user.account}`);
  const ids = await outbox.insert(rowsOf('a'));
  await stage.start();
  await stage.untilHandled(ids);
});
