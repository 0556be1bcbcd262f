import {
  databaseKinds,
  MysqlTestOutbox,
  rowsInTurn,
  rowsOf,
  testOutbox,
  waitUntil,
  watchFor,
  type OutboxSession,
  PostgresTestOutbox,
  type TestOutbox,
} from '@strandline/test-kit';
import type { RowDataPacket } from 'mysql2/promise';
import { assert, describe, expect, test } from 'vitest';
import { CONTINUOUSLY, PruneStage, untilEmpty, untilHeldBackBy, untilPruning } from './prune-stage.js';

const PARTITIONED_OUTBOX = {
  postgres: `CREATE TABLE outbox (id bigint, key text DEFAULT 'k', payload text, created_at timestamptz NOT NULL,
      PRIMARY KEY (id, created_at)) PARTITION BY RANGE (created_at);
    CREATE TABLE p2020 PARTITION OF outbox FOR VALUES FROM ('2020-01-01') TO ('2021-01-01');
    CREATE TABLE today PARTITION OF outbox FOR VALUES FROM ('2021-01-01') TO ('2090-01-01');
    CREATE TABLE other PARTITION OF outbox DEFAULT`,
  mysql: `CREATE TABLE outbox (id bigint, \`key\` varchar(255) DEFAULT 'k', payload longtext, created_at datetime NOT NULL,
      PRIMARY KEY (id, created_at))
    PARTITION BY RANGE COLUMNS (created_at) (PARTITION p2020 VALUES LESS THAN ('2021-01-01'),
      PARTITION today VALUES LESS THAN ('2090-01-01'), PARTITION other VALUES LESS THAN (MAXVALUE))`,
};

/** Pruning first moves a partition's rows to a table outside the outbox, and drops that table later. */
async function stateOfOldPartition(outbox: TestOutbox): Promise<'attached' | 'detached' | 'dropped'> {
  if (outbox instanceof MysqlTestOutbox) {
    const [rows] = await outbox.db.pool.query<RowDataPacket[]>(
      'SELECT partition_name AS name FROM information_schema.partitions WHERE table_schema = database()',
    );
    if (rows.some(({ name }) => name === 'p2020')) return 'attached';
    return rows.length > 2 ? 'detached' : 'dropped';
  }
  assert(outbox instanceof PostgresTestOutbox);
  const { rows } = await outbox.db.pool.query<{ state: 'attached' | 'detached' }>(
    `SELECT CASE WHEN relispartition THEN 'attached' ELSE 'detached' END AS state FROM pg_class
     WHERE oid = to_regclass('p2020')`,
  );
  return rows[0]?.state ?? 'dropped';
}

function insertAt(session: OutboxSession, id: number, time: string): Promise<void> {
  return session.run(`INSERT INTO outbox (id, payload, created_at) VALUES (${String(id)}, '{}', ${time})`);
}

describe.each(databaseKinds)('pruning on %s', (kind) => {
  const keeping = (action: string): string[] => [
    `CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN IF old.key = 'kept' THEN ${action}; END IF; RETURN old; END $$`,
    'CREATE TRIGGER keep BEFORE DELETE ON outbox FOR EACH ROW EXECUTE FUNCTION keep()',
  ];
  const referring = (options = ''): string[] => [
    `CREATE TABLE disputes AS SELECT id FROM outbox o WHERE o.key = 'kept'`,
    `ALTER TABLE disputes ADD FOREIGN KEY (id) REFERENCES outbox (id) ${options}`,
  ];
  const keepers: [string, string[], string][] = [['a foreign key', referring(), 'DELETE FROM disputes']];
  if (kind === 'postgres')
    keepers.push(
      ['a deferred foreign key', referring('INITIALLY DEFERRED'), 'DELETE FROM disputes'],
      ['a failing trigger', keeping("RAISE 'private %', old"), 'DROP TRIGGER keep ON outbox'],
      ['a silent trigger', keeping('RETURN NULL'), 'DROP TRIGGER keep ON outbox'],
      [
        'a rule',
        ["CREATE RULE keep AS ON DELETE TO outbox WHERE old.key = 'kept' DO INSTEAD NOTHING"],
        'DROP RULE keep ON outbox',
      ],
    );
  else
    keepers.push([
      'a failing trigger',
      [
        "CREATE TRIGGER keep BEFORE DELETE ON outbox FOR EACH ROW IF old.key = 'kept' THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'private'; END IF",
      ],
      'DROP TRIGGER keep',
    ]);

  test.each(keepers)(
    'deletes the others and reports the rows that %s keeps',
    async (_, statements, remedy) => {
      await using outbox = await testOutbox(kind);
      await using stage = new PruneStage(outbox);
      await using session = await outbox.session();
      const ids = await outbox.insert(rowsOf('a', 'kept', 'b', 'c', 'kept', 'd'));
      for (const statement of statements) await session.run(statement);
      const pipeline = await stage.start('orders', { keep: 0, ...CONTINUOUSLY }, 'snapshot');
      const { remaining, rowsDeleted } = await untilPruning(
        'a round has ended',
        pipeline,
        (status) => status.state === 'idle' && status.remaining !== null,
      );
      expect([await outbox.idsAbove('0'), rowsDeleted]).toEqual([[ids[1], ids[4]], 4]);
      expect(remaining).toMatch(/^2 old rows remain: (?!.*private)/);

      await session.run(remedy);
      await untilEmpty(outbox);
      await untilPruning('nothing remains', pipeline, (status) => status.remaining === null);
    },
  );

  test('runs a trigger only for the rows that it deletes, and fails a single round if others remain', async () => {
    await using outbox = await testOutbox(kind);
    await using stage = new PruneStage(outbox);
    await using session = await outbox.session();
    await outbox.insert(rowsOf('a', 'kept', 'b'));
    // A second run for one row would fail, and keep that row.
    const archive = 'INSERT INTO archive VALUES (old.id)';
    const trigger =
      kind === 'postgres'
        ? keeping(archive).map((text) => text.replace("old.key = 'kept'", 'true'))
        : [`CREATE TRIGGER keep BEFORE DELETE ON outbox FOR EACH ROW ${archive}`];
    for (const statement of [...referring(), 'CREATE TABLE archive (id bigint PRIMARY KEY)', ...trigger])
      await session.run(statement);
    const pipeline = await stage.start('orders', undefined, 'snapshot');
    expect(await pipeline.prune({ keep: 0, patience: '1m' })).toMatchObject({
      outcome: 'heldBack',
      figures: { rowsDeleted: 2, candidates: 1 },
    });

    await session.run('DELETE FROM disputes');
    expect(await pipeline.prune({ keep: 0, patience: '1m' })).toMatchObject({
      outcome: 'done',
      figures: { rowsDeleted: 1 },
    });
  });

  test('deletes only rows that every pipeline has handled, under load and with a late commit of a small id', async () => {
    await using outbox = await testOutbox(kind);
    await using stage = new PruneStage(outbox);
    const fast = await stage.start('fast', { keep: 0, ...CONTINUOUSLY, chunk: 50 });
    await stage.start('slow');
    await using late = await outbox.session();
    await late.begin();
    const written = await late.insert(rowsOf('late'));
    const write = async (rows: number): Promise<void> => {
      for (let n = 0; n < rows; n += 20) written.push(...(await outbox.insert(rowsInTurn(20, 7))));
    };

    const release = stage.hold('slow');
    await write(400);
    await waitUntil('the fast pipeline has handled them', () => stage.ids('fast').size === 400);
    expect((await untilHeldBackBy(fast, 'pipeline slow')).rowsDeleted).toBe(0);
    // The round has chosen its rows by now. This row was not visible then, and is the oldest by id and by time.
    await late.commit();
    expect(await outbox.idsAbove('0')).toEqual(written);

    /** Returns the number of rows that are left. */
    const checkDeletions = async (): Promise<number> => {
      const left = new Set(await outbox.idsAbove('0'));
      expect(stage.notHandledByAll(written.filter((id) => !left.has(id)))).toEqual([]);
      return left.size;
    };
    release();
    for (let n = 0; n < 10; n += 1) {
      await write(40);
      await checkDeletions();
    }
    await waitUntil('the outbox is empty', async () => (await checkDeletions()) === 0);
    const status = await untilPruning('all rows are counted', fast, ({ rowsDeleted }) => rowsDeleted === 801);
    expect(status).toMatchObject({ heldBack: [], error: null });
  });

  test('waits for a stopped pipeline, and for an unfinished start snapshot', async () => {
    await using outbox = await testOutbox(kind);
    await using stage = new PruneStage(outbox);
    await (await stage.start('stopped')).stop();
    const ids = await outbox.insert(rowsOf('a', 'b'));
    const release = stage.hold('reading');
    const reading = await stage.start('reading', { keep: 0, ...CONTINUOUSLY }, 'snapshot');
    await untilHeldBackBy(reading, 'pipeline stopped');
    await untilPruning('the snapshot holds pruning back', reading, ({ heldBack }) =>
      heldBack.some(
        ({ who, why }) => who === 'pipeline reading' && why === 'its start snapshot is not finished',
      ),
    );
    release();
    // Nothing more is written. The offset of an idle outbox advances all the same.
    const { heldBack } = await untilPruning(
      'only the stopped pipeline holds pruning back',
      reading,
      ({ heldBack: [first, second] }) => first?.who === 'pipeline stopped' && second === undefined,
    );
    expect(heldBack[0]?.why).toMatch(/^it has not reached /);
    expect(await outbox.idsAbove('0')).toEqual(ids);

    await stage.start('stopped');
    await untilEmpty(outbox);
    expect(stage.notHandledByAll(ids)).toEqual([]);
  });

  test.runIf(kind === 'postgres')(
    'keeps a partition that a foreign key refers to, and deletes its other rows',
    async () => {
      await using outbox = await testOutbox(kind);
      await using session = await outbox.session();
      await session.run('DROP TABLE outbox');
      await session.run(PARTITIONED_OUTBOX.postgres);
      await using stage = new PruneStage(outbox);
      const pipeline = await stage.start('orders');
      for (const id of [1, 2]) await insertAt(session, id, "'2020-06-01'");
      await session.run(`CREATE TABLE disputes AS SELECT id, created_at FROM outbox WHERE id = 1;
      ALTER TABLE disputes ADD FOREIGN KEY (id, created_at) REFERENCES p2020`);
      expect(await pipeline.prune({ keep: '1h', patience: '1m' })).toMatchObject({ outcome: 'heldBack' });
      expect([await outbox.idsAbove('0'), await stateOfOldPartition(outbox)]).toEqual([['1'], 'attached']);
    },
  );

  test('drops a partition once every pipeline has settled its rows, including a late commit', async () => {
    await using outbox = await testOutbox(kind);
    await using session = await outbox.session();
    await session.run('DROP TABLE outbox');
    await session.run(PARTITIONED_OUTBOX[kind === 'postgres' ? kind : 'mysql']);
    const now = kind === 'postgres' ? 'now()' : 'utc_timestamp()';
    await using stage = new PruneStage(outbox);
    await stage.start('slow');
    let release = stage.hold('slow');
    const fast = await stage.start('fast', { keep: 3_600_000, ...CONTINUOUSLY });
    await insertAt(session, 1, "'2020-06-01'");
    await insertAt(session, 2, "'2020-07-01'");
    await insertAt(session, 3, now);
    await untilHeldBackBy(fast, 'pipeline slow');
    expect(await stateOfOldPartition(outbox)).toBe('attached');

    await session.begin();
    await insertAt(session, 4, "'2020-08-01'");
    release();
    await untilPruning('the open transaction locks the table', fast, ({ pauses }) => pauses.locked > 0);
    expect(await stateOfOldPartition(outbox)).toBe('attached');
    await waitUntil('the committed rows are handled', () => stage.notHandledByAll(['1', '2']).length === 0);

    release = stage.hold('slow');
    await session.commit();
    await untilHeldBackBy(fast, 'pipeline slow');
    await watchFor(
      300,
      'the partition waits for the late row',
      async () => (await stateOfOldPartition(outbox)) !== 'dropped',
    );
    expect(stage.ids('slow').has('4')).toBe(false);
    release();
    await waitUntil(
      'the partition is dropped',
      async () => (await stateOfOldPartition(outbox)) === 'dropped',
    );
    expect(stage.notHandledByAll(['1', '2', '4'])).toEqual([]);
    expect(await outbox.idsAbove('0')).toEqual(['3']);

    await insertAt(session, 5, now);
    await waitUntil('both pipelines read past the DDL', () => stage.notHandledByAll(['5']).length === 0);
    await untilPruning('the partition is counted', fast, ({ partitionsDropped }) => partitionsDropped === 1);
  });
});
