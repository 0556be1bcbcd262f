import { randomUUID } from 'node:crypto';
import { databaseKinds, waitUntil } from '@strandline/test-kit';
import { inbox, type Handler, type HandlerContext, type InboxAdapter } from 'strandline';
import { runPipeline } from 'strandline/testing';
import { describe, expect, test, vi } from 'vitest';
import {
  context,
  failureOf,
  gate,
  InboxDatabase,
  increment,
  outboxEvent,
  type Handle,
  type TestEffect,
} from '../shared/inbox-database.js';

const ENDED = { code: 'INBOX_ENDED' };
const TIMEOUT = Object.assign(new Error('timed out'), { code: 'HANDLER_TIMEOUT' });
const event = outboxEvent('1');

/** Commits the first half, as a nested transaction does, and then does `rest`. */
const committingHalf =
  (db: InboxDatabase, rest: TestEffect): TestEffect =>
  async (tx, given, ctx) => {
    await tx.run('START TRANSACTION');
    await increment(db.isPostgres)(tx, given, ctx);
    await tx.run('COMMIT');
    await rest(tx, given, ctx);
  };

describe.each(databaseKinds)('%s: an inbox', (kind) => {
  const add = increment(kind === 'postgres');

  test.each<[string, TestEffect]>([
    ['throws', () => Promise.reject(new Error('no'))],
    [
      'loses its connection',
      (tx) =>
        tx.run(
          kind === 'postgres' ? 'SELECT pg_terminate_backend(pg_backend_pid())' : 'KILL CONNECTION_ID()',
        ),
    ],
  ])('whose effect commits and then %s keeps reporting the event, in any process', async (_, rest) => {
    await using db = await InboxDatabase.create(kind);
    await failureOf(db.handler(committingHalf(db, rest))(event, context()));
    for (const attempt of [2, 1]) {
      const again = db.handler(committingHalf(db, () => undefined));
      await expect(again(event, context({ attempt }))).rejects.toMatchObject(ENDED);
    }
    expect(await db.counter('k')).toBe(db.isPostgres ? 0 : 1);
  });

  test.runIf(kind !== 'postgres').each([
    ['run this and retry', 2],
    ['run this instead', 1],
  ])(
    'keeps the records of half a batch from pruning, until the operator has followed "%s"',
    async (remedy, effects) => {
      await using db = await InboxDatabase.create(kind);
      const events = [event, outboxEvent('2', { key: 'other' })];
      const half = committingHalf(db, () => Promise.reject(new Error('no')));
      await failureOf(db.batchHandler((tx, _, ctx) => half(tx, event, ctx))(events, context()));
      const handle = db.handler(add, { keep: 1_000 });
      await handle(outboxEvent('old', { key: 'old' }), context());
      await db.run('UPDATE strandline_inbox SET recorded_at = recorded_at - INTERVAL 1 YEAR');
      const settled = context({ settledBefore: '2999-01-01T00:00:00.000000Z' });
      await waitUntil('the old record is pruned', async () => {
        await handle(outboxEvent('new', { key: 'new' }), settled);
        return (await db.records("strandline_inbox WHERE inbox = 'shop'")) === 4;
      });

      const errors = await Promise.all(events.map((one) => failureOf(handle(one, context()))));
      expect(errors).toMatchObject([ENDED, ENDED]);
      await db.run(new RegExp(`${remedy}: (.*?);`).exec(String(errors[0]))?.[1] ?? '');
      await handle(event, context());
      expect(await db.counter('k')).toBe(effects);
    },
  );

  test('retries an effect that only rolls back before it throws', async () => {
    await using db = await InboxDatabase.create(kind);
    const failure = new Error('no');
    const handle = db.handler(async (tx, given, ctx) => {
      await add(tx, given, ctx);
      if (ctx.attempt > 1) return;
      await tx.run('ROLLBACK');
      throw failure;
    });
    expect(await failureOf(handle(event, context()))).toBe(failure);
    await handle(event, context({ attempt: 2 }));
    expect(await db.counter('k')).toBe(1);
  });

  test.runIf(kind === 'postgres')('does not retry one that goes on after its rollback', async () => {
    await using db = await InboxDatabase.create(kind);
    const handle = db.handler(async (tx, given, ctx) => {
      await tx.run('ROLLBACK');
      await add(tx, given, ctx);
      throw new Error('no');
    });
    await expect(handle(event, context())).rejects.toMatchObject(ENDED);
  });

  test.each(['SELECT 1', '/* not plain */ SELECT 1'])(
    'commits nothing of a branch that goes on after its effect has failed, behind %s',
    async (first) => {
      await using db = await InboxDatabase.create(kind);
      let branch: Promise<unknown> = Promise.resolve();
      const handle = db.handler(async (tx, given, ctx) => {
        await tx.run(first);
        branch = (async () => {
          for (let n = 0; n < 20; n += 1) await add(tx, given, ctx);
        })();
        return Promise.all([branch, Promise.reject(new Error('no'))]);
      });
      await expect(handle(event, context())).rejects.toThrow('no');
      await branch.catch(() => undefined);
      expect(await db.counter('k')).toBe(0);
    },
  );

  test.runIf(kind !== 'postgres')('works for a user who may not delete', async () => {
    await using db = await InboxDatabase.create(kind);
    await db.handler(add)(outboxEvent('0'), context());
    const url = await db.poorUser();
    const { username, pathname } = new URL(url);
    await db.run(`REVOKE DELETE ON ${pathname.slice(1)}.* FROM ${username}`);
    await db.handler((tx) => tx.run('DO 1'), {}, { url })(event, context());
    expect(await db.records()).toBe(2);
  });

  describe('beside another one in a handler', () => {
    const events = [{ id: randomUUID(), key: 'k' }];
    const inTurn =
      (...inboxes: Handle[]): Handler =>
      async (given, ctx) => {
        for (const one of inboxes) await one(given, ctx);
      };
    const together =
      (...inboxes: Handle[]): Handler =>
      (given, ctx) =>
        Promise.all(inboxes.map((one) => one(given, ctx)));
    /** The error of the last attempt, or null if the event has settled. */
    const deliver = async (handle: Handler): Promise<unknown> => {
      let last: unknown = null;
      const named: Handler = async (given, ctx) => {
        last = null;
        // Each run of a test pipeline has a name of its own.
        const own = new Proxy(ctx, {
          get: (target, name): unknown => (name === 'pipeline' ? 'shop' : Reflect.get(target, name)),
        });
        await Promise.resolve(handle(given, own)).catch((error: unknown) => {
          last = error;
          if (ctx.attempt === 1) throw error;
        });
      };
      await runPipeline({ handle: named }, events);
      return last;
    };

    test.each([inTurn, together])('fails until the second has a name, %o', async (combine) => {
      await using db = await InboxDatabase.create(kind);
      const refusal = { code: 'INBOX_CONFIG', remedy: expect.stringContaining('{ name:') as string };
      for (const _ of ['first start', 'restart'])
        expect(await deliver(combine(db.handler(add), db.handler(add)))).toMatchObject(refusal);
      expect(await deliver(combine(db.handler(add), db.handler(add, { name: 'audit' })))).toBeNull();
      expect(await db.counter('k')).toBe(2);
    });

    test('needs no name in another table or database, or when it is called twice', async () => {
      await using db = await InboxDatabase.create(kind);
      await using other = await InboxDatabase.create(kind);
      const first = db.handler(add);
      const rest = [first, db.handler(add, { table: 'second' }), other.handler(add)];
      // The others have the event from an earlier delivery.
      expect(await deliver(inTurn(...rest.slice(1)))).toBeNull();
      expect(await deliver(inTurn(first, ...rest))).toBeNull();
      expect([await db.counter('k'), await other.counter('k')]).toEqual([2, 1]);
    });
  });

  describe('whose effect is slower than the timeout', () => {
    /** Times out after a second, by a clock that the test moves. The effect ends `then` later. */
    async function attempt(
      db: InboxDatabase,
      handle: (ctx: HandlerContext) => Promise<void>,
      effect: { gates?: ReturnType<typeof gate>[] },
      then: number,
    ): Promise<unknown> {
      const [timeout, begun, resumed] = [new AbortController(), gate(), gate()];
      effect.gates = [begun, resumed];
      const call = handle(context({ signal: timeout.signal })).catch((error: unknown) => error);
      await begun.promise;
      vi.advanceTimersByTime(1_000);
      timeout.abort(TIMEOUT);
      await vi.advanceTimersByTimeAsync(then);
      resumed.open();
      const outcome = await call;
      // A retry that finds the abandoned transaction still open waits for a timer, which this clock would not run.
      await db.run(
        kind === 'postgres'
          ? 'DO $$ BEGIN LOCK TABLE strandline_inbox IN SHARE MODE; END $$'
          : 'SELECT 1 FROM strandline_inbox FOR UPDATE',
      );
      return outcome;
    }

    function slowEffect(): { gates?: ReturnType<typeof gate>[]; wait(): Promise<void> } & Disposable {
      vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
      return {
        async wait() {
          this.gates?.[0]?.open();
          await this.gates?.[1]?.promise;
        },
        [Symbol.dispose]: () => void vi.useRealTimers(),
      };
    }

    test('gives each retry four times as long', async () => {
      await using db = await InboxDatabase.create(kind);
      using slow = slowEffect();
      const handle = db.handler(async (tx, given, ctx) => {
        await add(tx, given, ctx);
        await slow.wait();
      });
      const outcomes: unknown[] = [];
      for (const _ of [1, 2, 3]) outcomes.push(await attempt(db, (ctx) => handle(event, ctx), slow, 3_500));
      expect([outcomes, await db.counter('k')]).toEqual([[TIMEOUT, TIMEOUT, undefined], 1]);
    });

    test('does not commit an event that such a retry reports as failed', async () => {
      await using db = await InboxDatabase.create(kind);
      using slow = slowEffect();
      const fail = vi.fn<() => void>();
      const handle = db.batchHandler(async (tx, _, ctx) => {
        await add(tx, event, ctx);
        await slow.wait();
        ctx.fail(event, new Error('no'));
      });
      for (const _ of [1, 2])
        await attempt(db, (ctx) => handle([event], Object.assign(ctx, { fail })), slow, 1_000);
      expect([fail.mock.calls.length, await db.counter('k'), await db.records()]).toEqual([1, 0, 0]);
    });
  });

  test.each([
    ['runs its SQL outside the transaction', 'does not run its statement in the transaction'],
    ['returns no rows', 'did not return the rows'],
    ['does not call its argument', 'did not call its argument'],
  ])('refuses an adapter that %s', async (mistake, message) => {
    await using db = await InboxDatabase.create(kind);
    const adapter: InboxAdapter<null> = {
      transaction: (work) => (mistake.includes('call') ? Promise.resolve() : work(null)),
      runSql: (_, sql) => db.run(sql).then((rows) => (mistake.includes('rows') ? undefined : rows)),
    };
    const effect = vi.fn<() => void>();
    const error = await failureOf(inbox(adapter, effect)(event, context()));
    expect([error, effect.mock.calls]).toMatchObject([
      { code: 'INBOX_CONFIG', message: expect.stringContaining(message) as string },
      [],
    ]);
  });
});
