import { postgresLiteral, privateTable, quoteName, quoteTable } from '@strandline/sql';
import { PRIVILEGES } from '../common/diagnose.js';
import type { TableName } from '../common/options.js';
import type { TableDialect } from '../common/table.js';
import { postgresNow, selectRelated } from './postgres-records.js';

const COLUMNS = 'event bytea, inbox text, recorded_at timestamp with time zone';

/** Returns the table's columns, whether they have the unique key, and whether the table is logged. */
const DESCRIBE = `SELECT
    (SELECT string_agg(attname || ' ' || format_type(atttypid, NULL), ', ' ORDER BY attname)
      FROM pg_attribute WHERE attrelid = c.oid AND attname IN ('inbox', 'event', 'recorded_at') AND NOT attisdropped) AS columns,
    EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.oid AND i.indisunique AND i.indisvalid AND i.indpred IS NULL
      AND i.indexprs IS NULL AND ARRAY['event', 'inbox'] = (SELECT array_agg(a.attname::text ORDER BY a.attname)
        FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attnum = ANY (i.indkey)))::text AS keyed,
    (c.relpersistence = 'p')::text AS logged
  FROM pg_class c WHERE c.relkind IN ('r', 'p')`;

/** An expression that is null if there is no such table. */
function regclassOf(table: TableName): string {
  return `to_regclass(${postgresLiteral(quoteTable(table))})`;
}

export const POSTGRES_TABLE: TableDialect = {
  quote: quoteTable,
  literal: postgresLiteral,
  bytes: (hex) => `decode('${hex}', 'hex')`,
  time: (milliseconds) => `'${new Date(milliseconds).toISOString()}'::timestamptz`,
  hex: (bytes) => `encode(${bytes}, 'hex')`,
  milliseconds: (time) => `floor(extract(epoch FROM ${time}) * 1000)::text`,
  now: postgresNow(),
  databaseName: 'current_database()::text',
  database: "concat(current_database(), ' on ', host(inet_server_addr()), ':', current_setting('port'))",

  ddl: (table) => [
    privateTable(
      `CREATE TABLE IF NOT EXISTS ${quoteTable(table)} (inbox text COLLATE "C" NOT NULL, event bytea NOT NULL, recorded_at timestamptz NOT NULL, PRIMARY KEY (inbox, event))`,
      quoteTable(table),
    ),
    `CREATE INDEX IF NOT EXISTS ${quoteName(`${table.name}_recorded`)} ON ${quoteTable(table)} (inbox, recorded_at)`,
  ],

  async problemOf(sql, table) {
    const [found] = await sql(`${DESCRIBE} AND c.oid = ${regclassOf(table)}`);
    if (found === undefined) return undefined;
    const [columns = '', isUnique, isLogged] = found;
    if (columns !== COLUMNS) return `has the columns ${columns || 'of another table'}, not ${COLUMNS}`;
    if (isUnique !== 'true') return 'lets an event be recorded twice: it has no primary key';
    return isLogged === 'true' ? null : 'is unlogged or temporary: a server crash would empty it';
  },

  async mayCreate(sql, { schema }) {
    const name = schema === null ? 'current_schema()' : postgresLiteral(schema);
    const rows = await sql(
      `SELECT 1 AS may FROM pg_namespace WHERE nspname = ${name} AND has_schema_privilege(oid, 'create')`,
    );
    return rows.length > 0 ? 'yes' : 'no';
  },

  async lacking(sql, table) {
    const rows = await sql(
      `SELECT p FROM unnest('{${PRIVILEGES.join()}}'::text[]) AS p WHERE NOT has_table_privilege(${regclassOf(table)}, p)`,
    );
    return rows.flat();
  },

  place: (table) =>
    `SELECT concat_ws(' ', extract(epoch FROM pg_postmaster_start_time()), current_database(), ${regclassOf(table)}::oid) AS place`,

  deleteSome: (table, where, limit) =>
    `DELETE FROM ${table} WHERE (inbox, event) IN (SELECT inbox, event FROM ${table} WHERE ${where} LIMIT ${String(limit)})`,

  // No query sees an uncommitted row. Only an insert meets it.
  async tryLock(sql, table, { inbox, digests }) {
    await sql("SET LOCAL lock_timeout = '1ms'");
    await sql(`INSERT INTO ${table} (inbox, event, recorded_at) SELECT ${postgresLiteral(inbox)}, decode(digest, 'hex'), now()
      FROM unnest('{${digests.join()}}'::text[]) AS digest ON CONFLICT (inbox, event) DO NOTHING`);
  },

  related: (sql, table, inbox, digests) => selectRelated(sql, table, { inbox, digests }, digests),

  cutoff: ({ settledBefore, keep }) =>
    `least(${postgresLiteral(settledBefore)}::timestamptz, statement_timestamp()) - ${String(keep)} * interval '1 millisecond'`,

  // SKIP LOCKED would need the privilege to update, which the inbox's user does not get. Only another clean-up locks old records.
  deleteOldest: (table, where, { inbox, limit }) =>
    `DELETE FROM ${table} USING (SELECT event FROM ${table} WHERE ${where} ORDER BY recorded_at LIMIT ${String(limit)}) AS old
      WHERE inbox = ${postgresLiteral(inbox)} AND ${table}.event = old.event`,
};
