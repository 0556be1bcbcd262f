import { IdSet, type Ids } from '@strandline/source-kit';
import type { MysqlClient } from '@strandline/sql';
import { anchorOf } from '../catalog/source-tables.js';
import { MysqlSourceError } from '../config/errors.js';
import { RESNAPSHOT } from '../config/remedies.js';
import { withSession } from '../connection/connection.js';
import { parseExecuted, withGtid } from '../position/gtids.js';
import { PositionOrder } from '../position/position-order.js';
import { compareFiles, parsePosition, positionAt, type LogPoint } from '../position/position.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { LiveLog } from '../protocol/live-log.js';
import { createPending } from '../protocol/pending.js';

/**
 * Returns the ids of the outbox rows that committed between two points of the binlog. A resumed snapshot sees these
 * rows and must skip them, because the log delivers them. Throws `MYSQL_SNAPSHOT_STALE` if there are too many to keep.
 */
export async function insertedBetween(
  options: Omit<LiveLogOptions, 'start' | 'pending'>,
  start: LogPoint,
  end: LogPoint,
  signal: AbortSignal,
  ids = new IdSet(),
): Promise<Ids> {
  for (;;) {
    try {
      return await withSession(options.connector, (sql) => collect(sql, options, start, end, signal, ids));
    } catch (error) {
      // The binlog has a charset or table that the catalog no longer has. `options` has now recorded it, so the retry
      // must reuse them instead of starting a new session.
      if (!(error instanceof MysqlSourceError && error.code === 'MYSQL_TABLE_CHANGED' && error.transient))
        throw error;
    }
  }
}

async function collect(
  sql: MysqlClient,
  options: Omit<LiveLogOptions, 'start' | 'pending'>,
  start: LogPoint,
  end: LogPoint,
  signal: AbortSignal,
  ids: IdSet,
): Promise<Ids> {
  const pending = createPending();
  const live = new LiveLog({ ...options, start, pending }, sql);
  const wake = (): void => {
    pending.wake();
  };
  signal.addEventListener('abort', wake, { once: true });
  try {
    if (atEnd(options, start, end)) return ids;
    await live.start();
    for (;;) {
      signal.throwIfAborted();
      const batch = pending.take(() => true);
      if (batch === null) {
        if (live.failure !== null) throw live.failure.error;
        await pending.arrival();
        continue;
      }
      live.resume();
      for (const event of batch.events) if (!ids.add(event.id)) throw tooMany(anchorOf(options).label);
      if (batch.passed !== null && reached(options, batch.passed, end)) return ids;
    }
  } finally {
    signal.removeEventListener('abort', wake);
    live.close();
  }
}

function tooMany(label: string): Error {
  return new MysqlSourceError(
    'MYSQL_SNAPSHOT_STALE',
    `Since the start snapshot of ${label} was taken, too many rows were inserted to resume it.`,
    RESNAPSHOT,
  );
}

type Facts = Pick<LiveLogOptions, 'facts'>;

function atEnd({ facts }: Facts, start: LogPoint, end: LogPoint): boolean {
  if (!facts.gtids) return compareFiles(start.at, end.at) >= 0;
  return (
    parseExecuted(facts.flavour, start.executed).text === parseExecuted(facts.flavour, end.executed).text
  );
}

function reached({ facts }: Facts, passed: string, end: LogPoint): boolean {
  const position = parsePosition(passed);
  if (position.kind !== 'log') return false;
  if (!facts.gtids) return compareFiles(position.at, end.at) >= 0;
  if (facts.flavour === 'mariadb')
    return new PositionOrder('mariadb').inLog(position, positionAt(facts.server, end)) >= 0;
  // The end is reached with the transaction that completes its GTID set.
  const { gtid, executed } = position;
  return gtid !== '' && parseExecuted(facts.flavour, withGtid(executed, gtid)).covers(end.executed);
}
