const { setTimeout: delay } = require('node:timers/promises');
const { insertEvent, prismaExecutor } = require('@strandline/outbox');
const pg = require('pg');
const { definePipeline, env, fileOffsets, inbox, postgres, setup } = require('strandline');
const { createClient } = require('./client.cjs');

async function main() {
  const url = env('POSTGRES_URL');
  const pool = new pg.Pool({ connectionString: url });
  await pool.query('create table payments (order_id text, cents integer)');
  const db = createClient(pool);
  const pipeline = definePipeline({
    name: env('PIPELINE'),
    defaults: '0.7',
    source: postgres({ url, outbox: { preset: 'strandline' } }),
    offsets: fileOffsets({ directory: 'offsets' }),
    retry: { initialDelay: 1 },
    handle: inbox(db, async (tx, { key, payload }, { attempt }) => {
      await tx.query(
        tx.raw.sql`insert into payments values (${key}, ${payload.cents})`.affectedCount().build(),
      );
      if (attempt === 1) throw new Error('The first attempt is rolled back.');
    }),
  });
  await setup(pipeline);
  await db.transaction((tx) =>
    insertEvent(prismaExecutor(tx, 'postgres'), { key: 'a', type: 'Paid', payload: { cents: 450 } }),
  );

  await pipeline.start();
  while (pipeline.totals().succeeded === 0) await delay(10);
  await pipeline.stop();
  console.log(JSON.stringify((await pool.query('select * from payments')).rows));
  await pool.end();
}

main();
