import type { MysqlClient } from '@strandline/sql';
import { queryRows } from '../connection/connection.js';
import type { Settings } from './variables.js';

/** A MariaDB server's part in a Galera cluster. */
export interface GaleraNode {
  /** The UUID of the cluster's history; empty if it is unknown. */
  readonly cluster: string;
  /** The domain whose GTIDs all nodes share; null with wsrep_gtid_mode = OFF, where each node numbers its own. */
  readonly sharedDomain: string | null;
  /** Its binlog also has the writes of the other nodes (log_slave_updates). */
  readonly logsOthers: boolean;
}

/** With the result of `readCluster`, they are the input of `galeraNodeOf`. */
export const GALERA_VARIABLES = [
  'wsrep_on',
  'wsrep_provider',
  'wsrep_gtid_mode',
  'wsrep_gtid_domain_id',
  'log_slave_updates',
];

/** Percona XtraDB Cluster has `wsrep_on` only for a session, so among its global variables only the provider shows the cluster. */
export function isInGalera(variables: Settings): boolean {
  const isOn = variables.has('wsrep_on')
    ? variables.get('wsrep_on') === 'ON'
    : variables.has('wsrep_provider');
  return isOn && !['none', ''].some((none) => variables.get('wsrep_provider') === none);
}

/** Null for a server outside a cluster. */
export function galeraNodeOf(variables: Settings, cluster: string): GaleraNode | null {
  if (!isInGalera(variables)) return null;
  const isShared = variables.get('wsrep_gtid_mode') === 'ON';
  return {
    cluster,
    sharedDomain: isShared ? (variables.get('wsrep_gtid_domain_id') ?? '0') : null,
    logsOthers: variables.get('log_slave_updates') === 'ON',
  };
}

/** Empty for a node that has not joined yet, which reports zeros. */
export async function readCluster(sql: MysqlClient): Promise<string> {
  const [row] = await queryRows(sql, "show global status like 'wsrep_cluster_state_uuid'");
  return (row?.['Value'] ?? '').replace(/^[0-]+$/, '');
}

/** False for a node that has lost its cluster. It still answers SHOW, and keeps its dumps open. */
export async function isGaleraReady(sql: MysqlClient): Promise<boolean> {
  const [row] = await queryRows(sql, "show global status like 'wsrep_ready'");
  return row?.['Value'] !== 'OFF';
}

/**
 * Resolves when the node has applied and logged everything that the cluster had committed. A node that lags is writable and
 * has no replication channel, so nothing else tells it from one that has lost commits. A timeout is a transient error.
 */
export async function catchUp(sql: MysqlClient): Promise<void> {
  // Percona has no SET STATEMENT.
  await sql.run('set session wsrep_sync_wait = 1');
  try {
    await sql.run('select 1');
  } finally {
    await sql.run('set session wsrep_sync_wait = default');
  }
}
