import { ColumnReader, fieldText, joinKey, type FieldValue } from '@strandline/source-kit';
import {
  ID_COLUMN_ADVICE,
  isBinary,
  partialIdProblem,
  type MappedField,
  type Mapping,
  type TableFacts,
} from '@strandline/source-kit/setup';
import { fieldOf } from './guess/field.js';
import { keyLabel } from './guess/key.js';

/** The result of applying a mapping to the sample rows. It contains no payloads. */
export interface Preview {
  readonly rows: number;
  readonly distinctKeys: number;
  readonly missingKeys: number;
  readonly types: readonly string[];
  /** The first few rows. */
  readonly events: readonly {
    readonly id: string | null;
    readonly key: string | null;
    readonly type: string | null;
  }[];
  readonly warnings: readonly string[];
}

const EVENTS_SHOWN = 5;
/** In a smaller sample it is normal that no key repeats. */
const ROWS_TO_EXPECT_REPEATS = 20;

/** A field's value in each sample row, read as the sources read it. */
export function sampleValues(
  table: TableFacts,
  mapped: MappedField,
  role: 'id' | 'key' | 'type' | 'payload' | 'headers',
): FieldValue[] {
  const field = fieldOf(mapped);
  const reader = new ColumnReader(
    table.columns.some(({ name, type }) => name === field.column && isBinary(type)),
  );
  const read =
    role === 'payload' || role === 'headers' ? reader.json(field, role) : reader.scalar(field, role);
  return (table.sample ?? []).map((row) => read(row[field.column] ?? null));
}

export function previewOf(table: TableFacts, mapping: Mapping): Preview {
  const ids = sampleValues(table, mapping.id, 'id').map(fieldText);
  const parts = mapping.key.map((field) => sampleValues(table, field, 'key'));
  const types = mapping.type === null ? [] : sampleValues(table, mapping.type, 'type').map(fieldText);
  const events = ids.map((id, row) => {
    const key = parts.map((values) => values[row] ?? null);
    return {
      id,
      key: fieldText(key.length === 1 ? (key[0] ?? null) : joinKey(key)),
      type: types[row] ?? null,
    };
  });
  const keys = events.flatMap(({ key }) => key ?? []);
  const counts = {
    rows: events.length,
    distinctKeys: new Set(keys).size,
    missingKeys: events.length - keys.length,
  };
  return {
    ...counts,
    types: [...new Set(types.filter((type) => type !== null))],
    events: events.slice(0, EVENTS_SHOWN),
    warnings: warningsOf(table, mapping, counts, new Set(ids.filter((id) => id !== null)).size),
  };
}

function warningsOf(
  table: TableFacts,
  { id, key, type }: Mapping,
  { rows, distinctKeys, missingKeys }: Pick<Preview, 'rows' | 'distinctKeys' | 'missingKeys'>,
  distinctIds: number,
): string[] {
  const { primaryKey, uniqueKeys = [], sample } = table;
  const partialId = partialIdProblem(
    { columns: table.columns, uniqueKeys: [primaryKey, ...uniqueKeys] },
    fieldOf(id).column,
    key.map((part) => fieldOf(part).column),
  );
  const isUnique = [primaryKey, ...uniqueKeys].some(
    (columns) => columns.length > 0 && columns.every((name) => key.some((part) => isWholeColumn(part, name))),
  );
  const checks: readonly (readonly [boolean, string])[] = [
    [sample === null, 'Sample rows could not be read, so the mapping is based on names and constraints.'],
    [sample?.length === 0, 'There are no sample rows to check the mapping against.'],
    [distinctIds < rows, 'Some sample rows have no id or share one. Choose another with --id.'],
    [
      partialId !== null,
      `The column ${partialId ?? ''}. Unless its values never repeat, give --id a column that is unique by itself. ${ID_COLUMN_ADVICE}`,
    ],
    [isUnique, `The key ${keyLabel(key)} is unique, so no two events are ordered.`],
    [
      !isUnique && rows >= ROWS_TO_EXPECT_REPEATS && distinctKeys === rows,
      'No two sample rows share a key. Check that related events have the same one.',
    ],
    [
      rows >= ROWS_TO_EXPECT_REPEATS && distinctKeys === 1,
      'All sample rows have the same key, so they would run one at a time.',
    ],
    [
      missingKeys > 0,
      `${String(missingKeys)} of ${String(rows)} sample rows have no key and would not be delivered. Choose another key, or set nullKey: 'unordered' in the config.`,
    ],
    [type === null, 'No event type was found, so event.type will be null. Name one with --type.'],
  ];
  return checks.filter(([applies]) => applies).map(([, warning]) => warning);
}

function isWholeColumn(field: MappedField, name: string): boolean {
  const { column, path } = fieldOf(field);
  return column === name && path === undefined;
}
