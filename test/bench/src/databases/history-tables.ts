import mysql from 'mysql2/promise';
import pg from 'pg';
import { now } from '../readers/reading.js';

const TABLES = ['', '_segments', '_spans', '_ids', '_holds', '_owners'].map(
  (name) => `strandline_history${name}`,
);
const COLUMNS = 'segment, ordinal, key_hash, id_hash, data';
/** Rows for each statement and transaction of the bare insert: half a window, as a draining pipeline writes. */
const BATCH = 5_000;

type Row = Record<string, unknown>;

/** Direct access to the history tables of a benchmark's database. */
export class HistoryTables implements AsyncDisposable {
  readonly #client: pg.Client | mysql.Connection;

  static async connect(url: string): Promise<HistoryTables> {
    if (!url.startsWith('postgres')) return new HistoryTables(await mysql.createConnection({ uri: url }));
    const client = new pg.Client({ connectionString: url });
    await client.connect();
    return new HistoryTables(client);
  }

  private constructor(client: pg.Client | mysql.Connection) {
    this.#client = client;
  }

  async query(sql: string, values?: unknown[]): Promise<Row[]> {
    const client = this.#client;
    if (client instanceof pg.Client) return (await client.query<Row>(sql, values)).rows;
    return (await client.query<mysql.RowDataPacket[]>(sql))[0];
  }

  async drop(): Promise<void> {
    await this.query(`drop table if exists ${TABLES.join(', ')}`);
  }

  /** Of all history tables with their indexes. */
  async bytes(): Promise<number> {
    const names = TABLES.map((name) => `'${name}'`).join(', ');
    const isPostgres = this.#client instanceof pg.Client;
    if (!isPostgres) await this.query(`analyze table ${TABLES.join(', ')}`);
    const [row] = await this.query(
      isPostgres
        ? `select sum(pg_total_relation_size(oid)) as bytes from pg_class where relname in (${names})`
        : `select sum(data_length + index_length) as bytes from information_schema.tables
            where table_schema = database() and table_name in (${names})`,
    );
    return Number(row?.['bytes']);
  }

  /** Empties the table of entries and inserts its rows again, from statements that are prepared beforehand. */
  async reinsert(): Promise<{ readonly rows: number; readonly milliseconds: number }> {
    const rows = await this.query(`select ${COLUMNS} from strandline_history order by segment, ordinal`);
    const statements: [string, unknown[]?][] = [];
    for (let from = 0; from < rows.length; from += BATCH)
      statements.push(this.#insert(rows.slice(from, from + BATCH)));
    await this.query('truncate table strandline_history');
    const startedAt = now();
    for (const statement of statements) await this.query(...statement);
    return { rows: rows.length, milliseconds: now() - startedAt };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client.end();
  }

  #insert(rows: readonly Row[]): [string, unknown[]?] {
    const into = `insert into strandline_history (${COLUMNS})`;
    if (!(this.#client instanceof pg.Client))
      return [mysql.format(`${into} values ?`, [rows.map((row) => Object.values(row))] as mysql.SqlValue[])];
    const text = (value: unknown): string =>
      value instanceof Buffer ? `"\\\\x${value.toString('hex')}"` : String(value);
    const arrays = COLUMNS.split(', ').map((column) => `{${rows.map((row) => text(row[column])).join(',')}}`);
    return [`${into} select * from unnest($1::int[], $2::int[], $3::int[], $4::int[], $5::bytea[])`, arrays];
  }
}
