import {
  ID_COLUMN_ADVICE,
  SetupError,
  type MappedField,
  type TableFacts,
} from '@strandline/source-kit/setup';
import { printable } from '../output/text.js';
import { fieldLabel, fieldOf, parseField } from './guess/field.js';
import { sampleValues } from './preview.js';

type Role = Parameters<typeof sampleValues>[2];

/** The field that a flag or an answer names. Throws `SETUP_COLUMN` unless the table has it. */
export function givenField(table: TableFacts, text: string, role: Role): MappedField {
  const field = parseField(text, table);
  if (role === 'id' && typeof field !== 'string' && isFieldList(text, table)) throw compositeIdError();
  if (field === null) {
    throw new SetupError(
      'SETUP_COLUMN',
      `The table ${table.name} has no column ${JSON.stringify(text)}.`,
      `Give --${role} one of ${table.columns.map(({ name }) => printable(name)).join(', ')}, or a JSON path such as column.member. Names are case-sensitive.`,
    );
  }
  const { column, path, as } = fieldOf(field);
  if (as !== undefined && (role === 'payload' || role === 'headers' || (role === 'id' && as === 'text')))
    throw new SetupError('SETUP_COLUMN', `--${role} does not take :${as}.`, `Remove :${as} from it.`);
  const hasValues = table.sample?.some((row) => row[column] !== null) === true;
  if (
    path !== undefined &&
    hasValues &&
    !sampleValues(table, field, role).some((value) => typeof value === 'string')
  ) {
    throw new SetupError(
      'SETUP_COLUMN',
      `No sample row of ${table.name} has a usable value at ${fieldLabel(field)}.`,
      `Correct the path in --${role}; member names are case-sensitive. An id, key or type must be a string or a number.`,
    );
  }
  return field;
}

export function compositeIdError(): SetupError {
  return new SetupError(
    'SETUP_COLUMN',
    '--id names several fields, but an id of several columns is not supported. With only one of them, different events would share an idempotency key.',
    `Give --id once, with a column that is unique by itself. ${ID_COLUMN_ADVICE}`,
  );
}

/** As in `a,b`, `(a, b)` or `a+b`. */
function isFieldList(text: string, table: TableFacts): boolean {
  const parts = text.split(/[\s,+()]+/).filter((part) => part !== '');
  return parts.length > 1 && parts.every((part) => parseField(part, table) !== null);
}
