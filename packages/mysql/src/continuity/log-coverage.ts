import { advise, givingUp, strandline, type LogDoubt } from '@strandline/core';
import type { MysqlClient } from '@strandline/sql';
import { binlogOff, logsDatabase, readBinlogStatus } from '../catalog/binlog.js';
import { excludingFilter, FILTERS } from '../catalog/replication-filters.js';
import { HIDDEN_CHANNELS, readReplication } from '../catalog/replication.js';
import { isPassingReader, READ_ONLY_VARIABLES, readVariables, type ServerFacts } from '../catalog/server.js';
import { readService } from '../catalog/service.js';
import type { SourceTables } from '../catalog/source-tables.js';
import type { TableFacts } from '../catalog/table.js';
import { keepCommitOrder } from '../config/advice.js';
import { MysqlSourceError } from '../config/errors.js';
import { completeUpTo, LOG_OTHER_NODES, recover, setOffset } from '../config/remedies.js';
import type { FilePosition } from '../position/position.js';

/** MariaDB's filters by GTID domain, which say nothing about tables. */
const DOMAIN_FILTERS = ['replicate_do_domain_ids', 'replicate_ignore_domain_ids'];

export interface Coverage {
  /** The end of the log before the settings were read: the check is valid up to here. */
  readonly end: FilePosition;
  readonly isReplica: boolean;
  /** The replication filters that are set, as text. */
  readonly filters: string;
  /** The possible gaps that the check could not rule out. */
  readonly doubts: readonly LogDoubt[];
}

/**
 * Checks that inserts into the outbox reach this server's log, in commit order. Binlog filters, replication filters and
 * `log_replica_updates = OFF` keep them out without a trace. Throws `MYSQL_NOT_LOGGED` or `MYSQL_COMMIT_ORDER`.
 *
 * @param position the last position known to be complete, for the error
 * @param own the server of that position
 */
export async function checkCoverage(
  sql: MysqlClient,
  facts: ServerFacts,
  { table: single, outboxes }: SourceTables,
  position?: string,
  own: string = facts.server,
): Promise<Coverage> {
  const tables = [
    ...(single === null ? [] : [single]),
    ...(outboxes?.present.map(({ table }) => table) ?? []),
  ];
  const refuse = (table: TableFacts | undefined, problem: string, remedy: string, transient = false): Error =>
    new MysqlSourceError(
      'MYSQL_NOT_LOGGED',
      `The server does not log inserts into ${table?.label ?? 'the outbox tables'}: ${problem}.${completeUpTo(position)}`,
      recover({
        around: (steps) =>
          advise`${remedy} Rows inserted meanwhile stay missing from this server's binlog. If you stay with this server, ${steps}`,
      }),
      { position, transient },
    );
  const mayPass = async (): Promise<boolean> =>
    isPassingReader(await readVariables(sql, READ_ONLY_VARIABLES), facts, own);
  const status = await readBinlogStatus(sql, facts);
  if (status === null) throw binlogOff(await mayPass());
  for (const table of tables) {
    if (logsDatabase(status, table.schema)) continue;
    const filter =
      status.only.length > 0
        ? `binlog-do-db names ${status.only.join(', ')} only`
        : `binlog-ignore-db names ${status.without.join(', ')}`;
    throw refuse(table, filter, 'Change the filter and restart the server.');
  }

  const { channels, logsReplicated, isWritable, mayHaveMore, reordering } = await readReplication(
    sql,
    facts,
    outboxes === null,
  );
  if (facts.inGalera && !logsReplicated)
    throw refuse(
      tables[0],
      'it is a Galera node with log_slave_updates = OFF, so it omits the writes of the other nodes',
      LOG_OTHER_NODES,
    );
  if (channels.length > 0 && !logsReplicated) {
    throw refuse(
      tables[0],
      'it is a replica with log_replica_updates = OFF',
      'Connect to the primary, or start this server with log_replica_updates (log_slave_updates) = ON.',
      await mayPass(),
    );
  }
  // A promoted replica has no channel, but its appliers have written the log that follows another server's position.
  if (reordering !== null && (channels.length > 0 || own !== facts.server)) {
    const platform = { ...facts, service: await readService(sql, '') };
    throw new MysqlSourceError(
      'MYSQL_COMMIT_ORDER',
      `The server has replicated with parallel appliers and ${reordering} = OFF, so its binlog can have a key's events out of order.${completeUpTo(position)}`,
      channels.length === 0
        ? recover()
        : givingUp(
            advise`${keepCommitOrder(platform, reordering)} That does not correct the binlog that it has written. If this pipeline has run before and stays with this server, run ${setOffset('now')} and ${strandline('verify', '--repair')} before you start it, to take the unread rows from the table.`,
            'the unread events whose rows have been deleted',
          ),
      { position, transient: (await mayPass()) && own !== facts.server },
    );
  }
  const excluding = tables.flatMap((table) => {
    const filters = channels.flatMap((channel) => excludingFilter(channel, table) ?? []);
    // A writable server that replicates only selected tables is usually the primary for its other tables.
    const mayBeLocal = isWritable && filters.every((filter) => filter.includes('_do_'));
    if (filters.length === 0 || filters.length < channels.length || mayBeLocal) return filters;
    throw refuse(
      table,
      `it is a replica whose ${filters.join(' and ')} excludes the table`,
      'Connect to the primary, or to a replica that never had this filter.',
    );
  });
  return {
    end: status.at,
    isReplica: channels.length > 0 || mayHaveMore,
    filters: channels
      .flatMap((channel) => [...FILTERS, ...DOMAIN_FILTERS].map((filter) => channel.get(filter) ?? ''))
      .join(' ')
      .trim(),
    doubts: [
      ...excluding.map((one) => filterDoubt(one, facts.server)),
      ...(mayHaveMore ? [HIDDEN_CHANNELS] : []),
    ],
  };
}

function filterDoubt(filter: string, server: string): LogDoubt {
  return {
    name: `replication filter ${filter} of ${server}`,
    problem: `The replication filter ${filter} excludes the outbox, so rows inserted on that channel's source are not in this log.`,
    remedy: 'If the application writes events there, connect to that server.',
  };
}
