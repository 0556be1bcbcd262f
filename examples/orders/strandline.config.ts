import pg from 'pg';
import {
  deadLetters,
  definePipeline,
  env,
  fileOffsets,
  inbox,
  postgres,
  postgresPoolOptions,
} from 'strandline';
import { updateSummary } from './src/update-summary.js';

const url = env('DATABASE_URL');
const pool = new pg.Pool({ ...postgresPoolOptions(url), max: 8 });
// Without a listener, losing an idle connection would end the process.
pool.on('error', () => undefined);

export default definePipeline({
  name: 'orders',
  source: postgres({
    url,
    outbox: { table: 'order_outbox', id: 'id', key: 'order_id', type: 'type', payload: 'payload' },
  }),
  offsets: fileOffsets({ directory: env('OFFSETS_DIRECTORY', '.offsets') }),
  deadLetters: deadLetters({ postgres: { url } }),
  concurrency: 8,
  handlerTimeout: '30s',
  filter: ({ type }) => type !== 'order.viewed',
  handle: inbox(pool, updateSummary),
});
