import { databaseKinds, TestLog, waitUntil } from '@strandline/test-kit';
import type pg from 'pg';
import { batchInbox, definePipeline, memoryOffsets, type OutboxEvent } from 'strandline';
import { memorySource } from 'strandline/testing';
import { describe, expect, test } from 'vitest';
import { context, InboxDatabase, outboxEvent } from '../shared/inbox-database.js';
import { appliedIn, effectsTable, eventsOf, write, type Run } from '../shared/sharing-suite.js';

const IGNORES_CANCEL = `DO $$ BEGIN LOOP BEGIN PERFORM pg_sleep(900); EXCEPTION WHEN query_canceled THEN NULL; END; END LOOP; END $$`;
const LOCKS = `INSERT INTO counters VALUES ('locked', 0)`;
/** The check of a pool's older connections would need a login too. */
const OPTIONS = { detectFailover: false };

describe.each(databaseKinds)('%s: a transaction that the inbox cannot end', (kind) => {
  test.each(['shareTransactions', 'batchInbox'])(
    'with %s, its events wait without a connection, are reported, and let other keys pass',
    async (form) => {
      await using db = await InboxDatabase.create(kind);
      await db.run(effectsTable(db));
      await db.handler(() => undefined)(outboxEvent('0'), context());
      const url = db.isPostgres ? db.url : await db.poorUser();
      const pool = db.open(4, url).pool as pg.Pool;
      // MySQL's SLEEP notices a closed connection, but a wait for a lock does not.
      const blocker = db.open(1).pool as pg.Pool;
      if (!db.isPostgres) {
        for (const statement of ['BEGIN', LOCKS]) await blocker.query(statement);
        // The pool keeps its connections, but the one for KILL cannot log in.
        await Promise.all([1, 2, 3, 4].map(() => pool.query('DO SLEEP(0.1)')));
        await db.run(`ALTER USER ${new URL(url).username} ACCOUNT LOCK`);
      }
      let hasRun = false;
      const effect = async (run: Run, event: OutboxEvent): Promise<void> => {
        await write(run, event);
        if (event.id !== 'b1' || hasRun) return;
        hasRun = true;
        await run(db.isPostgres ? IGNORES_CANCEL : LOCKS);
      };
      const [source, log] = [memorySource(), new TestLog()];
      for (const event of eventsOf('abcdef', 1)) source.append(event);
      const common = {
        name: 'slow',
        source,
        offsets: memoryOffsets(),
        log,
        handlerTimeout: 2_000,
        concurrency: 2,
      };
      await using pipeline =
        form === 'batchInbox'
          ? definePipeline({
              ...common,
              batch: { across: 'keys' },
              handle: batchInbox(
                pool,
                async (tx, events) => {
                  for (const event of events) await effect((sql) => tx.query(sql), event);
                },
                OPTIONS,
              ),
            })
          : definePipeline({
              ...common,
              handle: db.handlerOn(pool, (tx, event) => effect((sql) => tx.run(sql), event), {
                ...OPTIONS,
                shareTransactions: true,
              }),
            });
      await pipeline.start();
      await waitUntil('the wait is reported', () => pipeline.details().inboxUnavailable === true);
      for (const event of [{ key: 'b', id: 'b2' }, ...eventsOf('z', 1)]) source.append(event);
      await waitUntil('another key is applied', async () => (await appliedIn(db)).includes('z1'));
      expect([await appliedIn(db), log.count('is still open on the server')]).toEqual(['z1', 1]);
      await pool.query('SELECT 1');

      if (!db.isPostgres) await db.run(`ALTER USER ${new URL(url).username} ACCOUNT UNLOCK`);
      await blocker.query('ROLLBACK');
      for (const session of await db.slowSessions()) await db.endSession(session);
      await waitUntil('all are settled', () => pipeline.status().settled === 8);
      expect(await appliedIn(db)).toBe('a1 b1 b2 c1 d1 e1 f1 z1');
      expect(log.count('handler failed')).toBe(0);
    },
  );
});
