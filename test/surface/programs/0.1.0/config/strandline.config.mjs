import { deadLetters, definePipeline, env, fileOffsets, PermanentError, postgres } from 'strandline';

class Rejected extends PermanentError {}

const url = env('POSTGRES_URL');
const outbox = {
  table: 'outbox',
  id: 'id',
  key: 'key',
  type: 'type',
  payload: 'payload',
  snapshotOrder: ['id'],
};
const pipeline = definePipeline({
  name: env('PIPELINE'),
  source: postgres({ url, outbox, start: 'snapshot' }),
  offsets: fileOffsets({ directory: 'offsets' }),
  deadLetters: deadLetters({ postgres: { url } }),
  batch: { max: 10 },
  handle([{ key, type }]) {
    if (type === 'Poison') throw new Rejected('cannot be handled');
    console.log(key, type);
  },
});
const watch = setInterval(() => {
  if (pipeline.totals().settled < 2) return;
  clearInterval(watch);
  process.kill(process.pid, 'SIGTERM');
}, 10).unref();

export default [pipeline];
