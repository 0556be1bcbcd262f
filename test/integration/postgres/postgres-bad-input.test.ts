import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { startPgBouncer, startPostgres, type PostgresServer } from '@strandline/servers';
import { insertRows, offsetName, rowsOf, testDatabase, uniqueName } from '@strandline/test-kit';
import pg from 'pg';
import { deadLetters, type PipelineOptions, type PostgresOptions } from 'strandline';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { App, changedUrl, sqlIn } from '../shared/source-app.js';

const STOPPING = { onUndeliverable: 'stop' } as const;

/** With a SQL store of its own, another database is another environment, and has an offset of its own. */
function storeOf({ source: { url } }: App): Pick<PipelineOptions, 'deadLetters'> {
  return { deadLetters: deadLetters({ postgres: { url }, schema: 'strandline' }) };
}

/** Commits one row per key; resolves with their ids. */
function insert(app: App, ...keys: string[]): Promise<string[]> {
  return insertRows(app.db.pool, rowsOf(...keys));
}

/** Starts a pipeline with these options, has one event handled, and stops: the pipeline has run before. */
async function runBefore(app: App, options: Partial<PostgresOptions> = {}): Promise<void> {
  const pipeline = await app.start(options);
  await insert(app, 'first');
  await app.untilHandled(1);
  await app.stop(pipeline);
}

test('a server that accepts the connection and never answers', async () => {
  await using app = await App.create();
  const silent = createServer().listen(0, '127.0.0.1');
  await once(silent, 'listening');
  const port = String((silent.address() as AddressInfo).port);
  const pipeline = app.define({ url: changedUrl(app.db.url, { port }), connectTimeout: 200 });
  const error = await app.refusal(pipeline);
  expect(error).toMatchObject({ code: 'PG_UNREACHABLE' });
  expect(error.message).toMatch(/timeout/);
  silent.close();
});

describe('rights', () => {
  /** A user of one test's own, with its SQL store; `attributes` come after `create role`. */
  async function withUser(
    app: App,
    attributes: string,
    run: (user: { readonly name: string; readonly url: string }) => Promise<void>,
  ): Promise<void> {
    const name = uniqueName();
    await app.sql(`CREATE ROLE ${name} LOGIN PASSWORD 'of-the-user' ${attributes};
      CREATE SCHEMA strandline AUTHORIZATION ${name}`);
    try {
      await run({ name, url: changedUrl(app.db.url, { username: name, password: 'of-the-user' }) });
    } finally {
      await app.sql(`DROP OWNED BY ${name} CASCADE; DROP ROLE ${name}`);
    }
  }

  test('no right to replicate: the remedy gives it', async () => {
    await using app = await App.unprepared();
    await withUser(app, '', async ({ name, url }) => {
      const refused = await app.refusal(app.define({ url }));
      expect(refused).toMatchObject({ code: 'PG_PRIVILEGE' });
      expect(refused.message).toContain(`alter role "${name}" with replication; -- as a superuser`);
      await app.sql(sqlIn(refused.remedy, 'alter role'));
      expect(await app.refusal(app.define({ url }))).toMatchObject({ code: 'PG_PUBLICATION_MISSING' });
    });
  });

  test('no right to create the publication: the remedy’s command, run by the owner, is enough', async () => {
    await using app = await App.unprepared();
    await withUser(app, 'REPLICATION', async ({ url }) => {
      const refused = await app.refusal(app.define({ url }));
      expect(refused).toMatchObject({ code: 'PG_PUBLICATION_MISSING' });
      expect(refused.message).toMatch(/this user may not create it/);
      expect(await app.hasSlot(), 'no slot is left that would hold the log').toBe(false);

      await app.sql(sqlIn(refused.remedy, 'create publication'));
      const pipeline = await app.start({ url });
      const ids = await insert(app, 'a', 'b');
      await app.untilHandled(2);
      expect(app.ids).toEqual(ids);
      await app.stop(pipeline);
    });
  });

  test.each([
    ['no right to read the rows that are there', '', 'GRANT SELECT ON outbox TO $user'],
    [
      'row-level security, which would leave rows out in silence',
      'ALTER TABLE outbox ENABLE ROW LEVEL SECURITY; GRANT SELECT ON outbox TO $user',
      'ALTER ROLE $user BYPASSRLS',
    ],
    [
      'a policy that shows only some rows',
      `ALTER TABLE outbox ENABLE ROW LEVEL SECURITY; CREATE POLICY one ON outbox USING (key = 'a'); GRANT SELECT ON outbox TO $user`,
      'ALTER ROLE $user BYPASSRLS',
    ],
  ])('%s: a snapshot is refused before there is a slot', async (_, sql, repair) => {
    await using app = await App.unprepared();
    const ids = await insert(app, 'a');
    await withUser(app, 'REPLICATION', async ({ name, url }) => {
      await app.sql(
        `CREATE PUBLICATION ${app.source.publication} FOR TABLE outbox WITH (publish = 'insert')`,
      );
      if (sql !== '') await app.sql(sql.replace('$user', name));
      const refused = await app.refusal(app.define({ url, start: 'snapshot' }));
      expect(refused).toMatchObject({ code: 'PG_PRIVILEGE' });
      expect(refused.message).toMatch(/outbox.*needs select/s);
      expect(await app.hasSlot()).toBe(false);
      ids.push(...(await insert(app, 'b')));
      await app.sql(repair.replace('$user', name));
      const pipeline = await app.start({ url, start: 'snapshot' });
      await app.untilHandled(2);
      expect(app.ids).toEqual(ids);
      await app.stop(pipeline);
    });
  });
});

describe('the outbox table', () => {
  test.each([
    ['is missing', { table: 'outbux' }, /The table "outbux" does not exist/],
    ['is in another schema', { table: 'shop.outbox' }, /The table "shop\.outbox" does not exist/],
    ['is written in other letters', { table: 'Outbox' }, /case-sensitive/],
    ['is a view', { table: 'outbox_view' }, /"outbox_view" is not a table/],
    ['is an index', { table: 'outbox_pkey' }, /"outbox_pkey" is not a table/],
  ])('%s', async (_, outbox, message) => {
    await using app = await App.create();
    await app.sql('CREATE VIEW outbox_view AS SELECT * FROM outbox');
    const error = await app.refusal(app.define({ outbox: { ...app.source.outbox, ...outbox } }));
    expect(error).toMatchObject({ code: 'PG_TABLE_MISSING' });
    expect(error.message).toMatch(message);
    expect(await app.hasSlot()).toBe(false);
  });

  test('is unlogged: the remedy’s command is enough', async () => {
    await using app = await App.unprepared();
    await app.sql('ALTER TABLE outbox SET UNLOGGED');
    const refused = await app.refusal(app.define());
    expect(refused).toMatchObject({ code: 'PG_TABLE_UNLOGGED' });
    await app.sql(sqlIn(refused.remedy, 'alter table'));
    const pipeline = await app.start();
    const ids = await insert(app, 'a');
    await app.untilHandled(1);
    expect(app.ids).toEqual(ids);
    await app.stop(pipeline);
  });

  test('has a child table, whose rows would not be in the stream', async () => {
    await using app = await App.create();
    await app.sql('CREATE TABLE outbox_2026 () INHERITS (outbox)');
    expect(await app.refusal(app.define())).toMatchObject({ code: 'PG_TABLE_INHERITED' });
  });

  test('has a partition whose rows never reach the log', async () => {
    await using app = await App.create();
    await app.sql(`DROP TABLE outbox;
      CREATE TABLE outbox (id bigint, key text, payload text) PARTITION BY LIST (key);
      CREATE TABLE logged PARTITION OF outbox FOR VALUES IN ('a');
      CREATE UNLOGGED TABLE unlogged PARTITION OF outbox FOR VALUES IN ('b')`);
    const error = await app.refusal(app.define());
    expect(error).toMatchObject({ code: 'PG_TABLE_UNLOGGED' });
    expect(error.message).toContain('public.unlogged');
  });

  test.each([
    ['id', { id: 'nr' }, '"nr"'],
    ['key', { key: 'order_id' }, '"order_id"'],
    ['one of several keys', { key: ['key', 'tenant'] }, '"tenant"'],
    ['type', { type: 'kind' }, '"kind"'],
    ['payload', { payload: 'Payload' }, '"Payload"'],
    ['headers', { headers: 'meta' }, '"meta"'],
    ['a further column', { columns: ['created_at', 'more'] }, '"more"'],
    ['a generated column', { columns: ['shouted'] }, '"shouted"'],
  ])('lacks the column of %s: it says which, and which there are', async (_, outbox, column) => {
    await using app = await App.create();
    await app.sql('ALTER TABLE outbox ADD shouted text GENERATED ALWAYS AS (upper(key)) VIRTUAL');
    const error = await app.refusal(app.define({ outbox: { ...app.source.outbox, ...outbox } }));
    expect(error).toMatchObject({ code: 'PG_COLUMN_MISSING' });
    expect(error.message).toContain(`public.outbox has no published column ${column}`);
    expect(error.message).toContain('id, key, payload, created_at');
    expect(await app.hasSlot()).toBe(false);
  });
});

describe('the publication', () => {
  test('is missing while the slot is there', async () => {
    await using app = await App.create();
    await runBefore(app);
    await app.sql(`DROP PUBLICATION ${app.source.publication}`);
    const error = await app.refusal(app.define());
    expect(error).toMatchObject({ code: 'PG_PUBLICATION_MISSING' });
    expect(error.message).toContain(app.source.slot);
    expect(error.message).toContain(app.source.publication);
  });

  test.each([
    [
      'was dropped and made anew',
      'DROP PUBLICATION $name',
      `CREATE PUBLICATION $name FOR TABLE outbox WITH (publish = 'insert')`,
    ],
    [
      'lost the table and got it back',
      'ALTER PUBLICATION $name DROP TABLE outbox',
      'ALTER PUBLICATION $name ADD TABLE outbox',
    ],
  ])('%s while no process ran: the rows in between are reported', async (_, off, on) => {
    await using app = await App.unprepared();
    await runBefore(app);
    await app.sql(off.replace('$name', app.source.publication));
    await insert(app, 'unseen');
    await app.sql(on.replace('$name', app.source.publication));
    const error = await app.refusal(app.define());
    expect(error).toMatchObject({
      code: 'PG_PUBLICATION_CHANGED',
      position: app.savedOffset('app')?.watermark,
    });
    // The remedy: a new name, with every row that is still there.
    const again = {
      slot: app.db.slot('again'),
      publication: app.db.publication('again'),
      start: 'snapshot',
    } as const;
    const pipeline = await app.start(again, { name: 'app-again' });
    await app.untilHandled(3);
    expect(app.handled.map(({ key }) => key)).toEqual(['first', 'first', 'unseen']);
    await app.stop(pipeline);
  });

  test('filters rows on purpose: each pipeline has the rows of its own filter, and together they have all', async () => {
    await using app = await App.create();
    const { publication } = app.source;
    const half = (n: number): string => `${publication}_${String(n)}`;
    for (const n of [0, 1])
      await app.sql(
        `CREATE PUBLICATION ${half(n)} FOR TABLE outbox WHERE (abs(hashtext(key)) % 2 = ${String(n)}) WITH (publish = 'insert')`,
      );
    const seen = [0, 1].map(() => [] as string[]);
    for (const n of [0, 1]) {
      const options = { publication: half(n), slot: app.db.slot(`half${String(n)}`), filtered: true };
      await app.start(options, {
        name: `half-${String(n)}`,
        handle: ({ key }) => {
          seen[n]?.push(key);
        },
      });
    }
    const keys = Array.from({ length: 20 }, (_, i) => `k${String(i)}`);
    for (const key of keys) await app.sql(`INSERT INTO outbox (key, payload) VALUES ('${key}', 'x')`);
    await app.untilHandled(keys.length);
    expect([...(seen[0] ?? []), ...(seen[1] ?? [])].toSorted()).toEqual(keys.toSorted());
    expect(seen.every(({ length }) => length > 0)).toBe(true);
  });

  test.each<[what: string, make: string, problem: RegExp, repair: string]>([
    [
      'has no table',
      'CREATE PUBLICATION p',
      /does not contain the table public\.outbox/,
      'ALTER PUBLICATION p ADD TABLE outbox',
    ],
    [
      'has another table',
      'CREATE PUBLICATION p FOR TABLE other',
      /does not contain the table public\.outbox/,
      'ALTER PUBLICATION p ADD TABLE outbox',
    ],
    [
      'filters rows',
      `CREATE PUBLICATION p FOR TABLE outbox WHERE (key <> 'x') WITH (publish = 'insert')`,
      /filters the rows of public\.outbox.*would be lost/,
      'ALTER PUBLICATION p SET TABLE outbox',
    ],
    [
      'has a column list without a mapped column',
      `CREATE PUBLICATION p FOR TABLE outbox (id, key) WITH (publish = 'insert')`,
      /leaves out the mapped columns payload of public\.outbox/,
      'ALTER PUBLICATION p SET TABLE outbox (id, key, payload)',
    ],
    [
      'does not publish inserts',
      `CREATE PUBLICATION p FOR TABLE outbox WITH (publish = 'update, delete')`,
      /does not publish inserts/,
      `ALTER PUBLICATION p SET (publish = 'insert')`,
    ],
  ])('%s; altered, it serves', async (_, make, problem, repair) => {
    await using app = await App.unprepared();
    await app.sql('CREATE TABLE other (n int)');
    const named = (sql: string): string =>
      sql.replace('PUBLICATION p', `PUBLICATION ${app.source.publication}`);
    await app.sql(named(make));
    const refused = await app.refusal(app.define());
    expect(refused).toMatchObject({ code: 'PG_PUBLICATION_MISMATCH' });
    expect(refused.message).toMatch(problem);
    expect(refused.message).toContain(app.source.publication);
    expect(await app.hasSlot()).toBe(false);
    await app.sql(named(repair));
    const pipeline = await app.start();
    const ids = await insert(app, 'a');
    await app.untilHandled(1);
    expect(app.ids).toEqual(ids);
    await app.stop(pipeline);
  });

  test('of a partitioned table publishes the partitions under their own names', async () => {
    await using app = await App.withTables(`
      CREATE TABLE outbox (id bigint GENERATED ALWAYS AS IDENTITY, key text, payload text) PARTITION BY HASH (key);
      CREATE TABLE outbox_0 PARTITION OF outbox FOR VALUES WITH (MODULUS 1, REMAINDER 0)`);
    await app.sql(`CREATE PUBLICATION ${app.source.publication} FOR TABLE outbox WITH (publish = 'insert')`);
    const refused = await app.refusal(app.define());
    expect(refused).toMatchObject({ code: 'PG_PUBLICATION_MISMATCH' });
    expect(refused.message).toMatch(/publish_via_partition_root is off/);
    await app.sql(`ALTER PUBLICATION ${app.source.publication} SET (publish_via_partition_root = true)`);
    const pipeline = await app.start();
    const ids = await insert(app, 'a');
    await app.untilHandled(1);
    expect(app.ids).toEqual(ids);
    await app.stop(pipeline);
  });
});

describe('create: false', () => {
  test('publication and slot are missing: one after the other, the remedies’ commands are enough', async () => {
    await using app = await App.unprepared();
    const noPublication = await app.refusal(app.define({ create: false }));
    expect(noPublication).toMatchObject({ code: 'PG_PUBLICATION_MISSING' });
    await app.sql(sqlIn(noPublication.remedy, 'create publication'));

    const noSlot = await app.refusal(app.define({ create: false }));
    expect(noSlot).toMatchObject({ code: 'PG_SLOT_MISSING' });
    await app.sql(sqlIn(noSlot.message, 'select pg_create_logical_replication_slot'));
    const ids = await insert(app, 'a', 'b');

    const pipeline = await app.start({ create: false });
    ids.push(...(await insert(app, 'c')));
    await app.untilHandled(3);
    expect(app.ids).toEqual(ids);
    await app.stop(pipeline);
  });
});

describe('the slot', () => {
  test('decodes with another plugin', async () => {
    await using app = await App.create();
    await app.sql(`SELECT pg_create_logical_replication_slot('${app.source.slot}', 'test_decoding')`);
    const error = await app.refusal(app.define());
    expect(error).toMatchObject({ code: 'PG_SLOT_MISMATCH' });
    expect(error.message).toMatch(/uses the plugin test_decoding instead of pgoutput/);
  });

  test('is a physical one', async () => {
    await using app = await App.create();
    await app.sql(`SELECT pg_create_physical_replication_slot('${app.source.slot}')`);
    const error = await app.refusal(app.define());
    expect(error).toMatchObject({ code: 'PG_SLOT_MISMATCH' });
    expect(error.message).toMatch(/is a physical slot/);
    await app.sql(`SELECT pg_drop_replication_slot('${app.source.slot}')`);
  });

  test('belongs to another database', async () => {
    await using app = await App.unprepared();
    await using other = await testDatabase();
    await other.pool.query(`SELECT pg_create_logical_replication_slot($1, 'pgoutput')`, [other.slot()]);
    const error = await app.refusal(app.define({ slot: other.slot() }));
    expect(error).toMatchObject({ code: 'PG_SLOT_MISMATCH' });
    expect(error.message).toContain(`belongs to the database ${other.name}`);
  });

  test('is read by another program: it is named, and when it is gone nothing is lost', async () => {
    await using app = await App.create();
    await runBefore(app);
    const recvlogical = new pg.Client({
      connectionString: app.db.url,
      application_name: 'pg_recvlogical',
      replication: 'database',
    } as pg.ClientConfig);
    recvlogical.on('error', () => undefined);
    await recvlogical.connect();
    const { slot, publication } = app.source;
    recvlogical
      .query(
        `START_REPLICATION SLOT ${slot} LOGICAL 0/0 (proto_version '1', publication_names '${publication}')`,
      )
      .catch(() => undefined);
    await app.db.waitForSlot(slot, 'active');
    const ids = await insert(app, 'a');
    for (const standby of ['wait', 'fail'] as const) {
      const error = await app.refusal(app.define({ standby }));
      expect(error).toMatchObject({ code: 'PG_SLOT_IN_USE' });
      expect(error.message).toMatch(/is being read by pg_recvlogical \(pid \d+\)/);
    }
    await recvlogical.end();
    await app.db.waitForSlot(slot, 'inactive');
    const pipeline = await app.start();
    await app.untilHandled(2);
    expect(app.ids.slice(1)).toEqual(ids);
    await app.stop(pipeline);
  });
});

describe('the saved offset', () => {
  test('belongs to another slot', async () => {
    await using app = await App.create();
    await runBefore(app);
    const error = await app.refusal(app.define({ slot: app.db.slot('another') }));
    expect(error).toMatchObject({ code: 'PG_OFFSET_FOREIGN', position: app.savedOffset('app')?.watermark });
    expect(error.message).toContain(`another replication slot: it was saved for ${app.source.slot}`);
  });

  test('belongs to another database', async () => {
    await using app = await App.create();
    await runBefore(app);
    await app.sql(`SELECT pg_drop_replication_slot('${app.source.slot}')`);
    await using other = await App.unprepared();
    const error = await app.refusal(app.define({ url: other.db.url }, storeOf(app)));
    expect(error).toMatchObject({ code: 'PIPELINE_IDENTITY' });
    expect(error.message).toContain(`belongs to the database ${app.db.name}`);
    // A pipeline that ran before makes nothing: least of all where it does not belong.
    const { rows } = await other.db.pool.query('SELECT pubname FROM pg_publication');
    expect(rows).toEqual([]);
  });

  test('is gone while the slot is there, with start: snapshot: it resumes at its checkpoint', async () => {
    await using app = await App.create();
    await runBefore(app, { start: 'snapshot' });
    const ids = await insert(app, 'while it was away');
    app.storage.clear();
    const pipeline = await app.start({ start: 'snapshot' });
    await app.untilHandled(2);
    expect(app.ids.slice(1)).toEqual(ids);
    await app.stop(pipeline);
  });
});

describe('while the pipeline runs', () => {
  test.concurrent.each([
    ['the publication is dropped', 'DROP PUBLICATION $publication'],
    ['the table is taken out of the publication', 'ALTER PUBLICATION $publication DROP TABLE outbox'],
    ['the publication stops to publish inserts', `ALTER PUBLICATION $publication SET (publish = 'update')`],
    [
      'the table is dropped and made anew',
      'ALTER TABLE outbox RENAME TO outbox_old; CREATE TABLE outbox (LIKE outbox_old)',
    ],
  ])('%s: it stops within seconds, though nothing comes that could tell', async (_, sql) => {
    await using app = await App.create();
    const pipeline = await app.start();
    await insert(app, 'a');
    await app.untilHandled(1);
    await app.sql(sql.replace('$publication', app.source.publication));
    const error = await app.failure(pipeline);
    expect(error).toMatchObject({ code: 'PG_PUBLICATION_CHANGED' });
    expect(error.position).toBeDefined();
    expect(error.message).toMatch(/are not in the stream/);
  });

  test.concurrent('the table is renamed: it stops within seconds, and loses no row under either name', async () => {
    await using app = await App.create();
    const pipeline = await app.start();
    await insert(app, 'a', 'b');
    await app.sql(
      `BEGIN; INSERT INTO outbox (key) VALUES ('c'); ALTER TABLE outbox RENAME TO events; COMMIT`,
    );
    await app.sql(`INSERT INTO events (key) VALUES ('d')`);
    const error = await app.failure(pipeline);
    expect(error).toMatchObject({ code: 'PG_TABLE_CHANGED' });
    expect(error.message).toContain('public.outbox was renamed to public.events');
    await app.sql(`INSERT INTO events (key) VALUES ('e')`);
    expect(await app.refusal(app.define()), 'under the old name').toMatchObject({
      code: 'PG_TABLE_MISSING',
    });
    const renamed = await app.start({ outbox: { ...app.source.outbox, table: 'events' } });
    await app.untilHandled(5);
    expect(app.handled.map(({ key }) => key)).toEqual(['a', 'b', 'c', 'd', 'e']);
    await app.stop(renamed);
  });

  test.each([
    ['and named so in the config', 'SELECT', 'events'],
    ['and back', 'ALTER TABLE events RENAME TO outbox', 'outbox'],
  ])(
    'the table is renamed while no process runs, %s: the rows under either name come',
    async (_, sql, table) => {
      await using app = await App.create();
      await runBefore(app);
      await insert(app, 'a');
      await app.sql('ALTER TABLE outbox RENAME TO events');
      await app.sql(`INSERT INTO events (key) VALUES ('b')`);
      await app.sql(sql);
      await app.sql(`INSERT INTO ${table} (key) VALUES ('c')`);
      const pipeline = await app.start({ outbox: { ...app.source.outbox, table } });
      await app.untilHandled(4);
      expect(app.handled.map(({ key }) => key)).toEqual(['first', 'a', 'b', 'c']);
      await app.stop(pipeline);
    },
  );

  test('a mapped column is dropped: what came before is delivered, and without the mapping the rest', async () => {
    await using app = await App.create();
    const pipeline = await app.start({}, STOPPING);
    await insert(app, 'a', 'b');
    await app.sql('ALTER TABLE outbox DROP payload');
    await app.sql(`INSERT INTO outbox (key) VALUES ('c')`);
    const error = await app.failure(pipeline);
    expect(error).toMatchObject({ code: 'PG_COLUMN_MISSING' });
    expect(error.message).toContain('"payload"');
    const { table, id, key } = app.source.outbox;
    const corrected = await app.start({ outbox: { table, id, key } });
    await app.untilHandled(3);
    expect(app.handled.map(({ key }) => key)).toEqual(['a', 'b', 'c']);
    await app.stop(corrected);
  });

  test('the key function fails on a row: corrected, it goes on with that row', async () => {
    await using app = await App.create();
    const outbox = (key: (row: Readonly<Record<string, string | null>>) => string) => ({
      ...app.source.outbox,
      key,
    });
    const pipeline = await app.start(
      {
        outbox: outbox(({ payload }) => (JSON.parse(payload ?? '') as { order: string }).order),
      },
      STOPPING,
    );
    await insertRows(app.db.pool, [
      { key: 'x', payload: '{"order":"a"}' },
      { key: 'x', payload: 'no JSON' },
      { key: 'x', payload: '{"order":"c"}' },
    ]);
    const error = await app.failure(pipeline);
    expect(error).toMatchObject({ code: 'PG_ROW' });
    expect(error.message).toMatch(/key function threw a SyntaxError for a row of public\.outbox \(id 2\)/);
    expect(app.handled.map(({ key }) => key)).toEqual(['a']);
    const corrected = await app.start({ outbox: outbox(({ payload }) => payload ?? '') });
    await app.untilHandled(3);
    expect(app.handled.map(({ key }) => key)).toEqual(['a', 'no JSON', '{"order":"c"}']);
    await app.stop(corrected);
  });

  test.each([
    [
      'outside of a transaction',
      `SELECT pg_logical_emit_message(false, 'app', '{"key":"b"}')`,
      /outside a transaction/,
    ],
    ['that is no JSON object', `SELECT pg_logical_emit_message(true, 'app', 'b')`, /is not JSON/],
  ])('a message comes %s: what came before is delivered, and nothing behind it', async (_, sql, problem) => {
    await using app = await App.create();
    const messages = { prefix: 'app' };
    const pipeline = await app.start({ messages }, STOPPING);
    await app.sql(`SELECT pg_logical_emit_message(true, 'app', '{"key":"a"}')`);
    await app.sql(sql);
    await app.sql(`SELECT pg_logical_emit_message(true, 'app', '{"key":"c"}')`);
    const error = await app.failure(pipeline);
    expect(error).toMatchObject({ code: 'PG_MESSAGE' });
    expect(error.message).toMatch(problem);
    expect(app.handled.map(({ key }) => key)).toEqual(['a']);
    // It stays in the log: the next start finds it again, and does not pass it in silence.
    expect(await app.failure(await app.start({ messages }, STOPPING))).toMatchObject({ code: 'PG_MESSAGE' });
    expect(app.handled).toHaveLength(1);
  });
});

describe('servers that are set up wrongly', () => {
  let server: PostgresServer;
  beforeAll(async () => {
    server = await startPostgres({ exclusive: true, settings: { max_replication_slots: '3' } });
  });
  afterAll(() => server[Symbol.asyncDispose]());

  async function alterSystem(app: App, setting: string): Promise<void> {
    await app.sql(`ALTER SYSTEM ${setting}`);
    await app.sql('SELECT pg_reload_conf()');
  }

  test('wal_level is not logical', async () => {
    await using small = await startPostgres({
      exclusive: true,
      version: '17',
      settings: { wal_level: 'replica' },
    });
    await using app = await App.create(small.url);
    const error = await app.refusal(app.define());
    expect(error).toMatchObject({ code: 'PG_WAL_LEVEL' });
    expect(error.message).toMatch(/wal_level = replica.*alter system set wal_level = 'logical'.*restart/);
  });

  test('a pooler answers', async () => {
    await using app = await App.create(server.url);
    await using bouncer = await startPgBouncer({ upstream: server });
    const { host } = new URL(bouncer.url);
    const error = await app.refusal(app.define({ url: Object.assign(new URL(app.db.url), { host }).href }));
    expect(error).toMatchObject({ code: 'PG_POOLER' });
    expect(error.message).toContain(host);
    expect(error.message).toMatch(/host and port of Postgres/);
  });

  test('the saved offset belongs to another server', async () => {
    await using app = await App.create();
    await runBefore(app);
    await using other = await App.create(server.url);
    const error = await app.refusal(app.define({ url: other.db.url }, storeOf(app)));
    expect(error).toMatchObject({ code: 'PIPELINE_IDENTITY' });
    expect(error.message).toContain(`${new URL(server.url).host}, which is another one`);
  });

  test('all replication slots are in use; when one is dropped it starts', async () => {
    await using app = await App.create(server.url);
    const names = [1, 2, 3].map((n) => app.db.slot(`taken${String(n)}`));
    for (const name of names)
      await app.sql(`SELECT pg_create_logical_replication_slot('${name}', 'pgoutput')`);
    const error = await app.refusal(app.define());
    expect(error).toMatchObject({ code: 'PG_SLOT_LIMIT' });
    expect(error.message).toMatch(/max_replication_slots/);
    await app.sql(`SELECT pg_drop_replication_slot('${names[0] ?? ''}')`);
    const pipeline = await app.start();
    const ids = await insert(app, 'a');
    await app.untilHandled(1);
    expect(app.ids).toEqual(ids);
    await app.stop(pipeline);
  });

  test.each([`*`, `FIRST 1 (s1, "*")`, `ANY 1 (*)`])(
    'commits wait for any standby, and there is none (%s)',
    async (names) => {
      await using app = await App.create(server.url);
      await runBefore(app);
      await alterSystem(app, `SET synchronous_standby_names = '${names}'`);
      try {
        await app.db.waitFor(
          'the setting is there',
          `SELECT current_setting('synchronous_standby_names') = $1`,
          [names],
        );
        const error = await app.refusal(app.define());
        expect(error).toMatchObject({ code: 'PG_SYNC_STANDBY' });
        expect(error.message).toContain(`synchronous_standby_names = ${names}`);
      } finally {
        await alterSystem(app, 'RESET synchronous_standby_names');
      }
      const pipeline = await app.start();
      const ids = await insert(app, 'a');
      await app.untilHandled(2);
      expect(app.ids.slice(1)).toEqual(ids);
      await app.stop(pipeline);
    },
  );

  test('its slot is invalidated while it is read: the gap is told, and the remedy’s way works', async () => {
    await using app = await App.create(server.url);
    let release: () => void = () => undefined;
    const stuck = new Promise<void>((resolve) => (release = resolve));
    const pipeline = await app.start({}, { handle: () => stuck });
    const ids = await insert(app, 'a');
    await alterSystem(app, `SET max_slot_wal_keep_size = '1MB'`);
    try {
      for (let segment = 1; segment <= 3; segment += 1) {
        await app.sql(`INSERT INTO outbox (key) VALUES ('b')`);
        await app.sql('SELECT pg_switch_wal()');
      }
      await app.sql('CHECKPOINT');
      await app.db.waitFor(
        'the slot is lost',
        `SELECT wal_status = 'lost' FROM pg_replication_slots WHERE slot_name = $1`,
        [app.source.slot],
      );
      release();
      const error = await app.failure(pipeline);
      expect(error).toMatchObject({ code: 'PG_SLOT_LOST' });
      expect(error.message).toMatch(/max_slot_wal_keep_size/);
      expect(await app.refusal(app.define())).toMatchObject({ code: 'PG_SLOT_LOST' });
    } finally {
      await alterSystem(app, 'RESET max_slot_wal_keep_size');
    }
    await app.sql(`SELECT pg_drop_replication_slot('${app.source.slot}')`);
    await app.define().offset.reset();
    app.handled.length = 0;
    const again = await app.start({ start: 'snapshot' });
    await app.untilHandled(4);
    expect(app.ids[0]).toBe(ids[0]);
    await app.stop(again);
  });

  // Last: the server is another one afterwards.
  test('it is a standby; promoted, the pipeline goes on where it was', async () => {
    await using app = await App.create(server.url);
    await runBefore(app);
    const ids = await insert(app, 'before the failover');
    await app.sql(`DO $$ BEGIN
      EXECUTE format('COPY (SELECT) TO %L', current_setting('data_directory') || '/standby.signal'); END $$`);
    await server.restart();
    const error = await app.refusal(app.define());
    expect(error).toMatchObject({ code: 'LETTERS_UNAVAILABLE' });
    expect(error.message).toMatch(/leads to a writable primary/);

    await app.sql('SELECT pg_promote()');
    ids.push(...(await insert(app, 'after it')));
    const name = offsetName(app.storage.keys(), 'app');
    const held = app.savedOffset('app') ?? expect.fail('nothing saved');
    // Had more of the old timeline been handled than the new primary has of it, that would be told.
    app.storage.set(name, { ...held, watermark: 'FF/0:0' });
    expect(await app.refusal(app.define())).toMatchObject({ code: 'PG_TIMELINE', position: 'FF/0:0' });
    app.storage.set(name, held);
    const pipeline = await app.start();
    await app.untilHandled(3);
    expect(app.ids.slice(1)).toEqual(ids);
    await app.stop(pipeline);
    expect(app.savedOffset('app')?.identity['timeline']).toBe('2');
  });
});
