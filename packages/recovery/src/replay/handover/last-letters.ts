import type { PipelineConfig } from '@strandline/delivery';
import { nameOf } from './discarded-events.js';

/**
 * Finds the waiting dead letters that no handled event of their key follows, and returns their names (`nameOf`).
 *
 * Usually that is all of them, because a parked key's later events are parked too. But suppose that event 2 was
 * skipped, 3 was handled, 4 is parked, and an operator now retries 2. Both 2 and 4 wait, and only 4 is returned. A dead
 * letter that the history lacks is not returned either.
 *
 * @param waiting by name, the keys of the dead letters that wait
 * @param keys undefined for all
 */
export async function lastLetters(
  { history, name }: PipelineConfig,
  waiting: ReadonlyMap<string, string>,
  keys: readonly string[] | undefined,
): Promise<Set<string>> {
  const wanted = keys && new Set(keys);
  const counts = new Map<string, number>();
  for (const key of waiting.values())
    if (wanted?.has(key) ?? true) counts.set(key, (counts.get(key) ?? 0) + 1);
  const last = new Set<string>();
  for (const [key, count] of counts)
    for (const entry of (await history?.store.newest(name, key, count)) ?? []) {
      if (!waiting.has(nameOf(entry))) break;
      last.add(nameOf(entry));
    }
  return last;
}
