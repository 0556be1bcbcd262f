import mysql from 'mysql2/promise';
import pg from 'pg';
import { rowsPerKeyOf, type Backlog, type RowsPerKey } from './bench-database.js';
import { emptyBinlog } from './mysql/empty-binlog.js';
import type { DatabaseName } from './names.js';
import { PAYLOAD_START, payloadEnd } from './payload.js';
import { PUBLICATION } from './postgres/outbox.js';
import { stagedRows } from './staged-rows.js';

const TRANSACTIONS_A_REQUEST = 200;
const MAPPING = { id: 'id', key: 'key', type: 'type', payload: 'payload' };

/** The source options for the table `outbox`, or for the tables that `writeTenantRows` creates. */
export function outboxOptions(
  hasTenants = false,
): { outbox: typeof MAPPING & { table: string } } | { outboxes: typeof MAPPING & { table: string } } {
  return hasTenants
    ? { outboxes: { table: 'tenant_*', ...MAPPING } }
    : { outbox: { table: 'outbox', ...MAPPING } };
}

/** The drivers return a bigint as text. */
interface Count {
  readonly key: number | string;
  readonly rows: number | string;
}

interface Writer extends AsyncDisposable {
  /** The quoted name of the key column. */
  readonly key: string;
  /** Creates copies of `outbox`, and starts the log after that. */
  prepare(tables: readonly string[]): Promise<void>;
  run(statement: string): Promise<Count[]>;
}

/**
 * Fills an empty backlog. Each transaction writes to the next of so many tenant tables, or to `outbox` if there are none.
 * Resolves with the database's count of the rows.
 */
export async function writeTenantRows(
  database: DatabaseName,
  { url, options }: Backlog,
  rows: number,
  tenants: number,
): Promise<RowsPerKey> {
  await using writer = await (database === 'postgres' ? postgresWriter(url) : mysqlWriter(url, database));
  const created = Array.from({ length: tenants }, (_, index) => `tenant_${String(index)}`);
  await writer.prepare(created);
  const tables = tenants === 0 ? ['outbox'] : created;
  const end = payloadEnd(options.payloadBytes);
  let transaction = 0;
  const statements: string[] = [];
  for (const { keys, ordinals } of stagedRows(rows, options, options.perTransaction)) {
    const values = keys.map(
      (key, index) => `(${String(key)}, 'order.moved', '${PAYLOAD_START}${String(ordinals[index])}${end}')`,
    );
    const table = tables[transaction % tables.length] ?? '';
    statements.push(
      `begin; insert into ${table} (${writer.key}, type, payload) values ${values.join()}; commit`,
    );
    transaction += 1;
    if (statements.length === TRANSACTIONS_A_REQUEST) await writer.run(statements.splice(0).join(';'));
  }
  if (statements.length > 0) await writer.run(statements.join(';'));
  const all = tables.map((table) => `select ${writer.key} as k from ${table}`).join(' union all ');
  const counts = await writer.run(`select k as "key", count(*) as "rows" from (${all}) t group by k`);
  return rowsPerKeyOf(
    counts.map((count) => ({ key: Number(count.key), rows: Number(count.rows) })),
    options.keys,
  );
}

async function postgresWriter(url: string): Promise<Writer> {
  const sql = new pg.Client({ connectionString: url });
  await sql.connect();
  return {
    key: 'key',
    async prepare(tables) {
      for (const table of tables)
        await sql.query(
          `create table ${table} (like outbox including all); alter publication ${PUBLICATION} add table ${table}`,
        );
      // Readers copy the backlog's slot.
      const { rows } = await sql.query<{ name: string }>(
        'select slot_name as name, pg_drop_replication_slot(slot_name) from pg_replication_slots where database = current_database()',
      );
      for (const { name } of rows)
        await sql.query("select pg_create_logical_replication_slot($1, 'pgoutput')", [name]);
    },
    run: async (statement) => (await sql.query<Count>(statement)).rows,
    [Symbol.asyncDispose]: () => sql.end(),
  };
}

async function mysqlWriter(url: string, kind: 'mysql' | 'mariadb'): Promise<Writer> {
  const sql = await mysql.createConnection({ uri: url, multipleStatements: true });
  return {
    key: '`key`',
    async prepare(tables) {
      for (const table of tables) await sql.query(`create table ${table} like outbox`);
      await emptyBinlog(sql, kind);
    },
    run: async (statement) => (await sql.query<(Count & mysql.RowDataPacket)[]>(statement))[0],
    [Symbol.asyncDispose]: () => sql.end(),
  };
}
