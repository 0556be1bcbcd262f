import { DeferError } from 'strandline';

const calls = new Map();

/** Takes batches. The key says how its first twelve calls end. */
export default function handle([{ key }], ctx) {
  calls.set(key, (calls.get(key) ?? 0) + 1);
  if (calls.get(key) > 12) ctx.log.info({ calls: ctx.attempt }, `handled ${key}`);
  else if (key === 'deferred') throw new DeferError(1);
  else {
    ctx.retryAfter(1, { rateLimited: 'pipeline' });
    throw new Error('too many requests');
  }
}
