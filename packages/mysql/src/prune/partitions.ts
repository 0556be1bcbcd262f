import { createHash } from 'node:crypto';
import type { Logger, OldPartition } from '@strandline/core';
import {
  errnoOf,
  isContention,
  mysqlErrorKind,
  mysqlLiteral,
  quoteName,
  quoteTable,
  type MysqlClient,
} from '@strandline/sql';
import { withLease } from '../connection/lease.js';
import { queryRows } from '../connection/connection.js';
import { PRUNED_PREFIX } from '../catalog/own-database.js';
import type { TableFacts } from '../catalog/table.js';
import { hasPrepared } from '../catalog/undecided-xa.js';
import type { AgeTest } from './row-time.js';
import { readAccount } from '../connection/account.js';

/** to_days('1970-01-01') */
const DAYS_BEFORE_1970 = 719_528;
const DAY = 86_400_000;

/**
 * Prunes range partitions on the time column. A partition whose upper bound is old enough is exchanged with an empty
 * table. The lock for that waits for every transaction that has written to the outbox, so all its rows are visible and
 * precede the end of the log. The table that now holds them is marked with a comment, by which any process can later
 * find and drop it. The partition is then dropped too, if it is still empty under a lock on the outbox.
 *
 * On MariaDB, a prepared XA transaction may have released its lock, so no partition is pruned while one exists.
 */
export class Partitions {
  readonly #sql: MysqlClient;
  readonly #table: TableFacts;
  readonly #age: AgeTest;
  readonly #log: Logger;
  #refused = false;

  constructor(sql: MysqlClient, table: TableFacts, age: AgeTest, log: Logger) {
    this.#sql = sql;
    this.#table = table;
    this.#age = age;
    this.#log = log;
  }

  async list(cutoff: number): Promise<readonly OldPartition[]> {
    const aside = await this.#setAside();
    const waiting = new Set(aside.map(({ partition }) => partition));
    // A partition that has been exchanged is empty, and is dropped together with its exchange table.
    const old = this.#refused ? [] : (await this.#old(cutoff)).filter((name) => !waiting.has(name));
    if (aside.length + old.length === 0) return [];
    const prepared = await hasPrepared(this.#sql);
    if (prepared === null) {
      this.#refuse(
        `the user cannot list prepared XA transactions. Run: grant xa_recover_admin on *.* to ${await readAccount(this.#sql)};`,
      );
    }
    if (prepared !== false) return [];
    return [
      ...aside.map(({ name }) => ({ name, setAside: true })),
      ...old.map((name) => ({ name, setAside: false })),
    ];
  }

  async detached(): Promise<readonly string[]> {
    return (await this.#setAside()).map(({ name }) => name);
  }

  async setAside({ name }: OldPartition): Promise<'done' | 'locked' | 'refused'> {
    const table = quoteTable(this.#table);
    const exchanged = this.#exchangeTableOf(name);
    try {
      await this.#sql.run(`create table ${exchanged} like ${table}`);
      await this.#sql.run(`alter table ${exchanged} remove partitioning`);
      await this.#sql.run(`alter table ${exchanged} comment = ${mysqlLiteral(this.#commentOf(name))}`);
      await this.#sql.run(
        `alter table ${table} exchange partition ${quoteName(name)} with table ${exchanged}`,
      );
      return 'done';
    } catch (error) {
      if (errnoOf(error) === 0) throw error;
      // The table has rows only if an exchange succeeded without a reply. It is then kept, and the next listing finds
      // it.
      if (await this.#isEmpty(exchanged)) await this.#sql.run(`drop table if exists ${exchanged}`);
      if (isContention(mysqlErrorKind(error))) return 'locked';
      this.#refuse((error as Error).message);
      return 'refused';
    }
  }

  async drop({ name }: OldPartition): Promise<'done' | 'locked'> {
    const aside = (await this.#setAside()).find((one) => one.name === name);
    if (aside === undefined) return 'done';
    try {
      await this.#sql.run(`drop table ${name}`);
      return await withLease(this.#sql, () => this.#dropEmpty(aside.partition));
    } catch (error) {
      if (isContention(mysqlErrorKind(error))) return 'locked';
      throw error;
    }
  }

  /**
   * The lock prevents writes between the check and the drop. A partition that has new rows is exchanged again later.
   */
  async #dropEmpty(partition: string): Promise<'done' | 'locked'> {
    const table = quoteTable(this.#table);
    try {
      await this.#sql.run(`lock tables ${table} write`);
      const rows = await this.#sql.query({
        sql: `select 1 from ${table} partition (${quoteName(partition)}) limit 1`,
      });
      if (rows.length === 0)
        await this.#sql.run(`alter table ${table} drop partition ${quoteName(partition)}`);
      return 'done';
    } catch (error) {
      if (isContention(mysqlErrorKind(error))) return 'locked';
      // An empty partition is harmless, and a table's last partition can never be dropped.
      this.#log.debug({ partition, reason: (error as Error).message }, 'cannot drop an empty partition');
      return 'done';
    } finally {
      await this.#sql.run('unlock tables');
    }
  }

  async #isEmpty(exchanged: string): Promise<boolean> {
    try {
      return (await this.#sql.query({ sql: `select 1 from ${exchanged} limit 1` })).length === 0;
    } catch {
      return false;
    }
  }

  async #setAside(): Promise<readonly { readonly name: string; readonly partition: string }[]> {
    const { schema, label } = this.#table;
    const rows = await queryRows(
      this.#sql,
      `select table_name as name, table_comment as comment from information_schema.tables
       where table_schema = ? and left(table_name, ?) = ? and table_type = 'BASE TABLE'`,
      [schema, PRUNED_PREFIX.length, PRUNED_PREFIX],
    );
    const before = this.#commentOf('');
    return rows.flatMap(({ name = '', comment }) =>
      comment?.startsWith(before) === true && name !== null && label !== ''
        ? [{ name: quoteTable({ schema, name }), partition: comment.slice(before.length) }]
        : [],
    );
  }

  async #old(cutoff: number): Promise<readonly string[]> {
    const { column } = this.#age;
    if (column === null) return [];
    const rows = await queryRows(
      this.#sql,
      `select partition_name as name, partition_method as method, partition_expression as expression,
              partition_description as bound
       from information_schema.partitions
       where table_schema = ? and table_name = ? and partition_name is not null and subpartition_name is null
       order by partition_ordinal_position`,
      [this.#table.schema, this.#table.name],
    );
    const old = rows.filter((row) => {
      const upper = upperBound(row, column);
      return upper !== null && upper <= cutoff;
    });
    // If every partition is old, the last one is kept for new rows.
    return (old.length === rows.length ? old.slice(0, -1) : old).map(({ name }) => name ?? '');
  }

  #refuse(reason: string): void {
    if (!this.#refused) {
      const table = this.#table.label;
      this.#log.warn({ table, reason }, 'cannot drop partitions; deleting their rows instead');
    }
    this.#refused = true;
  }

  #exchangeTableOf(partition: string): string {
    const hash = createHash('sha256').update(`${this.#table.label}/${partition}`).digest('hex').slice(0, 16);
    return quoteTable({ schema: this.#table.schema, name: `${PRUNED_PREFIX}${hash}` });
  }

  #commentOf(partition: string): string {
    return `strandline: dropped once it is settled; of ${this.#table.label}, partition ${partition}`;
  }
}

/** A partition's upper bound in milliseconds since 1970; null if it has none, or is not partitioned by time. */
export function upperBound(
  { method, expression, bound }: Readonly<Record<string, string | null>>,
  column: string,
): number | null {
  const text = (expression ?? '').replaceAll(/[`"\s]/g, '').toLowerCase();
  const name = column.toLowerCase();
  const value = bound ?? '';
  if (method === 'RANGE COLUMNS' && text === name) {
    const [, date] = /^'(\d{4}-\d{2}-\d{2}(?: [\d:.]+)?)'$/.exec(value) ?? [];
    if (date !== undefined) return Date.parse(date.includes(' ') ? `${date.replace(' ', 'T')}Z` : date);
  }
  if (!/^\d+(\.\d+)?$/.test(value) || (method !== 'RANGE' && method !== 'RANGE COLUMNS')) return null;
  if (text === name) return Number(value);
  if (text === `to_days(${name})`) return (Number(value) - DAYS_BEFORE_1970) * DAY;
  return text === `unix_timestamp(${name})` ? Number(value) * 1_000 : null;
}
