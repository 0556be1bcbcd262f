import { ownDatabaseOf } from '@strandline/mysql/setup';
import { deadLetters } from 'strandline';
import type { HistoryStore } from 'strandline/adapter';
import { FaultError } from '../readers/check.js';

/** The default of the option `history`. */
export const HISTORY = { retention: 7 * 24 * 3_600_000, payloads: false } as const;

/** Opens the history of the generated config for the duration of `work`. */
export async function withHistory<T>(url: string, work: (history: HistoryStore) => Promise<T>): Promise<T> {
  const store = deadLetters(
    url.startsWith('postgres')
      ? { postgres: { url }, schema: 'strandline' }
      : { mysql: { url }, schema: ownDatabaseOf(new URL(url).pathname.slice(1)) },
  );
  try {
    if (store.history === undefined) throw new FaultError('The store has no history.');
    return await work(store.history('required'));
  } finally {
    await store.close();
  }
}
