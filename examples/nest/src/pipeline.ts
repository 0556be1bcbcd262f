import {
  deadLetters,
  definePipeline,
  env,
  fileOffsets,
  postgres,
  type LoadHandlers,
  type Pipeline,
} from 'strandline';

/** The options are those that `strandline init` writes, with `load` in place of `handle`. */
export function totalsPipeline(load: LoadHandlers): Pipeline {
  const url = env('DATABASE_URL');
  return definePipeline({
    name: 'totals',
    source: postgres({ url, outbox: { preset: 'strandline' }, start: 'now' }),
    offsets: fileOffsets({ directory: './offsets' }),
    deadLetters: deadLetters({ postgres: { url }, schema: 'strandline' }),
    onUndeliverable: 'park',
    history: { retention: '7d', payloads: false },
    onPartialReplay: 'refuse',
    onGap: 'repair',
    handlerTimeout: '60s',
    onMistake: 'fail',
    load,
  });
}
