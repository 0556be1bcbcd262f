import { emitEvent, pgExecutor } from '@strandline/outbox';
import { startPostgres, type PostgresServer } from '@strandline/servers';
import { STOCK, testDatabase, waitUntil } from '@strandline/test-kit';
import { deadLetters, postgres, type OutboxEvent, type StrandlineError } from 'strandline';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { connect, Deployment, MAPPING, PARTITIONED, PLAIN, row } from '../shared/postgres-deployment.js';

let server: PostgresServer;
beforeAll(async () => {
  server = await startPostgres({ exclusive: true, settings: { ...STOCK, max_prepared_transactions: '1' } });
});
afterAll(() => server[Symbol.asyncDispose]());

const ALTER = 'alter publication $name';
const INSERTS_OFF = `${ALTER} set (publish = 'update')`;
const INSERTS_ON = `${ALTER} set (publish = 'insert')`;
const GAP = [INSERTS_OFF, row(2), INSERTS_ON, row(3)];
const REPAIR = 'verify --repair';
const SNAPSHOT = 'every row';

describe('a change that keeps a row out of the stream', () => {
  test.each([
    ['inserts are not published', PLAIN, INSERTS_OFF, INSERTS_ON],
    ['the table is left out', PLAIN, `${ALTER} drop table outbox`, `${ALTER} add table outbox`],
    ['a filter', PLAIN, `${ALTER} set table outbox where (id <> 2)`, `${ALTER} set table outbox`],
    [
      'the publication is renamed',
      PLAIN,
      `${ALTER} rename to aside`,
      'alter publication aside rename to $name',
    ],
    [
      'partitions have their own names',
      PARTITIONED,
      `${ALTER} set (publish_via_partition_root = false)`,
      `${ALTER} set (publish_via_partition_root = true)`,
    ],
    ['a new table is published late', PLAIN, `drop table outbox; ${PLAIN}`, `${ALTER} add table outbox`],
  ])('stops delivery before the gap, running or restarted: %s', async (_, tables, off, on) => {
    await using app = await Deployment.create(server, tables);
    await app.startWithRow();
    await app.sql(off, row(2), on, row(3));
    await app.failure('PG_PUBLICATION_CHANGED');
    await app.start();
    const error = await app.failure('PG_PUBLICATION_CHANGED');
    expect(error.message).toContain(`complete up to ${app.offset.watermark}`);
    expect(app.ids).toEqual([1]);
    await app.continueFromSlot();
    await waitUntil('the row after the gap is handled', () => app.ids.includes(3));
  });

  describe.each([
    ['inserts are not published', INSERTS_OFF, INSERTS_ON],
    [
      'the table is recreated',
      `drop table outbox; ${PLAIN}`,
      `${ALTER} add table outbox; grant select on outbox to public`,
    ],
    [
      'the publication is recreated',
      'drop publication $name',
      "create publication $name for table outbox with (publish = 'insert')",
    ],
  ])('follows events that only the log has: %s', (_, off, on) => {
    async function stoppedBeforeGap(): Promise<Deployment> {
      const app = await Deployment.create(server);
      await app.startWithRow();
      await app.release();
      await app.sql(row(2), row(3), 'delete from outbox', off, row(4), on, row(5));
      return app;
    }

    test('a start delivers them, and stops at the gap each time', async () => {
      await using app = await stoppedBeforeGap();
      await app.start();
      await app.failure('PG_PUBLICATION_CHANGED');
      expect(app.ids).toEqual([1, 2, 3]);
      await app.release();
      await app.start();
      await app.repair(await app.failure('PG_PUBLICATION_CHANGED'));
      await app.delivers(1, 2, 3, 4, 5);
    });

    test('a repair continues in the log behind the gap', async () => {
      await using app = await stoppedBeforeGap();
      await app.sql(row(6), 'delete from outbox where id = 5');
      await using pipeline = app.define();
      await pipeline.repair({ review: () => undefined });
      await app.start();
      await app.sql(row(7));
      await waitUntil('the last row is handled', () => app.ids.includes(7));
      expect(app.ids).toEqual([1, 2, 3, 4, 5, 6, 7]);
    });

    test('a repair delivers them first, and gives up none while their key is held', async () => {
      await using app = await stoppedBeforeGap();
      await using pipeline = app.define();
      await pipeline.control.hold('k');
      await expect(pipeline.repair({ review: () => undefined })).rejects.toThrow(/event 2 precedes the gap/);
      await pipeline.control.release('k');
      expect(await pipeline.repair({ review: () => undefined })).toMatchObject({ state: 'completed' });
      expect(app.ids).toEqual([1, 2, 3, 4, 5]);
    });
  });

  test('a repair keeps the slot of a dropped publication', async () => {
    await using app = await Deployment.create(server);
    await app.startWithRow();
    await app.release();
    await app.sql(row(2), 'delete from outbox', 'drop publication $name', row(3));
    await using pipeline = app.define();
    const refusal = await pipeline.repair({ review: () => undefined }).catch((error: unknown) => error);
    await app.follow(refusal as StrandlineError, 'create publication');
    await app.repair(await app.failure('PG_PUBLICATION_CHANGED'));
    await app.delivers(1, 2, 3);
  });

  test.each(['committed', 'logged'] as const)(
    'is found within one transaction, with visibility %s',
    async (visibility) => {
      await using app = await Deployment.create(server);
      await app.startWithRow({ visibility });
      await app.sql(GAP.join(';'));
      await app.repair(await app.failure('PG_PUBLICATION_CHANGED'));
      await app.delivers(1, 2, 3);
    },
  );

  test('keeps the rows in and after the gap from being pruned', async () => {
    await using app = await Deployment.create(
      server,
      `${PLAIN}; alter table outbox add primary key (id), add created_at timestamptz default now()`,
    );
    app.settings = { history: { payloads: true } };
    await app.sql(`grant delete on outbox to ${app.name}`);
    const keptByPruning = async (patience: number): Promise<unknown[]> => {
      await using pruner = app.define();
      await pruner.prune({ keep: 0, patience });
      return (await app.sql('select id from outbox order by id')).map(({ id }) => id);
    };
    await app.startWithRow();
    expect(await keptByPruning(30_000)).toEqual([]);

    // No event follows this gap, so only idle progress could take the offset past it.
    await app.sql(INSERTS_OFF, row(2), INSERTS_ON);
    await app.failure('PG_PUBLICATION_CHANGED');
    expect(await keptByPruning(0)).toEqual([2]);
    await app.sql(row(3));
    await app.start();
    const error = await app.failure('PG_PUBLICATION_CHANGED');
    expect(await keptByPruning(0)).toEqual([2, 3]);

    await app.repair(error);
    await app.delivers(1, 2, 3);
    expect(await keptByPruning(30_000)).toEqual([]);
  });

  test('is found when the row commits after the change was undone', async () => {
    await using elsewhere = await testDatabase();
    await using app = await Deployment.create(server);
    // Decoding a commit of the store in between caches the restored publication, and the server then sends the row.
    app.settings = { deadLetters: deadLetters({ postgres: { url: elsewhere.url } }) };
    await using writer = await connect(app.admin);
    await app.startWithRow();
    await app.sql(INSERTS_OFF);
    await writer.query(`begin; ${row(2)}`);
    await app.sql(INSERTS_ON);
    await waitUntil('it waits for the writer', () => app.log.has('waits for open outbox transactions'));
    await writer.query('commit');
    await app.failure('PG_PUBLICATION_CHANGED');
  });

  test('is found after a restart, if the server sent the row only because of the commit before it', async () => {
    await using app = await Deployment.create(server);
    await using writer = await connect(app.admin);
    await app.startWithRow();
    await app.release();
    await app.sql(INSERTS_OFF);
    await writer.query(`begin; ${row(3)}`);
    const [between] = await app.sql(INSERTS_ON, row(2), 'select pg_current_wal_flush_lsn() as lsn');
    await writer.query('commit');

    const seen: OutboxEvent[] = [];
    app.settings.handle = (event: OutboxEvent) => {
      seen.push(event);
      if (event.id === '3') throw new Error('not yet');
      app.events.push(event);
    };
    await app.start();
    await waitUntil('row 3 has failed', () => seen.length > 1);
    await app.release();
    // As if a batch had ended between the two commits.
    app.storage.set(app.offsetName, { ...app.offset, watermark: `${between?.['lsn'] ?? ''}:0` });

    app.settings = {};
    await app.start();
    await app.repair(await app.failure('PG_PUBLICATION_CHANGED'));
    await app.delivers(1, 2, 3);
  });

  test('is found when its commit is in the log long before it is visible', async () => {
    await using app = await Deployment.create(server);
    await app.startWithRow({ visibility: 'logged' });
    await app.sql(
      "alter system set synchronous_standby_names = 'absent'",
      'select pg_reload_conf()',
      'checkpoint',
    );
    const committed = app.sql(GAP.join(';'));
    try {
      await waitUntil('it waits', () => app.log.has('open transaction that alters the publication'));
    } finally {
      await app.sql('alter system reset synchronous_standby_names', 'select pg_reload_conf()');
      await committed;
    }
    await app.failure('PG_PUBLICATION_CHANGED');
    expect(app.ids).toEqual([1]);
  });

  test.each(
    (['committed', 'logged'] as const).flatMap(
      (visibility) =>
        [
          ['a setting', visibility, INSERTS_OFF, INSERTS_ON],
          ['the list of tables', visibility, `${ALTER} drop table outbox`, `${ALTER} add table outbox`],
          [
            'a table swap',
            visibility,
            `alter table outbox rename to former; ${PLAIN}`,
            `${ALTER} add table outbox`,
          ],
        ] as const,
    ),
  )(
    'is found when it follows an event in a commit that waits for a standby: %s, %s',
    async (_, visibility, off, on) => {
      await using elsewhere = await testDatabase();
      await using app = await Deployment.create(server);
      // On this server the store's commits would wait too, and with them the offset.
      app.settings = { deadLetters: deadLetters({ postgres: { url: elsewhere.url } }) };
      await app.startWithRow({ visibility });
      await app.sql(
        "alter system set synchronous_standby_names = 'absent'",
        'select pg_reload_conf()',
        'checkpoint',
      );
      await app.caughtUp();
      // The server sends row 2 before other sessions learn of the change, so it does not describe the table again.
      const committed = app.sql([row(2), off, row(3), on].join(';'));
      try {
        await app.until(`select from pg_stat_replication, pg_stat_activity
        where wait_event = 'SyncRep' and sent_lsn >= pg_current_wal_flush_lsn()`);
      } finally {
        await app.sql('alter system reset synchronous_standby_names', 'select pg_reload_conf()');
        await committed;
      }
      await waitUntil('it judges the commit', () => app.ids.includes(2) || app.log.has('missed rows'));
      expect(app.ids).toEqual([1]);
      await app.failure('PG_PUBLICATION_CHANGED');
    },
  );

  test('stops a standby that takes over, and readers', async () => {
    await using app = await Deployment.create(server);
    await app.startWithRow();
    const source = postgres(app.options);
    const request = { pipeline: app.name, log: app.log, signal: new AbortController().signal };
    await using reader = await source.reader({ ...request, from: 'now' });
    await using standby = app.define();
    const takeover = standby
      .start()
      .then(() => standby.finished)
      .catch((error: unknown) => error);
    await waitUntil('it stands by', () => standby.status().state === 'standby');
    await app.sql(...GAP);
    const gap = { code: 'PG_PUBLICATION_CHANGED' };
    expect(await takeover).toMatchObject(gap);
    expect(app.ids).toEqual([1]);
    const read = async (): Promise<void> => {
      for await (const { events } of reader.read()) expect(events).toEqual([]);
    };
    await expect(read()).rejects.toMatchObject(gap);
    await expect(source.reader({ ...request, from: 'earliest' })).rejects.toMatchObject(gap);
  });

  test('is found with an offset of version 0.1.0, and with none', async () => {
    await using app = await Deployment.create(server);
    const stopAsReleased = async (): Promise<void> => {
      await app.stop();
      const released = /^(source|system|database|slot|timeline|publication|membership|table|tableOid)$/;
      const fields = Object.entries(app.offset.identity).filter(([name]) => released.test(name));
      app.storage.set(app.offsetName, { ...app.offset, identity: Object.fromEntries(fields) });
    };
    await app.start();
    await stopAsReleased();
    await app.sql(INSERTS_ON);
    await app.startWithRow();
    await stopAsReleased();
    await app.sql(...GAP);
    await app.start();
    await app.failure('PG_PUBLICATION_CHANGED');
    await app.loseState();
    await app.start();
    await app.failure('PG_PUBLICATION_CHANGED');
  });

  test('a dropped publication', async () => {
    await using app = await Deployment.create(server);
    await app.startWithRow();
    await app.stop();
    await app.sql('drop publication $name', row(2));
    await app.start();
    await app.follow(await app.failure('PG_PUBLICATION_MISSING'), 'create publication');
    await app.repair(await app.failure('PG_PUBLICATION_CHANGED'));
    await app.delivers(1, 2);
  });

  test('an unlogged partition, also after it is set logged', async () => {
    await using app = await Deployment.create(server, PARTITIONED);
    await app.startWithRow();
    await app.sql('create unlogged table two partition of outbox for values in (2)', row(2), row(3));
    await app.follow(await app.failure('PG_TABLE_UNLOGGED'), 'set logged');
    await app.repair(await app.failure('PG_TABLE_UNLOGGED'));
    await app.delivers(1, 2, 3);
  });

  test('a child table', async () => {
    await using app = await Deployment.create(server);
    await app.startWithRow();
    await app.sql('create table child () inherits (outbox)', "insert into child values (2, 'j')", row(3));
    const error = await app.failure('PG_TABLE_INHERITED');
    expect(app.ids).toEqual([1]);
    await app.follow(error, 'no inherit');
    await app.delivers(1, 3, 2);
  });

  test('a child table that exists only while the pipeline is stopped', async () => {
    await using app = await Deployment.create(server);
    await app.startWithRow();
    await app.release();
    await app.sql(
      'create table child () inherits (outbox)',
      "insert into child values (2, 'k')",
      'drop table child',
      row(3),
    );
    await app.start();
    expect((await app.failure('PIPELINE_LOG_DOUBT')).message).toContain('has had a child table');
    expect(app.ids).toEqual([1]);
    await app.release();
    await using operator = app.define();
    await operator.verify({ accept: true });
    await app.start();
    await app.delivers(1, 3);
  });

  test('is not passed while no slot is free to check the log', async () => {
    await using app = await Deployment.create(server);
    await app.startWithRow();
    {
      await using hog = await connect(app.admin);
      await hog.query(
        "select pg_create_physical_replication_slot('s' || n, false, true) from generate_series(1, 8) n",
      );
      await app.sql(INSERTS_ON, row(2));
      await waitUntil('it waits', () => JSON.stringify(app.log.lines).includes('PG_SLOT_LIMIT'));
      expect(app.ids).toEqual([1]);
    }
    await app.delivers(1, 2);
  });
});

describe.each(['running', 'stopped'])('harmless changes while the pipeline is %s', (state) => {
  test.each([
    [
      'a plain table',
      PLAIN,
      [
        `create role $name superuser; ${ALTER} owner to $name`,
        `${ALTER} set (publish = 'insert, truncate')`,
        `create table other (n int); ${ALTER} add table other; insert into other values (1)`,
        `${ALTER} drop table outbox; ${ALTER} add table outbox`,
        `begin; ${INSERTS_OFF}; rollback`,
        `create table next (like outbox); ${ALTER} add table next; insert into next select * from outbox;
       alter table outbox rename to former; alter table next rename to outbox`,
        `${ALTER} set tables in schema public`,
        'vacuum full outbox',
      ],
    ],
    [
      'a partitioned table',
      PARTITIONED,
      [
        'create table more partition of outbox for values in (2, 3)',
        'alter table outbox alter payload type varchar(20)',
        `drop table more; ${INSERTS_ON}`,
        'truncate outbox',
      ],
    ],
  ])('%s delivers every row once', async (_, tables, changes) => {
    await using app = await Deployment.create(server, tables);
    await app.startWithRow();
    if (state === 'stopped') await app.stop();
    const ids = [1];
    for (const change of changes) {
      ids.push(ids.length + 1);
      await app.sql(change, row(ids.length));
      if (state === 'running') await app.delivers(...ids);
    }
    await app.stop();
    await app.start();
    await app.sql(row(99));
    await app.delivers(...ids, 99);
  });
});

describe('a backlog from before a mapped column', () => {
  test('was renamed is read with the new name', async () => {
    await using app = await Deployment.create(server);
    await app.startWithRow();
    await app.stop();
    await app.sql(`${row(2)}; alter table outbox rename payload to body; ${row(3)}`);
    await app.start({ outbox: { ...MAPPING, payload: 'body' } });
    await app.delivers(1, 2, 3);
    expect(app.events.map(({ payloadText }) => payloadText)).toEqual(['p1', 'p2', 'p3']);
  });

  test('was replaced is read with the old mapping, and the rest with the new one', async () => {
    await using app = await Deployment.create(server);
    app.settings = { onUndeliverable: 'stop' };
    await app.startWithRow();
    await app.stop();
    await app.sql(row(2), 'alter table outbox drop payload, add body text', row(3));
    await app.start();
    await app.failure('PG_COLUMN_MISSING');
    await app.start({ outbox: { ...MAPPING, payload: 'body' } });
    await app.delivers(1, 2, 3);
    expect(app.events.map(({ payloadText }) => payloadText)).toEqual(['p1', 'p2', 'p3']);
  });
});

test.each([
  ['plain', PLAIN],
  ['partitioned', PARTITIONED],
])(
  'the start snapshot has the rows of a %s table that is rewritten as the slot is created',
  async (_, tables) => {
    await using app = await Deployment.create(server, `${tables}; ${row(1)}; ${row(2)}`);
    await using first = await connect(app.admin);
    await using second = await connect(app.admin);
    const blockedBy = async (client: typeof first): Promise<void> => {
      const { rows } = await client.query<{ pid: number }>('select pg_backend_pid() as pid');
      await app.until(
        `select from pg_stat_activity where ${String(rows[0]?.pid)} = any (pg_blocking_pids(pid))`,
      );
    };
    // Slot creation waits for two generations of transactions. The third is still open at its snapshot.
    await first.query('begin; select pg_current_xact_id()');
    const started = app.start({ start: 'snapshot' });
    await blockedBy(first);
    await second.query('begin; select pg_current_xact_id()');
    await first.query('commit');
    await blockedBy(second);
    await first.query('begin; alter table outbox alter payload type varchar(20)');
    await second.query('commit');
    await blockedBy(first);
    await first.query(`${row(3)}; commit`);
    await started;
    await app.sql(row(4));
    await app.delivers(1, 2, 3, 4);
  },
);

test('messages in a LATIN1 database keep their text if they are written as UTF-8', async () => {
  await using utf8 = await testDatabase();
  await using app = await Deployment.create(server, PLAIN, 'LATIN1');
  app.settings = { deadLetters: deadLetters({ postgres: { url: utf8.url } }) };
  await app.start({ messages: { prefix: 'événement' } });
  await app.sql(
    `select pg_logical_emit_message(true, 'événement', '{"id":1,"key":"Ann"}'::text)`,
    `select pg_logical_emit_message(true, 'événement', convert_to('{"id":2,"key":"Zoë"}', 'UTF8'))`,
  );
  await app.delivers(1, 2);
  expect(app.events.map(({ key }) => key).toSorted()).toEqual(['Ann', 'Zoë']);
});

test('in an EUC database, a message that may be in either encoding is undeliverable, and emitEvent writes none', async () => {
  await using utf8 = await testDatabase();
  await using app = await Deployment.create(server, PLAIN, 'EUC_CN');
  app.settings = { deadLetters: deadLetters({ postgres: { url: utf8.url } }), onUndeliverable: 'stop' };
  await app.start({ messages: { prefix: 'shop' } });
  await using client = await connect(app.admin);
  await emitEvent(pgExecutor(client), { id: '1', key: '一', payload: null }, { prefix: 'shop' });
  await app.delivers(1);
  await app.sql(`select pg_logical_emit_message(true, 'shop', '{"id":2,"key":"一"}'::text)`);
  expect((await app.failure('PG_MESSAGE')).message).toContain('is not ASCII');
  expect(app.events.map(({ key }) => key)).toEqual(['一']);
});

describe('the slot', () => {
  const DROP = "select pg_drop_replication_slot('$name')";
  const CREATE = "select pg_create_logical_replication_slot('$name', 'pgoutput')";
  const ADVANCE = "select pg_replication_slot_advance('$name', pg_current_wal_lsn())";

  test.each([
    ['PG_SLOT_MISSING', [DROP], REPAIR, [1, 2, 3]],
    ['PG_SLOT_ADVANCED', [ADVANCE], REPAIR, [1, 2, 3]],
    ['PG_SLOT_ADVANCED', [DROP, CREATE], REPAIR, [1, 2, 3]],
    ['PG_SLOT_MISSING', [DROP], SNAPSHOT, [1, 1, 2, 3]],
    ['PG_SLOT_ADVANCED', [ADVANCE], SNAPSHOT, [1, 1, 2, 3]],
    ['PG_SLOT_ADVANCED', [DROP, CREATE], SNAPSHOT, [1, 1, 2, 3]],
    ['PG_SLOT_ADVANCED', [DROP, CREATE], 'was handled', [1, 3]],
  ])('%s: the remedy works (%#)', async (code, statements, remedy, ids) => {
    await using app = await Deployment.create(server);
    app.hasHistory = remedy === REPAIR;
    await app.startWithRow();
    await app.release();
    await app.sql(row(2), ...statements, row(3));
    await app.start();
    const error = await app.failure(code);
    if (code === 'PG_SLOT_ADVANCED') expect(error.position).toBe(app.offset.watermark);
    else {
      expect(error.message).toContain(app.offset.watermark);
      const slots = await app.sql("select from pg_replication_slots where slot_name = '$name'");
      expect(slots, 'a new slot would start after the gap').toEqual([]);
    }
    await (remedy === REPAIR ? app.repair(error) : app.follow(error, remedy));
    await app.delivers(...ids);
  });

  test('stands in for a lost offset and SQL store; losing all is reported', async () => {
    await using app = await Deployment.create(server);
    await app.startWithRow();
    await app.loseState();
    await app.sql(row(2));
    await app.start();
    await app.delivers(1, 2);
    expect(app.log.lines).toContainEqual({
      level: 'warn',
      message: "the slot exists but there is no saved offset; resuming at the slot's position",
      fields: expect.objectContaining({ slot: app.slot }) as unknown,
    });
    expect(app.log.has('no offset and no slot')).toBe(false);
    await app.dropSlot();
    await app.loseState();
    await app.start({ create: false });
    await app.failure('PG_SLOT_MISSING');
    await app.start({ create: true });
    // Without the SQL store this is indistinguishable from a first start, which is no reason for a warning.
    expect(app.log.lines.filter(({ message }) => message.includes('no offset and no slot'))).toMatchObject([
      { level: 'info' },
    ]);
  });

  test('with two_phase is refused at the first start, or else at the first prepared event', async () => {
    await using app = await Deployment.create(server);
    await app.sql("select pg_create_logical_replication_slot('$name', 'pgoutput', false, true)");
    await app.start();
    expect((await app.failure('PG_SLOT_MISMATCH')).message).toContain('two_phase');
    await app.define().offset.set('earliest');
    await app.startWithRow();
    await app.sql(`begin; ${row(2)}; prepare transaction 'two'`, "commit prepared 'two'");
    await app.follow(await app.failure('PG_SLOT_MISMATCH'), SNAPSHOT);
    await app.delivers(1, 1, 2);
  });

  // Last, because it changes a setting of the server.
  test('PG_SLOT_LOST: the remedy works', async () => {
    await using app = await Deployment.create(server);
    await app.startWithRow();
    await app.stop();
    await app.sql('alter system set max_slot_wal_keep_size = 0', 'select pg_reload_conf()', row(2));
    const lost = "select from pg_replication_slots where wal_status = 'lost'";
    await waitUntil(
      'the slot is lost',
      async () => (await app.sql('select pg_switch_wal()', 'checkpoint', lost)).length > 0,
    );
    await app.sql('alter system reset max_slot_wal_keep_size', 'select pg_reload_conf()');
    await app.start();
    await app.repair(await app.failure('PG_SLOT_LOST'));
    await app.delivers(1, 2);
  });
});
