import { insertEvent } from '@strandline/outbox';
import { rowsInTurn, testOutbox, waitUntil } from '@strandline/test-kit';
import { deadLetters, inbox, type HandlerContext, type PipelineOptions } from 'strandline';
import type pg from 'pg';
import { expect, test } from 'vitest';
import { InboxDatabase, increment, type TestEffect } from '../shared/inbox-database.js';
import { Pipelines } from '../shared/pipelines.js';

type Write = (ctx: HandlerContext) => Promise<void>;

const counting =
  (write: Write): TestEffect =>
  async (tx, event, ctx) => {
    await increment(true)(tx, event, ctx);
    await write(ctx);
  };

/** A waiting transaction begins in the async context of the one that releases the only connection. */
function callbackInbox(database: InboxDatabase, write: Write): unknown {
  const pool = database.open(1).pool as pg.Pool;
  const transaction = <T>(work: (tx: pg.PoolClient) => Promise<T>): Promise<T> =>
    new Promise((resolve, reject) => {
      pool.connect((error, client, release) => {
        if (client === undefined) {
          reject(error ?? new Error('no connection'));
          return;
        }
        const run = async (): Promise<T> => {
          await client.query('begin');
          try {
            const result = await work(client);
            await client.query('commit');
            return result;
          } catch (failure) {
            await client.query('rollback');
            throw failure;
          }
        };
        run().finally(release).then(resolve, reject);
      });
    });
  const runSql = async (tx: pg.PoolClient, sql: string): Promise<unknown> => (await tx.query(sql)).rows;
  return inbox({ transaction, runSql }, (tx: pg.PoolClient, event, ctx) =>
    counting(write)(database.wrap(tx), event, ctx),
  );
}

test.each<[string, (database: InboxDatabase, write: Write) => unknown, object]>([
  ['inbox', (database, write) => database.handler(counting(write)), {}],
  [
    'shared transactions',
    (database, write) => database.handler(counting(write), { shareTransactions: true }),
    {},
  ],
  [
    'batchInbox',
    (database, write) =>
      database.batchHandler(async (tx, events, ctx) => {
        for (const event of events) await counting(write)(tx, event, ctx);
      }),
    { batch: { across: 'keys' } },
  ],
  ['an adapter whose pool has callbacks', callbackInbox, {}],
])(
  "%s: with onMistake: 'warn' a rebuild warns of follow-up events, unless they are under !ctx.replay",
  async (_, handlerOf, options) => {
    await using outbox = await testOutbox('postgres');
    await using database = await InboxDatabase.create('postgres');
    await using pipelines = new Pipelines(outbox, 'orders');
    let checksReplay = true;
    let written = 0;
    const run = (): Promise<number> => Promise.resolve((written += 1));
    const write: Write = async ({ replay }) => {
      if (!(checksReplay && replay))
        await insertEvent({ dialect: 'postgres', run }, { key: 'a', type: 'next' });
    };
    const pipeline = await pipelines.start(handlerOf(database, write) as never, {
      deadLetters: deadLetters({ postgres: { url: database.url } }),
      onMistake: 'warn',
      onReplayStart: () => undefined,
      ...(options as Pick<PipelineOptions, 'batch'>),
    });
    await outbox.insert(rowsInTurn(40, 4));
    await waitUntil('the events are applied', () => pipeline.totals().settled === 40);
    await pipeline.control.pause();
    await outbox.insert(rowsInTurn(4, 4));
    await waitUntil('the new events wait', () => pipeline.status().unsettled === 4);

    // The rebuild delivers the waiting events in place of the live pipeline, with ctx.replay false.
    written = 0;
    const guarded = await (await pipeline.rebuild()).finished;
    expect([guarded.events, written, guarded.warnings]).toEqual([44, 4, undefined]);

    checksReplay = false;
    for (const selection of [{}, { keys: ['k0', 'k1'] }])
      expect(await (await pipeline.rebuild(selection)).finished).toMatchObject({
        state: 'completed',
        complete: true,
        retries: 0,
        warnings: [expect.stringContaining('if (!ctx.replay)')],
      });
  },
);

test('a rebuild stops at a follow-up event, and finishes once the call is guarded', async () => {
  await using outbox = await testOutbox('postgres');
  await using database = await InboxDatabase.create('postgres');
  await using pipelines = new Pipelines(outbox, 'orders');
  let checksReplay = false;
  let written = 0;
  const run = (): Promise<number> => Promise.resolve((written += 1));
  const write: Write = async ({ replay }) => {
    if (!(checksReplay && replay))
      await insertEvent({ dialect: 'postgres', run }, { key: 'a', type: 'next' });
  };
  const pipeline = await pipelines.start(database.handler(counting(write)), {
    deadLetters: deadLetters({ postgres: { url: database.url } }),
    onReplayStart: () => undefined,
  });
  await outbox.insert(rowsInTurn(8, 4));
  await waitUntil('the events are applied', () => pipeline.totals().settled === 8);

  await expect((await pipeline.rebuild()).finished).rejects.toThrow('Put the call under if (!ctx.replay)');
  checksReplay = true;
  expect(await (await pipeline.rebuild()).finished).toMatchObject({ state: 'completed', complete: true });
  expect(written).toBe(8);
});
