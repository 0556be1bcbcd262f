import type { OldPartition, Removal, RowKey } from '@strandline/core';
import {
  deleteRows,
  refusalOf,
  type PrunableRows,
  type Refusal,
  type RowDeletion,
  type RowFields,
  type ScannedRow,
} from '@strandline/source-kit';
import {
  errnoOf,
  isContention,
  mysqlErrorKind,
  quoteName,
  quoteTable,
  type MysqlClient,
} from '@strandline/sql';
import { queryBytes, queryRows } from '../connection/connection.js';
import { withLease } from '../connection/lease.js';
import type { TableFacts } from '../catalog/table.js';
import { textOrNull, type MappedColumn } from '../protocol/row-mapper.js';
import { literalOf, textOf, type KeyColumn } from './row-key.js';
import type { AgeTest } from './row-time.js';

/** A user without privileges on the referring table gets the first, which does not name it. */
const FOREIGN_KEY = new Set([1217, 1451]);

interface RowsOptions {
  readonly sql: MysqlClient;
  readonly table: TableFacts;
  readonly key: readonly KeyColumn[];
  /** The column of the event id. */
  readonly id: MappedColumn;
  readonly fields: RowFields;
  readonly age: AgeTest;
  /** Whether an index orders the rows by age. */
  readonly byAge: boolean;
}

/** Finds and deletes old rows of one table. */
export class Rows implements PrunableRows {
  readonly hasAgeIndex: boolean;
  readonly #options: RowsOptions;
  readonly #table: string;

  constructor(options: RowsOptions) {
    this.#options = options;
    this.hasAgeIndex = options.byAge;
    this.#table = quoteTable(options.table);
  }

  async now(): Promise<number> {
    const [row] = await queryRows(this.#options.sql, 'select floor(unix_timestamp(now(3)) * 1000) as now');
    return Number(row?.['now'] ?? 0);
  }

  remove(cutoff: number, keys: readonly RowKey[]): Promise<Removal> {
    const { sql } = this.#options;
    const listed = (some: readonly RowKey[]): string =>
      `${this.#table} o where ${this.#among(some)} and ${this.#old(cutoff)}`;
    const all: RowDeletion['all'] = (some) => this.#delete(`delete o from ${listed(some)}`);
    const existing: RowDeletion['existing'] = async (some) =>
      (await this.#select(cutoff, listed(some))).map(({ key }) => key);
    // IGNORE is only a trial, because it would keep what a trigger has written for a row that then remains.
    const allowed: RowDeletion['allowed'] = async (some) => {
      const [trial, left] = await withLease(sql, async () => {
        await sql.run('start transaction');
        const tried = [
          await this.#delete(`delete ignore o from ${listed(some)}`),
          await existing(some),
        ] as const;
        await sql.run('rollback');
        return tried;
      });
      const kept = new Set(left.map((key) => JSON.stringify(key)));
      const free = some.filter((key) => !kept.has(JSON.stringify(key)));
      return typeof trial === 'number' && free.length > 0 ? all(free) : trial;
    };
    return deleteRows({ all, allowed, existing }, keys);
  }

  async #delete(sql: string): Promise<number | 'locked' | Refusal> {
    try {
      return (await this.#options.sql.execute({ sql })).changed;
    } catch (error) {
      const kind = mysqlErrorKind(error);
      if (isContention(kind)) return 'locked';
      return refusalOf(error, kind, String(errnoOf(error)), FOREIGN_KEY.has(errnoOf(error)));
    }
  }

  async survey(cutoff: number): Promise<{ old: number; oldest: string | null }> {
    const { sql, age } = this.#options;
    const oldest = age.column === null ? 'null' : `min(o.${quoteName(age.column)})`;
    const [row] = await queryBytes(
      sql,
      `select coalesce(sum(${this.#old(cutoff)}), 0), ${oldest} from ${this.#table} o`,
      Infinity,
    );
    const text = row?.[1]?.toString('latin1');
    return { old: Number(row?.[0]?.toString() ?? 0), oldest: text === undefined ? null : age.time(text) };
  }

  async oldest(): Promise<string | null> {
    const { sql, age, byAge } = this.#options;
    if (!byAge || age.column === null) return null;
    const column = `o.${quoteName(age.column)}`;
    const [row] = await queryBytes(sql, `select ${column} from ${this.#table} o order by ${column} limit 1`);
    const text = row?.[0]?.toString('latin1');
    return text === undefined ? null : age.time(text);
  }

  #old(cutoff: number): string {
    return `(${this.#options.age.before(cutoff)})`;
  }

  byAge(cutoff: number, limit: number): Promise<ScannedRow[]> {
    const { age } = this.#options;
    return this.#select(
      cutoff,
      `${this.#table} o where ${this.#old(cutoff)} order by o.${quoteName(age.column ?? '')} limit ${String(limit)}`,
    );
  }

  byKey(
    cutoff: number,
    after: RowKey | null,
    limit: number,
    partition?: OldPartition,
  ): Promise<ScannedRow[]> {
    const order = this.#options.key.map(({ name }) => `o.${quoteName(name)}`).join(', ');
    return this.#select(
      cutoff,
      `${this.#rowsOf(partition)} o ${after === null ? '' : `where ${this.#after(after)}`} order by ${order} limit ${String(limit)}`,
    );
  }

  /** A partition that was set aside is a table of its own. */
  #rowsOf(partition: OldPartition | undefined): string {
    if (partition === undefined) return this.#table;
    return partition.setAside ? partition.name : `${this.#table} partition (${quoteName(partition.name)})`;
  }

  async #select(cutoff: number, rest: string): Promise<ScannedRow[]> {
    const { sql, key, id, fields } = this.#options;
    const columns = key.map(({ name }) => `o.${quoteName(name)}`).join(', ');
    const select = `select ${columns}, ${this.#old(cutoff)}, ${id.codec.select(`o.${quoteName(id.name)}`)} from ${rest}`;
    const idOf = (bytes: Buffer | null): string => fields.idOf(bytes && textOrNull(id, bytes)) ?? '';
    const found: ScannedRow[] = [];
    // The id can be a path into the payload.
    const pages = sql.pages(select, Infinity);
    for (let page; (page = await sql.inTime(pages.next())).done !== true;)
      for (const row of page.value)
        found.push({
          key: key.map(({ type }, index) => textOf(row[index] ?? null, type)),
          id: idOf(row.at(-1) ?? null),
          old: row[key.length]?.toString() === '1',
        });
    return found;
  }

  /**
   * The condition for keys after the given one, as `a > 1 or (a = 1 and b > 2)`. Both servers use the index for this
   * form.
   */
  #after(after: RowKey): string {
    const column = (index: number): string => `o.${quoteName(this.#options.key[index]?.name ?? '')}`;
    const value = (index: number): string =>
      literalOf(after[index] ?? '', this.#options.key[index]?.type ?? '');
    return after
      .map((_, length) => {
        const same = after.slice(0, length).map((__, index) => `${column(index)} = ${value(index)}`);
        return `(${[...same, `${column(length)} > ${value(length)}`].join(' and ')})`;
      })
      .join(' or ');
  }

  /** The condition for a list of keys. MariaDB uses no index for a list of row values, so composite keys use `or`. */
  #among(keys: readonly RowKey[]): string {
    const { key } = this.#options;
    const [only, more] = key;
    if (only !== undefined && more === undefined) {
      const values = keys.map(([text = '']) => literalOf(text, only.type)).join(', ');
      return `o.${quoteName(only.name)} in (${values})`;
    }
    const each = keys.map((one) =>
      key
        .map(({ name, type }, index) => `o.${quoteName(name)} = ${literalOf(one[index] ?? '', type)}`)
        .join(' and '),
    );
    return `(${each.map((text) => `(${text})`).join(' or ')})`;
  }
}
