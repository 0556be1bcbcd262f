import type { PipelineConfig } from '@strandline/delivery';
import { nameOf } from './discarded-events.js';

/**
 * The names of the waiting dead letters that only other waiting ones follow in their key's history. That is all of them, except a
 * skipped one that is retried after later events were handled, and any that the history lacks.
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
