import { setTimeout as sleep } from 'node:timers/promises';
import { advise, type Position } from '@strandline/core';
import { describeTablesByOid, tableRenamed } from '../catalog/table.js';
import { PostgresSourceError } from '../config/errors.js';
import { refreshSession, type CheckedSession } from './session.js';
import type { SessionRequest } from './session-request.js';

/** A migration of several statements passes through invalid states. It gets this many polls, about two seconds. */
const GRACE = { polls: 8, interval: 250 };

/** Reads the catalog again after it changed under a running stream. Throws if it stays invalid. */
export async function afterCatalogChange(
  session: CheckedSession,
  request: SessionRequest,
  position: Position,
  signal: AbortSignal,
): Promise<CheckedSession> {
  for (let poll = 0; ; poll += 1) {
    try {
      return await refreshSession(session, request);
    } catch (error) {
      if (!(error instanceof PostgresSourceError) || !/^PG_(TABLE|PUBLICATION)_/.test(error.code))
        throw error;
      if (poll === GRACE.polls) throw await explain(error, session, position);
      await sleep(GRACE.interval, undefined, { signal });
    }
  }
}

async function explain(
  cause: PostgresSourceError,
  { sql, table, outboxes }: CheckedSession,
  position: Position,
): Promise<Error> {
  const problem = `${cause.message.slice(0, -cause.remedy.length)}The stream is complete up to ${position}.`;
  if (cause.code === 'PG_TABLE_UNLOGGED' || cause.code === 'PG_TABLE_INHERITED')
    return new PostgresSourceError(cause.code, problem, cause, { position });
  if (cause.code === 'PG_TABLE_MISSING' && table !== null) {
    const [renamed] = await describeTablesByOid(sql, [table.oid]);
    if (renamed !== undefined) return tableRenamed(table.name, renamed.name, position);
  }
  const hasRemedy = outboxes !== null || cause.remedy.includes('alter publication');
  return new PostgresSourceError(
    'PG_PUBLICATION_CHANGED',
    `${problem} Rows inserted since this change are not in the stream.`,
    advise`${hasRemedy ? advise`${cause} Then restart.` : 'Publish the inserts of the outbox again, and restart.'} The pipeline resumes if no row was missed, and otherwise reports how to recover.`,
    { position, cause },
  );
}
