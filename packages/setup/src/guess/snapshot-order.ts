import type { TableFacts } from '../facts.js';
import { seen } from './guessed.js';

const CREATION_TIME = /^(date)?(creat|insert|occurr|added)|^(timestamp|ts)$/;

/** The columns to read existing rows by. Empty if the id gives the order; null if no column does. */
export function guessSnapshotOrder(table: TableFacts, id: string): readonly string[] | null {
  const columns = seen(table);
  if (columns.some(({ name, kind }) => name === id && kind === 'integer')) return [];
  const time = columns.find(
    ({ plain, kind }) => (kind === 'time' || kind === 'integer') && CREATION_TIME.test(plain),
  );
  return time === undefined ? null : [time.name];
}
