import { databaseKinds, runSql, TcpProxy, waitUntil } from '@strandline/test-kit';
import { startMariadb, startMysql, startPostgres } from '@strandline/servers';
import { definePipeline, memoryOffsets } from 'strandline';
import { memorySource, runPipeline } from 'strandline/testing';
import { describe, expect, test, vi } from 'vitest';
import {
  context,
  increment,
  InboxDatabase,
  outboxEvent,
  silent,
  type TestEffect,
} from '../shared/inbox-database.js';

const startServer = { postgres: startPostgres, mysql: startMysql, mariadb: startMariadb } as const;
const TIMEOUT = Object.assign(new Error('timed out'), { code: 'HANDLER_TIMEOUT' });

interface Queryable {
  query(sql: string): Promise<unknown>;
}

function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}

test.each([false, true])(
  'a tenant that gets no connection is reported; shareTransactions: %s',
  async (shareTransactions) => {
    await using db = await InboxDatabase.create('postgres');
    const [source, endpoint, begun] = [memorySource(), gate(), new Set<string>()];
    const effect: TestEffect = (_, { key }) => begun.add(key).has('b1') || endpoint.opened;
    await using pipeline = definePipeline({
      name: 'tenants',
      source,
      offsets: memoryOffsets(),
      log: silent,
      groups: { by: ({ key }) => key.charAt(0) },
      handle: db.handler(effect, { shareTransactions }, { max: 2 }),
    });
    using _answer = { [Symbol.dispose]: endpoint.open };
    await pipeline.start();
    for (const key of ['a1', 'a2']) {
      source.append({ key });
      await waitUntil('its effect hangs', () => begun.has(key));
    }
    source.append({ key: 'b1' });
    await waitUntil('the other tenant starves', () => pipeline.status().groups?.starving === 1, {
      everyMs: 200,
    });
    endpoint.open();
    await waitUntil('it is served', () => begun.has('b1'));
    expect(pipeline.status().groups?.starving).toBeUndefined();
  },
);

describe.each(databaseKinds)('%s: an inbox', (kind) => {
  test('works through a backlog with an effect that also queries the pool', async () => {
    await using db = await InboxDatabase.create(kind);
    const { pool } = db.open(10);
    const handle = db.handlerOn(pool, async (tx, event, ctx) => {
      await (pool as Queryable).query('SELECT 1');
      await increment(db.isPostgres)(tx, event, ctx);
    });
    const events = Array.from({ length: 50 }, (_, n) => ({ key: `k${String(n)}` }));
    const { handled } = await runPipeline({ concurrency: 10, retry: { attempts: 1 }, handle }, events);
    expect([handled.length, await db.records('counters')]).toEqual([50, 50]);
  });

  test.each([2, 10])(
    'names a pool of %i that its effects have exhausted, and then leaves one more connection',
    async (size) => {
      await using db = await InboxDatabase.create(kind);
      const { pool } = db.open(size);
      // The application has the spare connection of the larger pool, as for LISTEN.
      const held =
        size === 2 ? null : await ('getConnection' in pool ? pool.getConnection() : pool.connect());
      using _held = { [Symbol.dispose]: () => held?.release() };
      const effects = size - (held === null ? 0 : 1);
      const all = gate();
      let begun = 0;
      const handle = db.handlerOn(pool, async (tx, event, ctx) => {
        if ((begun += 1) === effects) all.open();
        await all.opened;
        await (pool as Queryable).query('SELECT 1');
        await increment(db.isPostgres)(tx, event, ctx);
      });
      const timeout = new AbortController();
      const warn = vi.fn<(fields: object) => void>();
      const ctx = context({ signal: timeout.signal, log: { ...silent, warn } });
      const events = Array.from({ length: 2 * size }, (_, n) => outboxEvent(String(n), { key: String(n) }));
      const stuck = Promise.allSettled(events.slice(0, effects).map((event) => handle(event, ctx)));
      await waitUntil('all effects wait for the pool', () => begun === effects);
      timeout.abort(TIMEOUT);
      const named = { code: 'INBOX_POOL_EXHAUSTED' };
      expect(await stuck).toMatchObject(Array.from({ length: effects }, () => ({ reason: named })));
      expect(warn.mock.calls[0]?.[0]).toMatchObject(named);
      expect(await db.records('counters')).toBe(0);
      await Promise.all(events.map((event) => handle(event, context())));
      expect(await db.records('counters')).toBe(events.length);
    },
  );

  test('survives the abort of an effect that has released its connection', async () => {
    await using db = await InboxDatabase.create(kind);
    const timeout = new AbortController();
    const handle = db.handler(({ raw }) => {
      raw.release();
      timeout.abort(TIMEOUT);
    });
    await expect(handle(outboxEvent('1'), context({ signal: timeout.signal }))).rejects.toBe(TIMEOUT);
  });

  test.each(['inbox', 'batchInbox'])(
    '%s frees the transaction at an abort, and ends only with its effect',
    async (name) => {
      await using db = await InboxDatabase.create(kind);
      const apply = increment(db.isPostgres);
      const [begun, resumed] = [gate(), gate()];
      const hanging: TestEffect = async (tx, event, ctx) => {
        await apply(tx, event, ctx);
        begun.open();
        await resumed.opened;
        await apply(tx, event, ctx);
      };
      const event = outboxEvent('1');
      const timeout = new AbortController();
      const fail = vi.fn<() => void>();
      const ctx = Object.assign(context({ signal: timeout.signal }), { fail });
      const batch = db.batchHandler(async (tx, _, own) => {
        try {
          await hanging(tx, event, own);
        } catch (error) {
          own.fail(event, error);
        }
      });
      const ended = vi.fn<(error: unknown) => void>();
      const call = (name === 'inbox' ? db.handler(hanging)(event, ctx) : batch([event], ctx)).then(
        ended,
        ended,
      );
      await begun.opened;
      timeout.abort(TIMEOUT);
      // Another process gets the locks of the record and of the row.
      await db.handler(apply)(event, context());
      expect(ended).not.toHaveBeenCalled();
      resumed.open();
      await call;
      expect([ended.mock.calls, fail.mock.calls]).toEqual([[[TIMEOUT]], []]);
      expect(await db.counter('k')).toBe(1);
    },
  );

  test('ends the statement of an aborted effect on the server', async () => {
    await using db = await InboxDatabase.create(kind);
    const apply = increment(db.isPostgres);
    const [begun, resumed] = [gate(), gate()];
    const blocker = db.handler(async (tx, event, ctx) => {
      await apply(tx, event, ctx);
      begun.open();
      await resumed.opened;
    })(outboxEvent('1'), context());
    await begun.opened;
    const timeout = new AbortController();
    const blocked = db.handler(async (tx, event, ctx) => {
      if (!db.isPostgres) await tx.run('SET innodb_lock_wait_timeout = 3600');
      await apply(tx, event, ctx);
    })(outboxEvent('2'), context({ signal: timeout.signal }));
    await db.untilWaiting();
    timeout.abort(TIMEOUT);
    await expect(blocked).rejects.toBe(TIMEOUT);
    await db.handler(apply)(outboxEvent('2', { key: 'other' }), context());
    resumed.open();
    await blocker;
    expect([await db.counter('k'), await db.counter('other')]).toEqual([1, 1]);
  });

  test('keeps older connections while their server is the current one, and closes them when the address moves', async () => {
    await using former = await InboxDatabase.create(kind);
    await using address = await TcpProxy.start(former.url);
    const { pool } = former.open(1, address.url);
    await (pool as Queryable).query(former.isPostgres ? "SET app.mark = 'kept'" : "SET @mark = 'kept'");
    const marks: string[] = [];
    const handle = former.handlerOn(pool, async (tx) => {
      const mark = await tx.run(
        `SELECT ${former.isPostgres ? "current_setting('app.mark', true)" : '@mark'} AS mark`,
      );
      marks.push(JSON.stringify(mark).includes('kept') ? 'kept' : 'new');
    });
    await handle(outboxEvent('1'), context({ sessionId: 'first' }));
    await handle(outboxEvent('2'), context({ sessionId: 'second' }));

    await using server = await startServer[kind]({ exclusive: true });
    const current = await server.createDatabase(new URL(former.url).pathname.slice(1));
    const { username, password } = new URL(former.url);
    if (former.isPostgres) await runSql(current, `ALTER USER ${username} PASSWORD '${password}'`);
    else
      await runSql(
        current,
        `CREATE USER ${username} IDENTIFIED BY '${password}'`,
        `GRANT ALL ON *.* TO ${username}`,
      );
    address.redirect(current);
    await former.handler(() => undefined, {}, { url: address.url })(outboxEvent('0'), context());
    await handle(outboxEvent('3'), context({ sessionId: 'third' }));
    expect([marks, await former.records()]).toEqual([['kept', 'kept', 'new'], 2]);
  });
});
