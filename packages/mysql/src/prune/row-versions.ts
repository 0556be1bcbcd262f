import type { OutboxEvent, RowKey } from '@strandline/core';
import type { RowVersions, VersionedRow } from '@strandline/source-kit';
import { backquoteName, backquoteTable, mysqlErrorKind, type MysqlClient } from '@strandline/sql';
import type { TableFacts } from '../catalog/table.js';
import { queryRows } from '../connection/connection.js';
import type { LongQueries } from '../connection/long-queries.js';
import { textOrNull, type RowMapper } from '../protocol/row-mapper.js';
import { literalOf, textOf, type KeyColumn } from './row-key.js';

/** A row's version is a checksum of all its columns. The text of a timestamp depends on the session's time zone, so its number is used. */
export class MysqlRowVersions implements RowVersions {
  readonly #sql: MysqlClient;
  readonly #queries: LongQueries;
  readonly #facts: TableFacts;
  readonly #mapper: RowMapper;
  readonly #table: string;
  readonly #key: readonly KeyColumn[];
  readonly #version: string;

  constructor(
    { sql, queries }: { readonly sql: MysqlClient; readonly queries: LongQueries },
    table: TableFacts,
    key: readonly KeyColumn[],
    mapper: RowMapper,
  ) {
    this.#sql = sql;
    this.#queries = queries;
    this.#facts = table;
    this.#mapper = mapper;
    this.#table = backquoteTable(table);
    this.#key = key;
    const parts = table.columns.map(
      ({ name, type }) => `${isTimestamp(type) ? 'unix_timestamp' : 'crc32'}(${backquoteName(name)})`,
    );
    this.#version = `crc32(concat_ws(',', ${parts.join(', ')}))`;
  }

  async scan(visit: (event: OutboxEvent | null, row: () => VersionedRow) => void): Promise<void> {
    const mapper = this.#mapper;
    const mapped = [mapper.id, ...mapper.mapped.values()];
    // Uses generated aliases, because mysql2 refuses some column names.
    const selected = [
      ...mapped.map(({ name, codec }) => codec.select(backquoteName(name))),
      ...this.#key.map(({ name }) => backquoteName(name)),
      this.#version,
    ].map((term, index) => `${term} as cell${String(index)}`);
    const recorded = { id: '0', ordinal: 0, commitTime: new Date().toISOString() };
    const context = { id: '0', timestamp: Date.now(), recorded, position: (): string => '' };
    for await (const page of this.#queries.pages(`select ${selected.join(', ')} from ${this.#table}`))
      for (const cells of page) {
        const [id = null] = cells;
        const hasId = id !== null && mapper.fields.idOf(textOrNull(mapper.id, id)) !== null;
        const row = { get: (column: number) => cells[mapper.needed.indexOf(column) + 1] };
        visit(hasId ? mapper.fromQuery(row, context, 0) : null, () => ({
          key: this.#key.map(({ type }, index) => textOf(cells[mapped.length + index] ?? null, type)),
          version: String(cells.at(-1)),
          objects: [],
        }));
      }
  }

  /** The server lists the triggers of a table only to a user with the privilege TRIGGER. */
  async copyingTriggers(): Promise<string[]> {
    const triggers = await queryRows(
      this.#sql,
      `select trigger_name as name, action_statement as body from information_schema.triggers
       where event_object_schema = ? and event_object_table = ? and event_manipulation = 'DELETE'`,
      [this.#facts.schema, this.#facts.name],
    );
    return triggers
      .filter(({ body }) => /\b(insert|replace|call)\s/i.test(body ?? 'call '))
      .map(({ name }) => `the trigger ${name ?? ''}`);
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
