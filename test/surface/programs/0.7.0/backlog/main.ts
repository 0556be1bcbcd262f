import { insertEvent, pgExecutor } from '@strandline/outbox';
import pg from 'pg';
import { definePipeline, env, fileOffsets, inbox, postgres, postgresPoolOptions, setup } from 'strandline';
import { testPipeline } from 'strandline/testing';

const url = env('POSTGRES_URL');
const pool = new pg.Pool(postgresPoolOptions(url));
await pool.query('create table receipts (id serial, order_id text, type text)');

const pipeline = definePipeline({
  name: env('PIPELINE'),
  defaults: '0.7',
  source: postgres({ url, outbox: { preset: 'strandline' } }),
  offsets: fileOffsets({ directory: 'offsets' }),
  handle: inbox(
    pool,
    async (tx, { key, type }, ctx) => {
      await tx.query('insert into receipts (order_id, type) values ($1, $2)', [key, type]);
      if (type === 'Paid' && !ctx.replay)
        await insertEvent(pgExecutor(tx), { key, type: 'Invoiced', payload: {} });
    },
    { shareTransactions: true },
  ),
});
await setup(pipeline, { url });

const receipts = async (): Promise<string> => {
  const { rows } = await pool.query('select order_id, type from receipts order by order_id, id');
  return `receipts: ${rows.map((row) => `${row.order_id} ${row.type}`).join(', ') || 'none'}`;
};
const running = await testPipeline(pipeline, { backlog: true });
const client = await pool.connect();
for (const key of ['41', '42', '42'])
  await insertEvent(pgExecutor(client), { key, type: 'Paid', payload: {} });
client.release();
console.log(await receipts());
await running.settled();
console.log(await receipts());
await running.stop();
await pipeline.stop();
await pool.end();
