import type { MysqlClient } from '@strandline/sql';
import type { Service } from '../config/advice.js';
import { queryRows } from '../connection/connection.js';
import { readVariables, type Settings } from './variables.js';

const SERVICE_VARIABLES = ['version', 'version_comment', 'basedir', 'aurora_version'];

interface ServiceMarks {
  readonly host: string;
  readonly variables: Settings;
  readonly hasRdsConfiguration: boolean;
}

/**
 * Identifies the service by the server's variables, or else by its host name. Null for a self-managed or unknown one.
 */
export function serviceOf({ host, variables, hasRdsConfiguration }: ServiceMarks): Service | null {
  if (variables.has('aurora_version')) return 'aurora';
  // RDS installs its builds under /rdsdbbin.
  const isRds = hasRdsConfiguration || (variables.get('basedir') ?? '').startsWith('/rdsdbbin');
  if (isRds) return 'rds';
  const version = `${variables.get('version') ?? ''} ${variables.get('version_comment') ?? ''}`;
  if (/google/i.test(version)) return 'cloudsql';
  // Aurora's `.cluster-` names are also those of a Multi-AZ DB cluster. The advice for RDS fits both.
  if (/\.rds\.amazonaws\.com(\.cn)?$/.test(host)) return 'rds';
  return /azure/i.test(version) || /\.(mysql|mariadb)\.database\.azure\.com$/.test(host) ? 'azure' : null;
}

/** @param address a host name, which a port and a database may follow */
export async function readService(sql: MysqlClient, address: string): Promise<Service | null> {
  const [host = ''] = address.split(/[:/]/);
  return serviceOf({
    host,
    variables: await readVariables(sql, SERVICE_VARIABLES),
    // The result only selects advice, so a slow catalog must not hide the error that needs the advice.
    hasRdsConfiguration: await hasRdsConfiguration(sql).catch(() => false),
  });
}

/** Whether the server has the procedure mysql.rds_set_configuration, or the table behind it. */
async function hasRdsConfiguration(sql: MysqlClient): Promise<boolean> {
  const rows = await queryRows(
    sql,
    `select routine_name as name from information_schema.routines
     where routine_schema = 'mysql' and routine_name = 'rds_set_configuration'
     union all select table_name from information_schema.tables
     where table_schema = 'mysql' and table_name = 'rds_configuration'`,
  );
  return rows.length > 0;
}

/**
 * Hours for which RDS keeps a binlog file; null if that is not set.
 * docs.aws.amazon.com/AmazonRDS/latest/UserGuide/mysql-stored-proc-configuring.html
 */
export async function readRdsRetention(sql: MysqlClient): Promise<number | null> {
  const [row] = await queryRows(
    sql,
    "select value as hours from mysql.rds_configuration where name = 'binlog retention hours'",
  );
  const hours = row?.['hours'] ?? null;
  return hours === null ? null : Number(hours);
}
