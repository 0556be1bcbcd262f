import { StrandlineError, type Offset } from '@strandline/core';
import {
  faultless,
  idsOf,
  insertRows,
  judge,
  MemoryHistory,
  offsetsWith,
  PostgresTestOutbox,
  recorded,
  rowsInTurn,
  rowsOf,
  waitUntil,
  watchFor,
  type CommittedEvent,
} from '@strandline/test-kit';
import { definePipeline, postgres, type OutboxEvent, type Pipeline } from 'strandline';
import { describe, expect, test } from 'vitest';
import { inSnapshot, SnapshotStage } from '../shared/snapshot-stage.js';
import { App, changedUrl } from '../shared/source-app.js';

/** Whether the creation of a slot is waiting for older transactions. */
const SLOT_CREATION_WAITS = `SELECT EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database()
  AND query LIKE 'CREATE_REPLICATION_SLOT%' AND wait_event_type = 'Lock')`;

describe('a start snapshot on Postgres', () => {
  test('keeps the slot from advancing until its rows are settled', async () => {
    await using app = await App.create();
    await insertRows(app.db.pool, rowsOf('slow'));
    let release: () => void = () => undefined;
    const held = new Promise<void>((resolve) => (release = resolve));
    const pipeline = await app.start(
      { start: 'snapshot' },
      { handle: ({ key }) => (key === 'slow' ? held : undefined) },
    );
    await insertRows(app.db.pool, rowsOf('a'));
    await app.untilHandled(1);
    await waitUntil('it is saved', () => app.savedOffset('app')?.completed.length);
    await watchFor(300, 'the slot stays where the snapshot was taken', async () => {
      const { rows } = await app.db.pool.query<{ behind: boolean }>(
        'SELECT confirmed_flush_lsn <= $1::pg_lsn AS behind FROM pg_replication_slots WHERE slot_name = $2',
        [app.savedOffset('app')?.identity['snapshotLsn'], app.source.slot],
      );
      return rows[0]?.behind === true;
    });
    release();
    await app.untilHandled(2);
    await app.stop(pipeline);
  });

  test('and a large transaction after it are read despite the timeouts that the database sets', async () => {
    await using app = await App.create();
    // The test's own two sessions are older than the limits.
    const open = await app.db.pool.connect();
    await insertRows(app.db.pool, rowsInTurn(1_500, 20));
    // transaction_timeout came with version 17.
    await app.sql(`DO $$ BEGIN IF current_setting('server_version_num')::int >= 170000 THEN
      EXECUTE format('ALTER DATABASE %I SET transaction_timeout = ''1s''', current_database()); END IF; END $$`);
    await app.sql(`ALTER DATABASE ${app.db.name} SET idle_in_transaction_session_timeout = '1s'`);
    await app.sql(`ALTER DATABASE ${app.db.name} SET lock_timeout = '50ms'`);
    await open.query('BEGIN');
    await insertRows(open, rowsOf('k0'));
    // At this pace the snapshot and the transaction each take over a second. The transaction exceeds the buffers.
    const pipeline = app.define(
      { start: 'snapshot' },
      { window: { events: 50 }, handle: () => new Promise((resolve) => setTimeout(resolve, 20)) },
    );
    const started = pipeline.start();
    await app.db.waitFor('slot creation waits', SLOT_CREATION_WAITS);
    await app.db.waitFor(
      'slot creation has outlasted the limits',
      `${SLOT_CREATION_WAITS.slice(0, -1)} AND now() - query_start > '1.1s')`,
    );
    await open.query('COMMIT');
    open.release();
    await started;
    await insertRows(
      app.db.pool,
      rowsInTurn(6_000, 2_000).map(({ key }) => ({ key, payload: 'x'.repeat(5_000) })),
    );
    await app.untilHandled(3_500);
    expect(pipeline.status()).toMatchObject({ state: 'running', source: { reconnects: 0 } });
    await app.stop(pipeline);
  });

  test('continues after a lost connection, and delivers each row once', async () => {
    await using app = await App.create();
    const ids = await insertRows(app.db.pool, rowsInTurn(4_000, 40));
    let isCut = false;
    const pipeline = await app.start(
      { start: 'snapshot' },
      {
        window: { events: 500 },
        handle: async () => {
          if (isCut || app.handled.length < 1_200) return;
          isCut = true;
          await app.sql(
            `SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity
             WHERE datname = current_database() AND application_name LIKE 'strandline/%'`,
          );
          await app.sql(
            `INSERT INTO outbox (key) VALUES ('new'); UPDATE outbox SET payload = 'changed' WHERE id % 7 = 0`,
          );
        },
      },
    );
    await app.untilHandled(4_001);
    await app.stop(pipeline);
    expect(app.ids.length).toBe(4_001);
    expect(app.ids.toSorted((a, b) => Number(a) - Number(b)).slice(0, 4_000)).toEqual(ids);
    expect(app.log.has('; reconnecting')).toBe(true);
  });
});

/** More than the keys whose handlers are held. */
const CONCURRENCY = 16;

/** Successive runs of a pipeline on one outbox. Each may end in a crash. */
class CrashingRuns {
  readonly history = new MemoryHistory();
  readonly positions = new Map<string, string>();
  #run = 0;

  constructor(
    readonly app: App,
    readonly options: Partial<Parameters<typeof postgres>[0]> = {},
  ) {}

  /** @param held keys whose handlers wait until the process dies */
  async start(
    held: readonly string[],
    window = 10_000,
  ): Promise<{ pipeline: Pipeline; crash: () => Promise<void> }> {
    this.#run += 1;
    const run = this.#run;
    const store = this.app.shared.offsets;
    let isDead = false;
    const dead = new StrandlineError('OFFSETS_UNAVAILABLE', 'The process is dead.', 'None.', {
      transient: true,
    });
    const offsets = offsetsWith(store, {
      commit: (name, offset) => (isDead ? Promise.reject(dead) : store.commit(name, offset)),
    });
    const pipeline = definePipeline({
      name: 'app',
      source: postgres({ ...this.app.source, start: 'snapshot', ...this.options }),
      offsets,
      commitInterval: 10,
      concurrency: CONCURRENCY,
      window: { events: window },
      // Otherwise the held keys would overflow, and leave no gaps between the settled ranges.
      maxPerKey: window,
      drainTimeout: 0,
      log: this.app.log,
      handle: (event, { attempt, signal }) =>
        recorded(this.history.record, { run, attempt, events: [event] }, async () => {
          this.positions.set(event.id, event.position);
          if (!held.includes(event.key)) return;
          await new Promise((_, reject) => {
            signal.addEventListener('abort', () => {
              reject(new Error('the process is dead'));
            });
          });
        }),
    });
    await this.app.keep(pipeline).start();
    return {
      pipeline,
      crash: async () => {
        isDead = true;
        await pipeline.stop();
      },
    };
  }

  /** The committed events for the checker, each at the position where a handler saw it. */
  committed(rows: readonly { readonly id: string; readonly key: string }[]): CommittedEvent[] {
    return rows.map(({ id, key }) => ({ id, key, position: this.positions.get(id) ?? 'never seen' }));
  }

  get saved(): Offset {
    return this.app.savedOffset('app') ?? expect.fail('nothing is saved');
  }
}

describe('a crash in the middle of the snapshot', () => {
  test('three times in a row, with changing rows and a slow key that holds the watermark, loses no event', async () => {
    await using app = await App.create();
    await app.sql(
      `INSERT INTO outbox (id, key) SELECT n * 10, 'k' || n % 30 FROM generate_series(1, 3000) n`,
    );
    await app.sql(`UPDATE outbox SET key = 'slow' WHERE id IN (50, 60)`);
    const { rows: original } = await app.db.pool.query<{ id: string; key: string }>(
      'SELECT id, key FROM outbox ORDER BY id',
    );
    const added: { id: string; key: string }[] = [];
    const add = async (id: number | null, key: string): Promise<void> => {
      const { rows } = await app.db.pool.query<{ id: string; key: string }>(
        `INSERT INTO outbox (id, key) VALUES (coalesce($1, 40000 + nextval('outbox_id_seq')), $2) RETURNING id, key`,
        [id, key],
      );
      added.push(...rows);
    };
    const runs = new CrashingRuns(app);
    const { history } = runs;
    /** Deletes rows, except those whose handler was interrupted: the test checks that they are redelivered. */
    const remove = async (condition: string): Promise<void> => {
      const cutShort = history.ids('started').filter((id) => !history.succeeded.has(id));
      await app.db.pool.query(`DELETE FROM outbox WHERE ${condition} AND id <> ALL ($1::bigint[])`, [
        cutShort,
      ]);
    };

    // Run 1 stalls after some 1,800 of the rows, in the second fetch of them, and dies.
    const heldKeys = ['slow', ...Array.from({ length: 10 }, (_, n) => `k${String(n + 10)}`)];
    const first = await runs.start(heldKeys, 600);
    await waitUntil('its window is full', () => first.pipeline.status().paused === 'window');
    await history.until('the rest has succeeded', () => history.succeeded.size >= 1_000);
    await waitUntil('the successes are saved', () => first.pipeline.status().unsaved === 0);
    const keysDone = new Set(history.ids('succeeded'));
    await first.crash();
    expect(runs.saved.watermark).toBe('snapshot:["40"]');
    expect(runs.saved.completed.length).toBeGreaterThan(20);

    // Meanwhile: rows with ids behind, inside and ahead of what was read; changed rows, so that they look new; and
    // rows that are gone, handled and not handled.
    for (const [id, key] of [
      [11, 'k1'],
      [14_005, 'k15'],
      [29_999, 'k25'],
      [null, 'k5'],
      [null, 'slow'],
    ] as const)
      await add(id, key);
    await app.sql(`UPDATE outbox SET payload = 'changed' WHERE id % 40 = 0`);
    await app.sql(`UPDATE outbox SET payload = 'changed since' WHERE id = 14005`);
    await remove('id % 170 = 0');
    // Some of the deleted rows are the bounds of completed ranges.
    const ends = runs.saved.completed.slice(0, 40).flatMap(({ first, last }) => [first, last]);
    const endIds = ends.flatMap((end) =>
      end.startsWith('snapshot:') ? (JSON.parse(end.slice(9)) as string[]) : [],
    );
    await remove(`id IN (${endIds.filter((_, n) => n % 3 === 0).join(', ')})`);

    // Run 2 crashes in the first tenth of the rows. Its offset must keep the completed ranges that it has not reached.
    const brief = await runs.start(
      heldKeys.filter((key) => key !== 'k10'),
      100,
    );
    await history.until('something new has settled', () => history.ids('succeeded', 2).length > 0);
    await waitUntil('it is saved', () => brief.pipeline.status().unsaved === 0);
    await brief.crash();

    // Run 3 dies as well, with the slow key still holding everything.
    const second = await runs.start(['slow']);
    await add(null, 'k7');
    await history.until('the stream has been reached', () => history.succeeded.has(added.at(-1)?.id ?? ''));
    await waitUntil('the successes are saved', () => second.pipeline.status().unsaved === 0);
    await second.crash();
    expect(runs.saved.watermark).toBe('snapshot:["40"]');
    await add(45, 'k12');
    await add(null, 'k12');
    await app.sql(`UPDATE outbox SET payload = 'again' WHERE id % 30 = 0`);
    await remove('id % 230 = 0');

    const third = await runs.start([]);
    const { rows: left } = await app.db.pool.query<{ id: string }>('SELECT id FROM outbox');
    await history.until('everything has succeeded', () => left.every(({ id }) => history.succeeded.has(id)));
    await waitUntil(
      'the snapshot is over',
      () => !third.pipeline.status().watermark?.startsWith('snapshot:'),
    );
    await third.pipeline.stop();

    // Rows that were deleted before they were handled are not expected.
    const isGone = new Set(original.map(({ id }) => id));
    for (const { id } of left) isGone.delete(id);
    const expected = [...original, ...added].filter(({ id }) => !isGone.has(id) || history.succeeded.has(id));
    const { duplicates, ...rest } = judge(runs.committed(expected), history.entries);
    expect(rest).toMatchObject(faultless);
    // Only events that were in flight at a crash repeat: the heads of the slow key and of the ten held keys.
    expect(duplicates.length).toBeLessThanOrEqual(2 * CONCURRENCY);
    expect(idsOf(duplicates).filter((id) => keysDone.has(id))).toEqual([]);
    // Newer rows were delivered once, by the stream.
    for (const { id } of added) {
      expect(history.ids('succeeded').filter((succeeded) => succeeded === id)).toHaveLength(1);
      expect(runs.positions.get(id)).not.toMatch(/^snapshot:/);
    }
  });

  test.each([
    ['between the first claim and the creation of the slot loses no row', 1, true, 3],
    [
      'between the creation of the slot and the second claim leads to a new slot and a new snapshot',
      2,
      false,
      3,
    ],
    ['during the second claim, which was saved, keeps the slot and its snapshot', 2, true, 2],
  ])('%s', async (_, fatalClaim, isSaved, snapshotRows) => {
    await using outbox = await PostgresTestOutbox.create();
    await using stage = new SnapshotStage(outbox);
    const ids = await outbox.insert(rowsOf('a', 'b'));
    const store = stage.shared.offsets;
    let claims = 0;
    const offsets = offsetsWith(store, {
      async claim(name, seed) {
        claims += 1;
        if (claims < fatalClaim) return store.claim(name, seed);
        if (isSaved) await store.claim(name, seed);
        throw new Error('killed');
      },
    });
    await expect(stage.start(stage.record, { offsets })).rejects.toMatchObject({
      cause: { message: 'killed' },
    });
    expect(stage.savedOffset('app')?.watermark).toBe('snapshot:start');
    const slots = await outbox.db.pool.query('SELECT FROM pg_replication_slots WHERE slot_name = $1', [
      outbox.db.slot(),
    ]);
    expect(slots.rowCount).toBe(fatalClaim === 1 ? 0 : 1);
    ids.push(...(await outbox.insert(rowsOf('c'))));
    const pipeline = await stage.start();
    ids.push(...(await outbox.insert(rowsOf('d'))));
    await stage.untilHandled(4);
    expect(stage.ids).toEqual(ids);
    expect(stage.handled.filter(inSnapshot).map(({ id }) => id)).toEqual(ids.slice(0, snapshotRows));
    await stage.stop(pipeline);
  });

  test('does not repeat rows whose id a cast to its type would cut', async () => {
    await using outbox = await PostgresTestOutbox.create();
    await using stage = new SnapshotStage(outbox, { outbox: { snapshotOrder: ['id'] } });
    // More than one fetch, and one row after them.
    await outbox.db.pool.query(
      `ALTER TABLE outbox DROP id, ADD id char(6) PRIMARY KEY;
       INSERT INTO outbox (id, key)
       SELECT 'A' || lpad(n::text, 5, '0'), CASE n WHEN 1201 THEN 'slow' ELSE 'done' END FROM generate_series(1, 1201) n`,
    );
    await stage.interrupt(['done'], ({ watermark }) => watermark === 'snapshot:["A01200"]');
    await stage.start();
    await stage.untilHandled(['A01201']);
    expect(stage.ids).toEqual(['A01201']);
  });

  test('loses no event when the order column has many equal values', async () => {
    await using app = await App.create();
    // Newest ids first, a hundred rows at each time, times with microseconds.
    await app.sql(
      `INSERT INTO outbox (id, key, created_at)
       SELECT 5001 - n, 'k' || n % 7, timestamptz '2026-01-01 00:00:00.000001+00' + (n / 100) * interval '1 microsecond'
       FROM generate_series(1, 2500) n`,
    );
    const { rows } = await app.db.pool.query<{ id: string; key: string }>(
      'SELECT id, key FROM outbox ORDER BY created_at, id',
    );
    const runs = new CrashingRuns(app, {
      outbox: { ...app.source.outbox, snapshotOrder: ['created_at'] },
    });
    const { history } = runs;
    const first = await runs.start(['k3']);
    await history.until('some have succeeded', () => history.succeeded.size >= 700);
    await waitUntil('the successes are saved', () => first.pipeline.status().unsaved === 0);
    await first.crash();
    const second = await runs.start([]);
    await history.untilSucceeded(2_500);
    await second.pipeline.stop();
    const { duplicates, ...rest } = judge(runs.committed(rows), history.entries);
    expect(rest).toMatchObject(faultless);
    expect(duplicates.length).toBeLessThanOrEqual(CONCURRENCY);
  });
});

describe('several processes that start for the first time at once', () => {
  test('take one snapshot, handle each row once, and have one owner', async () => {
    await using app = await App.create();
    const ids = await insertRows(app.db.pool, rowsInTurn(1_500, 30));
    const pipelines = [1, 2, 3, 4].map(() => app.define({ start: 'snapshot' }));
    await Promise.all(pipelines.map((pipeline) => pipeline.start()));
    ids.push(...(await insertRows(app.db.pool, rowsInTurn(100, 30))));
    await app.untilHandled(1_600);
    expect(pipelines.map((pipeline) => pipeline.status().state).toSorted()).toEqual([
      'running',
      'standby',
      'standby',
      'standby',
    ]);
    for (const pipeline of pipelines) await app.stop(pipeline);
    expect(app.ids.toSorted((a, b) => Number(a) - Number(b))).toEqual(ids);
    expect(app.log.has('lost ownership')).toBe(false);
  });

  test('take one snapshot when both have found no offset and no slot', async () => {
    await using outbox = await PostgresTestOutbox.create();
    await using stage = new SnapshotStage(outbox);
    await using lock = await outbox.session();
    await outbox.insert(rowsOf('a', 'b', 'c'));
    const keys = `hashtext('strandline'), hashtext('${outbox.db.slot()}')`;
    await lock.run(`SELECT pg_advisory_lock(${keys})`);
    const states = (): string[] => pipelines.map((pipeline) => pipeline.status().state).toSorted();
    const pipelines = [1, 2].map(() => {
      // Nothing settles before the other process has had its turn.
      const handle = async (event: OutboxEvent): Promise<void> => {
        await waitUntil('the other one stands by', () => states().includes('standby'));
        stage.record(event);
      };
      return stage.define(handle);
    });
    const started = Promise.all(pipelines.map((pipeline) => pipeline.start()));
    await outbox.db.waitFor(
      'both have looked, and ask for the lock',
      `SELECT count(*) = 2 FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'select pg_try_advisory_lock%'`,
    );
    await lock.run(`SELECT pg_advisory_unlock(${keys})`);
    await started;
    await stage.untilHandled(['1', '2', '3', ...(await outbox.insert(rowsOf('after')))]);
    expect(stage.log.has('lost ownership')).toBe(false);
    expect(stage.ids.toSorted()).toEqual(['1', '2', '3', '4']);
    expect(states()).toEqual(['running', 'standby']);
  });
});

describe('the snapshot order', () => {
  test.each(['uuid', 'text', 'numeric'])('is followed with an id of type %s', async (type) => {
    await using app = await App.withTables(
      `CREATE TABLE outbox (id ${type} PRIMARY KEY, key text, payload text, at timestamptz, n int)`,
    );
    await app.sql(
      `INSERT INTO outbox VALUES (${type === 'uuid' ? 'gen_random_uuid()' : `'7'`}, 'b', '', '2026-01-02', 1)`,
    );
    await app.sql(
      `INSERT INTO outbox VALUES (${type === 'uuid' ? 'gen_random_uuid()' : `'8'`}, 'a', '', '2026-01-01', 1)`,
    );
    const outbox = { ...app.source.outbox, snapshotOrder: ['n', 'at'] };
    const pipeline = await app.start({ start: 'snapshot', outbox });
    await app.untilHandled(2);
    expect(app.handled.map(({ key }) => key)).toEqual(['a', 'b']);
    await app.stop(pipeline);
  });

  test('by a column that does not exist is refused before the slot is created', async () => {
    await using app = await App.create();
    const outbox = { ...app.source.outbox, snapshotOrder: ['createdAt'] };
    const refused = await app.refusal(app.define({ start: 'snapshot', outbox }));
    expect(refused).toMatchObject({ code: 'PG_SNAPSHOT_ORDER' });
    expect(refused.message).toMatch(/"createdAt".*created_at/);
    expect(await app.hasSlot()).toBe(false);
  });
});

describe('column values are the same in the snapshot and in the stream', () => {
  /** A sample value of each type. */
  const values: Readonly<Record<string, string>> = {
    bool: 'true',
    'char(5)': `'ab'`,
    varchar: `'  padded '`,
    text: `E'\\uFEFFtext\\t\\n"\\'\\\\'`,
    name: `'some name'`,
    int2: '-32768',
    int8: '9007199254740993',
    numeric: `'1.10'`,
    'numeric(30,5)': `'123456789012345678901234.50000'`,
    float4: '0.1',
    float8: '0.1::float8 + 0.2::float8',
    timestamptz: `'2026-03-29 01:30:00.123456+00'`,
    timestamp: `'2026-03-04 05:06:07.000001'`,
    date: `'2026-03-04'`,
    time: `'23:59:59.999999'`,
    timetz: `'04:05:06.789-08'`,
    interval: `'1 year 2 months -3 days 04:05:06.789'`,
    bytea: `'\\x00ff5c27'::bytea`,
    uuid: `'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'`,
    json: `'{"b":1,  "a":[1.10]}'`,
    jsonb: `'{"b":1,  "a":[1.10]}'`,
    money: `'1234.5'`,
    'text[]': `ARRAY['a,b', NULL, '"', '']`,
    'timestamptz[]': `ARRAY['2026-03-29 01:30:00+00'::timestamptz]`,
    int4range: `'[1,5)'`,
    tstzrange: `'[2026-01-01 00:00+00, 2026-01-02 00:00+00)'`,
    inet: `'192.168.0.1/24'`,
    macaddr: `'08:00:2b:01:02:03'`,
    'bit(3)': `B'101'`,
    varbit: `B'1'`,
    point: `'(0.1, 0.30000000000000004)'`,
    xml: `'<a>ü</a>'`,
    oid: '4294967295',
    mood: `'so so'`,
    email: `'A@B'`,
    pair: `ROW('2026-01-01 00:00+00'::timestamptz, '\\x5c'::bytea)`,
  };
  const columns = Object.keys(values).map((_, n) => `c${String(n)}`);

  test.each([
    ['with default settings', []],
    [
      'under odd settings of the database',
      [
        `datestyle = 'German, DMY'`,
        `timezone = 'Asia/Kathmandu'`,
        'bytea_output = escape',
        'extra_float_digits = -3',
        `intervalstyle = 'sql_standard'`,
        'xmlbinary = hex',
        'row_security = off',
        'standard_conforming_strings = off',
        `search_path = 'elsewhere'`,
        'quote_all_identifiers = on',
        `client_encoding = 'LATIN1'`,
        `default_transaction_isolation = serializable`,
        // The SQL store must have time to replace it at its login.
        `statement_timeout = 500`,
        'idle_in_transaction_session_timeout = 1',
        'lock_timeout = 1',
      ],
    ],
  ])('%s: for every type, in keys of one column or many, in ids and payloads', async (_, settings) => {
    const types = Object.keys(values).map((type, n) => `${columns[n] ?? ''} ${type}`);
    await using app = await App.withTables(`
      CREATE TYPE mood AS ENUM ('so so');
      CREATE DOMAIN email AS text CHECK (VALUE LIKE '%@%');
      CREATE TYPE pair AS (at timestamptz, raw bytea);
      CREATE TABLE public.outbox (id bigint GENERATED ALWAYS AS IDENTITY, ${types.join(', ')})`);
    // Postgres 19 has only standard strings.
    const { rowCount: from19 } = await app.db.pool.query(
      "SELECT WHERE current_setting('server_version_num')::int >= 190000",
    );
    for (const setting of settings.filter((one) => from19 === 0 || !one.startsWith('standard_conforming')))
      await app.sql(`ALTER DATABASE ${app.db.name} SET ${setting}`);
    const insert = `INSERT INTO public.outbox (${columns.join(', ')}) VALUES (${Object.values(values).join(', ')})`;
    // This session is older than the settings.
    await app.sql(insert);
    const outbox = {
      table: 'public.outbox',
      id: 'id',
      key: columns.slice(0, 32),
      payload: columns[17] ?? '',
      columns,
    };
    const pipeline = await app.start({ start: 'snapshot', outbox });
    await app.sql(insert);
    await app.untilHandled(2);
    await app.stop(pipeline);
    const [fromSnapshot, fromStream] = app.handled;
    expect(fromSnapshot?.position).toMatch(/^snapshot:/);
    expect(fromStream?.position).not.toMatch(/^snapshot:/);
    const named = (event: OutboxEvent | undefined): unknown =>
      Object.fromEntries(Object.keys(values).map((type, n) => [type, event?.columns[columns[n] ?? '']]));
    expect(named(fromSnapshot)).toEqual(named(fromStream));
    expect(fromSnapshot?.key).toBe(fromStream?.key);
    expect(fromSnapshot?.payloadText).toBe(fromStream?.payloadText);
    expect(fromStream?.payload).toEqual(Buffer.from([0, 255, 0x5c, 0x27]));
    // Both also equal the inserted values exactly.
    expect(named(fromStream)).toMatchObject({
      bool: 't',
      'char(5)': 'ab   ',
      varchar: '  padded ',
      text: '\ufefftext\t\n"\'\\',
      int8: '9007199254740993',
      numeric: '1.10',
      'numeric(30,5)': '123456789012345678901234.50000',
      float4: '0.1',
      float8: '0.30000000000000004',
      timestamptz: '2026-03-29 01:30:00.123456+00',
      timestamp: '2026-03-04 05:06:07.000001',
      date: '2026-03-04',
      interval: '1 year 2 mons -3 days +04:05:06.789',
      bytea: '\\x00ff5c27',
      json: '{"b":1,  "a":[1.10]}',
      jsonb: '{"a": [1.10], "b": 1}',
      oid: '4294967295',
      xml: '<a>ü</a>',
    });
  });

  test('for a role with its own settings', async () => {
    await using app = await App.create();
    const role = `${app.db.name}_role`;
    await app.sql(`CREATE ROLE ${role} LOGIN SUPERUSER PASSWORD 'of-the-role'`);
    try {
      await app.sql(
        `ALTER ROLE ${role} SET timezone = 'America/St_Johns'; ALTER ROLE ${role} SET datestyle = 'SQL, MDY'`,
      );
      const url = changedUrl(app.db.url, { username: role, password: 'of-the-role' });
      const outbox = { ...app.source.outbox, key: 'created_at' };
      await app.sql(`INSERT INTO outbox (key, created_at) VALUES ('', '2026-01-01 00:00:00.1+00')`);
      const pipeline = await app.start({ start: 'snapshot', url, outbox });
      await app.sql(`INSERT INTO outbox (key, created_at) VALUES ('', '2026-01-01 00:00:00.1+00')`);
      await app.untilHandled(2);
      expect(app.handled.map(({ key }) => key)).toEqual([
        '2026-01-01 00:00:00.1+00',
        '2026-01-01 00:00:00.1+00',
      ]);
      await app.stop(pipeline);
    } finally {
      await app.sql(`DROP OWNED BY ${role}; DROP ROLE ${role}`);
    }
  });
});
