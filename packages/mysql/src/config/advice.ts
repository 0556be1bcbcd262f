/*
 * How each kind of server is administered. `init`, `doctor` and the errors of a start all take their advice from here.
 * It follows the vendors' documentation; the tests imitate the services on local servers.
 */

export type Service = 'rds' | 'aurora' | 'cloudsql' | 'azure';

export interface Platform {
  /** Null for a self-managed server or an unknown service. */
  readonly service: Service | null;
  readonly flavour: 'mysql' | 'mariadb';
}

interface Advice {
  /** The person who can change settings. */
  readonly operator: string;
  readonly setting: (name: string, value: string) => string;
  readonly binlog: string;
  readonly gtids: string;
  /** The longest retention, if that is set with mysql.rds_set_configuration instead of a variable. */
  readonly longestHours?: number;
  /** With binlog_expire_logs_seconds = 0, the binlog is deleted as soon as possible instead of never. */
  readonly purgesByDefault?: true;
}

/** A running server accepts only these changes, in this order. */
const GTID_SETTINGS = [
  ['enforce_gtid_consistency', 'ON'],
  ['gtid_mode', 'OFF_PERMISSIVE'],
  ['gtid_mode', 'ON_PERMISSIVE'],
  ['gtid_mode', 'ON'],
] as const;

export const GTID_STATEMENTS: readonly string[] = GTID_SETTINGS.map(
  ([name, value]) => `set persist ${name} = '${value}';`,
);

const AS_VARIABLES_ADMIN = '-- as a user with system_variables_admin';

const MYSQL: Advice = {
  operator: "access to the server's configuration, or the provider's console on a managed server",
  setting: (name, value) => `set persist ${name} = ${value}; ${AS_VARIABLES_ADMIN}`,
  binlog: 'Restart the server with log_bin and a unique server_id.',
  gtids: `${GTID_STATEMENTS.join(' ')} ${AS_VARIABLES_ADMIN}`,
};

const MARIADB: Advice = {
  ...MYSQL,
  setting: (name, value) =>
    `set global ${name} = ${value}; -- as root, and also add it under [mysqld] in the server's configuration`,
};

const AWS_OPERATOR = 'an administrator of the AWS account';

/** The server does not tell an instance from a Multi-AZ DB cluster, so the advice covers both. */
const RDS_GROUP =
  'the DB parameter group of the instance, or the DB cluster parameter group of a cluster (not the default one)';

/** The way out for a server on which binlog_row_metadata cannot be changed. */
export const WAIVE_METADATA = "set metadata: 'minimal' on the source, which reads a single outbox table";

/**
 * Azure is reported to keep binlog_row_metadata read-only, although its own documentation does not say so.
 * clickhouse.com/docs/integrations/clickpipes/mysql/source/azure-flexible-server-mysql
 */
const IF_AZURE_REFUSES = ` # if Azure refuses, ${WAIVE_METADATA}`;

const SERVICES: Readonly<Record<Service, Advice>> = {
  // docs.aws.amazon.com/AmazonRDS/latest/UserGuide/: USER_LogAccess.MySQL.BinaryFormat.html,
  // USER_Binlog.MultiAZ.html, mysql-replication-gtid.html and mysql-stored-proc-configuring.html
  rds: {
    operator: AWS_OPERATOR,
    setting: (name, value) => `Set ${name} = ${value} in ${RDS_GROUP}.`,
    binlog: 'Enable automated backups: a backup retention period of at least one day turns the binlog on.',
    gtids: `Set enforce_gtid_consistency and gtid_mode to ON in ${RDS_GROUP}, and reboot.`,
    longestHours: 168,
  },
  // docs.aws.amazon.com/AmazonRDS/latest/AuroraUserGuide/USER_LogAccess.MySQL.BinaryFormat.html
  aurora: {
    operator: AWS_OPERATOR,
    setting: (name, value) => inClusterGroup(`${name} = ${value}`),
    binlog: inClusterGroup('binlog_format = ROW'),
    gtids: inClusterGroup('enforce_gtid_consistency and gtid_mode to ON'),
    longestHours: 2_160,
  },
  // cloud.google.com/sql/docs/mysql/flags, cloud.google.com/sql/docs/mysql/backup-recovery/pitr
  cloudsql: {
    operator: 'an administrator of the Cloud SQL instance',
    setting: (name, value) =>
      `gcloud sql instances patch <instance> --database-flags=${name}=${value} # add the existing flags, or they are cleared`,
    binlog:
      'gcloud sql instances patch <instance> --enable-bin-log # needs backups, and restarts the instance',
    gtids: 'Cloud SQL manages gtid_mode itself: ask its support why it is not ON.',
  },
  // learn.microsoft.com/azure/mysql/flexible-server/: concepts-server-parameters and concepts-read-replicas
  azure: {
    operator: 'an administrator of the Azure server',
    setting: (name, value) =>
      azureParameter(name, value) + (name === 'binlog_row_metadata' ? IF_AZURE_REFUSES : ''),
    binlog: 'The binlog is always on for the primary. Connect to it instead of a read replica.',
    gtids: GTID_SETTINGS.map(([name, value]) => azureParameter(name, value)).join('\n'),
    purgesByDefault: true,
  },
};

function inClusterGroup(change: string): string {
  return `Set ${change} in the DB cluster parameter group (not the default one), and reboot the writer.`;
}

function azureParameter(name: string, value: string): string {
  return `az mysql flexible-server parameter set --resource-group <group> --server-name <server> --name ${name} --value ${value}`;
}

export function adviceFor({ service, flavour }: Platform): Advice {
  if (service !== null) return SERVICES[service];
  return flavour === 'mariadb' ? MARIADB : MYSQL;
}

/** Open sessions keep the old value of a session variable. */
export function changeSetting(platform: Platform, name: string, value: string): string {
  return adviceFor(platform).setting(name, value);
}

/** The recommended binlog retention, in seconds. */
export const ADVISED_RETENTION: number = 7 * 86_400;

/** The statement that sets the retention on RDS and Aurora, where it is not a server variable. Null elsewhere. */
export function keepHours(service: Service | null, seconds: number): string | null {
  const longest = service === null ? undefined : SERVICES[service].longestHours;
  if (longest === undefined) return null;
  const hours = Math.min(Math.ceil(seconds / 3_600), longest);
  return `call mysql.rds_set_configuration('binlog retention hours', ${String(hours)});`;
}

export function keepBinlog(platform: Platform, seconds: number): string {
  const call = keepHours(platform.service, seconds);
  return call === null
    ? changeSetting(platform, 'binlog_expire_logs_seconds', String(seconds))
    : `${call} -- as the master user`;
}

/** Adds a comment that names the user who can run a GRANT. */
export function asGrantor(statement: string): string {
  return `${statement} -- as a user that has this privilege with grant option`;
}

/** MariaDB accepts `replication client` as another name of `binlog monitor`. */
export const GRANT_REPLICATION =
  'Run: grant replication slave, replication client on *.* to <user>; and grant select on the outbox table.';

/** @param setting the replication's `reordering` */
export function keepCommitOrder(platform: Platform, setting: string): string {
  return `Connect to the primary, or stop the replica's applier for this change, which needs the parallel type LOGICAL_CLOCK: ${changeSetting(platform, setting, 'ON')}`;
}
