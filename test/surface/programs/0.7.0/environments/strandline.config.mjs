import { definePipeline, env, fileOffsets, mysql } from 'strandline';

export default definePipeline({
  name: 'orders',
  defaults: '0.7',
  source: mysql({
    url: env('STRANDLINE_DATABASE_URL'),
    outbox: { table: 'outbox', id: 'id', key: 'order_id', type: 'type' },
  }),
  offsets: fileOffsets({ directory: 'offsets' }),
  handle({ key, type }) {
    console.log(`handled ${key} ${type}`);
    if (type === 'Paid') process.kill(process.pid, 'SIGTERM');
  },
});
