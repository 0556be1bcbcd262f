import { answerOf, fail, pass, warn, type Check, type Verdict } from '@strandline/core';
import { HIDDEN_CHANNELS } from '../catalog/replication.js';
import { logsDatabase } from '../catalog/binlog.js';
import { binlogSettings, hasBinlog, type BinlogSetting } from '../catalog/server.js';
import { adviceFor, asGrantor, changeSetting, keepCommitOrder } from '../config/advice.js';
import { LOG_OTHER_NODES, SHARE_GTIDS } from '../config/remedies.js';
import { needsSetting } from '../config/requirements.js';
import type { MysqlFacts } from './facts.js';

/**
 * The binlog's settings. Three are not checked, because they do not affect inserts: binlog_row_value_options (partial
 * JSON, for updates only), binlog_transaction_compression (supported) and binlog_checksum (the dump accepts any value).
 */
export const BINLOG_CHECKS: readonly Check<MysqlFacts>[] = [
  {
    /** `log_bin` is on. */
    check: 'mysql-binlog',
    why: 'The pipeline reads its events from the binlog.',
    judge: ({ server, service }: MysqlFacts): Verdict | null =>
      hasBinlog(server.variables)
        ? pass('log_bin ON')
        : fail('binary logging is disabled', adviceFor({ ...server, service }).binlog),
  },
  {
    /** `binlog_format` is `ROW`. */
    check: 'mysql-binlog-format',
    why:
      'Only ROW format logs the inserted rows. An outbox write from a session ' +
      'that uses another format stops the pipeline with MYSQL_STATEMENT.',
    judge: (facts: MysqlFacts): Verdict | null => setting(facts, 'binlog_format'),
  },
  {
    /** `binlog_row_image` is `FULL`. */
    check: 'mysql-row-image',
    why: 'Unless it is FULL, columns that an insert omits may be missing from the binlog.',
    judge: (facts: MysqlFacts): Verdict | null => setting(facts, 'binlog_row_image'),
  },
  {
    /** `binlog_row_metadata` is `FULL`. With `metadata: 'minimal'`, another value is only a warning. */
    check: 'mysql-row-metadata',
    why: 'FULL writes column names to the binlog. Without them, altering the table can stop the pipeline.',
    judge: (facts: MysqlFacts): Verdict | null => setting(facts, 'binlog_row_metadata'),
  },
  {
    /** `gtid_mode` is `ON` on MySQL, and `wsrep_gtid_mode` on a Galera node. */
    check: 'mysql-gtid',
    why: 'Without GTIDs that all servers share, a position is valid on this server only, so the pipeline cannot resume from it after a failover.',
    judge: gtidVerdict,
  },
  {
    /** `binlog-do-db` and `binlog-ignore-db` do not exclude the outbox's database. */
    check: 'mysql-binlog-filters',
    why: 'A database excluded by binlog-do-db or binlog-ignore-db is not written to the binlog.',
    judge: filtersVerdict,
  },
  {
    /** The server is not a replica or Galera node, or logs what it replicates. */
    check: 'mysql-replica-updates',
    why: 'A replica with log_replica_updates = OFF does not log what it replicates.',
    judge: replicaVerdict,
  },
  {
    /** On MariaDB, the user has `REPLICA MONITOR`, or an operator has accepted its absence. */
    check: 'mysql-replica-channels',
    why: 'On a server that has been a replica, as after a failover, the pipeline stops unless it can check the replication filters.',
    judge: channelsVerdict,
  },
  {
    /** Parallel appliers preserve the order of commits. */
    check: 'mysql-commit-order',
    why: "The pipeline delivers a key's events in the order of the binlog that it reads, on a replica and after its promotion.",
    judge: commitOrderVerdict,
  },
];

function setting({ server, service, config }: MysqlFacts, name: BinlogSetting): Verdict | null {
  const state = binlogSettings(server.variables).find((other) => other.name === name);
  if (state?.current === undefined) return null;
  const found = `${name} ${state.current}`;
  if (!state.isWrong) return pass(found);
  const remedy = changeSetting({ service, flavour: server.flavour }, name, state.required);
  return (needsSetting(name, config) ? fail : warn)(
    found,
    `${remedy}${service === null ? '. Open sessions keep the old value.' : ''}`,
  );
}

function gtidVerdict({ server: { flavour, gtids, galera, variables }, service }: MysqlFacts): Verdict {
  if (galera?.sharedDomain === null)
    return warn(
      "wsrep_gtid_mode OFF: a move to another Galera node needs a repair from the table, and so a history and onGap: 'repair'",
      SHARE_GTIDS,
    );
  if (flavour === 'mariadb') return pass('MariaDB always has GTIDs');
  if (gtids) return pass('gtid_mode ON');
  return warn(`gtid_mode ${variables.get('gtid_mode') ?? 'OFF'}`, adviceFor({ service, flavour }).gtids);
}

function filtersVerdict({ log, table }: MysqlFacts): Verdict | null {
  const status = answerOf(log);
  if (status === null || 'code' in table) return null;
  const { schema } = answerOf(table);
  const { only } = status;
  if (logsDatabase(status, schema)) return pass(`changes of ${schema} are logged`);
  return fail(
    only.length > 0
      ? `binlog-do-db names ${only.join(', ')} only, and not ${schema}`
      : `binlog-ignore-db names ${schema}`,
    "Change the filter in the server's configuration so that it logs this database, and restart the server.",
  );
}

function replicaVerdict({ replication, server }: MysqlFacts): Verdict {
  const { logsReplicated, channels, mayHaveMore } = answerOf(replication);
  if (logsReplicated) return pass('log_replica_updates ON');
  if (channels.length === 0 && server.inGalera)
    return fail(
      "log_slave_updates OFF: rows inserted on other Galera nodes are not in this node's binlog",
      LOG_OTHER_NODES,
    );
  if (channels.length === 0 && mayHaveMore) {
    const privilege = server.flavour === 'mariadb' ? 'replica monitor' : 'replication client';
    return warn(
      'log_replica_updates OFF, and this user may not see whether the server is a replica',
      asGrantor(`grant ${privilege} on *.* to ${server.user};`),
    );
  }
  return channels.length === 0
    ? pass('log_replica_updates OFF, and the server is not a replica')
    : fail(
        'log_replica_updates OFF, and the server is a replica',
        'Connect to the primary, or start this server with log_replica_updates (log_slave_updates) = ON.',
      );
}

function channelsVerdict({ replication, server }: MysqlFacts): Verdict | null {
  if (server.flavour !== 'mariadb') return null;
  if (answerOf(replication).mayList) return pass('the user can see the replication filters');
  const remedy = asGrantor(`grant replica monitor on *.* to ${server.user};`);
  return { ...warn(HIDDEN_CHANNELS.problem, remedy), doubt: HIDDEN_CHANNELS.name };
}

function commitOrderVerdict({ replication, server, service }: MysqlFacts): Verdict | null {
  if (server.flavour === 'mariadb') return null;
  const { reordering: setting, channels } = answerOf(replication);
  if (setting === null) return pass('as a replica, the server keeps the order of commits');
  const platform = { service, flavour: server.flavour };
  if (channels.length > 0)
    return fail(
      `the replica has parallel appliers and ${setting} = OFF, so its binlog can have a key's events out of order`,
      keepCommitOrder(platform, setting),
    );
  return warn(
    `${setting} OFF with parallel appliers: a replica with these settings can log a key's events out of order, so the pipeline would stop after a failover to it`,
    `On every server that may be promoted: ${changeSetting(platform, setting, 'ON')}`,
  );
}
