import mysql from 'mysql2/promise';
import pg from 'pg';
import { batchInbox, inbox, type HandlerContext, type OutboxEvent } from 'strandline';

export type Handle<Input> = (input: Input, ctx: HandlerContext) => Promise<void>;

/** The effect of every workload: add each event to its key's row in `totals`, exactly once. */
export interface EffectsDatabase extends AsyncDisposable {
  query(sql: string): Promise<Record<string, unknown>[]>;
  /** Recreates the empty tables, and drops those of the pipeline. */
  reset(): Promise<void>;
  inbox(): Handle<OutboxEvent>;
  batchInbox(): Handle<readonly OutboxEvent[]>;
  /** Deduplicates on a bigint key and upserts, in bulk. The key of an id is `(id - 1) % keys`. */
  applyBulk(ids: readonly number[], keys: number): Promise<void>;
}

/** One for each call at the pipeline's default concurrency. */
const CONNECTIONS = 32;

const dropTables = (ours: readonly { readonly name: string }[]): string =>
  `drop table if exists ${['totals', 'seen', ...ours.map(({ name }) => name)].join(', ')}`;
const TOTALS = 'create table totals (k bigint primary key, n int not null)';
const SEEN = 'create table seen (id bigint primary key)';

export function connectEffects(url: string): EffectsDatabase {
  return url.startsWith('postgres') ? postgresEffects(url) : mysqlEffects(url);
}

function postgresEffects(url: string): EffectsDatabase {
  const pool = new pg.Pool({ connectionString: url, max: CONNECTIONS });
  const add = 'on conflict (k) do update set n = totals.n + excluded.n';
  const upsert = `insert into totals values ($1, 1) ${add}`;
  return {
    query: async (sql) => (await pool.query<Record<string, unknown>>(sql)).rows,
    async reset() {
      const { rows } = await pool.query<{ name: string }>(
        "select schemaname || '.' || tablename as name from pg_tables where tablename like 'strandline%'",
      );
      await pool.query(`${dropTables(rows)}; ${TOTALS}; ${SEEN};
        create table strandline_inbox (inbox text collate "C" not null, event bytea not null,
          recorded_at timestamptz not null, primary key (inbox, event));
        create index on strandline_inbox (inbox, recorded_at)`);
    },
    inbox: () => inbox(pool, (tx, { key }) => tx.query(upsert, [key])),
    batchInbox: () =>
      batchInbox(pool, (tx, events) =>
        tx.query(`insert into totals select k, count(*) from unnest($1::bigint[]) k group by k ${add}`, [
          events.map(({ key }) => key),
        ]),
      ),
    async applyBulk(ids, keys) {
      await pool.query(
        `with fresh as (insert into seen select unnest($1::bigint[]) on conflict do nothing returning id)
          insert into totals select (id - 1) % ${String(keys)}, count(*) from fresh group by 1 order by 1 ${add}`,
        [ids],
      );
    },
    [Symbol.asyncDispose]: () => pool.end(),
  };
}

function mysqlEffects(url: string): EffectsDatabase {
  const pool = mysql.createPool({ uri: url, allowPublicKeyRetrieval: true, connectionLimit: CONNECTIONS });
  const upsert = 'insert into totals values (?, 1) on duplicate key update n = n + 1';
  const upsertAll = (keys: readonly (number | string)[]): string =>
    `insert into totals values (${keys.join(',1),(')},1) on duplicate key update n = n + 1`;
  return {
    query: async (sql) => (await pool.query<mysql.RowDataPacket[]>(sql))[0],
    async reset() {
      const records = `create table strandline_inbox (inbox varchar(64) character set ascii collate ascii_bin not null,
        event binary(32) not null, recorded_at datetime(6) not null, primary key (inbox, event), key (inbox, recorded_at))`;
      const [rows] = await pool.query<({ name: string } & mysql.RowDataPacket)[]>(
        `select concat(table_schema, '.', table_name) as name from information_schema.tables
          where table_schema in (database(), concat('strandline_', database())) and table_name like 'strandline%'`,
      );
      for (const sql of [dropTables(rows), TOTALS, SEEN, records]) await pool.query(sql);
    },
    inbox: () => inbox(pool, (tx, { key }) => tx.query(upsert, [key])),
    batchInbox: () => batchInbox(pool, (tx, events) => tx.query(upsertAll(events.map(({ key }) => key)))),
    /** MySQL cannot return the inserted rows, so a duplicate id fails the transaction. None occurs here. */
    async applyBulk(ids, keys) {
      const connection = await pool.getConnection();
      await connection.query('begin');
      await connection.query(`insert into seen values (${ids.join('),(')})`);
      await connection.query(upsertAll(ids.map((id) => (id - 1) % keys).toSorted((a, b) => a - b)));
      await connection.query('commit');
      connection.release();
    },
    [Symbol.asyncDispose]: () => pool.end(),
  };
}
