import pg from 'pg';
import { env, fileOffsets, postgres, postgresPoolOptions, type PipelineOptions } from 'strandline';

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
    onGap: 'repair',
    concurrency: 8,
    filter: ({ type }) => type !== 'order.viewed',
  };
}
