import type { MysqlClient, DriverSession } from '@strandline/sql';
import { queryRows } from '../connection/connection.js';
import type { LiveLogOptions } from './live-log-options.js';
import { BinlogConnection } from './binlog-connection.js';

/** Milliseconds. The server begins a dump with this event at once. */
const HEARTBEAT = 1_000;

interface Reading {
  readonly file: string;
  readonly begun: number;
  readonly session: DriverSession;
  readonly resets: string;
}

/** The latest for each address. An operation asks about one file several times, and each answer would take a login. */
const readings = new WeakMap<object, Reading>();

/**
 * When a binlog file was created, in Unix seconds. Only its first event records that. A name is used again only after a RESET
 * statement, which the server counts, or after a restart, which closes the session of the earlier reading.
 */
export async function creationTimeOf(
  { serverId, config }: Pick<LiveLogOptions, 'serverId' | 'config'>,
  sql: MysqlClient,
  file: string,
): Promise<number> {
  // A Galera node resets its binlog without a statement when it joins another cluster.
  const status = await queryRows(
    sql,
    "show global status where variable_name in ('Com_reset', 'wsrep_cluster_state_uuid', 'wsrep_cluster_conf_id')",
  );
  const [resets, last, { session }] = [JSON.stringify(status), readings.get(config.connection), sql];
  const isCurrent =
    last?.session.server === session.server && !last.session.socket.destroyed && last.resets === resets;
  const isKnown = isCurrent && last.file === file && resets.includes('Com_reset');
  const begun = isKnown ? last.begun : await readCreationTime(sql, serverId, file, config.silenceTimeout);
  readings.set(config.connection, { file, begun, session, resets });
  return begun;
}

function readCreationTime(
  sql: MysqlClient,
  serverId: number,
  file: string,
  silenceTimeout: number,
): Promise<number> {
  let begun: number | null = null;
  return new Promise<number>((resolve, reject) => {
    const connection = new BinlogConnection(sql, {
      event: (event) => {
        if (event.getTypeName() !== 'Format') return;
        begun = event.timestamp / 1_000;
        connection.close();
      },
      raw: () => undefined,
      ended: (error) => {
        if (begun !== null) resolve(begun);
        else reject(error instanceof Error ? error : new Error(String(error)));
      },
    });
    const start = { executed: null, file, offset: 4, wants: () => false };
    // `ended` also receives the failure.
    connection.start({ serverId, ...start, heartbeat: HEARTBEAT, silenceTimeout }).catch(() => undefined);
  });
}

/** Formats Unix seconds for messages. */
export function isoTime(seconds: number): string {
  return new Date(seconds * 1_000).toISOString();
}
