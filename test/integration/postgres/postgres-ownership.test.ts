import {
  asReader,
  insertRows,
  outboxSource,
  rowsInTurn,
  rowsOf,
  TcpProxy,
  waitUntil,
} from '@strandline/test-kit';
import type { Pipeline, PostgresOptions } from 'strandline';
import { describe, expect, test } from 'vitest';
import { App } from '../shared/source-app.js';

describe('a session of one’s own that the server still believes in', () => {
  test('is ended and replaced by its own process; nothing comes twice', async () => {
    await using app = await App.create();
    await using proxy = await TcpProxy.start(app.db.url);
    const { url } = outboxSource(app.db, asReader(proxy.url));
    const owner = await app.start({ url, silenceTimeout: 1_000, reconnect: { initialDelay: 10 } });
    const ids = await insertRows(app.db.pool, rowsInTurn(20, 4));
    await app.untilHandled(20);
    const { pid: stale } = await walsender(app);
    proxy.freeze();
    ids.push(...(await insertRows(app.db.pool, rowsInTurn(20, 4))));
    await app.untilHandled(40);
    const { pid, name } = await walsender(app);
    expect(pid).not.toBe(stale);
    expect(name).toMatch(/^strandline\/app\//);
    expect(owner.status()).toMatchObject({ state: 'running', epoch: 1, source: { reconnects: 1 } });
    await app.db.waitFor(
      'the stale session is gone',
      'SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE pid = $1)',
      [stale],
    );
    await app.stop(owner);
    expect(app.ids.toSorted((a, b) => Number(a) - Number(b))).toEqual(ids);
  });

  async function walsender(app: App): Promise<{ pid: number; name: string }> {
    const { rows } = await app.db.pool.query<{ pid: number; name: string }>(
      `SELECT pid, application_name AS name FROM pg_stat_activity
       WHERE pid = (SELECT active_pid FROM pg_replication_slots WHERE slot_name = $1)`,
      [app.source.slot],
    );
    return rows[0] ?? expect.fail('nobody reads the slot');
  }
});

describe('a process that comes back when another one has taken over', () => {
  /** The standby replaces an owner that waits four seconds before it reconnects. */
  async function takeOver(app: App, options: Partial<PostgresOptions> = {}): Promise<[Pipeline, Pipeline]> {
    const former = await app.start({ ...options, reconnect: { initialDelay: 4_000 } });
    const newer = await app.start({ ...options, reconnect: { initialDelay: 100 } });
    await insertRows(app.db.pool, rowsOf('a'));
    await app.untilHandled(1);
    await waitUntil('it is saved', () => former.status().unsaved === 0);
    await app.db.pool.query(
      'SELECT pg_terminate_backend(active_pid, 5000) FROM pg_replication_slots WHERE slot_name = $1',
      [app.source.slot],
    );
    await waitUntil('the other one has taken over', () => newer.status().state === 'running');
    await insertRows(app.db.pool, rowsOf('b'));
    return [former, newer];
  }

  test('and read on, stands by', async () => {
    await using app = await App.create();
    const [former] = await takeOver(app);
    const { rows } = await app.db.pool.query<{ lsn: string }>('SELECT pg_current_wal_lsn()::text AS lsn');
    await app.db.waitFor(
      'the slot is released further than the former owner has read',
      'SELECT confirmed_flush_lsn >= $2::pg_lsn FROM pg_replication_slots WHERE slot_name = $1',
      [app.source.slot, rows[0]?.lsn],
    );
    expect(former.status()).toMatchObject({ state: 'running', source: { state: 'reconnecting' } });
    await waitUntil('the former owner stands by', () => former.status().state === 'standby');
    expect(app.log.has('stopped by an error')).toBe(false);
    expect(app.ids).toEqual(['1', '2']);
  });

  test('and stopped, does nothing again, wherever the slot stands', async () => {
    await using app = await App.create();
    // The slot stays where it is, so that it does not tell.
    const [former, newer] = await takeOver(app, { retention: { age: 3_600_000 } });
    await app.untilHandled(2);
    await newer.stop();
    expect(former.status().source?.state).toBe('reconnecting');
    await insertRows(app.db.pool, rowsOf('c'));
    await app.untilHandled(3);
    expect(app.ids).toEqual(['1', '2', '3']);
    expect(former.status().epoch).toBe(3);
  });
});

test('of two processes that create the publication at once both start', async () => {
  await using app = await App.unprepared();
  const { db, source } = app;
  const other = await db.pool.connect();
  await other.query('BEGIN');
  await other.query(
    `CREATE PUBLICATION ${source.publication} FOR TABLE outbox
     WITH (publish = 'insert', publish_via_partition_root = true)`,
  );
  const pipeline = app.define();
  const started = pipeline.start();
  started.catch(() => undefined);
  await db.waitFor(
    'the other one waits',
    `SELECT EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database()
       AND lower(query) LIKE 'create publication%' AND wait_event_type = 'Lock')`,
  );
  await other.query('COMMIT');
  other.release();
  await started;
  expect(pipeline.status().state).toBe('running');
});
