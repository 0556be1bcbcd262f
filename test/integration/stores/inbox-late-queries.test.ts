import { promisify } from 'node:util';
import { databaseKinds } from '@strandline/test-kit';
import type { Connection } from 'mysql2';
import type { PoolConnection } from 'mysql2/promise';
import pg from 'pg';
import { runPipeline } from 'strandline/testing';
import { describe, expect, test } from 'vitest';
import { context, failureOf, InboxDatabase, outboxEvent, type Tx } from '../shared/inbox-database.js';

const WRITE = "INSERT INTO counters (k, n) VALUES ('late', 1)";
const ENDED = 'The transaction of the inbox has ended.';

type Send = () => Promise<unknown>;
type Callback = (error: unknown) => void;

const withCallback = (send: (callback: Callback) => unknown): Send => promisify(send);

/** Every way to send a statement, each prepared while the effect runs. */
async function waysToWrite({ raw }: Tx): Promise<Send[]> {
  if (raw instanceof pg.Client) {
    const saved = raw.query.bind(raw);
    return [
      () => raw.query(WRITE),
      () => saved(WRITE),
      withCallback((done) => {
        raw.query(WRITE, [], done);
      }),
      withCallback((callback) => raw.query({ text: WRITE, callback } as pg.QueryConfig)),
      withCallback((done) => raw.query(new pg.Query(WRITE)).on('error', done)),
    ];
  }
  const tx: PoolConnection = raw;
  const [saved, statement] = [tx.execute.bind(tx), await tx.prepare(WRITE)];
  const driver = tx.connection as object as Connection;
  return [
    () => tx.query(WRITE),
    () => saved(WRITE),
    () => statement.execute([]),
    () => tx.commit(),
    () => driver.promise().query(WRITE),
    withCallback((done) => driver.query(WRITE, done)),
  ];
}

async function outcomesOf(ways: readonly Send[]): Promise<Set<string>> {
  const outcomes = new Set<string>();
  for (const send of ways)
    outcomes.add(
      await send().then(
        () => 'sent',
        (error: unknown) => (error as Error).message,
      ),
    );
  return outcomes;
}

describe.each(databaseKinds)('%s: a query on the tx of an effect that has ended', (kind) => {
  test.each(['returned', 'thrown'])(
    'is rejected after it has %s, also during the next event',
    async (how) => {
      await using db = await InboxDatabase.create(kind);
      let ways: Send[] = [];
      let duringNext: unknown;
      const handle = db.handler(
        async (tx, { id }) => {
          if (id === 'next') duringNext = await outcomesOf(ways);
          else ways = await waysToWrite(tx);
          if (id === 'thrown') throw new Error('no');
        },
        {},
        { max: 1 },
      );
      await Promise.allSettled([handle(outboxEvent(how), context())]);
      expect(await outcomesOf(ways)).toEqual(new Set([ENDED]));
      await handle(outboxEvent('next'), context());
      expect([duringNext, await db.counter('late')]).toEqual([new Set([ENDED]), 0]);
    },
  );

  test('is rejected after a timeout, and after a batch', async () => {
    await using db = await InboxDatabase.create(kind);
    const timeout = new AbortController();
    let late: Promise<unknown> | undefined;
    const handle = db.handler((tx) => {
      timeout.abort();
      return (late = failureOf(tx.run(WRITE)));
    });
    await failureOf(handle(outboxEvent('1'), context({ signal: timeout.signal })));
    expect(await late).toBeInstanceOf(Error);
    let ways: Send[] = [];
    await db.batchHandler(async (tx) => (ways = await waysToWrite(tx)))([outboxEvent('2')], context());
    expect([await outcomesOf(ways), await db.counter('late')]).toEqual([new Set([ENDED]), 0]);
  });

  test('is rejected while its shared transaction goes on', async () => {
    await using db = await InboxDatabase.create(kind);
    const outcomes = new Set<string>();
    let ways: Send[] = [];
    const handle = db.handler(
      async (tx) => {
        for (const outcome of await outcomesOf(ways)) outcomes.add(outcome);
        ways = await waysToWrite(tx);
      },
      { shareTransactions: true },
    );
    await runPipeline(
      { handle },
      Array.from({ length: 20 }, () => ({ key: 'k' })),
    );
    expect([outcomes, await db.counter('late')]).toEqual([new Set([ENDED]), 0]);
  });
});
