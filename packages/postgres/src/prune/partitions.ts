import type { Logger, OldPartition } from '@strandline/core';
import { codeOf, isContention, postgresErrorKind, postgresLiteral, quoteName } from '@strandline/sql';
import type pg from 'pg';
import type { TableFacts } from '../catalog/table.js';
import type { AgeTest } from './row-time.js';

/** Milliseconds to wait for a lock on the table. Writers queue behind that wait. */
const LOCK_TIMEOUT = 250;
const HAS_DEPENDENTS = '2BP01';

const FIND_OLD = `
  select n.nspname as schema, c.relname as name, pg_get_expr(c.relpartbound, c.oid) as bound
  from pg_partitioned_table p
  join pg_attribute a on a.attrelid = p.partrelid and a.attnum = p.partattrs[0]
  join pg_inherits i on i.inhparent = p.partrelid
  join pg_class c on c.oid = i.inhrelid join pg_namespace n on n.oid = c.relnamespace
  where p.partrelid = $1::oid and p.partstrat = 'r' and p.partnatts = 1 and p.partexprs is null and a.attname = $2
    and c.relkind = 'r' and not i.inhdetachpending`;

const FIND_SET_ASIDE = `
  select n.nspname as schema, c.relname as name
  from pg_description d join pg_class c on c.oid = d.objoid join pg_namespace n on n.oid = c.relnamespace
  where d.classoid = 'pg_class'::regclass and d.objsubid = 0 and d.description = $1
    and c.relkind = 'r' and not c.relispartition
  order by c.oid`;

/**
 * Prunes range partitions on the time column. A partition whose upper bound is old enough is detached. The lock for
 * that waits for every transaction that has written to the table, and no row can enter afterwards, so all its rows are
 * visible and precede the end of the log. The same transaction marks the table with a comment, by which any process can
 * later find and drop it.
 */
export class Partitions {
  readonly #sql: pg.Client;
  readonly #table: TableFacts;
  readonly #age: AgeTest;
  readonly #log: Logger;

  constructor(sql: pg.Client, table: TableFacts, age: AgeTest, log: Logger) {
    this.#sql = sql;
    this.#table = table;
    this.#age = age;
    this.#log = log;
  }

  async list(cutoff: number): Promise<readonly OldPartition[]> {
    const aside = await this.detached();
    const old = await this.#old(cutoff);
    return [
      ...aside.map((name) => ({ name, setAside: true })),
      ...old.map((row) => ({ name: nameOf(row), setAside: false })),
    ];
  }

  async detached(): Promise<readonly string[]> {
    return (await this.#sql.query<NameRow>(FIND_SET_ASIDE, [this.#mark])).rows.map(nameOf);
  }

  async setAside({ name }: OldPartition): Promise<'done' | 'locked' | 'refused'> {
    const { sqlName } = this.#table;
    try {
      await this.#inTransaction([
        `alter table ${sqlName} detach partition ${name}`,
        `comment on table ${name} is ${postgresLiteral(this.#mark)}`,
        // A foreign key or a view on the partition itself allows the detach, but not the drop.
        `savepoint trial; drop table ${name}; rollback to trial`,
      ]);
      return 'done';
    } catch (error) {
      if (isContention(postgresErrorKind(error))) return 'locked';
      if (codeOf(error) === '') throw error;
      this.#log.warn(
        { partition: name, reason: (error as Error).message },
        'cannot detach the partition; deleting its rows instead',
      );
      return 'refused';
    }
  }

  async drop({ name }: OldPartition): Promise<'done' | 'locked' | 'refused'> {
    try {
      // The table may have been attached again, and the server would drop a live partition without complaint.
      await this.#inTransaction([`lock table ${name} in access exclusive mode`], async () => {
        const { rows } = await this.#sql.query<NameRow>(FIND_SET_ASIDE, [this.#mark]);
        if (rows.some((row) => nameOf(row) === name)) await this.#sql.query(`drop table ${name}`);
      });
      return 'done';
    } catch (error) {
      if (isContention(postgresErrorKind(error))) return 'locked';
      if (codeOf(error) === HAS_DEPENDENTS) return 'refused';
      throw error;
    }
  }

  async #old(cutoff: number): Promise<readonly NameRow[]> {
    const { column } = this.#age;
    if (!this.#table.partitioned || column === null) return [];
    const { rows } = await this.#sql.query<NameRow & { bound: string }>(FIND_OLD, [this.#table.oid, column]);
    const type = this.#table.columns.find(({ name }) => name === column)?.typeName ?? '';
    const bounded = rows.flatMap((row) => {
      const upper = upperBound(row.bound);
      return upper === null ? [] : [{ ...row, upper }];
    });
    if (bounded.length === 0) return [];
    const ended = await this.#sql.query<{ place: number }>(
      `select place::int from unnest($1::text[]) with ordinality b(upper, place)
       where upper::${type} <= ${this.#age.bound(cutoff)} order by upper::${type}`,
      [bounded.map(({ upper }) => upper)],
    );
    return ended.rows.flatMap(({ place }) => bounded[place - 1] ?? []);
  }

  async #inTransaction(
    statements: readonly string[],
    last: () => Promise<void> = () => Promise.resolve(),
  ): Promise<void> {
    await this.#sql.query('begin');
    try {
      await this.#sql.query(`set local lock_timeout = ${String(LOCK_TIMEOUT)}`);
      for (const statement of statements) await this.#sql.query(statement);
      await last();
      await this.#sql.query('commit');
    } catch (error) {
      await this.#sql.query('rollback').catch(() => undefined);
      throw error;
    }
  }

  get #mark(): string {
    return detachedPartitionComment(this.#table);
  }
}

/** The comment that marks a detached partition. It is stored on the server, so its text must not change. */
export function detachedPartitionComment({ name, oid }: Pick<TableFacts, 'name' | 'oid'>): string {
  return `strandline: a partition of the outbox ${name} (${String(oid)}) that is dropped once all pipelines have settled it`;
}

interface NameRow {
  readonly schema: string;
  readonly name: string;
}

/** The qualified and quoted name. */
function nameOf({ schema, name }: NameRow): string {
  return `${quoteName(schema)}.${quoteName(name)}`;
}

/** The upper bound in `FOR VALUES FROM ('…') TO ('…')`; null if there is none, as for the default partition. */
export function upperBound(bound: string): string | null {
  const [, text] = /\bTO \('((?:[^']|'')*)'\)$/.exec(bound) ?? [];
  return text?.replaceAll("''", "'") ?? null;
}
