import type { RowKey } from '@strandline/core';
import type { RowVersions, VersionedRow } from '@strandline/source-kit';
import { postgresErrorKind, quoteName } from '@strandline/sql';
import type pg from 'pg';
import type { TableFacts } from '../catalog/table.js';
import { textRows } from '../connection/connection.js';
import type { KeyColumn } from './row-key.js';

/** A row's version is the transaction that wrote it. A vacuum keeps that, also one that freezes the row. */
export class PostgresRowVersions implements RowVersions {
  readonly #sql: pg.Client;
  readonly #table: string;
  readonly #columns: readonly string[];

  constructor(sql: pg.Client, table: TableFacts, key: readonly KeyColumn[]) {
    this.#sql = sql;
    this.#table = table.sqlName;
    this.#columns = key.map(({ name }) => quoteName(name));
  }

  async read(keys: readonly RowKey[]): Promise<VersionedRow[]> {
    const columns = [...this.#columns, 'xmin'].map((column) => `${column}::text`).join(', ');
    const rows = await textRows(this.#sql, {
      text: `select ${columns} from ${this.#table} where ${this.#among(keys)}`,
    });
    return rows.map((row) => ({ key: row.slice(0, -1).map(String), version: String(row.at(-1)) }));
  }

  deletion(rows: readonly VersionedRow[]): string {
    const versions = [...new Set(rows.map(({ version }) => literalOf(version)))].join(', ');
    return `delete from ${this.#table} where ${this.#among(rows.map(({ key }) => key))} and xmin::text in (${versions})`;
  }

  async run(deletion: string): Promise<void> {
    await this.#sql.query(deletion).catch((error: unknown) => {
      if (postgresErrorKind(error) !== 'privilege') throw error;
    });
  }

  #among(keys: readonly RowKey[]): string {
    const tuple = (items: readonly string[]): string =>
      items.length === 1 ? items.join() : `(${items.join(', ')})`;
    return `${tuple(this.#columns)} in (${keys.map((key) => tuple(key.map(literalOf))).join(', ')})`;
  }
}

/** Only printable ASCII, so that neither a terminal nor a client's encoding changes it. */
function literalOf(text: string): string {
  const escaped = text.replaceAll(
    /[^ -[\]-~]/gu,
    (one) => `\\U${(one.codePointAt(0) ?? 0).toString(16).padStart(8, '0')}`,
  );
  return `${escaped === text ? '' : 'E'}'${escaped.replaceAll("'", "''")}'`;
}
