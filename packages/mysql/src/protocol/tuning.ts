import { unicodeText, type Charsets } from '../catalog/charsets.js';
import type { ColumnType } from '../catalog/table.js';
import { MysqlSourceError } from '../config/errors.js';
import type { TableMapEvent } from './binlog-events.js';
import { OLD_TEMPORALS } from './hidden-types.js';
import { layoutOf, type DecodedColumn, type DecodedSchema } from './internals.js';
import type { MappedColumn } from './row-mapper.js';
import { baseType } from './values.js';

/**
 * Type codes (include/field_types.h) that zongji can decode in a row. Any other type would misalign the following
 * columns.
 */
const READABLE = new Set([1, 2, 3, 4, 5, 7, 8, 9, 10, 11, 12, 13, 15, 16, 17, 18, 19, 140, 141]);
const FIRST_HIGH_CODE = 245;
const MEDIUMINT = 9;
const OLD_TIME = 11;
const BLOB = 252;
const BLOB_LIKE = new Set([245, 249, 250, 251, 252, 255]);
const STRING_LIKE = new Set([15, 254]);

/** Throws `MYSQL_DECODE` when a column has a type whose length in a row is not known. */
export function refuseUnknownTypes(map: TableMapEvent, label: string, columns: readonly ColumnType[]): void {
  const codes = layoutOf(map).types;
  const index = codes.findIndex((code) => !READABLE.has(code) && code < FIRST_HIGH_CODE);
  if (index < 0) return;
  const column =
    columns.length === codes.length ? (columns[index]?.name ?? '?') : `number ${String(index + 1)}`;
  throw new MysqlSourceError(
    'MYSQL_DECODE',
    `The column ${column} of ${label} has an unsupported binlog type (code ` +
      `${String(codes[index])}), so the columns after it cannot be decoded.`,
    'Move that column to a separate table. Rows that contain it cannot be read from the binlog.',
  );
}

/** The columns as the log describes them. */
export function loggedColumns(map: TableMapEvent, charsets: Charsets): ColumnType[] {
  const { columnSchemas, collationIds } = layoutOf(map);
  return columnSchemas.map((schema, index) => {
    const name = schema.COLUMN_NAME;
    const id = collationIds[index];
    const charset = id === undefined ? null : (charsets.ofCollation(id) ?? schema.CHARACTER_SET_NAME);
    return { name, type: schema.COLUMN_TYPE, charset: charset === 'binary' ? null : charset };
  });
}

export function sameColumns(a: readonly ColumnType[], b: readonly ColumnType[]): boolean {
  return (
    a.length === b.length &&
    a.every(({ name, type, charset }, index) => {
      const other = b[index];
      return name === other?.name && type === other.type && charset === other.charset;
    })
  );
}

/**
 * Makes zongji decode the values of a layout without loss, under their indexes. Runs for each table map that
 * zongji has decoded, before its rows.
 */
export function tune(
  map: TableMapEvent,
  types: readonly ColumnType[],
  mapped: ReadonlyMap<number, MappedColumn>,
  charsets: Charsets,
): void {
  const { columns, columnSchemas, labels } = layoutOf(map);
  columns.forEach((column, index) => {
    const schema = columnSchemas[index];
    const type = types[index];
    if (schema === undefined || type === undefined) return;
    // A column's own name could be anything, such as `__proto__`.
    column.name = String(index);
    const codec = mapped.get(index)?.codec;
    column.isUnused = codec === undefined;
    column.isUtf8 = codec?.isUtf8 === true;
    // An unmapped column needs no decoding.
    if (codec === undefined || codec.bytes) wantBytes(column, schema, type);
    else column.charset = type.charset;
    // zongji takes the precision of these types from the declaration.
    if (OLD_TEMPORALS.has(column.type)) schema.COLUMN_TYPE = type.type;
    // zongji garbles negative values of this type, which is stored like a MEDIUMINT.
    if (column.type === OLD_TIME && !/^time\([1-6]/.test(type.type)) column.type = MEDIUMINT;
    const base = baseType(type.type);
    if (base === 'json' && BLOB_LIKE.has(column.type)) wantJson(column);
    if (base === 'enum') schema.ENUM_VALUES = withInvalid(labelsOf(schema, type, labels[index], charsets));
    if (base === 'set') schema.SET_VALUES = labelsOf(schema, type, labels[index], charsets);
  });
}

function wantBytes(column: DecodedColumn, schema: DecodedSchema, { type }: ColumnType): void {
  if (BLOB_LIKE.has(column.type)) {
    // Spatial values and JSON have the layout of a BLOB in a row.
    column.type = BLOB;
    column.charset = null;
  } else if (column.type === 140) {
    column.charset = null;
  } else if (STRING_LIKE.has(column.type) && baseType(type) !== 'binary') {
    schema.COLUMN_TYPE = 'varbinary(0)';
  } else if (column.type === 141) {
    schema.COLUMN_TYPE = 'varbinary(0)';
  }
}

/** Makes zongji return MySQL's binary JSON as bytes. MariaDB's JSON stays text. */
function wantJson(column: DecodedColumn): void {
  if (column.type !== 245) return;
  column.type = BLOB;
  column.charset = null;
}

/** An invalid ENUM value has the number 0, for which zongji reads the label at index -1. */
function withInvalid(labels: readonly string[]): readonly string[] {
  return Object.assign([...labels], { '-1': '' });
}

function labelsOf(
  schema: DecodedSchema,
  { charset }: ColumnType,
  bytes: readonly Buffer[] | undefined,
  charsets: Charsets,
): readonly string[] {
  if (bytes === undefined) return labelsOfType(schema.COLUMN_TYPE);
  const decode = charsets.decoder(charset);
  if (decode !== null) return bytes.map(decode);
  // zongji does not know the collations of newer MariaDB versions, and treats them all as utf8mb4.
  const known = schema.ENUM_VALUES ?? schema.SET_VALUES ?? [];
  return bytes.map((label, index) => unicodeText(charset, label) ?? known[index] ?? '');
}

const ESCAPES: Readonly<Record<string, string>> = {
  "''": "'",
  '\\\\': '\\',
  '\\0': '\0',
  '\\n': '\n',
  '\\r': '\r',
};

/** Parses the labels of `enum('a','it''s')`. zongji would split at every comma, even inside a label. */
export function labelsOfType(type: string): string[] {
  return [...type.matchAll(/'((?:[^']|'')*)'/g)].map(([, label = '']) =>
    label.replaceAll(/''|\\[\\0nr]/g, (escape) => ESCAPES[escape] ?? escape),
  );
}
