import {
  warning,
  type LogReader,
  type LogReaderRequest,
  type LogStart,
  type Position,
  type SourceIdentity,
} from '@strandline/core';
import type { DecoderSink, ResumePoint } from '../protocol/decoder.js';
import { PostgresSourceError } from '../config/errors.js';
import { checkOwner } from '../continuity/identity.js';
import { LiveLog } from '../stream/live-log.js';
import type { Lsn } from '../position/lsn.js';
import { createPending, type PostgresPending } from '../stream/pending.js';
import { logPoint, logPosition, parsePosition } from '../position/position.js';
import { openSession, type CheckedSession } from '../continuity/session.js';
import { parseMicros } from '../position/timestamps.js';
import { flushedEnd, reachesBackTo } from '../catalog/wal.js';
import { StartTimeFilter } from './from-time.js';
import { historyGone, noHistory, onlyInSnapshot } from './history-gone.js';
import { PostgresLogReader } from './log-reader.js';
import { FreshSlot, SlotCopy, type TemporarySlot } from './temporary-slot.js';
import { checkContinuity } from '../continuity/continuity.js';
import type { SessionRequest } from '../continuity/session-request.js';

/** The slot and the position from which a reader starts. */
interface ReaderStart {
  readonly slot: TemporarySlot;
  readonly resume: ResumePoint;
  readonly time: StartTimeFilter | null;
}

/**
 * Opens a reader beside the owner. It creates nothing that outlives its session. Throws `PG_HISTORY_GONE` if the log
 * does not reach back far enough, and `PG_SLOT_LIMIT` if no replication slot is free.
 */
export async function openLogReader(
  request: SessionRequest,
  { from, isOffset = false, signal, log }: LogReaderRequest,
): Promise<LogReader> {
  const { slot: name } = request;
  const saved = isAfter(from) ? { identity: from.identity, watermark: from.after } : null;
  const session = await openSession(request, null, saved && { saved, role: 'reader' });
  let live: LiveLog | null = null;
  try {
    signal.throwIfAborted();
    const pending = createPending();
    const requested = await chooseStart(session, request, { from, signal, log }, pending);
    const checkpoint = {
      identity: identityAt(from, isOffset, session),
      position: logPosition(requested.resume.lsn, requested.resume.ordinal),
      lsn: requested.resume.lsn,
    };
    const continuity = await checkContinuity(session, request, checkpoint, {
      slot: name,
      role: 'reader',
      signal,
    });
    // A failover has discarded idle progress, and the new timeline may have events there.
    const fork = continuity.lsn < requested.resume.lsn ? logPosition(continuity.lsn, 0) : null;
    const { slot, resume, time } = fork === null ? requested : afterPosition(session, request, fork);
    const sink = time ?? fromSlot(slot, pending);
    // The server ignores a confirmed LSN of 0, so nothing is confirmed before it is delivered.
    live = await LiveLog.start(continuity, { request, resume, slot, confirmed: 0n, pending, sink });
    let start = fork ?? saved?.watermark ?? logPosition(slot.begins, 0);
    let mayLackEarlier = false;
    if (time !== null) {
      const found = await readUntilTime(time, live, pending, signal);
      if (found > slot.begins) start = logPosition(found, 0);
      mayLackEarlier = !(await checkReach(time, session, { slot: name, begins: slot.begins, log }));
    }
    signal.throwIfAborted();
    const { identity } = continuity.session;
    request.connector.leaveView();
    return new PostgresLogReader({ request, identity, start, mayLackEarlier, live, log, signal });
  } catch (error) {
    await live?.close();
    await request.connector.release(session.sql);
    throw error;
  }
}

/** Drops progress from before the slot's start. The server reports it while it decodes from restart_lsn. */
function fromSlot(slot: TemporarySlot, pending: PostgresPending): DecoderSink {
  return {
    event: (event, context) => {
      pending.event(event, context);
    },
    passed: (lsn, context) => {
      if (lsn >= slot.begins) pending.passed(lsn, context);
    },
  };
}

/** The recorded identity of the server at the start position. */
function identityAt(from: LogStart, isOffset: boolean, session: CheckedSession): SourceIdentity {
  if (from === 'now') return session.identity;
  if (!isAfter(from)) return {};
  // An audit decodes the backlog twice, and a running owner would release the offset meanwhile, at every attempt.
  if (isOffset) return from.identity;
  // A bare position comes with the current identity, which does not prove that the publication was the same then.
  // An identity that names a former table is a recorded one.
  const { publicationVersion, auditedTo: _, ...rest } = from.identity;
  const { tableOid, publicationVersion: current } = session.identity;
  return publicationVersion === current && (rest['tableOid'] ?? tableOid) === tableOid ? rest : from.identity;
}

function isAfter(from: LogStart): from is Extract<LogStart, { readonly after: string }> {
  return typeof from === 'object' && 'after' in from;
}

async function chooseStart(
  session: CheckedSession,
  request: SessionRequest,
  { from, signal, log }: Pick<LogReaderRequest, 'from' | 'signal' | 'log'>,
  pending: PostgresPending,
): Promise<ReaderStart> {
  const { slot: name, config } = request;
  const { sql, server, identity } = session;
  if (from === 'now') {
    // The server starts at the new slot's consistent point, which is later than this.
    const resume = { lsn: server.walEnd, ordinal: 0 };
    return { slot: new FreshSlot(name, { sql, log, signal }), resume, time: null };
  }
  if (isAfter(from)) {
    const { after } = from;
    checkOwner({ identity: from.identity, watermark: after }, identity, session.slot !== null);
    if (parsePosition(after).kind === 'snapshot') throw onlyInSnapshot(after);
    if (session.slot === null) throw noHistory(name, after);
    return afterPosition(session, request, after);
  }
  const text = from === 'earliest' ? 'its beginning' : from.time;
  const micros = from === 'earliest' ? null : parseTime(from.time);
  if (session.slot === null) throw noHistory(name, text);
  const { confirmed: begins } = session.slot;
  const resume = { lsn: begins, ordinal: 0 };
  const slot = new SlotCopy({ slot: name, from: null, notBefore: begins, deadline: config.silenceTimeout });
  if (micros === null) return { slot, resume, time: null };
  const time = new StartTimeFilter({ pending, time: micros, text, head: await flushedEnd(sql), begins });
  return { slot, resume, time };
}

function afterPosition(
  session: CheckedSession,
  { slot: name, config }: SessionRequest,
  after: Position,
): ReaderStart {
  const { lsn, ordinal } = logPoint(after);
  const slot = new SlotCopy({
    slot: name,
    from: { lsn, text: after },
    notBefore: session.slot?.confirmed,
    deadline: config.silenceTimeout,
  });
  return { slot, resume: { lsn, ordinal }, time: null };
}

function parseTime(text: string): bigint {
  const time = parseMicros(text);
  if (time !== null) return time;
  throw new PostgresSourceError(
    'PG_POSITION',
    `${JSON.stringify(text)} is not a time.`,
    'Use ISO 8601 with a time zone, such as 2026-11-30T06:20:45Z.',
  );
}

/** Reads until the first transaction at or after the time, or until the LSN at which the log ended when reading began. */
async function readUntilTime(
  time: StartTimeFilter,
  live: LiveLog,
  pending: PostgresPending,
  signal: AbortSignal,
): Promise<Lsn> {
  const wake = (): void => {
    pending.wake();
  };
  signal.addEventListener('abort', wake, { once: true });
  try {
    for (;;) {
      signal.throwIfAborted();
      if (time.start !== null) return time.start;
      await live.advance();
    }
  } finally {
    signal.removeEventListener('abort', wake);
  }
}

/**
 * Whether the slot is known to reach back to the time. Throws if it is known not to, and logs a warning if that is
 * uncertain.
 */
async function checkReach(
  time: StartTimeFilter,
  { sql }: CheckedSession,
  {
    slot,
    begins,
    log,
  }: { readonly slot: string; readonly begins: Lsn; readonly log: LogReaderRequest['log'] },
): Promise<boolean> {
  if (time.sawEarlier) return true;
  const reach = await reachesBackTo(sql, begins, time.time);
  if (reach === 'no') throw historyGone(slot, begins, time.text);
  if (reach === 'yes') return true;
  log.warn(
    {
      time: time.text,
      begins: logPosition(begins, 0),
      ...warning('PG_HISTORY_GONE', 'To be sure of a range, start at a bookmark, or configure history.'),
    },
    'the log has no transaction older than the start time, so it may not reach back that far',
  );
  return false;
}
