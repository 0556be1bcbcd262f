import { backquoteTable, mysqlLiteral, readableTable } from '@strandline/sql';
import type { IndexDefinition } from '../catalog/definitions.js';
import { MysqlSourceError } from '../config/errors.js';
import type { TableFacts } from '../catalog/table.js';

export interface KeyColumn {
  readonly name: string;
  /** The catalog's type in lower case, such as `bigint unsigned`. */
  readonly type: string;
}

/**
 * The columns of the primary key, or of another unique index without NULLs. Throws `MYSQL_PRUNE_KEY` if there is none.
 */
export function keyOf(indexes: readonly IndexDefinition[], table: TableFacts): readonly KeyColumn[] {
  const unique = indexes
    // An expression in an index has no column name.
    .filter(({ isUnique, isNullable, columns }) => isUnique && !isNullable && !columns.includes(''))
    .sort((a, b) => a.name.localeCompare(b.name, 'en'));
  const index = unique.find(({ name }) => name === 'PRIMARY') ?? unique[0];
  if (index !== undefined) {
    return index.columns.map((name) => ({
      name,
      type: table.columns.find((column) => column.name === name)?.type ?? '',
    }));
  }
  throw new MysqlSourceError(
    'MYSQL_PRUNE_KEY',
    `Cannot prune the table ${table.label}: it has no primary key.`,
    `Run: alter table ${readableTable(table, backquoteTable)} add primary key (…);`,
  );
}

const BYTES = /binary|blob|^bit/;
const NUMBER = /^(tinyint|smallint|mediumint|int|bigint|decimal|year)/;

/** Converts the bytes of a key column to the text that `literalOf` takes. */
export function textOf(bytes: Buffer | null, type: string): string {
  if (bytes === null) return '';
  return bytes.toString(BYTES.test(type) ? 'hex' : 'utf8');
}

/**
 * The SQL literal for a key value. Numbers are unquoted, or the server would compare them as floating point and scan
 * the table.
 */
export function literalOf(text: string, type: string): string {
  if (BYTES.test(type)) return `X'${text}'`;
  return NUMBER.test(type) && /^-?\d+(\.\d+)?$/.test(text) ? text : mysqlLiteral(text);
}
