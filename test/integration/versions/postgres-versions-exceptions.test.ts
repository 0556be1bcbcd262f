import { startPostgres, type PostgresServer } from '@strandline/servers';
import { waitUntil } from '@strandline/test-kit';
import type { PostgresOptions } from 'strandline';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parseTarget } from '../../../packages/cli/src/init/connection-url.js';
import { openDatabase } from '../../../packages/cli/src/init/open-database.js';
import { connect, Deployment, MAPPING, PARTITIONED, PLAIN, row } from '../shared/postgres-deployment.js';

let server: PostgresServer;
beforeAll(async () => {
  server = await startPostgres({ version: '19' });
});
afterAll(() => server[Symbol.asyncDispose]());

const ALL = 'alter publication $name set all tables';
const EXCEPT = `${ALL} except (table outbox)`;
const PATTERN: PostgresOptions = { outboxes: [{ ...MAPPING, table: 'outbox*' }] };

async function deploy(options: PostgresOptions, tables = PLAIN): Promise<Deployment> {
  const app = await Deployment.create(
    server,
    `${tables}; create table "Other" (); create table heir () inherits ("Other")`,
  );
  await app.sql(
    'drop publication $name',
    "create publication $name for all tables with (publish = 'insert', publish_via_partition_root = true)",
  );
  app.options = { url: app.options.url ?? '', slot: app.slot, ...options };
  return app;
}

const payloads = (app: Deployment): unknown[] => app.events.map(({ payloadText }) => payloadText);
const handles = (app: Deployment, id: number): Promise<unknown> =>
  waitUntil(`row ${String(id)} is handled`, () => payloads(app).includes(`p${String(id)}`));
const statementIn = (remedy: string | null | undefined): string =>
  /alter publication .*?;/.exec(remedy ?? '')?.[0] ?? expect.fail(remedy ?? '');

describe.each([
  ['outbox', { outbox: MAPPING }, PLAIN],
  ['outbox, partitioned', { outbox: MAPPING }, PARTITIONED],
  ['outboxes', PATTERN, PLAIN],
  ['outboxes, partitioned', PATTERN, PARTITIONED],
])('Postgres 19 with %s', (_, options, tables) => {
  test('an excepted table is refused, and the remedy changes nothing else', async () => {
    await using app = await deploy(options, tables);
    await app.sql(`${ALL} except (table outbox, table only "Other"), all sequences`, row(0));
    await app.start();
    const statement = statementIn((await app.failure('PG_PUBLICATION_MISMATCH')).remedy);
    const finding = (await app.doctor()).find(
      ({ check, result }) => result === 'fail' && /publication|outboxes/.test(check),
    );
    expect(statementIn(finding?.remedy)).toBe(statement);
    await app.sql(statement);
    expect(
      await app.sql('select puballsequences, prrelid::regclass from pg_publication, pg_publication_rel'),
    ).toEqual([{ puballsequences: true, prrelid: '"Other"' }]);
    await app.start();
    await app.sql(row(1));
    await handles(app, 1);
  });

  test('an exception stops the running pipeline, and the missed row is reported after the remedy', async () => {
    await using app = await deploy(options, tables);
    await app.start();
    await app.sql(EXCEPT, row(1), 'insert into heir default values');
    await app.sql(statementIn((await app.failure('PG_PUBLICATION_CHANGED')).remedy), row(2));
    await app.release();
    await app.start();
    await app.failure('PG_PUBLICATION_CHANGED');
    await app.continueFromSlot();
    await app.sql(row(3));
    await handles(app, 3);
  });

  test.each([
    ['while the pipeline is down', [EXCEPT, row(2), ALL, row(3)]],
    ['while it runs', [EXCEPT, row(2), ALL, row(3)]],
    ['in one transaction, after a streamed row', [[row(3), EXCEPT, row(2), ALL].join(';')]],
  ])('an exception that is undone %s is a gap', async (when, statements) => {
    await using app = await deploy(options, tables);
    await app.start();
    await app.sql(row(1));
    await handles(app, 1);
    if (when.includes('down')) await app.release();
    await app.sql(...statements);
    if (when.includes('down')) await app.start();
    expect((await app.failure('PG_PUBLICATION_CHANGED')).message).toMatch(/beginning with 1/);
    expect(payloads(app)).toEqual(['p1']);
  });

  test('exceptions that miss no row pass', async () => {
    await using app = await deploy(options, tables);
    await app.start();
    await app.sql(`${ALL} except (table "Other")`, row(1), `${EXCEPT}; ${ALL}`, row(2));
    await handles(app, 2);
    await app.release();
    await app.sql(EXCEPT, ALL, row(3));
    await app.start();
    await handles(app, 3);
    expect(payloads(app)).toEqual(['p1', 'p2', 'p3']);
  });
});

test('an exception that is seen before it commits is not taken for checked', async () => {
  await using app = await deploy({ outbox: MAPPING });
  await app.startWithRow();
  await using migration = await connect(app.admin);
  await migration.query(`begin; ${EXCEPT.replace('$name', app.slot)}`);
  await app.sql('insert into heir default values');
  await waitUntil('delivery waits', () => app.log.has('delivery waits for open'));
  await migration.query(`${row(2)}; ${ALL.replace('$name', app.slot)}; ${row(3)}; commit`);
  await app.failure('PG_PUBLICATION_CHANGED');
  expect(app.ids).toEqual([1]);
});

test('a new table that is excepted is reported while empty, and stops the pipeline once written', async () => {
  await using app = await deploy(PATTERN);
  // Even a role that could remove the exception leaves it.
  await app.start({ url: app.admin });
  await app.sql(`create table outbox_b (like outbox); ${ALL} except (table outbox_b)`, row(1));
  await handles(app, 1);
  expect(app.log.has('not in the publication')).toBe(true);
  await app.sql(row(2).replace('outbox', 'outbox_b'), row(3));
  expect((await app.failure('PG_PUBLICATION_CHANGED')).message).toContain('public.outbox_b');
  expect(payloads(app)).toEqual(['p1']);
});

test('init removes the exception of its outbox', async () => {
  await using app = await deploy({ outbox: MAPPING });
  await app.sql(`${ALL} except (table outbox, table "Other")`);
  const database = await openDatabase(parseTarget(app.admin));
  const steps = await database.missing({
    name: app.name,
    role: app.name,
    table: { schema: 'public', name: 'outbox' },
    mapping: { id: 'id', key: ['key'], payload: 'payload', type: null, headers: null },
    create: false,
    start: 'now',
    deadLetters: true,
  });
  await database.run(steps, null, () => undefined);
  expect(await app.sql('select tablename from pg_publication_tables')).toEqual([{ tablename: 'outbox' }]);
  await app.startWithRow();
});
