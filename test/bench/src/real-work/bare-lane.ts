import type { ReaderSettings } from '../readers/reading.js';
import type { ReadingRecord } from '../readers/reading-record.js';
import { CONNECTIONS, type EffectsDatabase } from './effects-database.js';

/** Applies the backlog's ids without reading a log. Each worker has its own keys, and applies them in order. */
export async function runBare(
  { rows, keys }: ReaderSettings,
  effects: EffectsDatabase,
  record: ReadingRecord,
): Promise<void> {
  const keyOf = (id: number): number => (id - 1) % keys;
  const shares = Array.from({ length: CONNECTIONS }, (): number[] => []);
  for (let id = 1; id <= rows; id += 1) shares[Math.floor((keyOf(id) * CONNECTIONS) / keys)]?.push(id);
  const work = async (share: readonly number[]): Promise<void> => {
    for (const id of share) {
      await effects.applyOne(id, keyOf(id));
      record.see(keyOf(id), Math.ceil(id / keys));
    }
  };
  record.start();
  await Promise.all(shares.map(work));
}
