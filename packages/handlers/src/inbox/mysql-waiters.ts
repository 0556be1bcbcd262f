import type { EventEmitter } from 'node:events';
import type { Pool } from 'mysql2/promise';

/** There is one listener for each pool, however many inboxes use it. */
const counters = new WeakMap<object, { waits: number }>();

/**
 * Call it before asking the pool for a connection. The returned function says whether that request or a later one has had
 * to wait. If none has, nobody is waiting: the pool serves its queue first.
 */
export function watchWaiters({ pool }: Pool): () => boolean {
  const { waits } = counterOf(pool);
  return () => counterOf(pool).waits !== waits;
}

function counterOf(pool: Partial<Pick<EventEmitter, 'on'>>): { readonly waits: number } {
  const known = counters.get(pool);
  if (known !== undefined) return known;
  // NaN differs from itself, so a pool without events always seems to have waiters.
  const counter = { waits: pool.on === undefined ? NaN : 0 };
  counters.set(pool, counter);
  pool.on?.('enqueue', () => {
    counter.waits += 1;
  });
  return counter;
}
