import type { Offset } from '@strandline/core';
import {
  databaseKinds,
  offsetsWith,
  rowsInTurn,
  rowsOf,
  testOutbox,
  waitUntil,
  PostgresTestOutbox,
} from '@strandline/test-kit';
import { memoryOffsets, PermanentError, type OutboxEvent, type Pipeline } from 'strandline';
import { describe, expect, test } from 'vitest';
import { inSnapshot, SnapshotStage } from '../shared/snapshot-stage.js';

const idsOf = (events: readonly OutboxEvent[]): string[] => events.map(({ id }) => id);
const sorted = (ids: readonly string[]): string[] => ids.toSorted((a, b) => Number(a) - Number(b));

/** Row 2 holds the watermark, and rows 3 and 4 are a completed range after it. */
const SLOW_SECOND_ROW = rowsOf('done', 'slow', 'done', 'done', 'late', 'late');

function isStuckAtSecondRow({ watermark, completed: [range] }: Offset): boolean {
  return (
    watermark === 'snapshot:["1"]' && range?.first === 'snapshot:["3"]' && range.last === 'snapshot:["4"]'
  );
}

describe.each(databaseKinds)('a start snapshot on %s', (kind) => {
  test('has no gap to the stream and no overlap with it, while transactions commit, roll back or stay open', async () => {
    await using outbox = await testOutbox(kind);
    await using stage = new SnapshotStage(outbox);
    // These take smaller ids than the rows in the snapshot, and end after it has begun.
    await using plain = await outbox.session();
    await using nested = await outbox.session();
    await using aborted = await outbox.session();
    const open = Object.entries({ plain, nested, aborted });
    for (const [key, session] of open) {
      await session.begin();
      await session.insert(rowsOf(key));
      if (session === nested) await session.run('SAVEPOINT inner_one');
      await session.insert(rowsOf(key));
    }
    await outbox.insert(rowsInTurn(2_500, 20));
    await using writers = outbox.writers({ writers: 4, keys: 20, linger: 5 });
    await waitUntil('the writers have committed', () => writers.committed > 50);

    await using pipeline = stage.define();
    const started = pipeline.start();
    // Creating a slot waits for open transactions, and so does MySQL's lock on the outbox. MariaDB needs no lock.
    if (outbox instanceof PostgresTestOutbox)
      await outbox.db.waitFor(
        'slot creation waits',
        `SELECT EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database()
           AND query LIKE 'CREATE_REPLICATION_SLOT%' AND wait_event_type = 'Lock')`,
      );
    else if (kind === 'mysql')
      await waitUntil('the lock waits', () => stage.log.has('is waiting for an open transaction'));
    else await started;
    for (const [key, session] of open) {
      await session.insert(rowsOf(key));
      await (session === aborted ? session.rollback() : session.commit());
    }
    await started;
    const before = writers.committed;
    await waitUntil('the writers have committed more', () => writers.committed > before + 300);
    await writers.stop();
    const committed = await outbox.idsAbove('0');
    await stage.untilHandled(committed);
    await pipeline.stop();

    const events = stage.handled;
    expect(sorted(idsOf(events))).toEqual(committed);
    expect(events.filter(inSnapshot).length).toBeGreaterThanOrEqual(2_500);
    expect(events.filter((event) => !inSnapshot(event)).length).toBeGreaterThan(100);
    for (const key of new Set(events.map((event) => event.key))) {
      const ofKey = events.filter((event) => event.key === key);
      const fromSnapshot = sorted(idsOf(ofKey.filter(inSnapshot)));
      expect(idsOf(ofKey.slice(0, fromSnapshot.length)), key).toEqual(fromSnapshot);
    }
  });

  test('of an empty table does not delay the stream', async () => {
    await using outbox = await testOutbox(kind);
    await using stage = new SnapshotStage(outbox);
    await stage.start();
    const ids = await outbox.insert(rowsOf('a'));
    await stage.untilHandled(ids);
    expect(stage.ids).toEqual(ids);
    expect(stage.handled.some(inSnapshot)).toBe(false);
  });

  test('orders integer ids as numbers', async () => {
    await using outbox = await testOutbox(kind);
    await using stage = new SnapshotStage(outbox);
    const ids = await outbox.insert(['10', '9', '100', '-1'].map((id) => ({ id, key: 'k' })));
    await stage.start();
    await stage.untilHandled(ids);
    expect(stage.ids).toEqual(['-1', '9', '10', '100']);
  });

  test('stops before any row at a NULL in an order column, and continues once the row has a value', async () => {
    await using outbox = await testOutbox(kind);
    await using session = await outbox.session();
    await using stage = new SnapshotStage(outbox, { outbox: { snapshotOrder: ['n'] } });
    const ids = await outbox.insert(rowsOf('k', 'k', 'k'));
    await session.run('ALTER TABLE outbox ADD n int');
    await session.run('UPDATE outbox SET n = id WHERE id < 3');
    {
      await using failing = stage.define();
      await expect(failing.start().then(() => failing.finished)).rejects.toMatchObject({
        code: 'PIPELINE_ORDER_UNKNOWN',
        message: expect.stringMatching(/NULL/) as string,
      });
    }
    expect(stage.ids).toEqual([]);
    await session.run('UPDATE outbox SET n = id');
    await stage.start();
    await stage.untilHandled(ids);
    expect([...new Set(stage.ids)]).toEqual(ids);
  });

  test('is taken again if its offset was never saved', async () => {
    await using outbox = await testOutbox(kind);
    await using stage = new SnapshotStage(outbox);
    const ids = await outbox.insert(rowsOf('a', 'b'));
    {
      const offsets = offsetsWith(memoryOffsets(), {
        claim: () => Promise.reject(new Error('the store is unreachable')),
      });
      await using failing = stage.define(stage.record, { offsets });
      await expect(failing.start()).rejects.toThrow('the store is unreachable');
    }
    ids.push(...(await outbox.insert(rowsOf('c'))));
    await stage.start();
    ids.push(...(await outbox.insert(rowsOf('d'))));
    await stage.untilHandled(ids);
    expect(sorted(stage.ids)).toEqual(ids);
  });

  test('resumes after a crash before its first row, and leaves newer rows to the stream', async () => {
    await using outbox = await testOutbox(kind);
    await using stage = new SnapshotStage(outbox);
    const ids = await outbox.insert(rowsOf('slow', 'slow'));
    await stage.interrupt([], ({ watermark }) => watermark === 'snapshot:start');
    ids.push(...(await outbox.insert(rowsOf('slow', 'other'))));
    await stage.start();
    ids.push(...(await outbox.insert(rowsOf('last'))));
    await stage.untilHandled(ids);
    expect(sorted(stage.ids)).toEqual(ids);
    expect(idsOf(stage.handled.filter(inSnapshot))).toEqual(['1', '2']);
  });

  test('resumes after a crash, with rows inserted, updated and deleted in between', async () => {
    await using outbox = await testOutbox(kind);
    await using session = await outbox.session();
    await using stage = new SnapshotStage(outbox);
    await outbox.insert(SLOW_SECOND_ROW);
    const first = await stage.interrupt(['done', 'fresh'], isStuckAtSecondRow, () =>
      outbox.insert(rowsOf('fresh', 'late')),
    );
    expect(first.filter((id) => id !== '7')).toEqual(['1', '3', '4']);

    await session.run('DELETE FROM outbox WHERE id IN (3, 4, 5)');
    await session.run("UPDATE outbox SET payload = 'changed' WHERE id = 6");
    await outbox.insert([{ id: '4', key: 'slow', payload: 'reuses a settled id' }]);
    const [newest = ''] = await outbox.insert(rowsOf('slow'));
    await expect((await stage.start()).finished).rejects.toMatchObject({ code: 'HISTORY_IDS_REUSED' });
    await stage.define().verify({ acceptReused: 'new' });
    await stage.start();
    await stage.untilHandled(['2', '4', '6', '8', newest, ...(await outbox.insert(rowsOf('last')))]);
    const ofKey = (key: string): string[] => idsOf(stage.handled.filter((event) => event.key === key));
    expect(ofKey('slow')).toEqual(['2', '4', newest]);
    expect(ofKey('late')).toEqual(['6', '8']);
    expect(ofKey('done')).toEqual([]);
    expect(stage.handled.find(({ id }) => id === '6')?.payload).toBe('changed');
  });

  test('resumes after the rows that a former owner saves between the load of the offset and the claim', async () => {
    await using outbox = await testOutbox(kind);
    await using session = await outbox.session();
    await using stage = new SnapshotStage(outbox);
    await outbox.insert(rowsOf('done', 'slow', 'slow', 'late', 'late'));
    await stage.interrupt(['done'], ({ watermark }) => watermark === 'snapshot:["1"]');
    const store = stage.shared.offsets;
    const offsets = offsetsWith(store, {
      // The former owner has lost the database, but not the store. Its handlers end, and delete their rows.
      async load(name) {
        const offset = await store.load(name);
        if (offset?.watermark !== 'snapshot:["1"]') return offset;
        const further = {
          ...offset,
          watermark: 'snapshot:["3"]',
          completed: [],
          revision: offset.revision + 1,
        };
        expect(await store.commit(name, further)).toBe('saved');
        await session.run('DELETE FROM outbox WHERE id IN (2, 3)');
        return offset;
      },
    });
    await stage.start(stage.record, { offsets });
    await stage.untilHandled(await outbox.insert(rowsOf('late')));
    expect(stage.ids).toEqual(['4', '5', '6']);
  });

  test('resumes after a completed range whose rows were deleted', async () => {
    await using outbox = await testOutbox(kind);
    await using session = await outbox.session();
    await using stage = new SnapshotStage(outbox);
    await outbox.insert(SLOW_SECOND_ROW);
    await stage.interrupt(['done'], isStuckAtSecondRow);
    await session.run('DELETE FROM outbox WHERE id IN (2, 3, 4)');
    await stage.start();
    await stage.untilHandled(await outbox.insert(rowsOf('late')));
    expect(stage.ids).toEqual(['5', '6', '7']);
  });

  test.each(['log', 'snapshot'])(
    'follows the dead letters that a key has from an earlier %s',
    async (earlier) => {
      await using outbox = await testOutbox(kind);
      await using stage = new SnapshotStage(outbox);
      const settings = { parking: { poll: 20 } };
      const failing = (event: OutboxEvent): void => {
        if (event.id === '2') throw new PermanentError('It fails.');
      };
      const waiting = ({ deadLetters: client }: Pipeline, count: number) =>
        waitUntil('they wait', async () => (await client?.list({ state: 'waiting' }))?.length === count);
      await outbox.insert(earlier === 'log' ? rowsOf('a') : rowsOf('a', 'a'));
      const first = await stage.start(failing, settings);
      await outbox.insert(earlier === 'log' ? rowsOf('a', 'a') : rowsOf('a'));
      await waiting(first, 2);
      await stage.stop(first);
      await outbox.insert(rowsOf('a'));
      if (outbox instanceof PostgresTestOutbox) {
        await outbox.db.waitForSlot(outbox.db.slot(), 'inactive');
        await outbox.db.pool.query('SELECT pg_drop_replication_slot($1)', [outbox.db.slot()]);
      }

      const second = stage.define(stage.record, settings);
      await second.offset.reset();
      await second.start();
      await waiting(second, 6);
      await second.deadLetters?.retry({ key: 'a' });
      await stage.untilHandled(6);
      expect(stage.ids).toEqual(['2', '3', '1', '2', '3', '4']);
    },
  );
});
