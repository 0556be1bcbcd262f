import type pg from 'pg';
import { PostgresSourceError } from '../config/errors.js';
import { selectRow, selectRows } from './query.js';

/** The session's settings by name, each in its base unit. A setting that this version lacks is left out. */
export async function readSettings(
  sql: pg.Client,
  names: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  const rows = await selectRows<{ name: string; setting: string }>(
    sql,
    'select name, setting from pg_settings where name = any ($1)',
    [names],
  );
  return new Map(rows.map(({ name, setting }) => [name, setting]));
}

/** The values that the configuration files have for the next restart. Needs a superuser. */
export async function readFileSettings(sql: pg.Client): Promise<ReadonlyMap<string, string>> {
  const rows = await selectRows<{ name: string; setting: string }>(
    sql,
    'select name, setting from pg_file_settings order by seqno',
  );
  return new Map(rows.map(({ name, setting }) => [name, setting]));
}

/** Whether one of the entries of synchronous_standby_names (`a, b`, `FIRST 1 (a, b)`, `ANY 1 (a, b)`) is `*`. */
function hasWildcard(names: string): boolean {
  const list = /\((.*)\)/.exec(names)?.[1] ?? names;
  return list.split(',').some((name) => /^\s*"?\*"?\s*$/.test(name));
}

/**
 * Why commits wait, if synchronous_standby_names has '*' and only Strandline reads the WAL. Patroni's strict mode leaves
 * the server so while it has no replica. Strandline never acknowledges a commit: see `SlotConfirmation`.
 */
export async function findMissingStandby(sql: pg.Client): Promise<string | undefined> {
  // sync_state would need pg_read_all_stats, but every role sees the names.
  const { names, hasOthers } = await selectRow<{ names: string; hasOthers: boolean }>(
    sql,
    `select current_setting('synchronous_standby_names') as names,
       exists (select from pg_stat_replication where application_name not like 'strandline/%') as "hasOthers"`,
  );
  if (!hasWildcard(names) || hasOthers) return undefined;
  return `commits wait for a synchronous standby, and none is connected (synchronous_standby_names = ${names})`;
}

/** A start writes to the database, and would hang. */
export async function refuseMissingStandby(sql: pg.Client): Promise<void> {
  const problem = await findMissingStandby(sql);
  if (problem === undefined) return;
  throw new PostgresSourceError(
    'PG_SYNC_STANDBY',
    `The server accepts no writes: ${problem}. Strandline does not count as one.`,
    'Start a standby, or clear synchronous_standby_names.',
    { transient: true },
  );
}

/** A session does not see a later ALTER DATABASE in its own settings. */
const READ_ONLY = `select coalesce(
    (select bool_and(split_part(setting, '=', 2)::boolean) filter (where setrole = 0 or not split_part(setting, '=', 2)::boolean)
       from pg_db_role_setting, unnest(setconfig) as setting
      where setdatabase in (0, (select oid from pg_database where datname = current_database()))
        and setting like 'default\\_transaction\\_read\\_only=%'),
    (select setting::boolean and source in ('configuration file', 'command line')
       from pg_settings where name = 'default_transaction_read_only')) as "isReadOnly"`;

/**
 * Whether the server or the database is fenced with `default_transaction_read_only`, and no role is exempt. A setting
 * on the pipeline's own role does not affect the application, so it is ignored.
 */
export async function isReadOnly(sql: pg.Client): Promise<boolean> {
  return (await selectRow<{ isReadOnly: boolean | null }>(sql, READ_ONLY)).isReadOnly === true;
}
