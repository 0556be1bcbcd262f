import type { QualifiedName } from '../catalog/sql-tokens.js';
import { compareFiles, type FilePosition, type LogPoint } from '../position/position.js';
import { BinlogConnection } from './binlog-connection.js';
import type { BinlogEvent, QueryEvent, RotateEvent, TransactionStart } from './binlog-events.js';
import type { LiveLogOptions } from './live-log-options.js';

/** Milliseconds between heartbeats, each of which reports how far the log has been read. */
const HEARTBEAT = 500;

interface Scan {
  /** A point without GTIDs is found by its file and offset. */
  readonly start: LogPoint | FilePosition;
  readonly end: FilePosition;
  /** Receives each statement with the start of its transaction. A throw ends the scan. */
  statement(text: string, database: string, at: FilePosition): void;
  /** Reports the inserts into some tables. */
  readonly inserts?: { wants(table: QualifiedName): boolean; found(): void };
}

/** Reads the statements in a range of the log, in a dump of its own. */
export async function scanStatements(
  { connector, serverId, config }: Pick<LiveLogOptions, 'connector' | 'serverId' | 'config'>,
  scan: Scan,
  signal: AbortSignal,
): Promise<void> {
  const { start, end, inserts } = scan;
  const first = 'at' in start ? start.at : start;
  const sql = await connector.connect();
  await new Promise<void>((resolve, reject) => {
    signal.throwIfAborted();
    let at = first;
    let transaction = first;
    const onEvent = (event: BinlogEvent): void => {
      const type = event.getTypeName();
      if (type === 'WriteRows') inserts?.found();
      if (type.endsWith('Gtid'))
        transaction = { ...at, offset: Math.max(at.offset, (event as Partial<TransactionStart>).start ?? 0) };
      if (type === 'Query')
        scan.statement((event as QueryEvent).query, (event as QueryEvent).schema, transaction);
      if (type === 'Rotate')
        at = { file: (event as RotateEvent).binlogName, offset: (event as RotateEvent).position };
      else if (event.nextPosition > at.offset) at = { file: at.file, offset: event.nextPosition };
      if (compareFiles(at, end) >= 0) connection.close();
    };
    const connection = new BinlogConnection(sql, {
      event: onEvent,
      raw: () => undefined,
      ended: (error) => {
        signal.removeEventListener('abort', close);
        if (compareFiles(at, end) >= 0 || signal.aborted) resolve();
        else reject(error instanceof Error ? error : new Error(String(error)));
      },
    });
    const close = (): void => {
      connection.close();
    };
    signal.addEventListener('abort', close, { once: true });
    connection
      .start({
        serverId,
        executed: 'at' in start ? start.executed : null,
        file: first.file,
        offset: first.offset,
        wants: (schema, name) => inserts?.wants({ schema, name }) === true,
        heartbeat: HEARTBEAT,
        silenceTimeout: config.silenceTimeout,
      })
      .catch(() => undefined);
  }).finally(() => void connector.release(sql));
  signal.throwIfAborted();
}
