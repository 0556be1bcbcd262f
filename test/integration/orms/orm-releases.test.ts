import { randomUUID } from 'node:crypto';
import type { HandlerParts } from '@strandline/core';
import { ormReleases, TestLog, waitUntil } from '@strandline/test-kit';
import { DeferError, inbox, type InboxAdapter, type OutboxEvent } from 'strandline';
import { runPipeline } from 'strandline/testing';
import { beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { DEFAULT_SESSION, sessionOf, unitOfWork } from '../shared/inbox-adapters.js';
import {
  context,
  deadlock,
  failureOf,
  gate,
  outboxEvent,
  type Handle,
  type InboxDatabase,
} from '../shared/inbox-database.js';
import { Backlogs, CHAINING } from './chains/backlogs.js';
import {
  createDatabase,
  dropDatabase,
  openApp,
  ormsOn,
  ownSchemaOf,
  type AppOptions,
  type OrmApp,
  type Tx,
} from './outbox-libraries/orm-apps.js';

/*
 * The inbox relies on private members of the ORMs, so a release can switch a protection off without any error. Each case here needs
 * one of those protections. The other suites of this folder go into depth, on the releases in `outbox-libraries/npm`.
 */

const TIMEOUT = Object.assign(new Error('timed out'), { code: 'HANDLER_TIMEOUT' });
const SHARED = { shareTransactions: true };
const fail = (): Promise<never> => Promise.reject(new Error('no'));

/** These options are for Knex, on which MikroORM 7 no longer runs. */
const onMikro7 = (source: string): string => source.replace(/driverOptions: .*/, '');

const onDrizzle1 = (source: string): string =>
  source.replaceAll("'drizzle-orm", "'drizzle-orm-1").replace('drizzle(pool)', 'drizzle({ client: pool })');

const CASES = (['postgres', 'mysql'] as const).flatMap((kind) => [
  ...(['oldest', 'newest'] as const).flatMap((end) =>
    ormsOn(kind).map((orm) => {
      const edit = end === 'newest' && orm === 'mikro' ? onMikro7 : undefined;
      return [kind, `the ${end} ${orm}`, { end, orm, edit }] as const;
    }),
  ),
  [kind, 'the pre-release of drizzle', { end: 'newest', orm: 'drizzle', edit: onDrizzle1 }] as const,
]);

beforeAll(() => Promise.all(Object.values(ormReleases).map((packages) => packages.install())), 900_000);

describe.each(CASES)('%s: an inbox on %s', (kind, _name, { end, orm, edit }) => {
  let db: InboxDatabase;
  let app: OrmApp;
  let event: OutboxEvent;

  const open = (options: AppOptions = {}): Promise<OrmApp> =>
    openApp(orm, db.url, { packages: ormReleases[end], edit, ...options });

  beforeAll(async () => {
    db = await createDatabase(kind);
    return () => dropDatabase(db);
  });
  beforeAll(async () => {
    app = await open();
    return () => app[Symbol.asyncDispose]();
  });
  beforeEach(() => {
    // Sequelize reports each connection that it gives up.
    vi.spyOn(console, 'warn').mockReturnValue();
    const id = randomUUID();
    event = outboxEvent(id, { key: id, payload: { cents: 7 } });
  });

  const retry = context({ attempt: 2 });
  const rows = async (key = event.key): Promise<unknown[]> =>
    (await db.run('SELECT cents FROM payments WHERE order_id = ? ORDER BY id', [key])).map(
      ({ cents }) => cents,
    );
  /** Writes 1 and 2. At the first attempt, `between` runs between them. */
  const twoSteps = (between: (tx: Tx) => unknown, on = app): Handle =>
    on.inbox(async (tx, { key }, { attempt }) => {
      await on.pay(tx, key, 1);
      if (attempt === 1) await between(tx);
      await on.pay(tx, key, 2);
    });

  /** The warnings in the log after so many events, whose payloads count from 1, and then those of `doctor` about the driver. */
  async function warningsOf(handle: Handle, count: number): Promise<string[]> {
    const log = new TestLog();
    const events = Array.from({ length: count }, (_, n) => ({
      id: randomUUID(),
      key: String(n),
      payload: n + 1,
    }));
    const { failed } = await runPipeline({ handle, log, retry: { attempts: 1 } }, events);
    expect(failed).toEqual([]);
    const findings = (await (handle as HandlerParts).diagnose?.({} as never)) ?? [];
    expect(findings).not.toEqual([]);
    return [
      ...log.lines.filter(({ fields }) => Reflect.get(fields, 'code') === 'INBOX_CONFIG'),
      ...findings.filter(({ check, result }) => check === 'inbox-driver' && result !== 'pass'),
    ].map((warning) => JSON.stringify(warning));
  }

  test("the guide's handler applies an event once, after a failure and a redelivery", async () => {
    await db.run('ALTER TABLE payments ADD CONSTRAINT refuses_seven CHECK (cents <> 7)');
    await failureOf(app.handle(event, context()));
    await db.run('ALTER TABLE payments DROP CONSTRAINT refuses_seven');
    for (const _ of [1, 2]) await app.handle(event, retry);
    expect(await rows()).toEqual([7]);
  });

  const chaining = CHAINING.find((name) => name === orm);

  test.runIf(chaining !== undefined)(
    "a backlog is chained, and a late query misses the next event's transaction",
    async () => {
      await using stage = await Backlogs.open(chaining ?? 'prisma', db, { packages: ormReleases[end], edit });
      const result = await stage.count({
        events: 30,
        keys: 3,
        async effect({ n, run, tx, notes, shared }) {
          const late = shared.get(n - 3) as (() => unknown) | undefined;
          if (late !== undefined)
            notes.push(
              await Promise.try(late).then(
                () => 'sent',
                () => 'refused',
              ),
            );
          shared.set(n, stage.build(tx, run));
        },
      });
      expect([result.rows, new Set(result.notes), result.begins < 20]).toEqual([
        stage.once(30),
        new Set(['refused']),
        true,
      ]);
    },
  );

  test('an effect that fails after a write leaves nothing, and the application gets its connection back', async () => {
    await using small = await open({ connections: 1 });
    const handle = twoSteps(fail, small);
    await expect(handle(event, context())).rejects.toThrow('no');
    await small.runAlone(`INSERT INTO payments (order_id, cents) VALUES ('${event.key}', 0)`);
    expect(await rows()).toEqual([0]);
    for (const _ of [1, 2]) await handle(event, retry);
    expect(await rows()).toEqual([0, 1, 2]);
  });

  test('an effect that sends COMMIT never settles with half of its rows', async () => {
    const handle = twoSteps((tx) => app.run(tx, 'COMMIT'));
    const first = await failureOf(handle(event, context()));
    // Postgres refuses that commit, and beneath MikroORM 7 the inbox sees it coming. Otherwise every later attempt fails.
    const isRefused = db.isPostgres || (orm === 'mikro' && end === 'newest');
    const error = isRefused ? first : await failureOf(handle(event, retry));
    expect([error, await rows()]).toMatchObject([{ code: 'INBOX_ENDED' }, isRefused ? [] : [1]]);
  });

  test('an effect that swallows a deadlock commits nothing', async () => {
    const handle = twoSteps((tx) => deadlock(db, { run: (sql) => app.run(tx, sql) }).catch(() => undefined));
    await failureOf(handle(event, context()));
    expect(await rows()).toEqual([]);
    await handle(event, retry);
    expect(await rows()).toEqual([1, 2]);
  });

  test('an effect that has timed out commits nothing, although it goes on', async () => {
    const [timeout, begun, resumed] = [new AbortController(), gate(), gate()];
    let late: Promise<unknown> = Promise.resolve();
    const handle = twoSteps((tx) => {
      late = resumed.promise.then(() => app.pay(tx, event.key, 9));
      begun.open();
      return late;
    });
    const call = failureOf(handle(event, context({ signal: timeout.signal })));
    await Promise.race([begun.promise, call]);
    timeout.abort(TIMEOUT);
    await handle(event, retry);
    resumed.open();
    await Promise.allSettled([late]);
    expect([await call, await rows()]).toEqual([TIMEOUT, [1, 2]]);
  });

  // Prisma 6 does not release a connection whose ROLLBACK has failed, and the pool of pg goes on counting it. limits.md says so.
  const losesConnections = end === 'oldest' && orm === 'prisma' && kind === 'postgres';

  // The same goes for the pool of the oldest Sequelize, which serves no waiting request when it destroys its only connection.
  const stalls = end === 'oldest' && orm === 'sequelize';

  test.skipIf(losesConnections || stalls)(
    'a read-only connection defers the event, and is replaced',
    async () => {
      await using small = await open({ connections: 1 });
      const handle = small.inbox((tx, { key }) => small.pay(tx, key, 1));
      await handle(outboxEvent(randomUUID()), context());
      await small.runAlone(
        db.isPostgres ? 'SET default_transaction_read_only = on' : 'SET SESSION TRANSACTION READ ONLY',
      );
      await expect(handle(event, context())).rejects.toBeInstanceOf(DeferError);
      const notYet = (error: unknown): false => {
        expect(error).toBeInstanceOf(DeferError);
        return false;
      };
      await waitUntil('it is applied', () =>
        handle(event, context({ sessionId: 'one' })).then(() => true, notYet),
      );
      expect(await rows()).toEqual([1]);
    },
  );

  test('shared transactions keep the order of each key, around an effect that fails', async () => {
    const name = randomUUID();
    const keys = ['a', 'b', 'c'].map((key) => `${key} ${name}`);
    const numbers = Array.from({ length: 20 }, (_, n) => n + 1);
    const handle = app.inbox(async (tx, { key, payload }, { attempt }) => {
      await app.pay(tx, key, Number(payload));
      if (key === keys[1] && payload === 10 && attempt === 1) await fail();
    }, SHARED);
    const events = numbers.flatMap((payload) => keys.map((key) => ({ id: randomUUID(), key, payload })));
    await runPipeline({ name, handle }, events);
    expect(await Promise.all(keys.map((key) => rows(key)))).toEqual(keys.map(() => numbers));
    // The records of one transaction have one time.
    const times = `SELECT DISTINCT recorded_at FROM ${ownSchemaOf(db)}.strandline_inbox WHERE inbox = ?`;
    const { length: transactions } = await db.run(times, [name]);
    expect(transactions).toBeGreaterThan(0);
    expect(transactions).toBeLessThan(events.length);
  });

  test('only an inbox whose effects send nothing gets a warning', async () => {
    const warningsAfter = (first: (tx: Tx) => unknown): Promise<string[]> =>
      warningsOf(
        app.inbox((tx, { payload }) => (payload === 1 ? first(tx) : undefined), SHARED),
        100,
      );
    expect(await warningsAfter((tx) => app.pay(tx, 'k', 1))).toEqual([]);
    expect(await warningsAfter((tx) => app.run(tx, 'SELECT 1'))).toEqual([]);
    // The inbox cannot look into a transaction of Postgres.js or Prisma 8.
    expect(await warningsAfter(() => app.runAlone('SELECT 1'))).toEqual(
      orm === 'adapter' || orm === 'prisma8' ? [] : [expect.stringContaining('sent nothing')],
    );
  });

  if (kind === 'postgres') return;

  /** As a user writes it to set the options of a transaction. */
  const adapterOf = ({ client, run }: OrmApp, prismaTimeout = () => 600_000): InboxAdapter<Tx> => ({
    runSql: run,
    async transaction(work) {
      const own = client as unknown as Tx;
      if (orm === 'prisma') await own['$transaction']?.(work, { timeout: prismaTimeout(), maxWait: 600_000 });
      else if (orm === 'kysely') await (own['transaction']?.() as Tx | undefined)?.['execute']?.(work);
      else await client.transaction(work);
    },
  });

  test('under an adapter, a write at the commit fails or commits with the effect, without a warning', async () => {
    await using small = await open({ connections: 1 });
    const adapter = adapterOf(small);
    const handle = inbox(unitOfWork(adapter), async ({ inner, pending }, { key }, { attempt }) => {
      await small.pay(inner as Tx, key, 1);
      pending.push(() => small.pay(inner as Tx, key, 2));
      if (attempt === 1) pending.push(fail);
    });
    await expect(handle(event, context())).rejects.toThrow('no');
    expect([await sessionOf(small.runAlone), await rows()]).toEqual([DEFAULT_SESSION, []]);
    for (const _ of [1, 2]) await handle(event, retry);
    expect([await sessionOf(small.runAlone), await rows()]).toEqual([DEFAULT_SESSION, [1, 2]]);
    const plain = inbox(adapter, (tx) => small.pay(tx, 'k', 1));
    expect(await warningsOf(plain, 1)).toEqual([]);
  });

  if (orm !== 'prisma') return;

  // In Prisma 6, a ROLLBACK that fails in the timer is an unhandled rejection. That would end an application, and fails the run.
  test("Prisma's own timeout under an adapter leaves the process and its pool intact", async () => {
    await using small = await open({ connections: 1 });
    let timeout = 600_000;
    const handle = inbox(
      adapterOf(small, () => timeout),
      async (tx, { key }) => {
        await small.pay(tx, key, 1);
        if (timeout === 1_000) await small.run(tx, 'SELECT SLEEP(1.5)');
      },
    );
    await handle(outboxEvent(randomUUID()), context());
    timeout = 1_000;
    await failureOf(handle(event, context()));
    timeout = 600_000;
    expect([await sessionOf(small.runAlone), await rows()]).toEqual([DEFAULT_SESSION, []]);
    await handle(event, retry);
    expect(await rows()).toEqual([1]);
  });
});
