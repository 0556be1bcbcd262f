import { SetupError, type Choice, type MappedField, type TableFacts } from '@strandline/source-kit/setup';
import { printable } from '../output/text.js';
import { fieldLabel, fieldOf } from './guess/field.js';
import { guessSnapshotOrder } from './guess/snapshot-order.js';
import type { InitOptions } from './options.js';

/**
 * Where the first start begins. A snapshot needs an order, which only an integer id gives by itself.
 *
 * @param table null for a table that is still to be created. Its ids are UUIDs.
 */
export function decideStart(
  { start, snapshotWhere, snapshotOrder }: InitOptions,
  table: TableFacts | null,
  id: MappedField,
): Pick<Choice, 'start' | 'snapshotWhere' | 'snapshotOrder'> {
  if (start !== 'snapshot') {
    if (snapshotWhere === undefined && snapshotOrder === undefined) return { start };
    throw new SetupError(
      'SETUP_CHOICE',
      `--snapshot-where and --snapshot-order apply to a snapshot, but --start is ${start}.`,
      'Use --start snapshot, or leave --start out.',
    );
  }
  if (snapshotWhere?.trim() === '')
    throw new SetupError(
      'SETUP_CHOICE',
      '--snapshot-where is empty.',
      "Give a SQL condition, such as 'processed_at is null'.",
    );
  if (table === null) return { start, snapshotWhere, snapshotOrder: snapshotOrder ?? ['created_at'] };
  const names = table.columns.map(({ name }) => name);
  const unknown = snapshotOrder?.find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw new SetupError(
      'SETUP_COLUMN',
      `The table ${table.name} has no column ${JSON.stringify(unknown)} for --snapshot-order.`,
      `Use one of ${names.map(printable).join(', ')}.`,
    );
  const order = snapshotOrder ?? guessSnapshotOrder(table, id);
  if (order === null)
    throw new SetupError(
      'SETUP_CHOICE',
      `The id ${fieldLabel(id)} is not an integer and no column holds the creation time, so the order of the existing rows is unknown.`,
      `Name the column that comes closest with --snapshot-order; --snapshot-order ${table.primaryKey[0] ?? fieldOf(id).column} accepts an arbitrary order.`,
    );
  return { start, snapshotWhere, snapshotOrder: order.length === 0 ? undefined : order };
}
