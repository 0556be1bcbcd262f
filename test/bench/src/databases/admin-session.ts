import mysql from 'mysql2/promise';
import pg from 'pg';

type Row = Record<string, unknown>;

/** What the whole server has written since some moment. Only differences have a meaning. */
export interface Writes {
  readonly transactions: number;
  /** Of WAL or binlog. */
  readonly logBytes: number;
}

/** One connection that reads the server's counters. It writes nothing by doing so. */
export interface AdminSession extends AsyncDisposable {
  query(sql: string): Promise<Row[]>;
  writes(): Promise<Writes>;
  /** Of all clients, this one and those that read the log included. */
  connections(): Promise<number>;
  /** Replication slots that are in use, or binlog dumps. */
  logReaders(): Promise<number>;
  /** Of all history tables with their indexes. */
  historyBytes(): Promise<number>;
}

export function connectAdmin(url: string): Promise<AdminSession> {
  return url.startsWith('postgres') ? postgresAdmin(url) : mysqlAdmin(url);
}

async function postgresAdmin(url: string): Promise<AdminSession> {
  const client = new pg.Client({ connectionString: url });
  await client.connect();
  const query = async (sql: string): Promise<Row[]> => (await client.query<Row>(sql)).rows;
  const number = async (sql: string): Promise<number> => Number(firstValue(await query(sql)));
  return {
    query,
    writes: async () => ({
      // Only a transaction that writes or locks a row is given an id.
      transactions: await number('select pg_snapshot_xmax(pg_current_snapshot())::text'),
      logBytes: await number("select pg_current_wal_insert_lsn() - '0/0'"),
    }),
    connections: () =>
      number("select count(*) from pg_stat_activity where backend_type in ('client backend', 'walsender')"),
    logReaders: () => number('select count(*) from pg_replication_slots where active'),
    historyBytes: () =>
      number(
        "select sum(pg_total_relation_size(oid)) from pg_class where relkind = 'r' and relname like 'strandline_history%'",
      ),
    [Symbol.asyncDispose]: () => client.end(),
  };
}

async function mysqlAdmin(url: string): Promise<AdminSession> {
  const client = await mysql.createConnection({ uri: url, allowPublicKeyRetrieval: true });
  const query = async (sql: string): Promise<Row[]> => (await client.query<mysql.RowDataPacket[]>(sql))[0];
  const text = async (sql: string): Promise<string> => String(firstValue(await query(sql)));
  const sessions = async (where: string): Promise<number> =>
    Number(await text(`select count(*) from information_schema.processlist where ${where}`));
  const gtids = (await text('select version()')).includes('MariaDB') ? 'gtid_binlog_pos' : 'gtid_executed';
  const history =
    "information_schema.tables where table_schema = concat('strandline_', database()) and table_name like 'strandline_history%'";
  return {
    query,
    writes: async () => ({
      // One server writes, so its GTIDs end with the number of the last transaction.
      transactions: Number(/\d*$/.exec(await text(`select @@global.${gtids}`))?.[0]),
      logBytes: (await query('show binary logs')).reduce((sum, file) => sum + Number(file['File_size']), 0),
    }),
    connections: () => sessions("command <> 'Daemon'"),
    logReaders: () => sessions("command like 'Binlog Dump%'"),
    async historyBytes() {
      await query(
        `analyze table ${await text(`select group_concat(table_schema, '.', table_name) from ${history}`)}`,
      );
      return Number(await text(`select sum(data_length + index_length) from ${history}`));
    },
    [Symbol.asyncDispose]: () => client.end(),
  };
}

function firstValue([row = {}]: readonly Row[]): unknown {
  return Object.values(row)[0];
}
