import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { startPgBouncer, startPostgres } from '@strandline/servers';
import { databaseKinds, ormPackages, waitUntil } from '@strandline/test-kit';
import type { Pool } from 'pg';
import { inbox, type InboxAdapter } from 'strandline';
import { beforeAll, describe, expect, test } from 'vitest';
import { DEFAULT_SESSION, sessionOf } from '../shared/inbox-adapters.js';
import { deadlock, gate, InboxDatabase } from '../shared/inbox-database.js';
import { Shop } from '../shared/inbox-shop.js';
import { Backlogs, CHAINING, type Scene } from './chains/backlogs.js';
import { createDatabase, dropDatabase, paymentsTable, type Tx } from './outbox-libraries/orm-apps.js';

const ignore = (): void => undefined;

beforeAll(() => ormPackages.install(), 900_000);

describe.each(databaseKinds.flatMap((kind) => CHAINING.map((orm) => [kind, orm] as const)))(
  '%s: a chain on %s',
  (kind, orm) => {
    const isPostgres = kind === 'postgres';
    let db: InboxDatabase;
    let stage: Backlogs;

    beforeAll(async () => {
      db = await createDatabase(kind);
      if (isPostgres) await db.run('CREATE TABLE deferred (n int UNIQUE INITIALLY DEFERRED)');
      stage = await Backlogs.open(orm, db);
      return async () => {
        await stage[Symbol.asyncDispose]();
        await dropDatabase(db);
      };
    });

    test('needs few statements, and gives the connections back as they were', async () => {
      const { begins, rows, runs } = await stage.count({ events: 60 });
      expect([rows, runs]).toEqual([stage.once(60), stage.once(60)]);
      expect(begins).toBeLessThan(30);
      if (!isPostgres) expect(await sessionOf(stage.app.runAlone)).toEqual(DEFAULT_SESSION);
    });

    test('continues with the next event of a key, for which no other event waits', async () => {
      const { begins, rows } = await stage.count({ events: 30, keys: 1 });
      expect(rows).toEqual(stage.once(30));
      expect(begins).toBeLessThan(15);
    });

    test('commits each event before it settles', async () => {
      const seen: number[] = [];
      await stage.run({
        events: 20,
        keys: 2,
        async effect({ n, run }) {
          seen[n] = (
            await db.run('SELECT 1 FROM payments WHERE order_id = ? AND cents = ?', [run, n - 2])
          ).length;
        },
      });
      expect(seen.slice(2)).toEqual(Array.from({ length: 18 }, () => 1));
    });

    const faults: [string, (scene: Scene) => unknown, string, boolean?][] = [
      ['throws', () => Promise.reject(new Error('no')), 'Error'],
      ['swallows a deadlock', ({ sql }) => deadlock(db, { run: sql }).catch(ignore), 'INBOX_ROLLED_BACK'],
      ['rolls back', ({ sql }) => sql('ROLLBACK'), isPostgres ? 'INBOX_ENDED' : 'INBOX_ROLLED_BACK'],
      [
        'violates a deferred constraint',
        ({ sql }) => sql('INSERT INTO deferred VALUES (1), (1)'),
        '23505',
        isPostgres,
      ],
      [
        'leaves a statement running that fails',
        ({ sql }) => void sql('SELECT no_such_column').catch(ignore),
        'INBOX_ROLLED_BACK',
        isPostgres,
      ],
      [
        'loses its connection',
        ({ sql }) =>
          sql(
            isPostgres
              ? 'SELECT pg_terminate_backend(pg_backend_pid())::text'
              : 'KILL CONNECTION CONNECTION_ID()',
          ).catch(ignore),
        'INBOX_COMMIT',
      ],
    ];

    test.each(faults.filter(([, , , applies = true]) => applies))(
      'an effect that %s fails alone, as it does without a chain',
      async (_, fault, code) => {
        const effect = (scene: Scene) => scene.n === 6 && scene.attempt === 1 && fault(scene);
        const [chained, apart] = await stage.compare({ events: 14, effect });
        expect(chained).toEqual(apart);
        expect(chained.errors).toEqual({ 6: code });
      },
    );

    test('an effect that commits stops its event, as it does without a chain', async () => {
      const [chained, apart] = await stage.compare({
        events: 14,
        effect: ({ n, sql }) => n === 6 && sql('COMMIT'),
      });
      expect(chained).toEqual(apart);
      expect(chained.errors).toEqual({ 6: 'INBOX_ENDED' });
    });

    test("a query that arrives after its effect has ended is refused, and misses the next event's transaction", async () => {
      const [chained, apart] = await stage.compare({
        events: 14,
        async effect({ n, run, tx, notes, shared }) {
          const earlier = shared.get(n - 2) as (() => unknown)[] | undefined;
          for (const late of earlier ?? [])
            notes.push(
              await Promise.try(late).then(
                () => 'sent',
                () => 'refused',
              ),
            );
          const { pay, executor, nested } = stage.app;
          const insert = `INSERT INTO payments (order_id, cents) VALUES ('${run}', 0)`;
          const [bound, built] = [executor(tx), stage.build(tx, run)];
          shared.set(n, [
            () => pay(tx, run, 0),
            () => bound.run(insert, []),
            () => built(),
            () => nested(tx, (own) => pay(own, run, 0)),
          ]);
        },
        keys: 2,
      });
      expect(chained).toEqual(apart);
      expect([chained.rows, new Set(chained.notes)]).toEqual([stage.once(14), new Set(['refused'])]);
    });

    // Prisma passes such a property on to its client, with or without chains.
    test.runIf(orm !== 'prisma')(
      "a property that an effect sets on tx is not on the next one's",
      async () => {
        const { notes } = await stage.count({
          events: 14,
          effect({ n, tx, notes: seen }) {
            seen.push('pending' in tx);
            Object.assign(tx, { pending: [n] });
          },
        });
        expect(new Set(notes)).toEqual(new Set([false]));
      },
    );

    test.runIf(orm === 'prisma')('an operation that outlasts its effect ends the chain', async () => {
      const end = gate();
      const [chained, apart] = await stage.compare({
        events: 14,
        async effect({ n, attempt, run, tx }) {
          if (n !== 6 || attempt > 1) return;
          const begun = gate();
          const work = async (own: Tx) => {
            begun.open();
            await end.promise;
            await stage.app.pay(own, run, 0);
          };
          stage.app.nested(tx, work).catch(ignore);
          await begun.promise;
        },
      });
      end.open();
      expect(chained).toEqual(apart);
      expect(chained.errors).toEqual({ 6: 'INBOX_COMMIT' });
    });

    test('events that are recorded already are skipped', async () => {
      await using own = await Backlogs.open(orm, db);
      const run = randomUUID();
      await own.run({ run, events: 20, only: (n) => n % 7 === 6 });
      const { rows, runs, errors } = await own.run({ run, events: 20 });
      expect([rows, errors]).toEqual([own.once(20), {}]);
      expect(runs).toEqual(own.once(20).map((_, n) => Number(n % 7 !== 6)));
    });

    test("a commit does not wait for the lock on the next event's record", async () => {
      await using own = await Backlogs.open(orm, db);
      const run = randomUUID();
      const [begun, released] = [gate(), gate()];
      // Another process is handling the same event.
      const other = stage.run({
        run,
        events: 9,
        only: (n) => n === 8,
        effect: () => (begun.open(), released.promise),
      });
      await begun.promise;
      const mine = own.run({ run, events: 9 });
      await waitUntil('the earlier events have settled', () => own.settled.size === 8);
      released.open();
      await other;
      expect(await mine).toMatchObject({ rows: own.once(9), runs: [...own.once(8), 0], errors: {} });
    });

    test.runIf(isPostgres)('no event waits behind a slow commit', async () => {
      const holder = await (db.open(1).pool as Pool).connect();
      await holder.query('BEGIN; INSERT INTO deferred VALUES (7)');
      const done = stage.run({
        events: 20,
        effect: ({ n, sql }) => n === 4 && sql('INSERT INTO deferred VALUES (7)'),
      });
      await waitUntil('all other events have settled', () => stage.settled.size === 19);
      await holder.query('ROLLBACK');
      holder.release();
      expect(await done).toMatchObject({ rows: stage.once(20), runs: stage.once(20), errors: {} });
    });

    test('a timeout ends the running statement of its own event only', async () => {
      const { rows, errors } = await stage.run({
        events: 14,
        handlerTimeout: 2_000,
        effect: ({ n, attempt, sql }) => n === 13 && attempt === 1 && sql(db.slowStatement),
      });
      expect([rows, errors, await db.slowSessions()]).toEqual([
        stage.once(14),
        { 13: 'HANDLER_TIMEOUT' },
        [],
      ]);
    });

    test.each(isPostgres ? ['COMMIT; BEGIN'] : ['COMMIT AND CHAIN', 'INSERT INTO `strandline'])(
      'a connection that is cut when the server has got %s loses and repeats no effect',
      async (text) => {
        await using own = await Backlogs.open(orm, db, { useTextProtocol: true });
        const { rows } = await own.count({
          events: 14,
          effect: ({ n, attempt }) => {
            if (n === 6 && attempt === 1) own.cutAfter(text);
          },
        });
        expect([rows, own.cuts]).toEqual([own.once(14), 1]);
      },
    );

    test.runIf(isPostgres)('each event has its own time, settings, locks and cursors', async () => {
      const [chained, apart] = await stage.compare({
        events: 14,
        keys: 1,
        async effect({ sql, value, notes, shared }) {
          const since = Number(shared.get(0) ?? 0);
          notes.push(
            await value(`concat_ws(' ', current_setting('lock_timeout'), nullif(current_setting('app.tenant', true), ''),
              extract(epoch FROM now()) > ${String(since)}, current_setting('transaction_read_only'),
              (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()))`),
          );
          await value(
            "set_config('app.tenant', 'a', true) || set_config('lock_timeout', '9s', true) || pg_advisory_xact_lock(1)::text",
          );
          shared.set(0, await value('extract(epoch FROM clock_timestamp())'));
          await sql('SAVEPOINT left_open');
        },
      });
      expect(chained).toEqual(apart);
      expect(new Set(chained.notes)).toEqual(new Set(['0 t off 0']));
    });

    test.runIf(isPostgres)("keeps the session's isolation level and lock_timeout", async () => {
      const driver = "options: '-c default_transaction_isolation=serializable -c lock_timeout=7s',";
      await using own = await Backlogs.open(orm, db, { driver });
      const { notes, begins } = await own.count({
        events: 30,
        effect: async ({ value, notes: seen }) =>
          seen.push(
            await value("current_setting('transaction_isolation') || ' ' || current_setting('lock_timeout')"),
          ),
      });
      expect([new Set(notes), begins < 20]).toEqual([new Set(['serializable 7s']), true]);
    });

    test.runIf(orm === 'prisma')("keeps the client's isolation level", async () => {
      await using own = await Backlogs.open(orm, db, {
        options: "transactionOptions: { isolationLevel: 'ReadUncommitted' },",
      });
      const session = db.wrap(
        await ((pool) => ('getConnection' in pool ? pool.getConnection() : pool.connect()))(db.open(1).pool),
      );
      await session.run('BEGIN');
      await session.run("UPDATE counters SET n = 5 WHERE k = 'a'");
      // MySQL does not tell the level of a transaction.
      const level = isPostgres
        ? "current_setting('transaction_isolation')"
        : "(SELECT n FROM counters WHERE k = 'a')";
      const { notes, begins } = await own.count({
        events: 30,
        effect: async ({ value, notes: seen }) => seen.push(await value(level)),
      });
      await session.run('ROLLBACK');
      session.raw.release();
      expect([new Set(notes), begins < 20]).toEqual([new Set([isPostgres ? 'read uncommitted' : '5']), true]);
    });

    // The pool of the driver mariadb serves a new request before those that wait, with or without chains.
    test.runIf(isPostgres || orm !== 'prisma')(
      "lets the application's queries through a pool that is smaller than assumed",
      async () => {
        await using own = await Backlogs.open(orm, db, { connections: 2 }, 10);
        let request: Promise<unknown> | undefined;
        let isAnswered = false;
        const { notes } = await own.run({
          events: 300,
          async effect({ n, notes: seen }) {
            if (n === 20) request = own.app.runAlone('SELECT 1 AS one').then(() => (isAnswered = true));
            if (!isAnswered) await delay(20);
            if (n === 150) seen.push(isAnswered);
          },
        });
        await request;
        expect(notes).toEqual([true]);
      },
    );

    test('is not used through a function or an adapter, nor with a hook on the method that begins', async () => {
      const { client, run } = stage.app;
      const method = orm === 'prisma' ? '$transaction' : 'transaction';
      const original = (client as unknown as Tx)[method]?.bind(client);
      const adapter: InboxAdapter<Tx> = {
        runSql: run,
        transaction: async (work) => await original?.(work),
      };
      const hooked = new Proxy(client, {
        get(target, name) {
          const member: unknown = Reflect.get(target, name);
          if (name === method) return (...args: unknown[]) => original?.(...args);
          return member;
        },
      });
      expect((await stage.run({ events: 30, isWrapped: true })).begins).toBeGreaterThanOrEqual(30);
      for (const other of [adapter, hooked]) {
        const handle = inbox(other, stage.effect, { connections: 3 });
        await stage.run({ events: 30, handle });
        const { begins, warnings } = await stage.run({ events: 30, handle });
        expect([begins >= 30, warnings]).toEqual([true, []]);
      }
    });

    test.runIf(isPostgres)('is not used if the driver follows each BEGIN with a statement', async () => {
      const hook = `
        pool.on('connect', (one) => {
          const query = one.query.bind(one);
          one.query = async (statement, ...rest) => {
            const result = await query(statement, ...rest);
            if (/^begin$/i.test(statement.text ?? statement)) await query("SET LOCAL app.tenant = 'a'");
            return result;
          };
        });`;
      await using own = await Backlogs.open(orm, db, { edit: (source) => source + hook }, 3, false);
      const effect = async ({ value, notes }: Scene) =>
        notes.push(await value("current_setting('app.tenant', true)"));
      await own.run({ events: 30 });
      const { notes, warnings } = await own.run({ events: 30, effect });
      expect([new Set(notes), warnings]).toEqual([new Set(['a']), []]);
    });

    // Prisma has no pool of the application's on MySQL, and its driver resets sessions only on MariaDB.
    test.runIf(orm !== 'prisma' || kind !== 'mysql')(
      'is not used if the pool resets each session',
      async () => {
        const reset = isPostgres ? 'RESET app.tenant' : 'SET @tenant = NULL';
        const edit = (source: string): string => {
          if (orm === 'prisma' && !isPostgres)
            return source.replace('allowPublicKeyRetrieval', 'resetAfterUse: true, $&');
          // The listener declares no parameter, as after a wrapper for tracing.
          return `${source}pool.on('acquire', (...args) => args[0].query('${reset}', () => {}));`;
        };
        await using own = await Backlogs.open(orm, db, { edit }, 3, false);
        const effect = async ({ sql, value, notes }: Scene) => {
          notes.push(await value(isPostgres ? "current_setting('app.tenant', true)" : '@tenant'));
          await sql(isPostgres ? "SET app.tenant = 'a'" : "SET @tenant = 'a'");
        };
        await own.run({ events: 30 });
        expect(new Set((await own.count({ events: 30, effect })).notes)).toEqual(new Set(['']));
      },
    );

    test.runIf(isPostgres && orm === 'prisma')(
      'is not used if the driver refuses several statements',
      async () => {
        const edit = (source: string): string =>
          source.replace(
            'disposeExternalPool: true',
            '$&, statementNameGenerator: ({ sql }) => crypto.hash("md5", sql)',
          ) + "import crypto from 'node:crypto';";
        await using own = await Backlogs.open(orm, db, { edit }, 3, false);
        await own.run({ events: 30 });
        const { links, rows, warnings } = await own.run({ events: 30 });
        expect([links, rows, warnings]).toEqual([0, own.once(30), []]);
      },
    );

    test.runIf(isPostgres)('leaves no transaction open when the pipeline has stopped', async () => {
      await stage.run({ events: 10 });
      const open =
        "SELECT FROM pg_stat_activity WHERE datname = current_database() AND state LIKE 'idle in%'";
      expect(await db.run(open)).toEqual([]);
    });
  },
);

test.each(CHAINING)('a chain on %s works through a transaction pooler, with failing events', async (orm) => {
  await using server = await startPostgres({ exclusive: true });
  await using db = await InboxDatabase.create('postgres', server.url);
  await using bouncer = await startPgBouncer({ upstream: server });
  await db.run(`${paymentsTable(db.url)}; CREATE TABLE deferred (n int UNIQUE INITIALLY DEFERRED)`);
  await using stage = await Backlogs.open(orm, db, {
    url: Object.assign(new URL(bouncer.url), { pathname: new URL(db.url).pathname }).href,
  });
  expect((await stage.count({ events: 60 })).begins).toBeLessThan(30);
  const [chained, apart] = await stage.compare({
    events: 30,
    effect: ({ n, attempt, sql }) =>
      attempt === 1 &&
      n % 10 === 6 &&
      sql(n === 6 ? 'INSERT INTO deferred VALUES (1), (1)' : 'SELECT no_such_column'),
  });
  expect([chained, chained.rows]).toEqual([apart, stage.once(30)]);
});

test('on postgres, records that are sent with a commit check the witnesses', async () => {
  await using shop = await Shop.create('postgres');
  await shop.db.run(paymentsTable(shop.db.url));
  await using stage = await Backlogs.open('drizzle', shop.db);
  const keys = Array.from({ length: 6 }, (_, n) => String(n));
  let lostFrom = Infinity;
  // As a restore would, but without breaking a connection.
  const lose =
    "DELETE FROM strandline.strandline_inbox WHERE inbox = 'orders' AND xmin <> pg_current_xact_id()::xid";
  const handle = inbox(stage.app.client, async (tx, { id, key }) => {
    await stage.app.pay(tx, key, Number(id));
    if (Number(id) >= lostFrom) await stage.app.run(tx, lose);
  });
  await shop.start({ handle });
  let ids: string[] = [];
  await waitUntil('it chains', async () => {
    const before = stage.links;
    ids = await shop.commit(...keys, ...keys);
    return stage.links > before + keys.length;
  });
  lostFrom = Number(ids.at(-1)) + 8;
  await shop.insert(...Array.from({ length: 10 }, () => keys).flat());
  await expect(shop.pipeline.finished).rejects.toMatchObject({ code: 'INBOX_EFFECTS_LOST' });
  expect(await shop.db.run('SELECT 1 FROM payments WHERE cents > ?', [lostFrom + 2 * keys.length])).toEqual(
    [],
  );
});
