import { databaseKinds, TestLog } from '@strandline/test-kit';
import type mysql from 'mysql2/promise';
import { inbox } from 'strandline';
import { beforeEach, describe, expect, test } from 'vitest';
import {
  DEFAULT_SESSION,
  EXPIRED,
  mysql2Adapter,
  sessionOf,
  unitOfWork,
  type Reach,
  type UnitOfWork,
} from '../shared/inbox-adapters.js';
import {
  context,
  deadlock,
  failureOf,
  InboxDatabase,
  outboxEvent,
  type Handle,
} from '../shared/inbox-database.js';

const ENDED = { code: 'INBOX_ENDED' };
const add = (n: number): string => `UPDATE counters SET n = n + ${String(n)} WHERE k = 'sum'`;

describe.each(databaseKinds.filter((kind) => kind !== 'postgres'))(
  '%s: an adapter that writes at its commit',
  (kind) => {
    const [event, retry, failure] = [outboxEvent('1'), context({ attempt: 2 }), new Error('no')];
    let db: InboxDatabase;
    let pool: mysql.Pool;

    beforeEach(async () => {
      db = await InboxDatabase.create(kind);
      await db.run(`INSERT INTO counters (k, n) VALUES ('a', 0), ('b', 0), ('sum', 0)`);
      pool = db.open(1).pool as mysql.Pool;
      return () => db[Symbol.asyncDispose]();
    });

    /** Adds 1 in the effect and 10 at the commit. At the first attempt, `fault` runs between them. */
    const open = (fault: (tx: UnitOfWork) => unknown, reach: Reach, declared = {}): Handle =>
      inbox(
        { ...unitOfWork(mysql2Adapter(pool), reach), ...declared },
        async (tx, _event, { attempt }) => {
          await tx.run(add(1));
          if (attempt === 1) await fault(tx);
          tx.pending.push(() => tx.run(add(10)));
        },
        { table: `${new URL(db.url).pathname.slice(1)}.strandline_inbox` },
      );
    const state = async (): Promise<unknown[]> => [
      await sessionOf((sql) => pool.query(sql)),
      await db.counter('sum'),
    ];
    const failAtCommit = (tx: UnitOfWork): unknown => tx.pending.push(() => Promise.reject(failure));
    const swallowDeadlock = (tx: UnitOfWork): Promise<unknown> => failureOf(deadlock(db, tx));
    const swallowAtCommit = (tx: UnitOfWork): unknown => tx.pending.push(() => swallowDeadlock(tx));
    const outlast = (tx: UnitOfWork): unknown => tx.expire().then(() => failureOf(tx.run(add(100))));
    const ROLLED_BACK = { code: 'INBOX_ROLLED_BACK' };

    // The server sees the same when the process dies.
    const crash = (tx: UnitOfWork): Promise<unknown> => tx.run('KILL CONNECTION CONNECTION_ID()');
    const crashAtCommit = (tx: UnitOfWork): unknown => tx.pending.push(() => crash(tx));
    const NO_WRITES = { writesAtCommit: false };
    type Case = [string, Reach, (tx: UnitOfWork) => unknown, object];

    test.each<Case>([
      ...(['shown', 'enclosed'] as const).flatMap((reach): Case[] => [
        ['a failed write there', reach, failAtCommit, failure],
        ['a deadlock that it swallows there', reach, swallowAtCommit, ROLLED_BACK],
        ['its own timeout', reach, outlast, EXPIRED],
        ['a COMMIT in the effect', reach, (tx) => tx.run('COMMIT'), ENDED],
      ]),
      ['a crash there', 'enclosed', crashAtCommit, expect.any(Error) as object],
      ['a deadlock that the effect swallows', 'enclosed', swallowDeadlock, ROLLED_BACK],
      ['its own timeout', 'hidden', outlast, EXPIRED],
      ['a deadlock that the effect swallows', 'hidden', swallowDeadlock, ROLLED_BACK],
    ])('keeps nothing after %s, with the connection %s', async (_, reach, fault, error) => {
      const handle = open(fault, reach);
      await expect(handle(event, context())).rejects.toMatchObject(error);
      expect(await state()).toEqual([DEFAULT_SESSION, 0]);
      await handle(event, retry);
      await handle(event, retry);
      expect(await state()).toEqual([DEFAULT_SESSION, 11]);
    });

    test.each([
      ['a failed write there', failAtCommit],
      ['a deadlock that it swallows there', swallowAtCommit],
      ['a commit in the effect', (tx: UnitOfWork) => tx.run('COMMIT NO RELEASE')],
    ])('with a hidden connection, the event stays reported after %s', async (_, fault) => {
      await expect(open(fault, 'hidden')(event, context())).rejects.toMatchObject(ENDED);
      // A new inbox, as after a restart.
      const handle = open(fault, 'hidden');
      const error = await failureOf(handle(event, retry));
      expect(error).toMatchObject(ENDED);
      await db.run('UPDATE counters SET n = 0');
      await db.run(/run this and retry: (.*?);/.exec(String(error))?.[1] ?? '');
      await handle(event, retry);
      expect(await state()).toEqual([DEFAULT_SESSION, 11]);
    });

    test('with a hidden connection, concurrent deliveries apply the event once, and one warns', async () => {
      pool = db.open(4).pool as mysql.Pool;
      const [handle, log] = [open(() => undefined, 'hidden'), new TestLog()];
      await Promise.all([1, 2, 3].map(() => handle(event, context({ log }))));
      expect(await db.counter('sum')).toBe(11);
      expect(JSON.stringify(log.lines).match(/two steps/g)).toHaveLength(1);
      expect(log.count('so on MySQL it commits in two steps')).toBe(1);
    });

    test("with an enclosed connection, it does not warn, and the driver's methods stay as they are", async () => {
      const connection = await pool.getConnection();
      const methods = (): unknown[] =>
        ['query', 'execute', 'commit', 'release'].map((name): unknown =>
          Reflect.get(connection.connection, name),
        );
      connection.release();
      const [before, log] = [methods(), new TestLog()];
      await open(() => undefined, 'enclosed')(event, context({ log }));
      expect([await state(), log.count('two steps'), methods()]).toEqual([[DEFAULT_SESSION, 11], 0, before]);
    });

    test('loses no write by a wrong declaration if its connection is found', async () => {
      const handle = open(failAtCommit, 'enclosed', NO_WRITES);
      await expect(handle(event, context())).rejects.toBe(failure);
      await handle(event, retry);
      expect(await state()).toEqual([DEFAULT_SESSION, 11]);
    });

    test.each([
      ['a crash before its COMMIT', crashAtCommit],
      ['a deadlock that the effect swallows', swallowDeadlock],
      ['its own timeout', outlast],
    ])('once it declares that it does not, a hidden connection parks nothing after %s', async (_, fault) => {
      const log = new TestLog();
      const handle = inbox(
        { ...unitOfWork(mysql2Adapter(pool), 'hidden'), ...NO_WRITES },
        async (tx, _event, { attempt }) => {
          if (attempt === 1) await fault(tx);
          await tx.run(add(1));
        },
        { table: `${new URL(db.url).pathname.slice(1)}.strandline_inbox` },
      );
      await failureOf(handle(event, context({ log })));
      await handle(event, retry);
      expect([await state(), log.count('two steps')]).toEqual([[DEFAULT_SESSION, 1], 0]);
    });
  },
);
