import { PostgresTestOutbox, rowsInTurn, rowsOf, testDatabase } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import {
  CONTINUOUSLY,
  oldRowsIn,
  prunerOf,
  PruneStage,
  untilEmpty,
  untilHeldBackBy,
  untilPruning,
} from './prune-stage.js';
import { StoppableReplica } from './stoppable-replica.js';

describe('pruning on Postgres', () => {
  test('pauses while a replica lags', async () => {
    await using outbox = await PostgresTestOutbox.create();
    await using replica = await StoppableReplica.follow(outbox.url);
    await using stage = new PruneStage(outbox);
    replica.standStill();
    const ids = await outbox.insert(rowsInTurn(400, 7));
    const pipeline = await stage.start(
      'orders',
      { keep: 0, ...CONTINUOUSLY, replicaLag: { bytes: 1_000 } },
      'snapshot',
    );
    const { paused } = await untilPruning('pruning pauses', pipeline, (status) => status.paused !== null);
    expect(paused).toMatchObject({ kind: 'replicas', why: expect.stringContaining(replica.name) as string });
    expect(await outbox.idsAbove('0')).toEqual(ids);
    replica.goOn();
    await untilEmpty(outbox);
  });

  test('waits for the slot of a pipeline that the stores have forgotten, until the slot is dropped', async () => {
    await using outbox = await PostgresTestOutbox.create();
    const slot = outbox.db.slot('stopped');
    await using stage = new PruneStage(outbox);
    await (await stage.start('stopped')).stop();
    const ids = await outbox.insert(rowsOf('a', 'b'));
    const fast = await stage.start('fast', { keep: 0, ...CONTINUOUSLY }, 'snapshot');
    await untilHeldBackBy(fast, 'pipeline stopped');

    await stage.define('stopped').offset.reset(() => Promise.resolve());
    // Its checkpoint would still speak for it.
    await outbox.db.pool.query(
      "DELETE FROM strandline.strandline_letter_owners WHERE pipeline_name = 'stopped'",
    );
    await untilHeldBackBy(fast, `slot ${slot}`);
    expect(await outbox.idsAbove('0')).toEqual(ids);
    await outbox.db.pool.query('SELECT pg_drop_replication_slot($1)', [slot]);
    await untilEmpty(outbox);
  });

  test("waits for another pipeline's start snapshot, and for an offset that does not name its table", async () => {
    await using outbox = await PostgresTestOutbox.create();
    await using stage = new PruneStage(outbox);
    const ids = await outbox.insert(rowsOf('a', 'b'));
    const release = stage.hold('reading');
    await stage.start('reading', undefined, 'snapshot');
    const fast = await stage.start('fast', { keep: 0, ...CONTINUOUSLY });
    await untilHeldBackBy(fast, 'pipeline reading');

    const { identity, ...rest } = stage.savedOffset('fast') ?? expect.fail('There is no offset.');
    const old = Object.fromEntries(Object.entries(identity).filter(([name]) => !name.startsWith('table')));
    stage.storage.set('old', { ...rest, identity: old });
    release();
    await untilPruning(
      'only the old offset holds pruning back',
      fast,
      ({ heldBack: [first, second] }) =>
        first?.who === 'pipeline old' &&
        first.why.includes('does not name its table') &&
        second === undefined,
    );
    expect(await outbox.idsAbove('0')).toEqual(ids);
    stage.storage.delete('old');
    await untilEmpty(outbox);
    expect(stage.ids('reading')).toEqual(new Set(ids));
  });

  test('waits for the required pipelines, runs in one process at a time, and deletes nothing in a dry run', async () => {
    await using outbox = await PostgresTestOutbox.create();
    await using stage = new PruneStage(outbox);
    const strict = { keep: 0, ...CONTINUOUSLY, pipelines: ['elsewhere'] };
    const first = await stage.start('first', strict);
    const ids = await outbox.insert(rowsOf('a', 'b', 'c'));
    await untilPruning('the first pruner waits', first, ({ state, heldBack }) =>
      state === 'waiting' ? heldBack.some(({ who }) => who === 'pipeline elsewhere') : false,
    );
    const second = await stage.start('second', { keep: 0, ...CONTINUOUSLY });
    await untilPruning('the second pruner stands by', second, ({ state }) => state === 'elsewhere');
    const { outcome, survey } = await second.prune({ keep: 0, dryRun: true, patience: 5_000 });
    expect({ outcome, survey }).toEqual({ outcome: 'done', survey: { rows: 3, partitions: [] } });
    expect((await second.prune()).outcome).toBe('elsewhere');
    expect(await outbox.idsAbove('0')).toEqual(ids);

    await first.stop();
    // While stopped, it would hold the rows back after any write to this server. It now runs without pruning.
    await stage.start('first');
    await untilEmpty(outbox);
  });

  test('finds a partition that a crashed process detached, and does not drop one that was attached again', async () => {
    await using db = await testDatabase();
    await db.pool
      .query(`CREATE TABLE outbox (id bigint, key text, payload text, created_at timestamp NOT NULL,
        PRIMARY KEY (id, created_at)) PARTITION BY RANGE (created_at);
      CREATE TABLE "Old ""one""" PARTITION OF outbox FOR VALUES FROM ('2020-01-01') TO ('2021-01-01');
      INSERT INTO outbox VALUES (1, 'k', '{}', '2020-02-02')`);
    const name = '"public"."Old ""one"""';
    {
      await using pruner = await prunerOf(db.url, { keep: 1_000 });
      const old = await pruner.partitions();
      expect(old).toEqual([{ name, setAside: false }]);
      expect(await pruner.setAside({ name, setAside: false })).toBe('done');
    }
    await expect(db.pool.query(`INSERT INTO outbox VALUES (2, 'k', '{}', '2020-02-02')`)).rejects.toThrow(
      /no partition/,
    );
    await using pruner = await prunerOf(db.url, { keep: 1_000 });
    expect(await pruner.partitions()).toEqual([{ name, setAside: true }]);
    await db.pool.query(
      `ALTER TABLE outbox ATTACH PARTITION ${name} FOR VALUES FROM ('2020-01-01') TO ('2021-01-01')`,
    );
    await pruner.drop({ name, setAside: true });
    expect((await db.pool.query('SELECT id FROM outbox')).rows).toEqual([{ id: '1' }]);
    await db.pool.query(`ALTER TABLE outbox DETACH PARTITION ${name}`);
    await pruner.drop({ name, setAside: true });
    expect((await db.pool.query('SELECT to_regclass($1) AS found', [name])).rows).toEqual([{ found: null }]);
  });

  test.each([
    ['a timestamptz', {}, 'id bigint PRIMARY KEY, created_at timestamptz', "now() - interval '$1 min'"],
    [
      'a timestamp in UTC, with an index',
      { createdAt: 'at' },
      'id bigint PRIMARY KEY, at timestamp; CREATE INDEX ON outbox (at)',
      "now() at time zone 'UTC' - interval '$1 min'",
    ],
    [
      'milliseconds',
      { createdAt: 'ms' },
      'id bigint PRIMARY KEY, ms bigint',
      'extract(epoch from now()) * 1000 - $1 * 60000',
    ],
  ])('finds old rows by %s', async (_, options, columns, time) => {
    await using db = await testDatabase();
    const [table = '', index = ''] = columns.split(';');
    await db.pool.query(`CREATE TABLE outbox (key text, payload text, ${table}); ${index}`);
    for (const [id, minutes] of [
      [1, 1],
      [2, 120],
      [3, 2],
      [4, 100],
    ] as const)
      await db.pool.query(
        `INSERT INTO outbox VALUES ('k', '{}', ${String(id)}, ${time.replace('$1', String(minutes))})`,
      );
    expect(await oldRowsIn(db.url, { keep: 3_600_000, ...options })).toEqual(['2', '4']);
  });

  test('finds old rows by the time in a UUIDv7', async () => {
    await using db = await testDatabase();
    await db.pool.query('CREATE TABLE outbox (id uuid PRIMARY KEY, key text, payload text)');
    const hex = (minutes: number): string => (Date.now() - minutes * 60_000).toString(16).padStart(12, '0');
    const uuid = (minutes: number, version: string): string =>
      `${hex(minutes).slice(0, 8)}-${hex(minutes).slice(8)}-${version}000-8000-000000000001`;
    const old = uuid(120, '7');
    for (const id of [uuid(1, '7'), old, uuid(130, '4')])
      await db.pool.query(`INSERT INTO outbox VALUES ($1, 'k', '{}')`, [id]);
    expect(await oldRowsIn(db.url, { keep: 3_600_000, createdAt: { id: 'uuidv7' } })).toEqual([old]);
    await expect(oldRowsIn(db.url, { keep: 1 })).rejects.toMatchObject({ code: 'PG_PRUNE_TIME' });
    expect((await oldRowsIn(db.url, { keep: 0 })).length).toBe(3);
  });

  test('ignores an index that cannot return rows in order', async () => {
    await using db = await testDatabase();
    await db.pool
      .query(`CREATE TABLE outbox (id bigint PRIMARY KEY, key text, payload text, created_at timestamptz);
      CREATE INDEX ON outbox USING brin (created_at);
      INSERT INTO outbox SELECT id, 'k', '{}', now() - interval '1 day' FROM generate_series(1, 3) id`);
    await using pruner = await prunerOf(db.url, { keep: 1_000 });
    // Without a usable index, the scan follows the primary key and returns a cursor.
    expect(await pruner.look(null, 2)).toEqual({ old: [['1'], ['2']], looked: 2, last: ['2'] });
  });

  test('finds an old partition by its UUIDv7 bound, and counts a reader of the partition as a reader of the outbox', async () => {
    await using db = await testDatabase();
    await db.pool
      .query(`CREATE TABLE outbox (id uuid PRIMARY KEY, key text, payload text) PARTITION BY RANGE (id);
      CREATE TABLE old PARTITION OF outbox FOR VALUES FROM (MINVALUE) TO ('01900000-0000-0000-0000-000000000000');
      CREATE TABLE today PARTITION OF outbox FOR VALUES FROM ('01900000-0000-0000-0000-000000000000') TO (MAXVALUE)`);
    const { rows } = await db.pool.query<Record<string, string>>(
      `SELECT 'postgres' AS source, system_identifier::text AS system, current_database() AS database,
              'public.old' AS table, 'old'::regclass::oid::text AS "tableOid" FROM pg_control_system()`,
    );
    const identity = rows[0] ?? {};
    const options = { keep: 1_000, createdAt: { id: 'uuidv7' } } as const;
    const old = { name: '"public"."old"', setAside: false };
    {
      await using pruner = await prunerOf(db.url, options);
      expect(pruner.relationOf(identity)).toBe('reads');
      expect(pruner.relationOf({ ...identity, table: 'public.x', tableOid: '1' })).toBe('other');
      expect(await pruner.partitions()).toEqual([old]);
      expect(await pruner.setAside(old)).toBe('done');
    }
    await using pruner = await prunerOf(db.url, options);
    expect(pruner.relationOf(identity)).toBe('reads');
  });

  test('names the privilege that is missing', async () => {
    await using db = await testDatabase();
    await db.pool.query(`CREATE TABLE outbox (id bigint PRIMARY KEY, key text, payload text);
      CREATE ROLE ${db.name} LOGIN REPLICATION PASSWORD 'x'; GRANT SELECT ON outbox TO ${db.name}`);
    const url = Object.assign(new URL(db.url), { username: db.name, password: 'x' }).href;
    await expect(oldRowsIn(url, { keep: 0 })).rejects.toMatchObject({
      code: 'PG_PRUNE_PRIVILEGE',
      remedy: `Run: grant select, delete on "public"."outbox" to ${db.name};`,
    });
    await db.pool.query(`GRANT DELETE ON outbox TO ${db.name}`);
    {
      await using replica = await StoppableReplica.follow(db.url);
      await using pruner = await prunerOf(url, { keep: 0 });
      await expect(pruner.load()).rejects.toMatchObject({
        code: 'PG_PRUNE_PRIVILEGE',
        remedy: `Run: grant pg_read_all_stats to ${db.name};`,
      });
      await db.pool.query(`GRANT pg_read_all_stats TO ${db.name}`);
      expect((await pruner.load()).replicas.map(({ name }) => name)).toContain(replica.name);
    }
    await db.pool.query(`DROP OWNED BY ${db.name}; DROP ROLE ${db.name}`);
  });
});
