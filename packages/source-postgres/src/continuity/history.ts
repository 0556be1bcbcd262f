import type { Position } from '@strandline/core';
import { postgresLiteral, quoteName } from '@strandline/sql-kit';
import { RESUME_AT_SLOT, READ_LATER, snapshotRemedy } from '../catalog/remedies.js';
import { timelineEnd } from '../catalog/server.js';
import { postgresError } from '../config/errors.js';
import { unhurried } from '../connection/connection.js';
import { formatLsn, maxLsn, minLsn, parseLsn, type Lsn } from '../position/lsn.js';
import { logPosition, parsePosition, readBound } from '../position/position.js';
import { parseMicros } from '../position/timestamps.js';
import type { Access, Checkpoint } from './checkpoint.js';
import { savedMark, type ReadMark } from './read-mark.js';
import type { Session, SessionRequest } from './session.js';
import { withSlotCopies } from './slot-copies.js';

/** Microseconds by which commit times may be out of order, or the server's clock may have been set back. */
const CLOCK_TOLERANCE = 5_000_000n;

export interface History {
  /** Where to resume: the checkpoint, or earlier if a failover discarded log that held no events. */
  readonly lsn: Lsn;
  readonly mark: ReadMark;
}

/** Checks that the log before the checkpoint is the one that was read. Throws `PG_TIMELINE` or `PG_RESTORED`. */
export async function checkHistory(
  session: Session,
  request: SessionRequest,
  from: Checkpoint,
  access: Access,
): Promise<History> {
  const { server } = session;
  const remedy = remedyFor(access, from.position);
  const settled = maxLsn(from.lsn, readBound(from.furthest ?? from.position));
  const saved = savedMark(from.identity);
  const mark = saved !== null && settled <= saved.to ? saved : null;
  const lastEvent = mark?.lastEvent ?? logPosition(settled, 0);
  let read = maxLsn(settled, readBound(lastEvent));

  const timeline = Number(from.identity['timeline'] ?? server.timeline);
  const promoted = timeline !== server.timeline;
  if (promoted) {
    const fork = await timelineEnd(request.connector, server.timeline, timeline);
    const needed = access.role === 'owner' ? readBound(lastEvent) : read;
    if (fork === null || needed > fork)
      throw forked(session, from.position, remedy, { timeline, fork, needed });
    read = minLsn(read, fork);
  }

  if (read > (await logEnd(session))) throw restored(session, from.position, remedy, 'ends before');
  // Restoring files takes a restart.
  if (mark !== null && mark.serverStart !== server.startedAt) {
    const latest = latestCommit(mark, promoted ? null : parseMicros(server.startedAt));
    if (await wasOverwritten(session, request, access, { read, lastEvent, latest }))
      throw restored(session, from.position, remedy, 'has different transactions before');
  }
  const at = mark !== null && mark.at > session.clock ? mark.at : session.clock;
  return {
    lsn: minLsn(from.lsn, read),
    mark: { to: read, lastEvent, at, serverStart: server.startedAt },
  };
}

/** Asked now, because another process may have saved the offset after the session was opened. */
async function logEnd({ sql }: Session): Promise<Lsn> {
  const { rows } = await sql.query<{ lsn: string }>('select pg_current_wal_insert_lsn()::text as lsn');
  return parseLsn(rows[0]?.lsn ?? '') ?? 0n;
}

/** The latest commit time of a transaction that was read. */
function latestCommit({ at }: ReadMark, restartedAt: bigint | null): bigint {
  const tolerated = at + CLOCK_TOLERANCE;
  return restartedAt !== null && restartedAt > at && restartedAt < tolerated ? restartedAt : tolerated;
}

/**
 * A restored server writes new transactions at LSNs that were already read, and may have passed the offset by now. Its
 * slot was restored too, so it shows them: one committed after the read, or the last event's transaction is gone.
 */
async function wasOverwritten(
  { slot }: Session,
  { connector, publication }: SessionRequest,
  access: Access,
  { read, lastEvent, latest }: { readonly read: Lsn; readonly lastEvent: Position; readonly latest: bigint },
): Promise<boolean> {
  if (slot === null || slot.confirmed >= read) return false;
  const last = parsePosition(lastEvent);
  const expected = last.kind === 'log' && last.ordinal > 0 ? last.lsn : 0n;
  return withSlotCopies(connector, access.signal, async (sql, copy) => {
    const name = postgresLiteral(access.role === 'owner' ? access.slot : await copy(access.slot, 'pgoutput'));
    // A Begin message is 'B', the commit LSN and the commit time, both big-endian.
    // A message outside a transaction is 'M', a zero flag and its end, which is one byte after its position.
    const { rows } = await sql.query<{ newer: boolean | null; found: boolean | null }>(
      unhurried(`
        select bool_or(get_byte(data, 0) = ascii('B') and substr(data, 2, 8) < int8send(${String(read)})
                       and substr(data, 10, 8) > int8send(${String(latest)})) as newer,
               bool_or(substr(data, 1, 9) = 'B' || int8send(${String(expected)})
                       or substr(data, 1, 10) = 'M' || decode('00', 'hex') || int8send(${String(expected + 1n)})) as found
        from pg_logical_slot_peek_binary_changes(${name}, '${formatLsn(read)}', null, 'proto_version', '1',
          'publication_names', ${postgresLiteral(quoteName(publication))}, 'messages', 'true')`),
    );
    if (rows[0]?.newer === true) return true;
    if (rows[0]?.found === true) return false;
    const retained = await sql.query(
      `select from pg_replication_slots where slot_name = ${name} and confirmed_flush_lsn <= '${formatLsn(expected)}'`,
    );
    return retained.rows.length > 0;
  });
}

function forked(
  session: Session,
  position: Position,
  remedy: string,
  { timeline, fork, needed }: { readonly timeline: number; readonly fork: Lsn | null; readonly needed: Lsn },
): Error {
  const relation =
    fork === null
      ? `does not descend from timeline ${String(timeline)}`
      : `left timeline ${String(timeline)} at ${formatLsn(fork)}, the last position known to be complete`;
  return postgresError(
    'PG_TIMELINE',
    `The server is on timeline ${String(session.server.timeline)}, which ${relation}. Events were read up to ${formatLsn(needed)} of the old timeline, so a failover or a restore may have discarded some.`,
    remedy,
    { position },
  );
}

function restored(session: Session, position: Position, remedy: string, evidence: string): Error {
  const complete = session.slot && logPosition(session.slot.confirmed, 0);
  return postgresError(
    'PG_RESTORED',
    `The server's log ${evidence} ${position}, which was already read: the database was restored to an earlier state.` +
      (complete === null ? '' : ` The last position known to be complete is that of the slot, ${complete}.`),
    remedy,
    { position: complete ?? position },
  );
}

function remedyFor({ role, slot }: Access, position: Position): string {
  if (role === 'reader') return READ_LATER;
  const review =
    'Review the effects of handled events that the database no longer has; new rows may reuse their ids.';
  if (parsePosition(position).kind === 'snapshot') return `${review} ${snapshotRemedy(slot)}`;
  return `${review} To continue with everything that the slot holds, ${RESUME_AT_SLOT}.`;
}
