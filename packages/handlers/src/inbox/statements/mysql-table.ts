import { backquoteTable, mysqlErrorKind } from '@strandline/sql';
import { PRIVILEGES } from '../common/diagnose.js';
import { selectMarks } from './mysql-marks.js';
import { selectRelated } from './mysql-records.js';
import { literal } from './mysql-send.js';
import type { TableName } from '../common/options.js';
import type { Sql } from '../common/sql.js';
import type { TableDialect } from '../common/table.js';

/** Returns the table's columns, its primary key, whether its engine supports savepoints, and the engine. */
const DESCRIBE = `SELECT
    (SELECT GROUP_CONCAT(CONCAT(COLUMN_NAME, ' ', COLUMN_TYPE) ORDER BY COLUMN_NAME SEPARATOR ', ')
      FROM information_schema.COLUMNS c WHERE c.TABLE_SCHEMA = t.TABLE_SCHEMA AND c.TABLE_NAME = t.TABLE_NAME
        AND COLUMN_NAME IN ('inbox', 'event', 'recorded_at')) AS a,
    (SELECT GROUP_CONCAT(CONCAT(COLUMN_NAME, COALESCE(SUB_PART, '')) ORDER BY COLUMN_NAME SEPARATOR ', ')
      FROM information_schema.STATISTICS s WHERE s.TABLE_SCHEMA = t.TABLE_SCHEMA AND s.TABLE_NAME = t.TABLE_NAME
        AND INDEX_NAME = 'PRIMARY') AS b,
    (SELECT e.SAVEPOINTS FROM information_schema.ENGINES e WHERE e.ENGINE = t.ENGINE) AS c,
    t.ENGINE AS d
  FROM information_schema.TABLES t`;

const COLUMNS = /^event binary\(32\), inbox varchar\(\d+\), recorded_at datetime\(6\)$/i;

export const MYSQL_TABLE: TableDialect = {
  quote: backquoteTable,
  literal,
  bytes: (hex) => `x'${hex}'`,
  time: (milliseconds) => timeOf(new Date(milliseconds).toISOString()),
  hex: (bytes) => `LOWER(HEX(${bytes}))`,
  milliseconds: (time) => `TIMESTAMPDIFF(MICROSECOND, '1970-01-01', ${time}) DIV 1000`,
  now: 'UTC_TIMESTAMP(6)',
  databaseName: "''",
  database: "CONCAT_WS('', DATABASE(), ' on ', @@hostname, ':', @@port)",

  ddl: (table) => [
    `CREATE TABLE IF NOT EXISTS ${backquoteTable(table)} (inbox VARCHAR(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL, event BINARY(32) NOT NULL, recorded_at DATETIME(6) NOT NULL, PRIMARY KEY (inbox, event), KEY recorded (inbox, recorded_at)) ENGINE=InnoDB`,
  ],

  async problemOf(sql, table) {
    const [found] = await sql(
      `${DESCRIBE} WHERE t.TABLE_SCHEMA = ${schemaOf(table)} AND t.TABLE_NAME = ${literal(table.name)}`,
    );
    if (found === undefined) return undefined;
    const [columns = '', key, savepoints, engine] = found;
    if (!COLUMNS.test(columns))
      return `has the columns ${columns || 'of another table'}, not event binary(32), inbox varchar, recorded_at datetime(6)`;
    if (key !== 'event, inbox')
      return 'lets an event be recorded twice: its primary key is not (inbox, event)';
    return savepoints === 'YES'
      ? null
      : `is in ${String(engine)}, which has no transactions: failed events would be recorded as handled`;
  },

  // CREATE can be granted through a role or a name pattern, so only an attempt would show whether the user has it.
  mayCreate: () => Promise.resolve('unknown'),

  async lacking(sql, table) {
    const lacking: string[] = [];
    for (const name of PRIVILEGES) if (await lacks(sql, backquoteTable(table), name)) lacking.push(name);
    return lacking;
  },

  place: (table) =>
    `SELECT CONCAT_WS(' ', @@hostname, @@port, @@server_id) AS a, ${schemaOf(table)} AS b, ${literal(table.name)} AS c`,

  deleteSome: (table, where, limit) => `DELETE FROM ${table} WHERE ${where} LIMIT ${String(limit)}`,

  async tryLock(sql, table, { inbox, digests }) {
    await sql(`SELECT 1 AS found FROM ${table} FORCE INDEX (PRIMARY)
      WHERE inbox = ${literal(inbox)} AND event IN (x'${digests.join("',x'")}') FOR UPDATE NOWAIT`);
  },

  related: (sql, table, inbox, digests) => selectRelated({ sql, table }, inbox, digests),

  cutoff: ({ settledBefore, keep }) =>
    `LEAST(${timeOf(settledBefore)}, UTC_TIMESTAMP(6)) - INTERVAL ${String(keep * 1_000)} MICROSECOND`,

  // The records of half an effect stay until an operator has dealt with them.
  spared: async (sql, table, inbox) =>
    (await selectMarks(sql, table, inbox)).map((at) => `recorded_at <> '${at}'`),

  deleteOldest: (table, where, { limit }) =>
    `DELETE FROM ${table} WHERE ${where} ORDER BY recorded_at LIMIT ${String(limit)}`,
};

/** @param instant ISO 8601 UTC */
function timeOf(instant: string): string {
  return `CAST(${literal(instant.replace('T', ' ').replace('Z', ''))} AS DATETIME(6))`;
}

/** EXPLAIN checks a statement's privileges without running it. */
export async function lacks(
  sql: Sql,
  table: string,
  privilege: (typeof PRIVILEGES)[number],
): Promise<boolean> {
  const use = {
    select: `SELECT event FROM ${table} WHERE 1 = 0`,
    insert: `INSERT INTO ${table} (inbox, event, recorded_at) VALUES ('', '', NOW(6))`,
    delete: `DELETE FROM ${table} WHERE inbox = ''`,
  }[privilege];
  try {
    await sql(`EXPLAIN ${use}`);
    return false;
  } catch (error) {
    if (mysqlErrorKind(error) !== 'privilege') throw error;
    return true;
  }
}

function schemaOf({ schema }: TableName): string {
  return schema === null ? 'DATABASE()' : literal(schema);
}
