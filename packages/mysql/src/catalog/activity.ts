import { randomUUID } from 'node:crypto';
import type { ScanReason } from '@strandline/core';
import { orderValue, type ServerActivity } from '@strandline/source-kit';
import { mysqlErrorKind, mysqlLiteral, type MysqlClient } from '@strandline/sql';
import { queryRows } from '../connection/connection.js';
import { isRunning, readReplication } from './replication.js';
import { readLogin, readVariables, type ServerFacts } from './server.js';

const OTHER_WRITERS: ScanReason = {
  problem:
    'this server is a replica or one of several writers, and cannot see the transactions of the others',
  remedy: 'Read from a single primary, or keep the table small with prune.',
};

/** The transactions that are open, by the time at which they began: their ids change at their first write. */
export async function readActivity(sql: MysqlClient, facts: ServerFacts): Promise<ServerActivity> {
  const [now] = await queryRows(sql, 'select cast(now(6) as char) as clock');
  const unknown = { server: facts.server, clock: orderValue(now?.['clock'] ?? null) ?? 0n, running: null };
  if (await hasOtherWriters(sql, facts)) return { ...unknown, reason: OTHER_WRITERS };
  const waiting = await readOldStatements(sql, facts);
  // The server refreshes this list only if nobody has read it for 100 ms. It is current if it shows this very statement.
  const token = randomUUID();
  await sql.run('set transaction isolation level repeatable read');
  await sql.run('start transaction with consistent snapshot, read only');
  try {
    const rows = await queryRows(
      sql,
      `select instr(trx_query, '${token}') > 0 as own, cast(trx_started as char) as started,
         cast(trx_mysql_thread_id as char) as thread from information_schema.innodb_trx`,
    );
    const others = rows.filter(({ own }) => Number(own) !== 1);
    const isComplete =
      others.length < rows.length && waiting.every((id) => others.some(({ thread }) => thread === id));
    return {
      ...unknown,
      running: isComplete ? others.map(({ started }) => started ?? '') : null,
      reason: null,
    };
  } catch (error) {
    if (mysqlErrorKind(error) !== 'privilege') throw error;
    const { user, host } = await readLogin(sql);
    const remedy = `grant process on *.* to ${mysqlLiteral(user)}@${mysqlLiteral(host)};`;
    return { ...unknown, reason: { problem: 'this user cannot see which transactions are open', remedy } };
  } finally {
    await sql.run('commit');
  }
}

/**
 * The connections whose statement began before this second. A statement reads the clock at its start, and has no transaction
 * while it waits for a table's lock. Standbys wait in `get_lock`.
 */
async function readOldStatements(sql: MysqlClient, { flavour }: ServerFacts): Promise<(string | null)[]> {
  const isOld = flavour === 'mariadb' ? 'time_ms * 1000 > microsecond(now(6))' : 'time > 0';
  const rows = await queryRows(
    sql,
    `select cast(id as char) as id from information_schema.processlist
     where info is not null and id <> connection_id() and ${isOld} and info not like 'select get_lock(%'`,
  );
  return rows.map(({ id }) => id ?? null);
}

async function hasOtherWriters(sql: MysqlClient, facts: ServerFacts): Promise<boolean> {
  const { channels, isWritable } = await readReplication(sql, facts);
  const cluster = await readVariables(sql, ['wsrep_on', 'group_replication_single_primary_mode']);
  const isCluster =
    cluster.get('wsrep_on') === 'ON' || cluster.get('group_replication_single_primary_mode') === 'OFF';
  return isCluster || !isWritable || channels.some(isRunning);
}
