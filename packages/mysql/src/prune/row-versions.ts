import type { RowKey } from '@strandline/core';
import type { RowVersions, VersionedRow } from '@strandline/source-kit';
import { backquoteName, backquoteTable, mysqlErrorKind, type MysqlClient } from '@strandline/sql';
import type { TableFacts } from '../catalog/table.js';
import { queryBytes } from '../connection/connection.js';
import { literalOf, textOf, type KeyColumn } from './row-key.js';

/** A row's version is a checksum of all its columns. The text of a timestamp depends on the session's time zone, so its number is used. */
export class MysqlRowVersions implements RowVersions {
  readonly #sql: MysqlClient;
  readonly #table: string;
  readonly #key: readonly KeyColumn[];
  readonly #version: string;

  constructor(sql: MysqlClient, table: TableFacts, key: readonly KeyColumn[]) {
    this.#sql = sql;
    this.#table = backquoteTable(table);
    this.#key = key;
    const parts = table.columns.map(
      ({ name, type }) => `${isTimestamp(type) ? 'unix_timestamp' : 'crc32'}(${backquoteName(name)})`,
    );
    this.#version = `crc32(concat_ws(',', ${parts.join(', ')}))`;
  }

  async read(keys: readonly RowKey[]): Promise<VersionedRow[]> {
    const columns = this.#key.map(({ name }) => backquoteName(name)).join(', ');
    const rows = await queryBytes(
      this.#sql,
      `select ${columns}, ${this.#version} from ${this.#table} where ${this.#among(keys)}`,
    );
    return rows.map((row) => ({
      key: this.#key.map(({ type }, index) => textOf(row[index] ?? null, type)),
      version: String(row.at(-1)),
    }));
  }

  deletion(rows: readonly VersionedRow[]): string {
    const versions = rows.map(({ version }) => version).join(', ');
    return `delete from ${this.#table} where ${this.#among(rows.map(({ key }) => key))} and ${this.#version} in (${versions})`;
  }

  async run(deletion: string): Promise<void> {
    await this.#sql.run(deletion).catch((error: unknown) => {
      if (mysqlErrorKind(error) !== 'privilege') throw error;
    });
  }

  /** MariaDB uses no index for a list of row values, so composite keys use `or`. */
  #among(keys: readonly RowKey[]): string {
    const columns = this.#key.map(({ name, type }) =>
      isTimestamp(type) ? `unix_timestamp(${backquoteName(name)})` : backquoteName(name),
    );
    const values = keys.map((key) => this.#key.map(({ type }, index) => valueOf(key[index] ?? '', type)));
    if (columns.length === 1) return `${columns.join()} in (${values.join(', ')})`;
    const each = values.map((row) =>
      row.map((value, index) => `${columns[index] ?? ''} = ${value}`).join(' and '),
    );
    return `((${each.join(') or (')}))`;
  }
}

function isTimestamp(type: string): boolean {
  return type.startsWith('timestamp');
}

/** A literal that means the same in every SQL mode and character set. This session has printed a timestamp in UTC. */
function valueOf(text: string, type: string): string {
  if (isTimestamp(type)) {
    const [whole = '', fraction = '0'] = text.split('.');
    return `${String(Date.parse(`${whole.replace(' ', 'T')}Z`) / 1_000 || 0)}.${fraction}`;
  }
  return /^[ -[\]-~]*$/.test(text)
    ? literalOf(text, type)
    : `_utf8mb4 X'${Buffer.from(text).toString('hex')}'`;
}
