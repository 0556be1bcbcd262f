import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { randomUUID } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { CALL_RECORD, inboxAccessOf, type HandlerParts } from '@strandline/core';
import { createOutbox, insertEvent } from '@strandline/outbox';
import { ormPackages, databaseKinds, waitUntil } from '@strandline/test-kit';
import { DeferError, inbox, PermanentError, routeEffect, type OutboxEvent } from 'strandline';
import { runPipeline } from 'strandline/testing';
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import {
  context,
  deadlock,
  failureOf,
  gate,
  type InboxDatabase,
  outboxEvent,
  type Handle,
} from '../shared/inbox-database.js';
import {
  createDatabase,
  dropDatabase,
  openApp,
  ormsOn,
  ownSchemaOf,
  type OrmApp,
  type Tx,
} from './outbox-libraries/orm-apps.js';

const TIMEOUT = Object.assign(new Error('timed out'), { code: 'HANDLER_TIMEOUT' });
const ENDED = { code: 'INBOX_ENDED' };
const ROLLED_BACK = { code: 'INBOX_ROLLED_BACK' };

beforeAll(() => ormPackages.install(), 900_000);

/** The part of cls-hooked that Sequelize uses. */
function useCls({ client }: OrmApp): Disposable {
  const storage = new AsyncLocalStorage<Map<string, unknown>>();
  const Sequelize = client.constructor as unknown as { useCLS(namespace: object): void };
  Sequelize.useCLS({
    bind: (work: () => unknown) => AsyncResource.bind(work),
    run: (work: () => unknown) => storage.run(new Map(), work),
    get: (name: string) => storage.getStore()?.get(name),
    set: (name: string, value: unknown) => storage.getStore()?.set(name, value),
  });
  return {
    [Symbol.dispose]() {
      Reflect.deleteProperty(Sequelize, '_cls');
      storage.disable();
    },
  };
}

describe.each(databaseKinds.flatMap((kind) => ormsOn(kind).map((orm) => [kind, orm] as const)))(
  '%s: an inbox on %s',
  (kind, orm) => {
    let db: InboxDatabase;
    let app: OrmApp;
    let count = 0;
    const isAdapter = orm === 'adapter' || orm === 'mikro';

    beforeAll(async () => {
      db = await createDatabase(kind);
      app = await openApp(orm, db.url);
    });
    beforeEach(() => {
      // Sequelize reports each connection that it gives up.
      vi.spyOn(console, 'warn').mockReturnValue();
    });
    afterAll(async () => {
      await app[Symbol.asyncDispose]();
      await dropDatabase(db);
    });

    /** An event with a key of its own. */
    const next = (): OutboxEvent => {
      const id = String((count += 1));
      return outboxEvent(id, { key: id, payload: { cents: 7 } });
    };
    const rowsOf = async ({ key }: Pick<OutboxEvent, 'key'>): Promise<unknown[]> =>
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
    const retry = context({ attempt: 2 });

    test("the guide's example applies an event once, and keeps its table out of the application's schema", async () => {
      const event = next();
      await Promise.all([1, 2, 3].map(() => app.handle(event, context())));
      await app.handle(event, context());
      expect([await rowsOf(event), await db.records(`${ownSchemaOf(db)}.strandline_inbox`)]).toEqual([
        [7],
        1,
      ]);
      await expect(db.records()).rejects.toThrow('exist');
    });

    test('an effect that fails once leaves its rows once, and its error is passed on', async () => {
      const [event, failure] = [next(), new Error('no')];
      const handle = twoSteps(() => Promise.reject(failure));
      expect(await failureOf(handle(event, context()))).toBe(failure);
      for (const _ of [1, 2]) await handle(event, retry);
      expect(await rowsOf(event)).toEqual([1, 2]);
    });

    test.runIf(orm === 'drizzle')(
      'rejects the queries of a nested transaction that outlives its effect',
      async () => {
        const [event, entered, resumed] = [next(), gate(), gate()];
        let branch: Promise<unknown> = Promise.resolve();
        const handle = app.inbox(async (tx) => {
          branch = app.nested(tx, async (inner) => {
            entered.open();
            await resumed.promise;
            await app.pay(inner, event.key, 1);
          });
          await entered.promise;
          throw new Error('no');
        });
        await expect(handle(event, context())).rejects.toThrow('no');
        resumed.open();
        await expect(branch).rejects.toThrow(Error);
        expect(await rowsOf(event)).toEqual([]);
      },
    );

    // Prisma's driver for MySQL does not tell with which database a connection began.
    test.runIf(kind === 'postgres' || orm !== 'prisma')(
      "finds its table from a connection in a tenant's schema",
      async () => {
        const [event, tenant] = [next(), `${new URL(db.url).pathname.slice(1)}_t`];
        await app.handle(event, context());
        await db.run(`CREATE SCHEMA ${tenant}`);
        await using small = await openApp(orm, db.url, { connections: 1 });
        await small.runAlone(db.isPostgres ? `SET search_path TO ${tenant}` : `USE ${tenant}`);
        const effect = vi.fn();
        await small.inbox(effect)(event, context());
        await db.run(`DROP SCHEMA ${tenant}`);
        expect(effect).not.toHaveBeenCalled();
      },
    );

    // Prisma has a driver of its own. The others share mysql2, so one ORM and one adapter show what MariaDB does differently.
    if (kind === 'mariadb' && !['prisma', 'typeorm', 'mikro'].includes(orm)) return;

    test('the rest of an effect that has failed in one branch commits nothing', async () => {
      await using small = await openApp(orm, db.url, { connections: 1 });
      const event = next();
      let branch: Promise<unknown> = Promise.resolve();
      const handle = twoSteps((tx) => {
        branch = (async () => {
          for (let n = 0; n < 20; n += 1) await small.pay(tx, event.key, 9);
        })();
        return Promise.all([branch, small.run(tx, 'SELECT 1').then(() => Promise.reject(new Error('no')))]);
      }, small);
      await expect(handle(event, context())).rejects.toThrow('no');
      await branch.catch(() => undefined);
      await small.runAlone('UPDATE counters SET n = 0');
      await handle(event, retry);
      expect(await rowsOf(event)).toEqual([1, 2]);
    });

    test('a branch that ignores its errors commits nothing behind the rollback', async () => {
      const [event, ended] = [next(), new AbortController()];
      let branch: Promise<unknown> = Promise.resolve();
      const handle = twoSteps((tx) => {
        branch = (async () => {
          while (!ended.signal.aborted) {
            await Promise.allSettled([(async () => app.pay(tx, event.key, 9))()]);
            await nextTurn();
          }
        })();
        throw new Error('no');
      });
      await expect(handle(event, context())).rejects.toThrow('no');
      ended.abort();
      await branch;
      expect(await rowsOf(event)).toEqual([]);
    });

    test('a branch that resumes after its effect has failed commits nothing', async () => {
      const [event, resumed] = [next(), gate()];
      let branch: Promise<unknown> = Promise.resolve();
      const handle = twoSteps((tx) => {
        branch = resumed.promise.then(() => app.pay(tx, event.key, 9));
        return Promise.all([branch, Promise.reject(new Error('no'))]);
      });
      await expect(handle(event, context())).rejects.toThrow('no');
      resumed.open();
      await failureOf(branch);
      expect(await rowsOf(event)).toEqual([]);
    });

    test.runIf(orm === 'sequelize').each(['a timeout', 'a swallowed deadlock'])(
      'with useCLS, an effect is in the transaction, and writes nothing after %s',
      async (fault) => {
        using _ = useCls(app);
        const [event, timeout] = [next(), new AbortController()];
        const implicit = undefined as never;
        const handle = app.inbox(async (_tx, { key }, { attempt }) => {
          await app.pay(implicit, key, 1);
          if (attempt === 1 && fault === 'a timeout') {
            timeout.abort(TIMEOUT);
            await outside(() => handle(event, retry));
          } else if (attempt === 1)
            await deadlock(db, { run: (sql) => app.run(implicit, sql) }).catch(() => undefined);
          await app.pay(implicit, key, 2);
        });
        const outside = AsyncResource.bind((work: () => Promise<void>) => work());
        await failureOf(handle(event, context({ signal: timeout.signal })));
        await handle(event, retry);
        expect(await rowsOf(event)).toEqual([1, 2]);
      },
    );

    test.each([
      ['in its transaction', (tx: Tx, work: (tx: Tx) => Promise<void>) => work(tx)],
      ...(orm === 'kysely'
        ? []
        : [['in a nested one', (...args: Parameters<OrmApp['nested']>) => app.nested(...args)] as const]),
    ] as const)('a deadlock that the effect swallows %s leaves its rows once', async (where, within) => {
      const event = next();
      const handle = app.inbox(async (tx, { key }, { attempt }) => {
        await app.pay(tx, key, 1);
        if (attempt === 1)
          await within(tx, (own) => deadlock(db, { run: (sql) => app.run(own, sql) })).catch(() => undefined);
        // On MySQL this would commit by itself.
        await app.pay(tx, key, 2).catch(() => undefined);
      });
      const outcome = await handle(event, context()).catch((error: unknown) => error);
      // Only Postgres keeps the transaction around a savepoint.
      if (db.isPostgres && where === 'in a nested one') expect(outcome).toBeUndefined();
      else expect([outcome, await rowsOf(event)]).toMatchObject([ROLLED_BACK, []]);
      await handle(event, retry);
      expect(await rowsOf(event)).toEqual([1, 2]);
    });

    test.runIf(kind === 'postgres')('a statement that fails just before the commit is noticed', async () => {
      // Whichever of the inbox's statements the failing one comes behind.
      for (const before of [0, 1, 2]) {
        const event = next();
        let forgotten: Promise<unknown> = Promise.resolve();
        const handle = app.inbox(async (tx, { key }, { attempt }) => {
          await app.pay(tx, key, 1);
          if (attempt > 1) return;
          forgotten = (async () => {
            for (let n = 0; n < before; n += 1) await app.run(tx, 'SELECT 1');
            await app.run(tx, 'SELECT 1 / 0');
          })().catch(() => undefined);
        });
        const isSettled = await handle(event, context()).then(
          () => true,
          () => false,
        );
        await forgotten;
        if (!isSettled) await handle(event, retry);
        expect(await rowsOf(event)).toEqual([1]);
      }
    });

    test.runIf(orm === 'prisma8')('a refused commit is told from a lost connection', async () => {
      await db.run('CREATE TABLE deferred (n int UNIQUE INITIALLY DEFERRED)');
      const failureAfter = (sql: string): Promise<unknown> =>
        failureOf(app.inbox((tx) => app.run(tx, sql).catch(() => undefined))(next(), context()));
      expect(await failureAfter('INSERT INTO deferred VALUES (1), (1)')).toMatchObject({ code: '23505' });
      expect(await failureAfter('SELECT pg_terminate_backend(pg_backend_pid())')).toMatchObject({
        code: 'INBOX_COMMIT',
      });
    });

    test('a nested transaction is part of the effect, or fails clearly', async () => {
      const event = next();
      const handle = app.inbox(async (tx, { key }, { attempt }) => {
        await app.nested(tx, (own) => app.pay(own, key, 1));
        await app
          .nested(tx, async (own) => {
            await app.pay(own, key, 9);
            throw new Error('undone');
          })
          .catch(() => undefined);
        if (attempt === 1) throw new Error('once');
        await app.pay(tx, key, 2);
      });
      await expect(handle(event, context())).rejects.toThrow(orm === 'kysely' ? 'not supported' : 'once');
      if (orm !== 'kysely') await handle(event, retry);
      expect(await rowsOf(event)).toEqual(orm === 'kysely' ? [] : [1, 2]);
    });

    test.each([
      ['and goes on', () => undefined],
      ['and throws', () => Promise.reject(new Error('no'))],
    ])('an effect that commits %s never settles with half of its rows', async (_, then) => {
      const event = next();
      const committing = twoSteps((tx) => app.run(tx, 'COMMIT').then(then));
      const first = await failureOf(committing(event, context()));
      if (db.isPostgres) {
        expect([first, await rowsOf(event)]).toMatchObject([ENDED, []]);
        expect(first).toBeInstanceOf(PermanentError);
      } else {
        // Also in another process.
        const error = await failureOf(twoSteps(() => undefined)(event, retry));
        expect([error, await rowsOf(event)]).toMatchObject([ENDED, [1]]);
        await db.run('DELETE FROM payments WHERE order_id = ?', [event.key]);
        await db.run(/run this and retry: (.*?);/.exec(String(error))?.[1] ?? '');
      }
      await committing(event, retry);
      expect(await rowsOf(event)).toEqual([1, 2]);
    });

    test.runIf(orm === 'knex' || orm === 'sequelize').each(['commit', 'rollback'])(
      "the transaction's own %s() commits nothing",
      async (method) => {
        const event = next();
        const handle = app.inbox(async (tx, { key }, { attempt }) => {
          await app.pay(tx, key, 1);
          if (attempt === 1) await Promise.resolve(tx[method]?.()).catch(() => undefined);
        });
        const error = await failureOf(handle(event, context()));
        expect([error, await rowsOf(event)]).toMatchObject([method === 'commit' ? ENDED : ROLLED_BACK, []]);
        await handle(event, retry);
        expect(await rowsOf(event)).toEqual([1]);
      },
    );

    test('an effect that fails does not cost its connection', async () => {
      await using small = await openApp(orm, db.url, { connections: 1 });
      const session = async (): Promise<unknown> => {
        const id = db.isPostgres ? 'pg_backend_pid()' : 'CONNECTION_ID()';
        return /session \d+/.exec(
          JSON.stringify(await small.runAlone(`SELECT CONCAT('session ', ${id}) AS id`)),
        )?.[0];
      };
      const before = await session();
      for (const step of [
        () => Promise.reject(new Error('no')),
        (tx: Tx) => small.run(tx, 'SELECT nothing_of_that_name'),
      ])
        await failureOf(twoSteps(step, small)(next(), context()));
      expect(await session()).toBe(before ?? 'a session');
    });

    test('the application gets its connection back as it was', async () => {
      await using small = await openApp(orm, db.url, { connections: 1 });
      const key = next().key;
      const steps = [
        () => undefined,
        () => Promise.reject(new Error('no')),
        (tx: Tx) => small.run(tx, 'ROLLBACK'),
        (tx: Tx) => deadlock(db, { run: (sql) => small.run(tx, sql) }),
      ];
      for (const [index, step] of steps.entries()) {
        await twoSteps(step, small)(next(), context()).catch(() => undefined);
        await small.runAlone(`INSERT INTO payments (order_id, cents) VALUES ('${key}', ${String(index)})`);
      }
      expect(await rowsOf({ key })).toEqual([0, 1, 2, 3]);
    });

    // An adapter's connection is closed at the effect's COMMIT.
    test.runIf(kind !== 'postgres' && !isAdapter)(
      'a connection without autocommit is guarded too, and stays so',
      async () => {
        await using small = await openApp(orm, db.url, { connections: 1 });
        await small.runAlone('SET autocommit = 0');
        const [whole, half] = [next(), next()];
        await small.handle(whole, context());
        const committing = twoSteps((tx) => small.run(tx, 'COMMIT'), small);
        await failureOf(committing(half, context()));
        await expect(committing(half, retry)).rejects.toMatchObject(ENDED);
        expect([await rowsOf(whole), await rowsOf(half)]).toEqual([[7], [1]]);
        expect(
          JSON.stringify(await small.runAlone("SELECT CONCAT('is ', @@autocommit + 0) AS setting")),
        ).toContain('is 0');
      },
    );

    test('a timeout frees the locks and the connection, and the effect can write no more', async () => {
      await using deaf = await openApp(orm, db.url, { connections: 2, isDeaf: true });
      const [event, timeout, begun, resumed] = [next(), new AbortController(), gate(), gate()];
      const hanging = twoSteps(() => {
        begun.open();
        return resumed.promise;
      }, deaf);
      const call = failureOf(hanging(event, context({ signal: timeout.signal })));
      await begun.promise;
      timeout.abort(TIMEOUT);
      // An unknown library keeps the connection until the effect ends.
      await twoSteps(() => undefined, isAdapter ? app : deaf)(event, retry);
      resumed.open();
      expect([await call, await rowsOf(event)]).toEqual([TIMEOUT, [1, 2]]);
    });

    test.runIf(orm !== 'kysely').each(['fails', 'times out'])(
      'an effect that %s beside an unfinished nested transaction leaves none open',
      async (fault) => {
        await using small = await openApp(orm, db.url, { connections: 1 });
        const [event, timeout, begun, resumed] = [next(), new AbortController(), gate(), gate()];
        let branch: Promise<unknown> = Promise.resolve();
        const handle = twoSteps(async (tx) => {
          branch = small
            .nested(tx, () => {
              begun.open();
              return resumed.promise;
            })
            .catch(() => undefined);
          await begun.promise;
          if (fault === 'times out') timeout.abort(TIMEOUT);
          throw new Error('no');
        }, small);
        await failureOf(handle(event, context({ signal: timeout.signal })));
        await small.runAlone(`INSERT INTO payments (order_id, cents) VALUES ('${event.key}', 0)`);
        expect(await rowsOf(event)).toEqual([0]);
        resumed.open();
        await branch;
        await handle(event, retry);
        expect(await rowsOf(event)).toEqual([0, 1, 2]);
      },
    );

    // Prisma 8 accepts no statement of the inbox while a nested transaction is open.
    test.each(orm === 'prisma8' ? ['its', 'a nested'] : ['its'])(
      'a timeout ends a statement that waits for a lock in %s transaction',
      async (which) => {
        await using deaf = await openApp(orm, db.url, { isDeaf: true });
        const lock = `UPDATE counters SET n = n + 1 WHERE k = 'a'`;
        const [event, timeout, begun, resumed] = [next(), new AbortController(), gate(), gate()];
        const blocker = twoSteps(async (tx) => {
          await app.run(tx, lock);
          begun.open();
          await resumed.promise;
        })(next(), context());
        await begun.promise;
        const blocked = twoSteps(
          (tx) => (which === 'its' ? deaf.run(tx, lock) : deaf.nested(tx, (own) => deaf.run(own, lock))),
          deaf,
        );
        const call = failureOf(blocked(event, context({ signal: timeout.signal })));
        await db.untilWaiting();
        timeout.abort(TIMEOUT);
        expect(await call).toBe(TIMEOUT);
        await blocked(event, retry);
        resumed.open();
        await blocker;
        expect(await rowsOf(event)).toEqual([1, 2]);
      },
    );

    test('an effect that lacks its tx parameter fails, and the corrected one is applied', async () => {
      const { id, key } = next();
      const run = (handle: Handle) =>
        runPipeline({ name: 'lacks', onMistake: 'fail', handle }, [{ id, key }]);
      const { failed } = await run(
        app.inbox((event) => Promise.resolve((event as unknown as OutboxEvent).payload)),
      );
      expect(failed).toMatchObject([{ error: { code: 'HANDLER_PARAMETERS' } }]);
      await run(app.inbox((tx) => app.pay(tx, key, 1)));
      expect(await rowsOf({ key })).toEqual([1]);
    });

    test('a backlog gets through the default pool, although each effect also queries the client', async () => {
      const events = Array.from({ length: 60 }, next);
      const handle = app.inbox(async (tx, { key }) => {
        await app.runAlone('SELECT 1');
        await app.pay(tx, key, 1);
      });
      await runPipeline(
        { retry: { attempts: 1 }, handle },
        events.map(({ id, key }) => ({ id, key })),
      );
      expect(await Promise.all(events.map(rowsOf))).toEqual(events.map(() => [1]));
    });

    test.runIf(orm.startsWith('prisma') || orm === 'kysely' || orm === 'adapter')(
      'a pool that is smaller than assumed is named, and then keeps a connection free',
      async () => {
        await using small = await openApp(orm, db.url, { connections: 2 });
        const [events, timeout, both] = [[next(), next(), next()], new AbortController(), gate()];
        let begun = 0;
        const handle = small.inbox(async (tx, { key }) => {
          if ((begun += 1) === 2) both.open();
          await both.promise;
          await small.runAlone('SELECT 1');
          await small.pay(tx, key, 1);
        });
        const stuck = Promise.all(
          events.map((event) => failureOf(handle(event, context({ signal: timeout.signal })))),
        );
        await both.promise;
        const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 1_000);
        timeout.abort(TIMEOUT);
        clock.mockRestore();
        const exhausted = { code: 'INBOX_POOL_EXHAUSTED' };
        expect(await stuck).toMatchObject([exhausted, exhausted, TIMEOUT]);
        await Promise.all(events.map((event) => handle(event, retry)));
        expect(await Promise.all(events.map(rowsOf))).toEqual([[1], [1], [1]]);
      },
    );

    test('batchInbox and routeEffect apply each event once, around one that fails', async () => {
      const [{ key: a }, { key: b }] = [next(), next()];
      let failures = 0;
      const effect = routeEffect(
        {
          paid: async (tx: Tx, { key, payload }) => {
            await app.pay(tx, key, Number(payload));
            if (payload === 2 && key === a && (failures += 1) === 1) throw new Error('once');
          },
        },
        { unknown: 'fail' },
      );
      const events = [1, 2, 3].flatMap((payload) =>
        [a, b].map((key) => ({ id: randomUUID(), key, type: 'paid', payload })),
      );
      const options = {
        batch: { across: 'keys' },
        handle: app.batchInbox(effect, { name: 'batches' }),
      } as const;
      await runPipeline(options, events.slice(0, 4));
      await runPipeline(options, events);
      expect([await rowsOf({ key: a }), await rowsOf({ key: b }), failures]).toEqual([
        [1, 2, 3],
        [1, 2, 3],
        2,
      ]);
    });

    test('a follow-up event commits with the effect', async () => {
      await createOutbox({ dialect: kind, run: (sql) => db.run(sql) });
      const event = next();
      const handle = app.inbox(async (tx, { key }, { attempt }) => {
        await insertEvent(app.executor(tx), { key, type: `attempt ${String(attempt)}`, payload: {} });
        if (attempt === 1) throw new Error('once');
      });
      await expect(handle(event, context())).rejects.toThrow('once');
      for (const _ of [1, 2]) await handle(event, retry);
      expect(await db.run('SELECT type FROM strandline_outbox')).toEqual([{ type: 'attempt 2' }]);
    });

    test('expired records are pruned, a replay learns of that, and destroy removes the others', async () => {
      const table = `${ownSchemaOf(db)}.pruned`;
      const handle = app.inbox(() => undefined, { table: 'pruned', keep: 1_000 });
      const settled = context({ settledBefore: '2999-01-01T00:00:00.000000Z' });
      for (const event of [next(), next()]) await handle(event, context());
      await db.run(`UPDATE ${table} SET recorded_at = '2020-01-01'`);
      const event = next();
      await waitUntil('they are deleted', async () => {
        await handle(event, settled);
        return (await db.records(`${table} WHERE inbox = 'shop'`)) === 1;
      });
      const [access, replay] = [
        inboxAccessOf(handle) ?? expect.fail('no inbox'),
        { replay: 'again', live: 'shop' },
      ];
      await access.suspendExpiry({ ...replay, until: Date.now() + 60_000 });
      expect(await access.lookUp({ ...replay, outboxServer: null }, [event, next()])).toMatchObject([
        { state: 'recorded' },
        { state: 'missing', expiredUntil: expect.any(Number) as number },
      ]);
      await access.suspendExpiry({ ...replay, until: null });
      // Beside the record, the table has the mark and the witness.
      const [resource] = (await (handle as HandlerParts).resources?.(['shop'])) ?? [];
      expect([resource?.detail, await resource?.remove(), await db.records(table)]).toEqual([
        '3 rows',
        'removed',
        0,
      ]);
    });

    test('it refuses another environment, unless several feed the database, and a reset spares the others', async () => {
      const environmentOf = (id: string) => ({ id, keyPart: id });
      const open = (severalEnvironments: boolean): Handle =>
        app.inbox((tx, { key }) => app.pay(tx, key, 1), { table: 'claimed', severalEnvironments });
      const event = next();
      const apply = (id: string, isShared = false): Promise<void> =>
        open(isShared)(
          event,
          Object.assign(context(), { [CALL_RECORD]: { environment: environmentOf(id) } }),
        );
      await Promise.all([apply('eu'), apply('eu')]);
      await expect(apply('us')).rejects.toMatchObject({ code: 'INBOX_ENVIRONMENT' });
      await apply('us', true);
      const scope = { environment: environmentOf('us'), place: 'other', isReset: true, clearsShared: true };
      const [resource] = (await (open(true) as HandlerParts).resources?.(['shop'], scope)) ?? [];
      expect([resource?.detail, await resource?.remove()]).toEqual(['1 row', 'removed']);
      await apply('eu');
      expect(await rowsOf(event)).toEqual([1, 1]);
    });

    test("it finds a pool's records, and doctor says how to move them away from migrations", async () => {
      const [event, options] = [next(), { table: 'of_pool' }];
      await db.handler(
        (tx) => tx.run(`INSERT INTO payments (order_id, cents) VALUES (?, 1)`, [event.key]),
        options,
      )(event, context());
      const open = (): Handle => app.inbox((tx, { key }) => app.pay(tx, key, 2), options);
      await open()(event, context());
      const [finding] = (await (open() as HandlerParts).diagnose?.({} as never)) ?? [];
      for (const statement of finding?.remedy?.split('move it: ')[1]?.split(';').filter(Boolean) ?? [])
        await db.run(statement);
      await open()(event, context());
      expect([await rowsOf(event), await db.records(`${ownSchemaOf(db)}.of_pool`)]).toEqual([[1], 1]);

      await db.handler(() => undefined, options)(next(), context());
      await expect(open()(event, context())).rejects.toThrow('There are two inbox tables');
    });

    test.runIf(kind === 'postgres')("it finds a pool's records outside its own search path", async () => {
      const [event, options, effect] = [next(), { table: 'of_public' }, vi.fn<() => void>()];
      await db.handler(() => undefined, options)(event, context());
      await using small = await openApp(orm, db.url, { connections: 1 });
      await small.runAlone('SET search_path = elsewhere');
      await small.inbox(effect, options)(event, context());
      expect(effect).not.toHaveBeenCalled();
    });

    test('a read-only connection defers the event, and is replaced', async () => {
      await using small = await openApp(orm, db.url, { connections: 1 });
      await small.handle(next(), context());
      await small.runAlone(
        db.isPostgres ? 'SET default_transaction_read_only = on' : 'SET SESSION TRANSACTION READ ONLY',
      );
      const event = next();
      await expect(small.handle(event, context())).rejects.toBeInstanceOf(DeferError);
      const notYet = (error: unknown): false => {
        expect(error).toBeInstanceOf(DeferError);
        return false;
      };
      await waitUntil('it is applied', () =>
        small.handle(event, context({ sessionId: 'one' })).then(() => true, notYet),
      );
      expect(await rowsOf(event)).toEqual([7]);
    });

    test.runIf(!isAdapter && orm !== 'sequelize')('a transaction is refused as the client', async () => {
      const handle = app.inbox((tx) => inbox(tx as never, () => undefined));
      await expect(handle(next(), context())).rejects.toMatchObject({ code: 'INBOX_CONFIG' });
    });

    test.runIf(orm.startsWith('prisma'))("Prisma's limits on a transaction do not apply", async () => {
      await using small = await openApp(orm, db.url, { connections: 1 });
      await small.handle(next(), context());
      const [event, waiting, begun, resumed] = [next(), next(), gate(), gate()];
      vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'], shouldAdvanceTime: true });
      using _timers = { [Symbol.dispose]: () => void vi.useRealTimers() };
      const slow = twoSteps(() => {
        begun.open();
        return resumed.promise;
      }, small)(event, context());
      await begun.promise;
      const behind = small.handle(waiting, context());
      await vi.advanceTimersByTimeAsync(6_000);
      resumed.open();
      await Promise.all([slow, behind]);
      expect([await rowsOf(event), await rowsOf(waiting)]).toEqual([[1, 2], [7]]);
    });
  },
);
