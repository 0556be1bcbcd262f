import type { MysqlServer } from '@strandline/servers';
import { runSql } from '@strandline/test-kit';

/**
 * Makes a replica of a server that was started from a snapshot of the primary. The snapshot's last binlog ends where the replica must
 * go on. As after a restore with XtraBackup, the replica then has a binlog of its own, and none of the earlier transactions in it.
 */
export async function follow(replica: MysqlServer, primary: MysqlServer): Promise<void> {
  const { username, password } = new URL(primary.url);
  const isMysql = replica.kind === 'mysql';
  const [state] = await runSql(
    replica.url,
    `select @@global.${isMysql ? 'gtid_executed' : 'gtid_binlog_pos'} as gtids`,
  );
  const gtids = String(state?.['gtids']);
  if (!isMysql) {
    await runSql(
      replica.url,
      'reset master',
      `set global gtid_slave_pos = '${gtids}'`,
      `change master to master_host = '${primary.host}', master_port = ${String(primary.port)}, master_user = '${username}',
        master_password = '${password}', master_use_gtid = slave_pos, master_ssl = 0`,
      'start slave',
    );
    return;
  }
  // The replica's start has opened one more file.
  const last = (await runSql(replica.url, 'show binary logs')).at(-2);
  const position =
    gtids === ''
      ? `source_log_file = '${String(last?.['Log_name'])}', source_log_pos = ${String(last?.['File_size'])}`
      : 'source_auto_position = 1';
  await runSql(
    replica.url,
    'reset binary logs and gtids',
    `set global gtid_purged = '${gtids}'`,
    `change replication source to source_host = '${primary.host}', source_port = ${String(primary.port)}, source_user = '${username}',
      source_password = '${password}', get_source_public_key = 1, ${position}`,
    'start replica',
  );
}

/** Ends the primary's writes, and frees the replica once it has them all. */
export async function promote(replica: MysqlServer, primary: MysqlServer): Promise<void> {
  const isMysql = replica.kind === 'mysql';
  const [end] = await runSql(
    primary.url,
    'set global read_only = on',
    `show ${isMysql ? 'binary log' : 'master'} status`,
  );
  const wait = `${isMysql ? 'source' : 'master'}_pos_wait('${String(end?.['File'])}', ${String(end?.['Position'])}, 120)`;
  const [waited] = await runSql(replica.url, `select ${wait} >= 0 as caught_up`);
  if (Number(waited?.['caught_up']) !== 1)
    throw new Error(
      `The replica has not caught up: ${JSON.stringify(await runSql(replica.url, 'show replica status'))}`,
    );
  await runSql(replica.url, 'stop replica', 'reset replica all');
}
