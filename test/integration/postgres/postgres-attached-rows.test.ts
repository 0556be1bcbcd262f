import { startPostgres, type PostgresServer } from '@strandline/servers';
import { STOCK } from '@strandline/test-kit';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { connect, Deployment, MAPPING, row } from '../shared/postgres-deployment.js';

let server: PostgresServer;
beforeAll(async () => {
  server = await startPostgres({ exclusive: true, settings: STOCK });
});
afterAll(() => server[Symbol.asyncDispose]());

const PARTITIONED = `create table outbox (id int primary key, key text, payload text) partition by range (id);
  create table early partition of outbox for values from (1) to (3);
  create table late partition of outbox for values from (4) to (10)`;
const CREATE = 'create table staged (like outbox)';
const STAGE = row(3).replace('outbox', 'staged');
const ATTACH = 'alter table outbox attach partition staged for values from (3) to (4)';

test.each([
  ['while it runs', false, [CREATE, STAGE, ATTACH]],
  ['in the transaction that fills it, while it is stopped', true, [`${CREATE}; ${STAGE}; ${ATTACH}`]],
  [
    'after a savepoint has filled it',
    false,
    [`begin; ${CREATE}; savepoint s; ${STAGE}; release s; ${ATTACH}; commit`],
  ],
])(
  'a table with rows that is attached %s stops the pipeline until a repair',
  async (_, stops, statements) => {
    await using app = await Deployment.create(server, PARTITIONED);
    await app.startWithRow();
    if (stops) await app.stop();
    await app.sql(row(2), ...statements, row(4));
    if (stops) await app.start();
    expect((await app.failure('PIPELINE_LOG_DOUBT')).message).toContain(
      'staged was attached to public.outbox',
    );
    expect(app.ids).toEqual([1, 2]);

    await app.release();
    await using operator = app.define();
    await operator.repair({ review: () => undefined });
    await app.start();
    await app.sql(row(5));
    await app.delivers(1, 2, 3, 4, 5);
  },
);

test('rows that were committed while the attaching transaction was open are noticed', async () => {
  await using app = await Deployment.create(server, `${PARTITIONED}; ${CREATE}`);
  await using migration = await connect(app.admin);
  await app.startWithRow();
  await migration.query('begin; select pg_current_xact_id()');
  await app.sql(STAGE);
  await app.caughtUp();
  await app.release();
  await migration.query(`${ATTACH}; commit`);
  await app.sql(row(4));
  await app.start();
  await app.failure('PIPELINE_LOG_DOUBT');
  expect(app.ids).toEqual([1]);
});

test('a repair that precedes that stop delivers the older events of the log first', async () => {
  await using app = await Deployment.create(server, PARTITIONED);
  app.options = { ...app.options, outbox: { ...MAPPING, snapshotOrder: ['id'] } };
  await app.startWithRow();
  await app.stop();
  await app.sql(row(2), CREATE, STAGE, ATTACH, row(4));
  await using operator = app.define();
  await operator.repair({ review: () => undefined });
  await app.start();
  await app.delivers(1, 2, 3, 4);
});

test('an attached table is noticed in a table of outboxes', async () => {
  await using app = await Deployment.create(server, PARTITIONED);
  const { outbox: _, ...options } = app.options;
  app.options = { ...options, outboxes: [{ ...MAPPING, table: 'public.outbox' }] };
  await app.start();
  await app.sql(CREATE, STAGE, ATTACH, row(4));
  await app.failure('PIPELINE_LOG_DOUBT');
  expect(app.events).toEqual([]);
});

test('a partition that is attached empty needs neither a history nor an operator', async () => {
  await using app = await Deployment.create(server, PARTITIONED);
  app.hasHistory = false;
  await app.startWithRow();
  await app.stop();
  await app.sql(row(2), `${CREATE}; ${ATTACH}; ${row(3)}`, row(4));
  await app.start();
  await app.delivers(1, 2, 3, 4);
});

test('the table settles a partition of delivered rows that is attached again', async () => {
  await using app = await Deployment.create(server, PARTITIONED);
  await app.startWithRow();
  await app.sql(
    'alter table outbox detach partition early; alter table outbox attach partition early for values from (1) to (3)',
    row(2),
  );
  await app.delivers(1, 2);
});

test('a row that bypassed the publication during a swap is not taken for a copy', async () => {
  await using app = await Deployment.create(server, PARTITIONED);
  await app.startWithRow();
  await app.stop();
  await app.sql(
    'create table next (like outbox) partition by list (id); create table whole partition of next default',
    `grant select on next to ${app.name}`,
    `insert into next select * from outbox; ${row(2).replace('outbox', 'next')}`,
    'alter publication $name add table next; alter table outbox rename to former; alter table next rename to outbox',
    row(3),
  );
  await app.start();
  expect((await app.failure('PIPELINE_LOG_DOUBT')).message).toContain('cannot tell copies from new rows');
  expect(app.ids).toEqual([1]);
});
