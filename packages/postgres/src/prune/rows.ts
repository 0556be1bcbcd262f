import type { OldPartition, Removal, RowKey } from '@strandline/core';
import {
  deleteRows,
  refusalOf,
  type PrunableRows,
  type Refusal,
  type ScannedRow,
} from '@strandline/source-kit';
import { codeOf, isContention, postgresErrorKind, postgresLiteral, quoteName } from '@strandline/sql';
import type pg from 'pg';
import { pickRows, withoutTimeout } from '../connection/connection.js';
import type { TableFacts } from '../catalog/table.js';
import { PostgresSourceError } from '../config/errors.js';
import type { KeyColumn } from './row-key.js';
import type { AgeTest } from './row-time.js';

const FOREIGN_KEY = new Set(['23503', '23001']);

interface RowsOptions {
  readonly sql: pg.Client;
  readonly table: TableFacts;
  readonly key: readonly KeyColumn[];
  /** The column of the event id. */
  readonly id: string;
  /** Extracts the event id from the text of that column. */
  readonly idOf: (cell: string) => string | null;
  readonly age: AgeTest;
  /** Whether an index orders the rows by age. */
  readonly byAge: boolean;
}

/** Finds and deletes old rows of one table. */
export class Rows implements PrunableRows {
  readonly hasAgeIndex: boolean;
  readonly #options: RowsOptions;

  constructor(options: RowsOptions) {
    this.#options = options;
    this.hasAgeIndex = options.byAge;
  }

  remove(cutoff: number, keys: readonly RowKey[]): Promise<Removal> {
    const { sql, table, key, age } = this.#options;
    const arrays = key.map(({ type }, index) => `$${String(index + 1)}::${type}[]`).join(', ');
    const names = key.map((_, index) => `k${String(index)}`).join(', ');
    const same = key.map(({ name }, index) => `o.${quoteName(name)} = k.k${String(index)}`).join(' and ');
    const listed = `unnest(${arrays}) as k(${names}) where ${same} and ${age.before(cutoff)}`;
    const valuesOf = (some: readonly RowKey[]): unknown[] =>
      key.map((_, index) => some.map((one) => one[index] ?? null));
    return deleteRows(
      {
        all: (some) => this.#delete(`delete from ${table.sqlName} o using ${listed}`, valuesOf(some)),
        allowed: (some) => this.#delete(this.#deletionOfAllowed(cutoff, some)),
        async existing(some) {
          const columns = key.map(({ name }) => `o.${quoteName(name)}::text`).join(', ');
          const text = `select ${columns} from ${table.sqlName} o, ${listed}`;
          return (await pickRows(sql, { text, values: valuesOf(some) }, (row) => row as string[])).rows;
        },
      },
      keys,
    );
  }

  /**
   * Tries each row on the server, which costs no round trip and no line in its log. Every trial is rolled back, because more than 64
   * subtransactions that stay would slow down all other sessions. The role need not read the tables that refer to the outbox.
   */
  #deletionOfAllowed(cutoff: number, keys: readonly RowKey[]): string {
    const { table, key, age } = this.#options;
    const arrays = key.map(
      ({ type }, index) =>
        `k${String(index)} ${type}[] := array[${keys.map((one) => postgresLiteral(one[index] ?? '')).join()}]::${type}[];`,
    );
    const isAt = (place: string): string =>
      `${key.map(({ name }, index) => `o.${quoteName(name)} = k${String(index)}[${place}]`).join(' and ')} and ${age.before(cutoff)}`;
    return `do ${postgresLiteral(`#variable_conflict use_variable
      declare ${arrays.join(' ')} allowed int[];
      begin
        set constraints all immediate;
        for place in 1..${String(keys.length)} loop
          begin
            delete from ${table.sqlName} o where ${isAt('place')};
            allowed := allowed || place;
            raise exception 'undo';
          exception when lock_not_available or transaction_rollback then raise; when others then null;
          end;
        end loop;
        if allowed is not null then
          delete from ${table.sqlName} o using unnest(allowed) as k(place) where ${isAt('k.place')};
        end if;
      end`)}`;
  }

  async #delete(text: string, values?: unknown[]): Promise<number | 'locked' | Refusal> {
    try {
      return (await this.#options.sql.query(text, values)).rowCount ?? 0;
    } catch (error) {
      // A wait for row locks can also end in statement_timeout.
      const kind = postgresErrorKind(error);
      if (isContention(kind) || kind === 'canceled') return 'locked';
      return refusalOf(error, kind, codeOf(error), FOREIGN_KEY.has(codeOf(error)));
    }
  }

  async survey(cutoff: number): Promise<{ old: number; oldest: string | null }> {
    const { sql, table, age } = this.#options;
    const { rows } = await sql.query<{ old: string; oldest: Date | null }>(
      withoutTimeout(`select count(*) filter (where ${age.before(cutoff)})::text as old, ${age.time === null ? 'null' : `min(${age.time})`} as oldest
                 from ${table.sqlName} o`),
    );
    return { old: Number(rows[0]?.old ?? 0), oldest: rows[0]?.oldest?.toISOString() ?? null };
  }

  async oldest(): Promise<string | null> {
    const { sql, table, age, byAge } = this.#options;
    if (!byAge || age.time === null || age.column === null) return null;
    const { rows } = await sql.query<{ oldest: Date | null }>(
      `select ${age.time} as oldest from ${table.sqlName} o order by o.${quoteName(age.column)} limit 1`,
    );
    return rows[0]?.oldest?.toISOString() ?? null;
  }

  async now(): Promise<number> {
    const { rows } = await this.#options.sql.query<{ now: string }>(
      'select floor(extract(epoch from clock_timestamp()) * 1000)::bigint::text as now',
    );
    return Number(rows[0]?.now ?? 0);
  }

  byAge(cutoff: number, limit: number): Promise<ScannedRow[]> {
    const { age } = this.#options;
    return this.#select(
      cutoff,
      `${this.#options.table.sqlName} o where ${age.before(cutoff)} order by o.${quoteName(age.column ?? '')} limit $1`,
      [limit],
    );
  }

  async byKey(
    cutoff: number,
    after: RowKey | null,
    limit: number,
    partition?: OldPartition,
  ): Promise<ScannedRow[]> {
    const { key } = this.#options;
    const columns = key.map(({ name }) => `o.${quoteName(name)}`).join(', ');
    const values = key.map(({ type }, index) => `$${String(index + 1)}::${type}`).join(', ');
    const where = after === null ? '' : `where (${columns}) > (${values})`;
    const from = partition === undefined ? this.#options.table.sqlName : await this.#rowsOf(partition);
    return this.#select(cutoff, `${from} o ${where} order by ${columns} limit ${String(limit)}`, [
      ...(after ?? []),
    ]);
  }

  /** A grant on the table does not cover its partitions. Reading through the table is slower. */
  async #rowsOf({ name }: OldPartition): Promise<string> {
    const { sql, table } = this.#options;
    const { rows } = await sql.query<{ may: boolean }>("select has_table_privilege($1, 'select') as may", [
      name,
    ]);
    if (rows[0]?.may === true) return name;
    return `(select * from ${table.sqlName} where tableoid = ${postgresLiteral(name)}::regclass)`;
  }

  /** Rejects with `PG_PRUNE_SLOW` when the statement times out. */
  async #select(cutoff: number, rest: string, values: unknown[]): Promise<ScannedRow[]> {
    const { sql, key, id, idOf, age } = this.#options;
    const columns = key.map(({ name }) => `o.${quoteName(name)}::text`).join(', ');
    // concat prints a value as the log does. A cast to text would drop the padding of char(n).
    const text = `select ${columns}, concat(o.${quoteName(id)}), (${age.before(cutoff)}) from ${rest}`;
    try {
      // The id can be a path into the payload.
      const { rows } = await pickRows(sql, { text, values }, (row) => ({
        key: row.slice(0, -2) as string[],
        id: idOf(String(row.at(-2))) ?? '',
        old: row.at(-1) === 't',
      }));
      return rows;
    } catch (error) {
      throw postgresErrorKind(error) === 'canceled' ? this.#tooSlow(error) : error;
    }
  }

  #tooSlow(cause: unknown): Error {
    const { table, age, byAge } = this.#options;
    const index = `create index concurrently on ${table.sqlName} (${quoteName(age.column ?? '')});`;
    return new PostgresSourceError(
      'PG_PRUNE_SLOW',
      `The query for old rows of ${table.name} exceeded the statement timeout.`,
      byAge || age.column === null
        ? `Dead rows are the likely cause. Check the server's load, and run: vacuum ${table.sqlName};`
        : `The query needs an index. Run: ${index}`,
      { cause },
    );
  }
}
