import { databaseKinds, ormPackages, TestLog, waitUntil } from '@strandline/test-kit';
import { definePipeline, DeferError, memoryOffsets } from 'strandline';
import { memorySource } from 'strandline/testing';
import { beforeAll, describe, expect, test, vi } from 'vitest';
import { context, failureOf, gate, outboxEvent, type InboxDatabase } from '../shared/inbox-database.js';
import { createDatabase, dropDatabase, openApp, ormsOn, type OrmApp } from './outbox-libraries/orm-apps.js';

const TIMEOUT = Object.assign(new Error('timed out'), { code: 'HANDLER_TIMEOUT' });
/** More events than the pool has connections. */
const many = (prefix: string): string[] => 'abcdefghijkl'.split('').map((letter) => prefix + letter);

beforeAll(() => ormPackages.install(), 900_000);

describe.each(databaseKinds.flatMap((kind) => ormsOn(kind).map((orm) => [kind, orm] as const)))(
  '%s: an abandoned transaction on %s',
  (kind, orm) => {
    let db: InboxDatabase;
    let app: OrmApp;

    beforeAll(async () => {
      db = await createDatabase(kind);
      app = await openApp(orm, db.url, { connections: 10 });
      return async () => {
        await app[Symbol.asyncDispose]();
        await dropDatabase(db);
      };
    });

    const paid = async (prefix: string): Promise<string> =>
      (await db.run(`SELECT order_id FROM payments WHERE order_id LIKE '${prefix}%' ORDER BY order_id`))
        .map(({ order_id: id }) => id)
        .join(' ');
    const untilSlow = (): Promise<unknown> =>
      waitUntil('the statement runs', async () => (await db.slowSessions()).length > 0);

    test('keeps the spare connection from events that wait for its rows', async () => {
      vi.spyOn(console, 'warn').mockReturnValue();
      const handle = app.inbox(async (tx, { id }) => {
        await app.run(tx, `UPDATE counters SET n = n + 1 WHERE k = 'a'`);
        await app.pay(tx, id, 1);
        if (id === 'row0') await app.run(tx, db.slowStatement);
      });
      const timeout = new AbortController();
      const slow = failureOf(handle(outboxEvent('row0'), context({ signal: timeout.signal })));
      await untilSlow();
      const others = many('row').map((id) => handle(outboxEvent(id), context()));
      timeout.abort(TIMEOUT);
      await Promise.all([slow, ...others]);
      expect(await paid('row')).toBe(many('row').join(' '));
    });

    test('lets the parts of a batch go on whose effect has left a statement running', async () => {
      const timeout = new AbortController();
      const events = many('part').map((id) => outboxEvent(id, { key: id }));
      const handle = app.batchInbox(async (tx, batch, { signal }) => {
        for (const { id } of batch) await app.pay(tx, id, 1);
        if (batch.length === 1) return;
        app.run(tx, db.slowStatement).catch(() => undefined);
        await new Promise((resolve) => {
          signal.addEventListener('abort', resolve);
        });
      });
      const whole = failureOf(handle(events, context({ signal: timeout.signal })));
      await untilSlow();
      timeout.abort(TIMEOUT);
      await whole;
      await Promise.all(events.map((event) => handle([event], context())));
      expect(await paid('part')).toBe(many('part').join(' '));
    });

    test("takes no second connection for a retry while it waits for another process's record", async () => {
      await using other = await openApp(orm, db.url);
      const [event, begun, resumed, timeout] = [outboxEvent('twice'), gate(), gate(), new AbortController()];
      const first = other.inbox(async (tx) => {
        await other.pay(tx, 'twice', 1);
        begun.open();
        await resumed.promise;
      })(event, context());
      await begun.promise;
      const handle = app.inbox((tx) => app.pay(tx, 'twice', 2));
      const second = failureOf(handle(event, context({ signal: timeout.signal })));
      await db.untilWaiting();
      timeout.abort(TIMEOUT);
      await second;
      if (db.isPostgres)
        await expect(handle(event, context({ sessionId: 'one' }))).rejects.toBeInstanceOf(DeferError);
      else await waitUntil('the insert is ended', async () => (await db.waiting()) === 0, { everyMs: 150 });
      resumed.open();
      await Promise.all([first, handle(event, context())]);
      expect(await paid('twice')).toBe('twice');
    });

    test('in a pool of one, ends by a limit on Postgres, and is reported on MySQL', async () => {
      await using small = await openApp(orm, db.url, { connections: 1 });
      const source = memorySource();
      for (const id of ['one1', 'one2', 'one3']) source.append({ key: id, id });
      let hasRun = false;
      const handle = small.inbox(
        async (tx, { id }) => {
          await small.pay(tx, id, 1);
          if (id !== 'one2' || hasRun) return;
          hasRun = true;
          await small.run(tx, db.slowStatement);
        },
        { connections: 1, shareTransactions: true },
      );
      const options = { name: 'small', log: new TestLog(), handlerTimeout: 2_000 };
      await using pipeline = definePipeline({ ...options, source, offsets: memoryOffsets(), handle });
      await pipeline.start();
      if (!db.isPostgres) {
        await waitUntil('the wait is reported', () => pipeline.details().inboxUnavailable === true);
        for (const session of await db.slowSessions()) await db.run(`KILL QUERY ${String(session)}`);
      }
      await waitUntil('all are settled', () => pipeline.status().settled === 3);
      expect(await paid('one')).toBe('one1 one2 one3');
    });
  },
);
