import { definePipeline, env, fileOffsets, postgres, type LoadHandlers, type Pipeline } from 'strandline';

/** The options are those that `strandline init` writes, with `load` in place of `handle`. */
export function totalsPipeline(load: LoadHandlers): Pipeline {
  return definePipeline({
    name: 'totals',
    source: postgres({ url: env('STRANDLINE_DATABASE_URL'), outbox: { preset: 'strandline' } }),
    offsets: fileOffsets({ directory: './offsets' }),
    onGap: 'repair',
    load,
  });
}
