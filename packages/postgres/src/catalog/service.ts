import type pg from 'pg';
import { serviceOfHost, type Service } from '../config/advice.js';
import { selectRow } from './query.js';

/** The objects by which a managed service is recognized. */
interface ServiceMarks {
  /** The administrative roles of services that exist on the server. */
  readonly roles: readonly string[];
  /** The prefixes of the services' settings that it has, such as `rds` for `rds.logical_replication`. */
  readonly settings: readonly string[];
  readonly hasAuroraVersion: boolean;
}

const ROLES = ['rdsadmin', 'cloudsqlsuperuser', 'azure_pg_admin', 'supabase_admin', 'neon_superuser'];
const SETTINGS = [
  'rds.logical_replication',
  'cloudsql.logical_decoding',
  'azure.extensions',
  'neon.timeline_id',
];

/**
 * Null for a self-managed server or an unknown service. No service lets its users be superusers, so for a superuser the
 * roles do not count: they came with a dump.
 */
export async function readService(sql: pg.Client): Promise<Service | null> {
  const marks = await selectRow<ServiceMarks>(
    sql,
    `select array(select rolname from pg_roles where rolname = any ($1) and current_setting('is_superuser') = 'off') as roles,
       array(select split_part(name, '.', 1) from unnest($2::text[]) name where current_setting(name, true) is not null
             union select split_part(name, '.', 1) from pg_settings where name ~ '^(cloudsql|azure)[.]') as settings,
       to_regprocedure('aurora_version()') is not null as "hasAuroraVersion"`,
    [ROLES, SETTINGS],
  ).catch(() => null);
  // The result only selects advice, so a catalog that may not be read must not hide the error that needs the advice.
  return (marks && serviceOf(marks)) ?? serviceOfHost(sql.host);
}

/** Stricter than `readService`, because it decides more than advice. A dump can bring Neon's role to another server, but not its setting. */
export async function isNeon(sql: pg.Client): Promise<boolean> {
  const query = `select current_setting('neon.timeline_id', true) is not null as "hasSetting"`;
  return (
    serviceOfHost(sql.host) === 'neon' || (await selectRow<{ hasSetting: boolean }>(sql, query)).hasSetting
  );
}

function serviceOf({ roles, settings, hasAuroraVersion }: ServiceMarks): Service | null {
  if (roles.includes('rdsadmin') || settings.includes('rds')) return hasAuroraVersion ? 'aurora' : 'rds';
  if (roles.includes('cloudsqlsuperuser') || settings.includes('cloudsql')) return 'cloudsql';
  if (roles.includes('azure_pg_admin') || settings.includes('azure')) return 'azure';
  if (roles.includes('neon_superuser') || settings.includes('neon')) return 'neon';
  return roles.includes('supabase_admin') ? 'supabase' : null;
}
