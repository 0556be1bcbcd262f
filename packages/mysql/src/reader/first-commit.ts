import type { MysqlClient } from '@strandline/sql';
import { BinlogConnection } from '../protocol/binlog-connection.js';
import type { BinlogEvent, GtidEvent } from '../protocol/binlog-events.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';

/** Milliseconds. A heartbeat shows that the dump has reached the end of the log. */
const HEARTBEAT = 20;

/** When the first transaction of a binlog file committed, in Unix seconds. Null if the file has none. */
export function firstCommitOf(
  { serverId, config }: Pick<LiveLogOptions, 'serverId' | 'config'>,
  sql: MysqlClient,
  file: string,
): Promise<number | null> {
  return new Promise((resolve, reject) => {
    let isInFile = false;
    const connection = new BinlogConnection(sql, {
      event: (event) => {
        const type = event.getTypeName();
        const time = commitTimeIn(event);
        isInFile ||= type === 'Format';
        if (time === null && !(isInFile && (type === 'Rotate' || type.startsWith('Heartbeat')))) return;
        resolve(time === null ? null : time / 1_000);
        connection.close();
      },
      raw: () => undefined,
      ended: (error) => {
        reject(error instanceof Error ? error : new Error(String(error)));
      },
    });
    const start = { serverId, executed: null, file, offset: 4, wants: () => false, heartbeat: HEARTBEAT };
    // `ended` also receives the failure.
    connection.start({ ...start, silenceTimeout: config.silenceTimeout }).catch(() => undefined);
  });
}

function commitTimeIn(event: BinlogEvent): number | null {
  return (
    (event as Partial<GtidEvent>).committedAt ?? (event.getTypeName() === 'Xid' ? event.timestamp : null)
  );
}
