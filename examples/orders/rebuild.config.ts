import { definePipeline, inbox } from 'strandline';
import { commonOptions, pool } from './src/options.js';
import { summarizeInto } from './src/update-summary.js';

const updateSummary = summarizeInto('order_summary_v2');

export default definePipeline({
  ...commonOptions(),
  name: 'orders-v2',
  startFrom: { pipeline: 'orders', at: 'earliest' },
  handle: inbox(pool, async (tx, event, ctx) => {
    await updateSummary(tx, event, ctx);
    await tx.query('update order_summary_v2 set last_event = $2 where order_id = $1', [
      event.key,
      event.type,
    ]);
  }),
});
