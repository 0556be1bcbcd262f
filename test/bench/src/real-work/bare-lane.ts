import type { ReaderSettings } from '../readers/reading.js';
import type { ReadingRecord } from '../readers/reading-record.js';
import { CONNECTIONS, type EffectsDatabase } from './effects-database.js';
import { BATCH, type BareLane } from './lane.js';

/** Applies the backlog's ids without reading a log. Each worker has its own keys, and applies them in order. */
export async function runBare(
  lane: BareLane,
  { rows, keys }: ReaderSettings,
  effects: EffectsDatabase,
  record: ReadingRecord,
): Promise<void> {
  const [workers, size] = lane.kind === 'bulk' ? [lane.connections, BATCH] : [CONNECTIONS, 1];
  const keyOf = (id: number): number => (id - 1) % keys;
  const shares = Array.from({ length: workers }, (): number[] => []);
  for (let id = 1; id <= rows; id += 1) shares[Math.floor((keyOf(id) * workers) / keys)]?.push(id);
  const work = async (share: readonly number[]): Promise<void> => {
    for (let from = 0; from < share.length; from += size) {
      const ids = share.slice(from, from + size);
      if (lane.kind === 'bulk') await effects.applyBulk(ids, keys);
      else for (const id of ids) await effects.applyOne(id, keyOf(id));
      for (const id of ids) record.see(keyOf(id), Math.ceil(id / keys));
    }
  };
  record.start();
  await Promise.all(shares.map(work));
}
