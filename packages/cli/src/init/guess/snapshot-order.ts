import { NOT_A_TIME } from '@strandline/source-kit';
import type { MappedField, TableFacts } from '@strandline/source-kit/setup';
import { columnsOf, type SampledColumn } from './guessed.js';
import { knownLayout } from './known-layouts.js';

const CREATION_TIME = /^(date)?(creat|insert|occurr|added|recorded)|^(timestamp|ts)$/;

/** The columns to read existing rows by. Empty if the id gives the order; null if no column does. */
export function guessSnapshotOrder(table: TableFacts, id: MappedField): readonly string[] | null {
  const columns = columnsOf(table);
  if (columns.some(({ name, kind }) => name === id && kind === 'integer')) return [];
  const serial = columns.find(({ column }) => column.isSerial === true);
  const time = columns.find(
    (column) => ['time', 'integer'].includes(column.kind) && isNamedAsCreation(column),
  );
  const name = serial?.name ?? knownLayout(table)?.snapshotOrder[0] ?? time?.name;
  return name === undefined ? null : [name];
}

export function isNamedAsCreation({ plain }: SampledColumn): boolean {
  return CREATION_TIME.test(plain) && !NOT_A_TIME.test(plain);
}
