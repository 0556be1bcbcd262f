import { deadLetters } from 'strandline';
import type { HistoryStore } from 'strandline/adapter';
import { FaultError } from '../readers/check.js';
import { generatedStore } from '../readers/generated-config.js';

/** Opens the history of the generated config for the duration of `work`. */
export async function withHistory<T>(url: string, work: (history: HistoryStore) => Promise<T>): Promise<T> {
  const store = deadLetters(generatedStore(url));
  try {
    if (store.history === undefined) throw new FaultError('The store has no history.');
    return await work(store.history('required'));
  } finally {
    await store.close();
  }
}
