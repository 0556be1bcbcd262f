import { startPostgres, type PostgresServer } from '@strandline/servers';
import { STOCK } from '@strandline/test-kit';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Deployment, PARTITIONED, PLAIN, row } from '../shared/postgres-deployment.js';
import { runbookCommands } from '../shared/runbook.js';

let server: PostgresServer;
beforeAll(async () => {
  server = await startPostgres({ exclusive: true, settings: STOCK });
});
afterAll(() => server[Symbol.asyncDispose]());

const createPartitioned = (partition: string): string =>
  `create table outbox_new (like outbox) partition by list (id); create table ${partition} partition of outbox_new default`;
const COPY = 'insert into outbox_new select * from outbox';
const PUBLISH = 'alter publication $name add table outbox_new';
const PUBLISH_LATE = 'alter publication $name add table outbox';
const RENAME = 'alter table outbox rename to outbox_old; alter table outbox_new rename to outbox';

/** The transaction of the runbook, with another statement that creates the table if one is given. */
function swap(app: Deployment, former: string, create?: string): string {
  const values = { strandline_orders: app.slot, 'to strandline;': `to ${app.name};`, outbox_old: former };
  return runbookCommands('schema-change', 'Replacing the table', values)
    .filter(({ kind }) => kind === 'sql')
    .map(({ text }) => (text.startsWith('create table') ? (create ?? text) : text))
    .join(';');
}

test.each(['running', 'stopped'])(
  'a %s pipeline follows each swap of the runbook, and repeats nothing',
  async (state) => {
    await using app = await Deployment.create(server);
    await app.startWithRow();
    if (state === 'stopped') await app.stop();
    const ids = [1];
    for (const create of [undefined, createPartitioned('first'), createPartitioned('second'), undefined]) {
      ids.push(ids.length + 1);
      await app.sql(swap(app, `old_${String(ids.length)}`, create), row(ids.length));
      // The second swap is checked together with the first.
      if (state === 'stopped' && ids.length > 2) await app.start();
      if (state === 'running' || ids.length > 2) await app.delivers(...ids);
      if (state === 'stopped') await app.stop();
    }
  },
);

test.each([
  ['the rows are copied in earlier transactions', [createPartitioned('next'), COPY, `${PUBLISH}; ${RENAME}`]],
  [
    'each statement has a savepoint',
    [`begin; ${[createPartitioned('next'), COPY, PUBLISH, RENAME].join('; savepoint step; ')}; commit`],
  ],
  [
    'the old table is dropped, and the new partition takes the name of the old one',
    [
      `${createPartitioned('next')}; ${COPY}; ${PUBLISH}; ${RENAME}; drop table outbox_old; alter table next rename to rest`,
    ],
  ],
])('a swap of partitioned tables is followed if %s', async (_, statements) => {
  await using app = await Deployment.create(server, PARTITIONED);
  await app.startWithRow();
  await app.stop();
  await app.sql(row(2), ...statements, row(3), `grant select on outbox to ${app.name}`);
  await app.start();
  await app.delivers(1, 2, 3);
});

const PREPARE = `${createPartitioned('next')}; ${COPY}`;
const UNPUBLISH = 'alter publication $name drop table outbox';

test('a row in the old table after the swap is no gap', async () => {
  await using app = await Deployment.create(server, PARTITIONED);
  await app.startWithRow();
  await app.stop();
  await app.sql(`${PREPARE}; ${PUBLISH}; ${RENAME}`, row(2).replace('outbox', 'outbox_old'), row(3));
  await app.sql(`grant select on outbox to ${app.name}`);
  await app.start();
  await app.delivers(1, 3);
});

test.each([
  ['the new table is published late', PLAIN, [`${PREPARE}; ${RENAME}`, row(2), PUBLISH_LATE]],
  [
    'it is published late in the same transaction',
    PLAIN,
    [`${PREPARE}; ${RENAME}; ${row(2)}; ${PUBLISH_LATE}`],
  ],
  [
    'it is published late, and then changes its owner',
    PLAIN,
    [`${PREPARE}; ${RENAME}`, row(2), PUBLISH_LATE, 'create role $name; alter table outbox owner to $name'],
  ],
  [
    'a partition is detached after the swap',
    PLAIN,
    [
      `${PREPARE}; ${PUBLISH}; ${RENAME}`,
      'alter table outbox detach partition next',
      'insert into next values (2)',
      'alter table outbox attach partition next default',
    ],
  ],
  [
    'the old table was left out before the swap',
    PARTITIONED,
    [PREPARE, UNPUBLISH, row(2), `${PUBLISH}; ${RENAME}`],
  ],
  [
    'the old table was left out, and is dropped',
    PARTITIONED,
    [PREPARE, UNPUBLISH, row(2), `${PUBLISH}; ${RENAME}; drop table outbox_old`],
  ],
])('a row that bypassed the publication stops the pipeline: %s', async (_, tables, statements) => {
  await using app = await Deployment.create(server, tables);
  await app.startWithRow();
  await app.stop();
  await app.sql(...statements, row(3));
  await app.start();
  await app.failure('PG_PUBLICATION_CHANGED');
  expect(app.ids).toEqual([1]);
});
