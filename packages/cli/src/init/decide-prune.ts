import { millisecondsOf } from '@strandline/core';
import { NOT_A_TIME } from '@strandline/source-kit';
import { SetupError, type Choice, type TableFacts } from '@strandline/source-kit/setup';
import type { Asker } from './asker.js';
import { columnsOf } from './guess/guessed.js';
import { DEFAULT_KEEP, type InitOptions } from './options.js';
import { tableText } from './table-text.js';

/** An integer is left out: if it counted seconds, pruning would take every row for old. */
const TIME = /^(timestamp|date)/;
const CREATION_TIME = /^(date)?(creat|insert|occurr|added|recorded)|^(timestamp|ts)$/;

/**
 * Pruning deletes the user's rows, so it is on only after a flag or a yes.
 *
 * @param tables those that the pipeline reads; empty if the table is still to be created
 */
export async function decidePrune(
  { prune }: InitOptions,
  tables: readonly TableFacts[],
  asker: Asker | null,
): Promise<Choice['prune']> {
  const createdAt = creationColumn(tables);
  const keyless = tables.find(({ primaryKey }) => primaryKey.length === 0);
  if (prune === undefined) {
    if (createdAt === null || keyless !== undefined) return undefined;
    const question = `Delete outbox rows once they are delivered and ${createdAt} is older than ${DEFAULT_KEEP}, so that no rebuild can use them?`;
    return (await asker?.confirm(question)) === true ? { keep: DEFAULT_KEEP, createdAt } : undefined;
  }
  const keep = prune === true ? DEFAULT_KEEP : prune;
  // A number alone would count milliseconds.
  if (!Number.isSafeInteger(millisecondsOf(keep)) || !/^\d.*[a-z]$|^0$/i.test(keep))
    throw new SetupError(
      'SETUP_CHOICE',
      `--prune ${JSON.stringify(keep)} is not a duration with a unit.`,
      'Give the age at which rows may be deleted, such as --prune 12h or --prune 30d.',
    );
  if (keyless !== undefined)
    throw new SetupError(
      'SETUP_CHOICE',
      `--prune needs a primary key, and ${tableText(keyless)} has none.`,
      'Add a primary key, or leave --prune out.',
    );
  if (createdAt === null)
    throw new SetupError(
      'SETUP_CHOICE',
      '--prune needs a timestamp column with the creation time of each row, and none was recognized.',
      'Add a column created_at. Or leave --prune out, and set prune.createdAt in the config.',
    );
  return { keep, createdAt };
}

/** The column that gives the age of a row in all of the tables, if there is one. */
export function creationColumn(tables: readonly TableFacts[]): string | null {
  const [first] = tables;
  if (first === undefined) return 'created_at';
  const isTimeInAll = (name: string): boolean =>
    tables.every(({ columns }) => columns.some((column) => column.name === name && TIME.test(column.type)));
  return (
    columnsOf(first).find(
      ({ name, plain }) => CREATION_TIME.test(plain) && !NOT_A_TIME.test(plain) && isTimeInAll(name),
    )?.name ?? null
  );
}
