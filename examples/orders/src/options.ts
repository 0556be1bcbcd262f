import pg from 'pg';
import {
  deadLetters,
  env,
  fileOffsets,
  postgres,
  postgresPoolOptions,
  type PipelineOptions,
} from 'strandline';

const url = env('DATABASE_URL');

export const pool: pg.Pool = new pg.Pool({ ...postgresPoolOptions(url), max: 8 });
// Without a listener, losing an idle connection would end the process.
pool.on('error', () => undefined);

/** The options that both pipelines share. */
export function commonOptions(): Omit<PipelineOptions, 'name' | 'handle'> {
  return {
    source: postgres({
      url,
      outbox: { table: 'order_outbox', id: 'id', key: 'order_id', type: 'type', payload: 'payload' },
    }),
    offsets: fileOffsets({ directory: env('OFFSETS_DIRECTORY', '.offsets') }),
    deadLetters: deadLetters({ postgres: { url } }),
    // `waitFor` and `startFrom` read the history.
    history: { retention: '7d' },
    concurrency: 8,
    handlerTimeout: '30s',
    filter: ({ type }) => type !== 'order.viewed',
  };
}
