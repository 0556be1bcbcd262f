import { insertEvents, pgExecutor } from '@strandline/outbox';
import pg from 'pg';
import {
  definePipeline,
  env,
  fileOffsets,
  inbox,
  PermanentError,
  postgres,
  routeEffect,
  setup,
} from 'strandline';
import { testPipeline } from 'strandline/testing';
import { z } from 'zod';

const url = env('POSTGRES_URL');
const pool = new pg.Pool({ connectionString: url });
await pool.query('create table totals (id text primary key, cents integer not null)');

const schemas = { Paid: z.object({ cents: z.number() }), Refunded: z.object({}) };
const add = 'insert into totals values ($1, $2) on conflict (id) do update set cents = totals.cents + $2';
const pipeline = definePipeline({
  name: env('PIPELINE'),
  defaults: '0.7',
  source: postgres({ url, outbox: { preset: 'strandline' } }),
  offsets: fileOffsets({ directory: 'offsets' }),
  handle: inbox(
    pool,
    routeEffect(
      {
        Paid: (tx, { key, payload }) => tx.query(add, [key, payload.cents]),
        Refunded: () => Promise.reject(new PermanentError('no refunds')),
      },
      { schemas, unknown: 'fail' },
    ),
    { shareTransactions: true },
  ),
});

const first = await setup(pipeline, { url });
const second = await setup([pipeline]);
console.log(first.complete, first.steps.length > 0, second.complete, second.steps.length);

const running = await testPipeline(pipeline);
const client = await pool.connect();
const paid = Array.from({ length: 20 }, (_, n) => ({
  key: 'ab'.charAt(n % 2),
  type: 'Paid' as const,
  payload: { cents: n },
}));
await insertEvents(pgExecutor(client), paid, { schemas });
await running.settled();
console.log(JSON.stringify((await pool.query('select * from totals order by id')).rows));

await insertEvents(pgExecutor(client), [{ key: 'a', type: 'Refunded', payload: {} }], { schemas });
await running.settled().catch((error: Error) => console.log(error.message));
client.release();
await running.stop();
await pipeline.stop();
await pool.end();
