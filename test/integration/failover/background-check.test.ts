import { problemsOf } from '@strandline/pipeline';
import { HORIZON_SCHEDULE } from '@strandline/recovery';
import { waitUntil } from '@strandline/test-kit';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { IdJoin } from '../../../packages/recovery/src/support/id-join.js';
import { HorizonAdvance } from '../../../packages/recovery/src/verify/advance-horizon.js';
import { connect, Deployment } from '../shared/postgres-deployment.js';
import { Host, Site } from './horizon-site.js';

/** Enough for several steps of a scan. */
const ROWS = 30_000;
const LOAD = `insert into outbox select n, 'k' || n % 100, 'p' || n from generate_series(100001, ${String(100_000 + ROWS)}) n`;

const host = new Host();
beforeAll(() => host.start());
afterAll(() => host[Symbol.asyncDispose]());

/** Runs `migrate` once, while the next scan waits for its first page to be taken. Resolves with its result or its error. */
function duringScan(migrate: () => Promise<unknown>): Promise<unknown> {
  const addRows = Reflect.get(IdJoin.prototype, 'addRows');
  return new Promise((resolve) => {
    const spy = vi.spyOn(IdJoin.prototype, 'addRows').mockImplementation(async function (this: IdJoin, ids) {
      if (ids.length > 0) {
        spy.mockRestore();
        resolve(await migrate().catch((error: unknown) => error));
      }
      return addRows.call(this, ids);
    });
  });
}

/** Waits for a single query of the pipeline, but not for a scan, which stands still until the migration ends. */
const atOnce = (statement: string): string =>
  `begin; set local lock_timeout = '2s'; lock table outbox; ${statement}; commit`;

const problems = ({ pipeline }: Site): unknown[] =>
  problemsOf({ ...pipeline.status(), details: pipeline.details() }).filter(
    ({ severity }) => severity !== 'info',
  );

async function finding(site: Site): Promise<unknown> {
  return (await site.doctor()).find(({ check }) => check === 'pipeline-repair-cost');
}

describe('a migration', () => {
  /** Its next check reads all rows. */
  async function loaded(): Promise<Site> {
    const site = await Site.on(host, 'serial');
    HORIZON_SCHEDULE.rows = Infinity;
    await site.release();
    await site.sql("delete from strandline_id_lists where list_name = 'horizon'", LOAD);
    await site.start();
    await waitUntil('the rows are handled', () => site.events.length > ROWS, {
      progress: () => site.events.length,
    });
    return site;
  }

  test.each([
    ['adds a column', 'alter table outbox add note text', false],
    ['rewrites the table', "alter table outbox alter payload type text using payload || ''", true],
  ])(
    'that %s does not wait for the check, which still counts every row',
    async (_, statement, isRepeated) => {
      await using site = await loaded();
      const migrated = duringScan(() => site.sql(atOnce(statement)));
      expect(await site.check()).toBeGreaterThan(ROWS);
      expect(await migrated).not.toBeInstanceOf(Error);
      expect(site.log.has('has given way')).toBe(isRepeated);
      expect(site.log.lines.filter(({ level }) => level === 'warn')).toEqual([]);
    },
  );

  test('that builds an index concurrently ends the check, which is repeated', async () => {
    await using site = await loaded();
    await using builder = await connect(site.admin);
    let built: Promise<unknown> | undefined;
    void duringScan(async () => {
      built = builder.query('create index concurrently on rest (key)');
      await site.until(
        `select from pg_stat_activity waiter, pg_stat_activity scan where scan.pid = any (pg_blocking_pids(waiter.pid))
           and scan.usename = '${site.name}' and scan.state_change < now() - interval '200 ms'`,
      );
    });
    expect(await site.check()).toBeGreaterThan(ROWS);
    await built;
    expect(site.log.has('has given way to a schema change')).toBe(true);
  });

  test('does not wait while a first start lists the existing rows', async () => {
    await using app = new Deployment();
    await app.install(host.server, `create table outbox (id int unique, key text, payload text); ${LOAD}`);
    const migrated = duringScan(() => app.sql(atOnce('alter table outbox add note text')));
    await app.start();
    expect(await migrated).not.toBeInstanceOf(Error);
    await expect
      .poll(() => app.pipeline.verify(), { timeout: 60_000 })
      .toMatchObject({ verdict: 'complete', preexisting: ROWS });
  });
});

test('a check that throws is logged and shown by doctor, until one succeeds after a restart', async () => {
  await using site = await Site.on(host, 'serial');
  await site.check();
  const run = vi.spyOn(HorizonAdvance.prototype, 'run').mockRejectedValue(new Error('The disk is full.'));
  await site.check();
  expect(site.log.lines.filter(({ level }) => level === 'warn')).toMatchObject([
    { message: 'cannot check the outbox ahead of a failover', fields: { code: 'VERIFY_UNAVAILABLE' } },
  ]);
  await expect
    .poll(() => finding(site), { timeout: 20_000 })
    .toMatchObject({ result: 'warn', found: expect.stringContaining('The disk is full.') as string });
  expect(run).toHaveBeenCalledOnce();

  run.mockRestore();
  await site.release();
  await site.start();
  expect(await site.check()).toBeGreaterThan(5);
  expect(await finding(site)).toMatchObject({ result: 'pass' });
});

test('a deleted row does not hide an undelivered one', async () => {
  await using site = await Site.on(host, 'serial');
  const attach = await site.stage();
  await site.check();
  await site.sql(`delete from outbox where id = (select min(id) from outbox); ${attach}`);
  await waitUntil('the row is found', async () => {
    await site.check();
    return site.log.has('found undelivered rows');
  });
  await expect.poll(() => problems(site), { timeout: 20_000 }).toMatchObject([{ code: 'ROWS_UNDELIVERED' }]);
});

test('an undelivered row is a critical problem of each owner, until it is repaired', async () => {
  await using site = await Site.on(host, 'serial');
  const attach = await site.stage();
  await site.check();
  await site.sql(attach);
  await waitUntil('the row is found', async () => {
    await site.check();
    return site.log.has('found undelivered rows');
  });
  const untilReported = (): Promise<void> =>
    expect
      .poll(() => problems(site), { timeout: 20_000 })
      .toMatchObject([
        { code: 'ROWS_UNDELIVERED', severity: 'critical', message: '1 outbox row was never delivered' },
      ]);
  await untilReported();
  expect(site.log.lines.filter(({ level }) => level === 'error')).toMatchObject([
    { fields: { code: 'VERIFY_UNDELIVERED', undelivered: 1 } },
  ]);
  expect(await finding(site)).toMatchObject({ result: 'fail' });

  await site.release();
  await site.start();
  await untilReported();

  await site.release();
  await site.define().repair({ review: () => undefined });
  expect(await site.undelivered()).toEqual([]);
  expect(await finding(site)).toMatchObject({ result: 'pass' });
  await site.start();
  expect(await site.check()).toBeGreaterThan(7);
  expect(problems(site)).toEqual([]);
});
