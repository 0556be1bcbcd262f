import { SetupError, type Choice, type TableFacts } from '@strandline/source-kit/setup';
import { printable } from '../output/text.js';
import type { InitOptions } from './options.js';

/**
 * Where the first start begins, and the order that the user has given for the rows.
 *
 * @param table null for a table that is still to be created
 */
export function decideStart(
  { start, snapshotWhere, snapshotOrder }: InitOptions,
  table: TableFacts | null,
): Pick<Choice, 'start' | 'snapshotWhere' | 'snapshotOrder'> {
  if (start !== 'snapshot' && snapshotWhere !== undefined)
    throw new SetupError(
      'SETUP_CHOICE',
      `--snapshot-where applies to a snapshot, but --start is ${start}.`,
      'Use --start snapshot, or leave --start out.',
    );
  if (snapshotWhere?.trim() === '')
    throw new SetupError(
      'SETUP_CHOICE',
      '--snapshot-where is empty.',
      "Give a SQL condition, such as 'processed_at is null'.",
    );
  const names = table?.columns.map(({ name }) => name) ?? [];
  const unknown = snapshotOrder?.find((name) => !names.includes(name));
  if (table !== null && unknown !== undefined)
    throw new SetupError(
      'SETUP_COLUMN',
      `The table ${table.name} has no column ${JSON.stringify(unknown)} for --snapshot-order.`,
      `Use one of ${names.map(printable).join(', ')}.`,
    );
  return { start, snapshotWhere, snapshotOrder };
}
