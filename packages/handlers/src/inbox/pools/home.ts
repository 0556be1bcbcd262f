import { postgresLiteral, quoteName } from '@strandline/sql';
import type { Pool as MysqlPool } from 'mysql2/promise';
import type { ClientBase, Pool as PostgresPool } from 'pg';
import { ignore } from '../common/database.js';
import { fieldsOf } from '../common/members.js';
import type { TableName } from '../common/options.js';
import { cellsOf } from '../common/sql.js';
import { sqlOn } from '../statements/mysql-send.js';
import { MYSQL_TABLE } from '../statements/mysql-table.js';
import { askNewConnection } from './postgres-servers.js';

/** What a connection makes of a table's name without a schema. A text is empty if there is no such schema. */
interface Lookup {
  /** The schema in which it finds the table. */
  readonly found: string;
  /** The schema in which it would create it. */
  readonly first: string;
}

/**
 * Gives the table its schema, because an effect may leave another `search_path` or database on its connection.
 *
 * The application may have done so already, for a tenant. A second table in that tenant's schema would lack the records of the
 * first, so a new connection of the pool decides. A table that only the used connection finds is still better than a new one.
 */
function withSchema({ name }: TableName, fresh: Lookup, used: Lookup): TableName {
  return { schema: fresh.found || used.found || fresh.first || used.first || null, name };
}

export async function placeOnPostgres(pool: PostgresPool, table: TableName): Promise<TableName> {
  const lookUp = async (client: ClientBase): Promise<Lookup & { readonly isChanged: boolean }> => {
    const [[found = '', first = '', isChanged] = []] = cellsOf(
      await client.query(`SELECT (SELECT nspname::text FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
          WHERE c.oid = to_regclass(${postgresLiteral(quoteName(table.name))})) AS a, current_schema()::text AS b,
        (source = 'session' OR current_user <> session_user)::text AS c FROM pg_settings WHERE name = 'search_path'`),
    );
    return { found, first, isChanged: isChanged === 'true' };
  };
  // The application's hooks for new connections may set the path that it means for all of them.
  const lookUpAsNew = async (side: ClientBase): Promise<Lookup> => {
    await (pool.options as { onConnect?: (client: ClientBase) => unknown }).onConnect?.(side);
    pool.emit('connect', side);
    return lookUp(side).finally(() => pool.emit('remove', side));
  };
  const tx = (await pool.connect()).on('error', ignore);
  try {
    const used = await lookUp(tx);
    const fresh = used.isChanged ? await askNewConnection(pool, tx, lookUpAsNew) : null;
    return withSchema(table, fresh ?? used, used);
  } finally {
    tx.release();
    setImmediate(() => tx.off('error', ignore));
  }
}

export async function placeOnMysql(pool: MysqlPool, table: TableName): Promise<TableName> {
  const sql = sqlOn(pool);
  const lookUp = async (schema: unknown): Promise<Lookup> => {
    const first = typeof schema === 'string' ? schema : '';
    const exists = (await MYSQL_TABLE.problemOf(sql, { ...table, schema: first })) !== undefined;
    return { found: exists ? first : '', first };
  };
  const { database } = fieldsOf(fieldsOf(fieldsOf(pool.pool)['config'])['connectionConfig']);
  const [[current] = []] = await sql('SELECT DATABASE() AS db');
  const used = await lookUp(current);
  return withSchema(table, database === current ? used : await lookUp(database), used);
}
