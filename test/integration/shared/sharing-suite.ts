import { AsyncLocalStorage } from 'node:async_hooks';
import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { TestLog, waitUntil } from '@strandline/test-kit';
import pg from 'pg';
import {
  DeferError,
  PermanentError,
  routeEffect,
  type HandlerContext,
  type InboxOptions,
  type OutboxEvent,
} from 'strandline';
import { runPipeline, type RunResult, type TestEventOptions } from 'strandline/testing';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { gate, type Handle, type InboxDatabase } from './inbox-database.js';

export type Run = (sql: string) => Promise<unknown>;
export type SqlEffect = (run: Run, event: OutboxEvent, ctx: HandlerContext) => unknown;

/** A pool or an ORM, on a database with the table of `effectsTable`. */
export interface SharingClient {
  readonly db: InboxDatabase;
  inbox(effect: SqlEffect, options: InboxOptions): Handle;
}

/** Nothing in it is unique but the sequence, so a repeated effect shows as a second row. */
export const effectsTable = ({ isPostgres }: InboxDatabase): string =>
  `CREATE TABLE effects (seq ${isPostgres ? 'serial' : 'int auto_increment'} PRIMARY KEY, k varchar(64), id varchar(64), note varchar(64))`;

export const write = (run: Run, { key, id }: OutboxEvent, note = "''"): Promise<unknown> =>
  run(`INSERT INTO effects (k, id, note) VALUES ('${key}', '${id}', ${note})`);

/** a1, b1, a2, b2 and so on. */
export const eventsOf = (keys: Iterable<string>, each: number): { key: string; id: string }[] =>
  Array.from({ length: each }, (_, n) =>
    [...keys].map((key) => ({ key, id: `${key}${String(n + 1)}` })),
  ).flat();

/** Key by key, in the order in which they were written. */
export const appliedIn = async (db: InboxDatabase): Promise<string> =>
  (await db.run('SELECT id FROM effects ORDER BY k, seq')).map(({ id }) => id).join(' ');

const inOrder = (events: readonly { key: string; id: string }[]): string =>
  events
    .toSorted((a, b) => a.key.localeCompare(b.key))
    .map(({ id }) => id)
    .join(' ');

/** What `shareTransactions` promises, whatever the client. Each event has one attempt, unless a test gives it more. */
export function sharingSuite(client: () => SharingClient): void {
  let db: InboxDatabase;
  let name: string;
  let log: TestLog;

  const deliver = (
    events: readonly TestEventOptions[],
    effect: SqlEffect,
    options = {},
  ): Promise<RunResult> => {
    const handle = client().inbox(effect, { shareTransactions: true });
    return runPipeline({ name, log, handle, retry: { attempts: 1 }, ...options }, events);
  };
  const plain: SqlEffect = (run, event) => write(run, event);

  /** The records of one transaction have one time. */
  async function transactions(): Promise<number> {
    const own = db.isPostgres ? '' : "AND table_schema LIKE CONCAT('%', DATABASE())";
    const [{ s } = {}] = await db.run(
      `SELECT table_schema AS s FROM information_schema.tables WHERE table_name = 'strandline_inbox' ${own}`,
    );
    const times = `SELECT DISTINCT recorded_at FROM ${String(s)}.strandline_inbox WHERE inbox = '${name}'`;
    return (await db.run(times)).length;
  }

  beforeEach(async () => {
    ({ db } = client());
    [name, log] = [randomUUID(), new TestLog()];
    for (const table of ['effects', 'counters']) await db.run(`DELETE FROM ${table}`);
  });

  test('applies waiting events once and in order, in few transactions, each with its own context', async () => {
    const events = eventsOf('abc', 50);
    const storage = new AsyncLocalStorage<string>();
    const [contexts, found] = [new Set<unknown>(), new Set<unknown>()];
    let calls = 0;
    const { handled } = await deliver(events, async (run, event, ctx) => {
      calls += 1;
      found.add(storage.getStore());
      storage.enterWith(event.id);
      await write(run, event);
      contexts.add(ctx).add(ctx.signal);
      expect(ctx.idempotencyKey).toBe(ctx.idempotencyKeyOf(event));
      expect([ctx.attempt, 'fail' in ctx, storage.getStore()]).toEqual([1, false, event.id]);
    });
    storage.disable();
    expect([handled.length, contexts.size, ...found]).toEqual([150, 2 * calls, undefined]);
    // An ORM's first statement can take 250 ms on a busy machine.
    expect(calls > 150).toBe(log.has('as long as its lock_timeout'));
    expect(await transactions()).toBeGreaterThan(1);
    // The inbox chooses their size by the speed of the machine.
    expect(await transactions()).toBeLessThan(events.length / 2);
    // As after a crash that lost the offset.
    expect((await deliver(eventsOf('abc', 51), plain)).handled).toHaveLength(153);
    expect(await appliedIn(db)).toBe(inOrder(eventsOf('abc', 51)));
  });

  test.each([undefined, { by: 'table' }])(
    'charges only the bad event, with the groups %j',
    async (groups) => {
      const attempts = new Map<string, number[]>();
      const effect: SqlEffect = async (run, event, { attempt }) => {
        attempts.set(event.id, [...(attempts.get(event.id) ?? []), attempt]);
        await write(run, event);
        if (event.id === 'b2') await run('SELECT * FROM no_such_table');
      };
      const { failed } = await deliver(eventsOf('abc', 3), effect, { groups, retry: { attempts: 3 } });
      expect(failed.map(({ event }) => event.id)).toEqual(['b2']);
      expect(attempts.get('b2')).toEqual([1, 1, 2, 3]);
      attempts.delete('b2');
      expect(new Set([...attempts.values()].map(String))).toEqual(new Set(['1', '1,1']));
      expect(await appliedIn(db)).toBe('a1 a2 a3 b1 c1 c2 c3');
    },
  );

  test('blames no event for an error that an earlier effect has swallowed', async () => {
    const { failed } = await deliver(eventsOf('abc', 2), async (run, event) => {
      await write(run, event);
      if (event.id === 'a2') await run('SELECT * FROM no_such_table').catch(() => undefined);
    });
    // Only on Postgres does a failed statement fail its transaction.
    expect(failed.map(({ event }) => event.id)).toEqual(db.isPostgres ? ['a2'] : []);
    expect(await appliedIn(db)).toBe(`a1 ${db.isPostgres ? '' : 'a2 '}b1 b2 c1 c2`);
  });

  test('commits at its time limit, and neither records nor settles the events that did not run', async () => {
    await deliver([{ key: 'c', id: 'c1' }], plain);
    const ran: string[] = [];
    // Behind the limit are a copy of an event before it, two copies of another, and one that was recorded before.
    const events = [...eventsOf('abc', 3), { key: 'a', id: 'a1' }, { key: 'd', id: 'b3' }];
    const { handled } = await deliver(events, async (run, event) => {
      ran.push(event.id);
      await write(run, event);
      if (event.id === 'a2') await delay(510);
    });
    expect([handled.length, ran.length, log.count('shared transaction')]).toEqual([11, 8, 0]);
    expect((await appliedIn(db)).split(' ').toSorted().join(' ')).toBe(inOrder(eventsOf('abc', 3)));
    expect(await transactions()).toBeGreaterThan(2);
  });

  test('lets the other keys go on beside an effect that hangs and ignores its signal', async () => {
    const hang = gate();
    const aborted: boolean[] = [];
    const effect: SqlEffect = async (run, event, { signal }) => {
      if (event.id === 'b2') await hang.promise.then(() => aborted.push(signal.aborted));
      await write(run, event);
    };
    const delivery = deliver(eventsOf('abc', 3), effect, { handlerTimeout: 2_000 });
    await waitUntil('the others are applied', async () => (await appliedIn(db)) === 'a1 a2 a3 c1 c2 c3');
    hang.open();
    expect((await delivery).handled).toHaveLength(9);
    expect(aborted).toEqual([true, false]);
    expect(await appliedIn(db)).toBe(inOrder(eventsOf('abc', 3)));
  });

  test('lets more keys than connections go on beside an effect whose statements are slow', async () => {
    const events = eventsOf('abcdefghijklmnopqrstuvwx', 2);
    let hasRun = false;
    const effect: SqlEffect = async (run, event) => {
      await write(run, event);
      if (event.id !== 'b1' || hasRun) return;
      hasRun = true;
      // On MySQL, the second begins when the first is ended.
      await Promise.allSettled([run(db.slowStatement), run(db.slowStatement)]);
    };
    const { failed } = await deliver(events, effect, { handlerTimeout: 4_000 });
    expect([failed, await appliedIn(db)]).toEqual([[], inOrder(events)]);
    expect(await db.slowSessions()).toEqual([]);
  });

  test('falls back at hot rows, and spends no attempt on a deadlock', async () => {
    await db.run(`INSERT INTO counters VALUES ('0', 0), ('1', 0)`);
    const events = eventsOf('ab', 100);
    const locked = { a1: gate(), b1: gate() };
    const { handled } = await deliver(events, async (run, event) => {
      const row = (Number(event.id.slice(1)) + Number(event.key === 'a')) % 2;
      await run(`UPDATE counters SET n = n + 1 WHERE k = '${String(row)}'`);
      await write(run, event);
      if (event.id === 'a1' || event.id === 'b1') locked[event.id].open();
      await Promise.all([locked.a1.promise, locked.b1.promise]);
    });
    expect([handled.length, await db.counter('0'), await db.counter('1')]).toEqual([200, 100, 100]);
    expect(await appliedIn(db)).toBe(inOrder(events));
    expect(log.count('fewer or smaller transactions')).toBe(1);
    expect(log.count('an effect failed')).toBeLessThan(5);
  });

  test.for(['a savepoint', 'an EXCEPTION block'])(
    'loses no write if an effect catches its lock timeout in %s',
    async (where, { skip }) => {
      if (!db.isPostgres) skip('MySQL has no such limit.');
      await db.run(`INSERT INTO counters VALUES ('0', 0), ('1', 0)`);
      const events = eventsOf('ab', 100);
      const locked = { a1: gate(), b1: gate() };
      const { handled } = await deliver(events, async (run, event) => {
        const row = (Number(event.id.slice(1)) + Number(event.key === 'a')) % 2;
        const update = `UPDATE counters SET n = n + 1 WHERE k = '${String(row)}'`;
        if (where === 'a savepoint') {
          await run('SAVEPOINT own');
          await run(update).catch(() => run('ROLLBACK TO SAVEPOINT own'));
        } else await run(`DO 'BEGIN ${update.replaceAll("'", "''")}; EXCEPTION WHEN OTHERS THEN NULL; END'`);
        await write(run, event);
        if (event.id === 'a1' || event.id === 'b1') locked[event.id].open();
        await Promise.all([locked.a1.promise, locked.b1.promise]);
      });
      expect([handled.length, await db.counter('0'), await db.counter('1')]).toEqual([200, 100, 100]);
      expect(await appliedIn(db)).toBe(inOrder(events));
      expect(log.has('as long as its lock_timeout')).toBe(true);
    },
  );

  test("does not make the application a deadlock's victim if an effect repeats a locked update", async ({
    skip,
  }) => {
    if (!db.isPostgres) skip('MySQL chooses the victim at once.');
    await db.run(`INSERT INTO counters VALUES ('a1', 0), ('a2', 0)`);
    const add = (row: string): string => `UPDATE counters SET n = n + 1 WHERE k = '${row}'`;
    const application = new pg.Client(db.url);
    await application.connect();
    onTestFinished(() => application.end());
    await application.query(`BEGIN; ${add('a2')}`);
    let outcome: Promise<unknown> | undefined;
    await deliver(eventsOf('a', 2), async (run, { id }) => {
      await run('SAVEPOINT own');
      while (
        await run(add(id)).then(
          () => false,
          () => true,
        )
      )
        await run('ROLLBACK TO SAVEPOINT own');
      outcome ??= application.query(`${add('a1')}; COMMIT`).then(
        () => 'committed',
        (error: unknown) => error,
      );
    });
    expect([await outcome, await db.counter('a1'), await db.counter('a2')]).toEqual(['committed', 2, 2]);
  });

  test('with groups, shares a transaction only among consecutive events of one key and group', async () => {
    const tenants = ['x', 'x', 'y', 'y', 'x', 'x'];
    const events = ['a', 'b'].flatMap((key) =>
      eventsOf(key, 6).map((event, n) => ({ ...event, headers: { tenant: tenants[n] ?? '' } })),
    );
    const effect: SqlEffect = async (run, event) => {
      if (!db.isPostgres) return write(run, event);
      await write(run, event, "coalesce(current_setting('app.tenant', true), '')");
      return run(`SET LOCAL app.tenant = '${event.key}${String(event.headers['tenant'])}'`);
    };
    await deliver(events, effect, { groups: { by: { header: 'tenant' } }, concurrency: 1 });
    expect([await appliedIn(db), await transactions()]).toEqual([inOrder(events), 6]);
    const notes = (await db.run('SELECT note FROM effects ORDER BY k, seq')).map(({ note }) => note);
    expect(notes.join()).toBe(db.isPostgres ? ',ax,,ay,,ax,,bx,,by,,bx' : ','.repeat(11));
  });

  test('keeps the delay that an effect asks for', async () => {
    const calls: Record<string, { at: number; attempt: number }[]> = { a2: [], b2: [] };
    const effect: SqlEffect = async (run, event, ctx) => {
      await write(run, event);
      if (calls[event.id]?.push({ at: performance.now(), attempt: ctx.attempt }) !== 1) return;
      if (event.key === 'a') throw new DeferError(150);
      ctx.retryAfter(150);
      throw new Error('later');
    };
    await deliver(eventsOf('abc', 3), effect, { retry: { attempts: 2 } });
    const both = Object.values(calls);
    expect(both.map((list) => list.map(({ attempt }) => attempt).join())).toEqual(['1,1', '1,2']);
    for (const [first, second] of both) expect(Number(second?.at) - Number(first?.at)).toBeGreaterThan(149);
    expect(await appliedIn(db)).toBe(inOrder(eventsOf('abc', 3)));
  });

  test('routes, and gives a repeated effect an unchanged event', async () => {
    const effect = routeEffect(
      {
        Good: (run: Run, event) => write(run, event, String((event.payload as number[]).pop())),
        Bad: () => Promise.reject(new PermanentError('bad')),
      },
      { unknown: 'ignore' },
    );
    const types: Record<string, string> = { a1: 'Other', b2: 'Bad' };
    const events = eventsOf('ab', 3).map((event) => ({
      ...event,
      type: types[event.id] ?? 'Good',
      payload: [1, 2],
    }));
    expect((await deliver(events, effect)).failed).toMatchObject([
      { event: { id: 'b2' }, error: { message: 'bad' } },
    ]);
    expect(await appliedIn(db)).toBe('a2 a3 b1');
    expect(await db.run('SELECT DISTINCT note FROM effects')).toEqual([{ note: '2' }]);
  });

  test.each(['COMMIT', 'ROLLBACK'])(
    'neither loses nor doubles another event if an effect sends %s',
    async (end) => {
      const { handled, failed } = await deliver(eventsOf('abcd', 1), async (run, event) => {
        await write(run, event);
        if (event.key === 'b') await run(end);
      });
      const applied = (await appliedIn(db)).split(' ');
      expect(applied).toEqual([...new Set(applied)]);
      expect(applied).toEqual(expect.arrayContaining(handled.map(({ id }) => id)));
      expect(failed.map(({ event }) => event.id)).toContain('b1');
      for (const { error } of failed.filter(({ event }) => event.key !== 'b'))
        expect(error).toMatchObject({ code: 'INBOX_ENDED' });
      // In the other two cases, the server has let some effects commit.
      if (db.isPostgres === (end === 'COMMIT')) expect(applied).toEqual(['a1', 'c1', 'd1']);
    },
  );
}
