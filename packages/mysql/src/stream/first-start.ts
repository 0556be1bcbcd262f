import { advise, givingUp, question, warning, type Offset, type OffsetSeed } from '@strandline/core';
import { endDryRun, type StartRequest } from '@strandline/source-kit';
import { anchorOf } from '../catalog/source-tables.js';
import { MysqlSourceError } from '../config/errors.js';
import { afterLostOffset, DELIVER_BINLOG, setOffset } from '../config/remedies.js';
import { isTransient } from '../connection/connect-errors.js';
import { withSession } from '../connection/connection.js';
import { sharesHistory } from '../continuity/whose-offset.js';
import { offsetLost, StartRecord } from '../continuity/start-record.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';

type LogOptions = Omit<LiveLogOptions, 'start'>;

const MAKE_READ_ONLY =
  'make it read-only. It now has transactions that its primary lacks, which can stop its replication, and matters if it is promoted.';

/** No error, because the server may be one of several primaries. A read-only replica has refused the store's first write. */
export function warnOfStoreOnReplica({ warnOnce }: LogOptions): void {
  warnOnce(
    'The SQL store is written to a server that replicates from another one.',
    warning(
      'MYSQL_CONFIG',
      `If it is a replica, name the SQL store on the primary with deadLetters, and ${MAKE_READ_ONLY} If it is a primary, name it with deadLetters to end this warning.`,
    ),
  );
}

/** Throws if the pipeline has started before. The returned request records the start when it claims the offset. */
export async function onlyOnce(
  live: LogOptions,
  open: StartRequest,
  isReplica: boolean,
): Promise<StartRequest> {
  const { connector } = live;
  const table = anchorOf(live);
  const { pipeline } = open;
  const startedAt = await withSession(connector, async (sql) =>
    (await StartRecord.find(sql, table, pipeline)).startedAt(),
  );
  if (startedAt !== null) {
    const shared = await sharedTable(live);
    if (shared === null) throw offsetLost(pipeline, startedAt);
    if (live.config.firstStart !== 'snapshot') throw lostOrShared(pipeline, startedAt, shared);
    live.log.warn(
      { startedAt },
      `This environment has shared the pipeline ${pipeline} of ${shared}. It now starts a pipeline of its own.`,
    );
    return open;
  }
  const claim = (seed: OffsetSeed): Promise<Offset> =>
    withSession(connector, async (sql) => {
      endDryRun(open);
      const record = await StartRecord.find(sql, table, pipeline);
      await record.prepare();
      const offset = await open.claim(seed);
      await record.commit();
      if (isReplica)
        live.warnOnce(
          'The first start was recorded in strandline_starts on a server that replicates from another one.',
          warning('MYSQL_CONFIG', `If it is a replica, ${MAKE_READ_ONLY}`),
        );
      return offset;
    });
  return { ...open, claim };
}

/**
 * The outbox of another database that this environment has read under the pipeline's name; null if there is no sign of that. A start
 * record is kept for the URL's database, and names the table without its own. So a staging process that once took over `shop.outbox`
 * has left a record that seems to be about `shop_staging.outbox`. From the first start with a SQL store on, the checkpoint shows a lost
 * offset.
 */
async function sharedTable(live: LogOptions): Promise<string | null> {
  const shared = await live.config.defaults?.sharedOffset();
  const table = shared?.identity['table'] ?? '';
  if (!shared || !table.endsWith(`.${anchorOf(live).name}`)) return null;
  return (await withSession(live.connector, (sql) => sharesHistory(sql, live.facts, shared))) ? table : null;
}

/** A pipeline that had no SQL store, and has just changed its offset store, leaves the same signs as one that was shared. */
function lostOrShared(pipeline: string, startedAt: string, table: string): Error {
  return new MysqlSourceError(
    'MYSQL_OFFSET_MISSING',
    `The pipeline ${pipeline} first started at ${startedAt}, but the offset store has an offset only for ${table}. A first start would skip the undelivered rows.`,
    question(
      'Has this environment had an offset of its own?',
      ['it has', advise`go back to that Redis or directory, or ${DELIVER_BINLOG}`],
      [
        `it has only shared the pipeline of ${table}`,
        givingUp(advise`run ${setOffset('now')}.`, 'the rows that are in the outbox now'),
      ],
    ),
  );
}

/**
 * Records the start of a pipeline that got its offset in another way. It has an offset, so a refusal is only a warning.
 */
export async function recordLate(live: LogOptions, pipeline: string): Promise<void> {
  const { connector, warnOnce } = live;
  const table = anchorOf(live);
  try {
    await withSession(connector, async (sql) => {
      const record = await StartRecord.find(sql, table, pipeline);
      if ((await record.startedAt()) !== null) return;
      await record.prepare();
      await record.commit();
    });
  } catch (error) {
    if (isTransient(error) || !(error instanceof Error)) throw error;
    if (error instanceof MysqlSourceError)
      warnOnce(error.message.replace(error.remedy, '').trim(), warning(error.code, error));
    else warnOnce(error.message);
  }
}

export function offsetLostAfterRun(pipeline: string): Error {
  return new MysqlSourceError(
    'MYSQL_OFFSET_MISSING',
    `The SQL store shows that the pipeline ${pipeline} has run, but the offset store has no offset for it.`,
    afterLostOffset(pipeline),
  );
}

export function offsetMissing(pipeline: string): Error {
  return new MysqlSourceError(
    'MYSQL_OFFSET_MISSING',
    `The pipeline ${pipeline} has no saved offset, and the server does not record whether it ran before.`,
    question(
      'Is this a new pipeline?',
      ['it ran before', DELIVER_BINLOG],
      [
        'it is new',
        "set the source's firstStart to 'now', 'earliest' or 'snapshot'. start: 'now' needs no write access, but must be removed afterwards.",
      ],
    ),
  );
}
