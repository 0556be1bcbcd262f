import { isDeepStrictEqual } from 'node:util';
import { advise, strandline, type LogDoubt, type Position, type SourceIdentity } from '@strandline/core';
import { savedPatterns } from '@strandline/source-kit';
import { changedWithinSlot, isPublishedAlike } from '../catalog/coverage.js';
import { findRecreated } from '../catalog/dropped-outbox.js';
import { countExceptions, type ExceptionCount } from '../catalog/exceptions.js';
import { findFormerParents } from '../catalog/outboxes.js';
import { flushedEnd } from '../catalog/wal.js';
import { READ_LATER, recover } from '../config/remedies.js';
import { PostgresSourceError, type PostgresErrorCode } from '../config/errors.js';
import { formatLsn, maxLsn, minLsn, parseLsn, type Lsn } from '../position/lsn.js';
import { logPosition, parsePosition } from '../position/position.js';
import { findAttachedRows, REPAIR_ROWS, type DoubtAhead } from './attached-rows.js';
import { auditLog, waitForWriters } from './audit.js';
import type { SlotAccess, ContinuityPoint } from './checkpoint.js';
import { traceLineage } from './lineage.js';
import { lostCommits } from './lost-commits.js';
import type { ReadMark } from './read-mark.js';
import { findRenamedOut } from './renamed-tables.js';
import { tablesOf, type CheckedSession } from './session.js';
import { findSwap } from '../catalog/table-swap.js';
import type { SessionRequest } from './session-request.js';

const AUDIT_NEEDS =
  'The check needs two free replication slots and the test_decoding plugin, and runs again at the next start.';

/** The fields of an identity from which a check learns that the catalog has changed. */
const FINGERPRINT = [
  'publication',
  'membership',
  'table',
  'tableOid',
  'storage',
  'partitions',
  'checkedIn',
  'outboxesVersion',
  'outboxesOids',
  'exceptionsSince',
];

/** A gap that follows unread events. The stream hands those over, and then fails. */
export interface GapAhead {
  /** The end of the last transaction that may be handed over. */
  readonly at: Lsn;
  readonly error: Error;
  /** The outbox was dropped together with its schema. */
  readonly isReset: boolean;
  /** Replaces the present fingerprint in the offsets up to the gap, so that the next check finds the gap again. */
  readonly fingerprint: SourceIdentity;
}

/** Reports a gap. Throws its error, unless events before `completeTo` are still to be read. */
type OnGap = (code: PostgresErrorCode, problem: string, completeTo?: Lsn | null, isReset?: boolean) => void;

/** Proof that the stream has no gap after a checkpoint, or none before `gap`. Nothing can be streamed without one. */
export interface Continuity {
  readonly session: CheckedSession;
  /** The LSN at which to resume: the checkpoint, or earlier if a failover discarded log that held no events. */
  readonly lsn: Lsn;
  readonly mark: ReadMark;
  /** The exceptions that the proof covers. Null if the publication can have none. */
  readonly exceptions: ExceptionCount | null;
  readonly gap: GapAhead | null;
  /** The fingerprint is as in `GapAhead`. */
  readonly doubts: { readonly ahead: readonly DoubtAhead[]; readonly fingerprint: SourceIdentity } | null;
}

/**
 * The continuity check. The owner and readers call it when they start, take over or reconnect, and whenever the catalog
 * changes while they run. It throws unless the log before the checkpoint is the one that was read, and every outbox
 * insert after the checkpoint is in the stream. If events precede the first insert that is not, it returns that gap instead.
 */
export async function checkContinuity(
  session: CheckedSession,
  request: SessionRequest,
  from: ContinuityPoint,
  access: SlotAccess,
): Promise<Continuity> {
  const history = await checkHistory(session, request, from, access);
  // Whether the server sends a row whose transaction spans a change of the publication depends on the commits that it has
  // decoded before. So an audit holds only for a stream that begins where it began, and is repeated for one that begins within it.
  let auditedTo = minLsn(parseLsn(from.identity['auditedTo'] ?? '') ?? 0n, session.server.walEnd);
  const altered = { ...from.identity, publicationVersion: '' };
  const gaps: GapAhead[] = [];
  const check = async (identity: SourceIdentity, lsn: Lsn): Promise<void> => {
    const onGap: OnGap = (code, problem, at = null, isReset = false) => {
      if (at === null) throw gapError(code, problem, access, from.position);
      const error = gapError(code, problem, access, logPosition(at, 0));
      gaps.push({ at, error, isReset, fingerprint: fingerprintOf(identity) });
    };
    for (const audit of [checkCoverage, checkOutboxes])
      if (await audit(session, request, { ...from, identity, lsn }, access, onGap))
        auditedTo = await flushedEnd(session.sql);
  };
  // A replaced table is audited in any case. Only the true version shows that the former one was published throughout.
  const isAudited = wasReplaced(from, session) && session.outboxes === null;
  await check(history.lsn < auditedTo && !isAudited ? altered : from.identity, history.lsn);
  const exceptions = session.allowsExceptions ? await settledExceptions(session, request, access) : null;
  if (exceptions !== null && exceptions.hidden > 0) {
    // A removed exception is a change that the fingerprint lacks. The log before the fingerprint was taken has been
    // checked, or an operator has placed the offset and so accepted its gaps.
    const { timeline, exceptionsSince = '' } = from.identity;
    const since = (timeline === session.identity.timeline ? parseLsn(exceptionsSince) : null) ?? 0n;
    await check(altered, maxLsn(history.lsn, since));
  }
  if (request.onDoubt !== undefined)
    for (const doubt of await findOtherTables(session, from, access)) request.onDoubt(doubt);
  const ahead = request.onDoubt === undefined ? [] : await checkPartitions(session, request, from, access);
  const doubts = ahead.length === 0 ? null : { ahead, fingerprint: fingerprintOf(from.identity) };
  const tableSince = wasReplaced(from, session)
    ? formatLsn(session.server.walEnd)
    : from.identity['tableSince'];
  const { checkedIn } = from.identity;
  const identity = {
    ...session.identity,
    ...(checkedIn !== undefined && { checkedIn }),
    ...(tableSince !== undefined && { tableSince }),
    ...(auditedTo > 0n && { auditedTo: formatLsn(auditedTo) }),
  };
  const [gap = null] = gaps.sort((a, b) => Number(a.at - b.at));
  return { ...history, exceptions, gap, doubts, session: { ...session, identity } };
}

/** An empty version counts as a change, so it stands in for one that was never recorded. */
function fingerprintOf(identity: SourceIdentity): SourceIdentity {
  const fields = Object.entries(identity).filter(([name]) => FINGERPRINT.includes(name));
  return { ...Object.fromEntries(fields), publicationVersion: identity['publicationVersion'] ?? '' };
}

/**
 * An exception that has not committed counts like one that was removed. If it were accepted, it could take effect and be
 * removed after the audit without changing the count, so the count must be the same before and after a wait.
 */
async function settledExceptions(
  { sql, identity }: CheckedSession,
  { log }: SessionRequest,
  { signal }: SlotAccess,
): Promise<ExceptionCount> {
  for (let before: ExceptionCount | null = null; ;) {
    const now = await countExceptions(sql, identity.publication);
    if (now.hidden === 0 || isDeepStrictEqual(now, before)) return now;
    await waitForWriters(sql, { tables: [], former: null, altering: identity.publication, signal }, log);
    before = now;
  }
}

/** Checks that the log before the checkpoint is the one that was read. Throws `PG_TIMELINE` or `PG_RESTORED`. */
async function checkHistory(
  session: CheckedSession,
  request: SessionRequest,
  from: ContinuityPoint,
  access: SlotAccess,
): Promise<Pick<Continuity, 'lsn' | 'mark'>> {
  const { server, slot, clock } = session;
  const lineage = await traceLineage(
    session,
    request,
    from,
    slot && { ...access, confirmed: slot.confirmed },
  );
  if (lineage.loss !== null) throw await lostCommits(session, request, { from, lineage, role: access.role });
  const { read, lastEvent, mark } = lineage;
  const at = mark !== null && mark.at > clock ? mark.at : clock;
  return {
    lsn: minLsn(from.lsn, read),
    mark: { to: read, lastEvent, at, serverStart: server.startedAt },
  };
}

/** Returns whether the publication had changed, so that the log was audited. */
async function checkCoverage(
  session: CheckedSession,
  request: SessionRequest,
  from: ContinuityPoint,
  access: SlotAccess,
  onGap: OnGap,
): Promise<boolean> {
  const { slot, signal } = access;
  const { sql, table, identity: now } = session;
  const { identity: before, position } = from;
  const { log, publication, config } = request;
  // Logical messages do not depend on the publication.
  if (table === null) return false;
  const doubt = (change: string, occurrence: string, reason: string): void => {
    request.onDoubt?.({
      name: `unaudited log: ${reason}`,
      occurrence: `${change} ${occurrence}`,
      problem: `${change}, and the log could not be checked for rows that it lacks (${reason}).`,
      remedy: advise`${AUDIT_NEEDS} With a history, ${strandline('verify', '--repair')} delivers the missing rows.`,
    });
  };
  if (wasReplaced(from, session) && parsePosition(position).kind === 'snapshot')
    onGap('PG_TABLE_CHANGED', `The table ${table.name} was replaced during the start snapshot.`);
  const former = { name: before['table'] ?? table.name, oid: Number(before['tableOid'] ?? table.oid) };
  const audit = { tables: [table], former, slot, from: from.lsn, signal };
  if (wasReplaced(from, session) && request.passesDrops === true) {
    // The stream ends at the first gap after the last event of a former table. The next check begins there.
    const last = await auditLog(request, { ...audit, isFormerOnly: true, seek: 'published' });
    const next = await auditLog(request, {
      ...audit,
      from: last.completeTo ?? from.lsn,
      seek: 'unpublished',
    });
    onGap(
      'PG_PUBLICATION_CHANGED',
      `The table ${table.name} was replaced.`,
      next.completeTo ?? last.completeTo,
    );
    return true;
  }
  // The log may well be complete, but the dead letters are those of data that no longer exists, and would hold back the new rows.
  if (wasReplaced(from, session) && (await findRecreated(sql, before))?.what === 'schema') {
    const { completeTo } = await auditLog(request, { ...audit, isFormerOnly: true, seek: 'unpublished' });
    onGap(
      'PG_PUBLICATION_CHANGED',
      `The table ${table.name} was replaced together with its schema.`,
      completeTo,
      true,
    );
    return true;
  }

  const changed = !isPublishedAlike(before, now);
  const unrecorded = before['publicationVersion'] === undefined && !config.filtered;
  if (changed || (unrecorded && (await changedWithinSlot(sql, slot, now)))) {
    if (changed) {
      log.info(
        { publication, position },
        'the publication or the table changed: checking the log for missed rows',
      );
      await waitForWriters(sql, audit, log);
    }
    const swap = wasReplaced(from, session) ? await findSwap(sql, before, now) : null;
    const result = await auditLog(request, { ...audit, swap, seek: 'unpublished' });
    const change = `The publication ${publication} or the table ${table.name} was altered or replaced`;
    if (result.outcome === 'gap') {
      onGap(
        'PG_PUBLICATION_CHANGED',
        `${change}, and rows are not in the stream, beginning with ${String(result.rows)} of transaction ${result.xid}.`,
        result.completeTo,
      );
    }
    if (result.outcome === 'unknown' && !changed)
      doubt(`${change} within the slot`, now.publicationVersion, result.reason);
    else if (result.outcome === 'unknown') {
      if (result.lacksSlots && access.role === 'owner') throw waitsForSlots(change);
      onGap(
        'PG_PUBLICATION_CHANGED',
        `${change}, and the log could not be checked for missed rows (${result.reason}). ${AUDIT_NEEDS}`,
        result.completeTo,
      );
    }
  }

  // The server refuses SET UNLOGGED for a table that a publication names, but not for its partitions.
  const couldBeUnlogged = changed || table.partitioned || now.membership === '';
  if (couldBeUnlogged && (before['storage'] ?? now.storage) !== now.storage) {
    const result = await auditLog(request, { ...audit, seek: 'unlogged' });
    // The rows were inserted at some time before SET LOGGED, so any unread event may be newer.
    if (result.outcome === 'gap') {
      onGap(
        'PG_TABLE_UNLOGGED',
        `The table ${table.name} or a partition of it was unlogged until transaction ${result.xid}: up to ${String(result.rows)} rows are not in the stream.`,
      );
    }
    // TRUNCATE and VACUUM FULL leave the same trace as SET LOGGED.
    if (result.outcome === 'unknown')
      doubt(`The table ${table.name} was rewritten`, now.storage, result.reason);
  }
  return changed;
}

/** Searches for rows that were inserted into a table of `outboxes` before it joined the publication. Returns whether it had to. */
async function checkOutboxes(
  { sql, outboxes, identity: now }: CheckedSession,
  request: SessionRequest,
  { identity: before, lsn }: ContinuityPoint,
  access: SlotAccess,
  onGap: OnGap,
): Promise<boolean> {
  if (outboxes === null) return false;
  const altered = (['publication', 'publicationVersion'] as const).some(
    (field) => (before[field] ?? now[field]) !== now[field],
  );
  if (!altered && before['outboxesVersion'] === outboxes.fingerprint) return false;
  const joined = await outboxes.coverage.joinedWithin(sql, access.slot);
  // A table that was newly added to the config starts when it joins the publication.
  const patterns = savedPatterns(before);
  const tables = outboxes.tables
    .filter(({ table }) => altered || joined.has(table.oid))
    .filter(({ qualified }) => patterns.some((pattern) => pattern.matches(qualified)))
    .map(({ table }) => table);
  if (tables.length === 0) return false;
  const audit = { tables, former: null, slot: access.slot, from: lsn, signal: access.signal };
  await waitForWriters(sql, audit, request.log);
  const result = await auditLog(request, { ...audit, seek: 'unpublished' });
  if (result.outcome === 'complete') return true;
  if (result.outcome === 'unknown' && result.lacksSlots && access.role === 'owner')
    throw waitsForSlots(`The publication ${request.publication} has changed`);
  const problem =
    result.outcome === 'gap'
      ? `Rows were inserted into ${result.names} while the publication ${request.publication} did not cover them, beginning with ${String(result.rows)} in transaction ${result.xid}.`
      : `The publication ${request.publication} has changed, and the log could not be checked for missed rows (${result.reason}). ${AUDIT_NEEDS}`;
  onGap('PG_PUBLICATION_CHANGED', problem, result.completeTo);
  return true;
}

/** Finds former children and renamed tables. No comparison can settle these doubts, because the rows have left with their table. */
async function findOtherTables(
  { sql, table, outboxes, identity: now }: CheckedSession,
  { identity: before }: ContinuityPoint,
  { slot }: SlotAccess,
): Promise<LogDoubt[]> {
  const hadChild = table?.partitioned === false && before['partitions'] === '0' && now.partitions !== '0';
  const doubts = hadChild ? [formerChild({ name: table.name, oid: now.tableOid, xmin: now.partitions })] : [];
  if (outboxes === null || (before['outboxesVersion'] ?? outboxes.fingerprint) === outboxes.fingerprint)
    return doubts;
  return [
    ...doubts,
    ...(await findFormerParents(sql, outboxes.tables, slot)).map(formerChild),
    ...(await findRenamedOut(sql, outboxes.tables, before, slot)),
  ];
}

function formerChild({ name, oid, xmin }: Record<'name' | 'oid' | 'xmin', string>): LogDoubt {
  return {
    name: `child of ${oid} in ${xmin}`,
    problem: `The table ${name} has had a child table, whose rows are not in the stream.`,
    remedy: 'If the child still exists, insert its events into the outbox.',
  };
}

/** Finds the changes that may have given the outbox rows through another table, of which no audit can tell whether they are events. */
async function checkPartitions(
  session: CheckedSession,
  request: SessionRequest,
  from: ContinuityPoint,
  { slot, signal }: SlotAccess,
): Promise<DoubtAhead[]> {
  const [{ sql, table, identity: now }, before] = [session, from.identity];
  const doubts: DoubtAhead[] = [];
  const swap =
    table?.partitioned === true && wasReplaced(from, session) && (await findSwap(sql, before, now));
  if (swap)
    doubts.push({
      name: `table ${now.tableOid} swapped in ${swap.renamed}`,
      occurrence: swap.created,
      problem: `The table ${now.table} was replaced with a partitioned one, and the log cannot tell copies from new rows that bypassed the publication.`,
      remedy: REPAIR_ROWS,
    });
  if (['partitions', 'outboxesVersion'].some((field) => (before[field] ?? now[field]) !== now[field]))
    for (const { table: one } of tablesOf(session, request.config).filter((each) => each.table.partitioned)) {
      const audit = {
        seek: 'unpublished',
        tables: [one],
        former: one,
        slot,
        from: from.lsn,
        signal,
      } as const;
      const mayLackRows = async (): Promise<boolean> =>
        (await auditLog(request, audit)).outcome !== 'complete';
      doubts.push(...(await findAttachedRows(sql, one, slot, before['checkedIn'], mayLackRows)));
    }
  return doubts;
}

function waitsForSlots(change: string): Error {
  return new PostgresSourceError(
    'PG_SLOT_LIMIT',
    `${change}. Delivery waits for two free replication slots, to check the log for missed rows.`,
    'Drop an unused slot, or raise max_replication_slots (needs a restart). To list them: select slot_name, active from pg_replication_slots;',
    { transient: true, blocked: true },
  );
}

function wasReplaced({ identity: before }: ContinuityPoint, { identity: now }: CheckedSession): boolean {
  return (before['tableOid'] ?? now.tableOid) !== now.tableOid;
}

function gapError(
  code: PostgresErrorCode,
  problem: string,
  { role, slot }: SlotAccess,
  position: Position,
): Error {
  const remedy = role === 'owner' ? recover(slot) : READ_LATER;
  return new PostgresSourceError(code, `${problem} The stream is complete up to ${position}.`, remedy, {
    position,
  });
}
