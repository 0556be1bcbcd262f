import { postgresLiteral } from '@strandline/sql';
/*
 * How each kind of server is administered. `init`, `doctor` and the errors of a start all take their advice from here.
 * It follows the vendors' documentation; the tests imitate the services on local servers.
 */

export type Service = 'rds' | 'aurora' | 'cloudsql' | 'azure' | 'supabase' | 'neon';

interface Advice {
  /** The person who can change settings. */
  readonly operator: string;
  /** The role that manages other roles. */
  readonly administrator: string;
  /**
   * How a role gets the replication privilege.
   *
   * - `attribute`: by the rules of PostgreSQL.
   * - `delegated`: the administrator may give the attribute in every version, even without having it.
   * - `membership`: through `rds_replication`.
   * - `console`: roles that are created in the service's console have it.
   */
  readonly replication: 'attribute' | 'delegated' | 'membership' | 'console';
  readonly setting: (name: string, value: string, restart: boolean) => string;
  /** How to get wal_level = logical, if that is not an ordinary setting. */
  readonly logicalWal?: string;
  /** How to bypass the service's own pooler. */
  readonly directAddress?: string;
  /** How to make a standby synchronize slots, if that takes more than sync_replication_slots. */
  readonly slotSync?: string;
  /** When the service drops an inactive slot whatever the settings are, and how to prevent that. */
  readonly dropsSlots?: { readonly when: string; readonly remedy: string };
}

const SELF_MANAGED: Advice = {
  operator: "a superuser, or the provider's console on a managed server",
  administrator: 'a superuser',
  replication: 'attribute',
  setting: (name, value, restart) =>
    `alter system set ${name} = ${postgresLiteral(value)}; ` +
    (restart ? '-- as a superuser, then restart the server' : 'select pg_reload_conf(); -- as a superuser'),
};

const AWS = {
  operator: 'an administrator of the AWS account',
  administrator: 'the master user',
  replication: 'membership',
} as const;

/** The catalog does not tell an instance from a Multi-AZ DB cluster, so the advice covers both. */
const RDS_GROUP =
  'the DB parameter group of the instance, or the DB cluster parameter group of a cluster (not the default one)';

const SUPABASE_CONFIG = 'npx supabase --experimental --project-ref <project-ref> postgres-config';

const SERVICES: Readonly<Record<Service, Advice>> = {
  // docs.aws.amazon.com/AmazonRDS/latest/UserGuide/PostgreSQL.Concepts.General.FeatureSupport.LogicalReplication.html
  // docs.aws.amazon.com/AmazonRDS/latest/UserGuide/Appendix.PostgreSQL.CommonDBATasks.pglogical.slot.synchronization.html
  // docs.aws.amazon.com/AmazonRDS/latest/UserGuide/USER_MultiAZDBCluster_LogicalRepl.html
  rds: {
    ...AWS,
    setting: (name, value, restart) =>
      `Set ${name} = ${value} in ${RDS_GROUP}${restart ? ', and reboot' : ''}.`,
    logicalWal: `Set rds.logical_replication = 1 in ${RDS_GROUP}, and reboot.`,
    slotSync:
      'Set sync_replication_slots = 1 and hot_standby_feedback = 1 in the DB parameter group of the replica, ' +
      'and check that rds.logical_slot_sync_dbname names an existing database. ' +
      'A Multi-AZ DB cluster copies slots to its readers itself.',
  },
  // docs.aws.amazon.com/AmazonRDS/latest/AuroraUserGuide/AuroraPostgreSQL.Replication.Logical.Configure.html
  aurora: {
    ...AWS,
    setting: (name, value, restart) =>
      `Set ${name} = ${value} in the DB cluster parameter group (not the default one)${restart ? ', and reboot the writer' : ''}.`,
    logicalWal:
      'Set rds.logical_replication = 1 in the DB cluster parameter group (not the default one), and reboot the writer.',
  },
  // cloud.google.com/sql/docs/postgres/replication/configure-logical-replication
  // cloud.google.com/sql/docs/postgres/advanced-dr-logical-failover-slot
  cloudsql: {
    operator: 'an administrator of the Cloud SQL instance',
    administrator: 'a member of cloudsqlsuperuser',
    replication: 'delegated',
    setting: (name, value, restart) =>
      name === 'synchronized_standby_slots' ? cloudSqlStandbys(value) : cloudSqlFlag(name, value, restart),
    logicalWal: cloudSqlFlag('cloudsql.logical_decoding', 'on', true),
    slotSync:
      'Set the flags sync_replication_slots=on, hot_standby_feedback=on, cloudsql.logical_decoding=on and ' +
      'cloudsql.logical_slot_sync_dbname=postgres on the DR replica (Enterprise Plus edition), ' +
      'and cloudsql.synchronized_standby_replicas=<replica> on the primary.',
  },
  // learn.microsoft.com/azure/postgresql/flexible-server/concepts-logical
  azure: {
    operator: 'an administrator of the Azure server',
    administrator: 'the administrator of the server (azure_pg_admin)',
    replication: 'delegated',
    setting: (name, value, restart) =>
      `az postgres flexible-server parameter set --resource-group <group> --server-name <server> --name ${name} --value ${/^\w+$/.test(value) ? value : `'${value}'`}` +
      (restart ? ' # then restart the server' : ''),
    directAddress: 'Use port 5432 of the server; 6432 is the built-in PgBouncer.',
    dropsSlots: {
      when: 'Azure drops an inactive slot when the storage is nearly full',
      remedy: 'Enable storage autogrow, set an alert on Storage Used, and do not leave a pipeline stopped.',
    },
  },
  // supabase.com/docs/guides/database/custom-postgres-config
  supabase: {
    operator: 'an owner or administrator of the Supabase organization',
    administrator: 'postgres',
    replication: 'delegated',
    setting: (name, value, restart) =>
      SUPABASE_SETTINGS.has(name)
        ? `${SUPABASE_CONFIG} update --config ${name}=${value}${restart ? ' # restarts the database' : ''}`
        : askSupport('Supabase', name, value),
    logicalWal: `Supabase defaults to logical. Look for an override with \`${SUPABASE_CONFIG} get\`, or ask its support.`,
    directAddress:
      'Use the direct connection: db.<project-ref>.supabase.co:5432 (over IPv6, or with the IPv4 add-on).',
  },
  // neon.com/docs/guides/logical-replication-neon, neon.com/docs/manage/roles
  neon: {
    operator: 'an administrator of the Neon project',
    administrator: 'a member of neon_superuser',
    replication: 'console',
    setting: (name, value) => askSupport('Neon', name, value),
    logicalWal:
      'Enable logical replication in the settings of the Neon project. This restarts the computes and cannot be undone.',
    directAddress: 'Use the direct connection: the same host without `-pooler`.',
    dropsSlots: {
      when: 'Neon drops a slot that falls about 40 hours behind, even a connected one, while another slot is active',
      remedy:
        'Do not leave a pipeline stopped, paused or with a halted key for that long, and drop the slots ' +
        'of retired pipelines: select pg_drop_replication_slot(…);',
    },
  },
};

/** Of the settings that Strandline checks, those that Supabase's CLI accepts. */
const SUPABASE_SETTINGS = new Set(['max_replication_slots', 'max_wal_senders', 'max_slot_wal_keep_size']);

function cloudSqlFlag(name: string, value: string, restart: boolean): string {
  return (
    `gcloud sql instances patch <instance> --database-flags=${name}=${value} ` +
    `# add the existing flags, or they are cleared${restart ? '; this restarts the instance' : ''}`
  );
}

/** Cloud SQL has its own flag for synchronized_standby_slots, which names instances instead of slots. */
function cloudSqlStandbys(slots: string): string {
  const flag = 'cloudsql.synchronized_standby_replicas';
  return slots === ''
    ? `Remove the flag ${flag} from the primary.`
    : cloudSqlFlag(flag, '<running-replica>', false);
}

function askSupport(vendor: string, name: string, value: string): string {
  return `${vendor} sets ${name} itself: ask its support to change it to ${value}.`;
}

/** @param service null for a self-managed server or an unknown service */
export function adviceFor(service: Service | null): Advice {
  return service === null ? SELF_MANAGED : SERVICES[service];
}

export function changeSetting(service: Service | null, name: string, value: string, restart = false): string {
  return adviceFor(service).setting(name, value, restart);
}

export function enableLogicalWal(service: Service | null): string {
  return adviceFor(service).logicalWal ?? changeSetting(service, 'wal_level', 'logical', true);
}

export function enableSlotSync(service: Service | null): string {
  return adviceFor(service).slotSync ?? changeSetting(service, 'sync_replication_slots', 'on');
}

export function directAddress(service: Service | null): string {
  return (
    adviceFor(service).directAddress ??
    'Use the host and port of Postgres itself, not of PgBouncer or another pooler.'
  );
}

/** @param role quoted for SQL */
export function replicationStatement(service: Service | null, role: string): string {
  return adviceFor(service).replication === 'membership'
    ? `grant rds_replication to ${role};`
    : `alter role ${role} with replication;`;
}

/** How to give an existing role the replication privilege. */
export function grantReplication(service: Service | null, role: string): string {
  return adviceFor(service).replication === 'console'
    ? 'Create a role in the Neon console, CLI or API, which gives it the replication privilege, and connect as that role.'
    : asAdministrator(service, replicationStatement(service, role));
}

/** Adds a comment that names the role that manages other roles. */
export function asAdministrator(service: Service | null, statement: string): string {
  return `${statement} -- as ${adviceFor(service).administrator}`;
}

const HOSTS: readonly (readonly [RegExp, Service])[] = [
  // Aurora's `.cluster-` names are also those of a Multi-AZ DB cluster. The advice for RDS fits both.
  [/\.rds\.amazonaws\.com(\.cn)?$/, 'rds'],
  [/\.postgres\.database\.azure\.com$/, 'azure'],
  [/\.supabase\.(co|com)$/, 'supabase'],
  [/\.neon\.(tech|build)$/, 'neon'],
];

/** @param address a host name, which a port and a database may follow */
export function serviceOfHost(address: string): Service | null {
  const [host = ''] = address.split(/[:/]/);
  return HOSTS.find(([pattern]) => pattern.test(host))?.[1] ?? null;
}

/**
 * Whether the host is a known pooler. None of them supports replication.
 *
 * - Supabase's Supavisor: supabase.com/docs/guides/database/replication/manual-replication-faq
 * - Neon's PgBouncer: neon.com/docs/connect/connection-pooling
 */
export function isPoolerHost(host: string, port: number): boolean {
  return (
    /\.pooler\.supabase\.(co|com)$/.test(host) ||
    (/\.supabase\.(co|com)$/.test(host) && port === 6543) ||
    /^[^.]*-pooler\..*\.neon\.(tech|build)$/.test(host)
  );
}
