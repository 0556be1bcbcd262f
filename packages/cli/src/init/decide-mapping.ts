import {
  ID_COLUMN_ADVICE,
  SetupError,
  type MappedField,
  type Mapping,
  type TableFacts,
} from '@strandline/source-kit/setup';
import { CliError } from '../errors.js';
import { printable } from '../output/text.js';
import { decideKey, type DecidedKey } from './decide-key.js';
import { givenField } from './given-field.js';
import { fieldOf } from './guess/field.js';
import { isPayloadSure, isTableSure, type Candidate } from './guess/guess.js';
import type { Guess } from './guess/guessed.js';
import { payloadMapping } from './guess/columns.js';
import type { InitOptions } from './options.js';
import { tableText } from './table-text.js';
import type { Asker } from './asker.js';

type MappingOptions = Pick<InitOptions, 'table' | 'id' | 'key' | 'type' | 'payload' | 'headers'>;

export interface DecidedMapping {
  readonly mapping: Mapping;
  readonly key: Omit<DecidedKey, 'columns'>;
}

/** Throws `SETUP_COLUMN` for a field that the table lacks, and `CLI_INIT_MISSING` if it would have to ask and cannot. */
export async function decideMapping(
  candidate: Candidate,
  options: MappingOptions,
  asker: Asker | null,
): Promise<DecidedMapping> {
  const { table } = candidate;
  const given = (role: 'id' | 'type' | 'payload' | 'headers'): MappedField | undefined => {
    const text = options[role];
    return text === undefined ? undefined : givenField(table, text, role);
  };
  const id = given('id') ?? candidate.id?.field ?? (await askColumn(table, 'id', asker));
  const key = await decideKey(
    candidate,
    options.key,
    asker,
    options.table !== undefined || isTableSure(candidate),
  );
  const guessed = isPayloadSure(candidate) ? candidate.payload?.field : undefined;
  const payload = given('payload') ?? guessed ?? (await askColumn(table, 'payload', asker));
  // The guesses may have assumed another payload.
  const unlessPayload = (guess: Guess | null): MappedField | null =>
    guess === null || isSameColumn(guess.field, payload) ? null : guess.field;
  const mapping = {
    id,
    key: key.columns,
    type: given('type') ?? unlessPayload(candidate.type),
    ...payloadMapping(table, payload),
    headers: given('headers') ?? unlessPayload(candidate.headers),
  };
  return { mapping, key };
}

/** Whether both fields are all of the same column. */
function isSameColumn(a: MappedField, b: MappedField): boolean {
  const [one, other] = [fieldOf(a), fieldOf(b)];
  return one.column === other.column && [one, other].every(({ path = [] }) => path.length === 0);
}

export function mappedColumns({ id, key, type, payload, headers }: Mapping): string[] {
  return [id, ...key, type, payload, headers].flatMap((field) =>
    field === null ? [] : [fieldOf(field).column],
  );
}

/** Throws `SETUP_TABLE` unless one mapping fits all the tables. */
export function checkSameColumns(tables: readonly TableFacts[], mapping: Mapping): void {
  for (const table of tables) {
    const missing = mappedColumns(mapping).find(
      (column) => !table.columns.some(({ name }) => name === column),
    );
    if (missing === undefined) continue;
    throw new SetupError(
      'SETUP_TABLE',
      `The table ${tableText(table)} has no column ${JSON.stringify(missing)}, and init writes one mapping for all tables.`,
      'Name only tables with the same columns. Add the others to outboxes in the config, each with its own mapping.',
    );
  }
}

function askColumn(table: TableFacts, role: 'id' | 'payload', asker: Asker | null): Promise<string> {
  const what = role === 'id' ? 'unique id of an event' : 'payload';
  if (asker === null) {
    const advice = role === 'id' ? ` It must be unique by itself. ${ID_COLUMN_ADVICE}` : '';
    throw new CliError(
      'CLI_INIT_MISSING',
      `Cannot tell which column of ${tableText(table)} is the ${what}.`,
      `Run init again with --${role} and one of ${table.columns.map(({ name }) => printable(name)).join(', ')}.${advice}`,
    );
  }
  const answers = table.columns.map(({ name, type }) => ({ value: name, label: name, hint: type }));
  return asker.choose(`Which column is the ${what}?`, answers);
}
