// Records a payment, and prints the order once its summary includes that payment.
import pipeline from '../strandline.config.js';
import { pool } from './options.js';

const [order = '', cents = ''] = process.argv.slice(2);
if (order === '' || cents === '') throw new Error('Usage: pay.ts ORDER CENTS');

try {
  const written = await pool.query<{ id: string }>(
    "insert into order_outbox (order_id, type, payload) values ($1, 'payment.received', $2) returning id",
    [order, { amountCents: Number(cents) }],
  );
  // The pipeline runs in another process, and need not be started in this one.
  const { state } = await pipeline.waitFor({ key: order, id: written.rows[0].id, timeout: '10s' });
  if (state !== 'delivered') throw new Error(`The payment is recorded, but not in the summary: ${state}.`);

  const read = await pool.query('select * from orders where order_id = $1', [order]);
  process.stdout.write(`${JSON.stringify(read.rows[0])}\n`);
} finally {
  await pipeline.stop();
  await pool.end();
}
