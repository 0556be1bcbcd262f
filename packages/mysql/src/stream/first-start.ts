import { question, warning, type Offset, type OffsetSeed } from '@strandline/core';
import { endDryRun, type StartRequest } from '@strandline/source-kit';
import { anchorOf } from '../catalog/source-tables.js';
import { MysqlSourceError } from '../config/errors.js';
import { afterLostOffset, DELIVER_BINLOG } from '../config/remedies.js';
import { isTransient } from '../connection/connect-errors.js';
import { withSession } from '../connection/connection.js';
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
  if (startedAt !== null) throw offsetLost(pipeline, startedAt);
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
