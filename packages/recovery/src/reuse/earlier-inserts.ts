import { crc32 } from 'node:zlib';
import {
  compareIdentities,
  identityKey,
  isUndeliverable,
  UNDELIVERABLE_CHECKSUM,
  type HistoryEntry,
  type HistorySpan,
  type IdListStore,
  type OutboxEvent,
  type RecordedEntry,
  type RecordedId,
  type SourceStream,
} from '@strandline/core';
import {
  decodePosition,
  isErasedKey,
  isLogPosition,
  isSameServer,
  type Compare,
  type HistoryConfig,
} from '@strandline/delivery';
import { changedChecksumOf, entryOf, pairOf, wasUndeliverable } from '../history/entries.js';
import { isVoid } from '../history/generations.js';
import type { GapNote, HistoryNotes } from '../history/notes.js';
import { ExpiredIds, tableOfId } from '../history/seen-ids.js';
import { beforeExpiry, hasExpired, isCut, isLogSpan, logSpans } from '../history/spans.js';
import { firstItems } from '../ledger/ledger.js';
import { GAP, INSERTS, REUSE, REUSED_UP_TO, type Insert } from '../ledger/records.js';
import { integerOf } from '../support/id-runs.js';
import { insertBefore, insertOf, isFromTable, isSameRecord, nameOf, timeOf } from './inserts.js';

/** A pipeline's history, as one session sees it. */
export interface Records {
  readonly pipeline: string;
  readonly history: HistoryConfig;
  readonly lists: IdListStore;
  readonly notes: HistoryNotes;
  readonly stream: SourceStream;
  spans(): readonly HistorySpan[];
  /** The id of the span that the session began in. A replay has none. */
  readonly firstSpan?: number | undefined;
  /** The entries with these ids that the session has yet to write. */
  unwritten(ids: ReadonlySet<string>): readonly HistoryEntry[];
}

/** As in `Insert`. */
export function serverIn({ identity }: Pick<HistorySpan, 'identity'>): number {
  return crc32(identityKey(identity, 'log', 'server'));
}

/** The server of every event so far, as in `Insert`. Null if the pipeline has read from several. */
export function onlyServer(records: Records): number | null {
  const { notes, stream } = records;
  const servers = [...notes.servers, ...records.spans().map(({ identity }) => identity)];
  return servers.every((identity) => isSameServer(identity, stream.identity)) ? serverIn(stream) : null;
}

/** By `nameOf`, the inserts of those of the events' ids that are known to be reused. */
export function storedInserts(
  { lists, pipeline }: Pick<Records, 'lists' | 'pipeline'>,
  events: readonly OutboxEvent[],
): Promise<Map<string, readonly Insert[]>> {
  return firstItems(lists, pipeline, INSERTS, [...new Set(events.map(nameOf))]);
}

/** The events whose ids a later insert has taken, so that the table's row is not theirs. */
export async function replacedAmong(
  records: Pick<Records, 'lists' | 'pipeline'>,
  events: readonly OutboxEvent[],
): Promise<OutboxEvent[]> {
  const stored = await storedInserts(records, events);
  return events.filter((event) => {
    const inserts = stored.get(nameOf(event)) ?? [];
    const own = inserts.findIndex(({ transaction }) => isSameRecord(transaction, event.transaction));
    // A repair's row may be the corrected one, although it has got a new key.
    return (
      own >= 0 && inserts.slice(own + 1).some((one) => !isFromTable(one) && one.reuse !== inserts[own]?.reuse)
    );
  });
}

/** By `nameOf`, every known insert that has had the id of one of the events. A filtered one does not count: its key was never used. */
export async function earlierInserts(
  records: Records,
  events: readonly OutboxEvent[],
): Promise<Map<string, Insert[]>> {
  const { pipeline, history, lists, stream } = records;
  const ids = new Set(events.map(({ id }) => id));
  // In this order, because an entry moves from the session to the history, and from there to the expired ids.
  const unwritten = Map.groupBy(records.unwritten(ids), ({ id }) => id);
  const [recorded, stored] = await Promise.all([
    history.store.lookUp(pipeline, [...ids], { entries: true }),
    storedInserts(records, events),
  ]);
  const expired =
    [...ids].some((id) => !hasEvent(recorded.get(id))) && (await new ExpiredIds(lists, pipeline).read());
  const rows = events.flatMap((event) =>
    isFromTable(event) && (recorded.has(event.id) || stored.has(nameOf(event))) ? event.id : [],
  );
  const accepted = rows.length === 0 ? undefined : await history.store.accepted(pipeline, rows);
  const found = new Map<string, Insert[]>();
  for (const event of events) {
    const { id, table } = event;
    const { entries = [], expiredChecksum, expiredStamp: stamp, spans } = recorded.get(id) ?? {};
    const counts = (entry: Pick<RecordedEntry, 'table' | 'filtered' | 'key'>): boolean =>
      mayHaveUsedKey(entry) && (entry.table ?? table) === table;
    const own = [
      ...(await Promise.all(entries.filter(counts).map((entry) => recordedInsert(records, entry, event)))),
      ...(unwritten.get(id) ?? [])
        .filter((entry) => counts(entry) && !entries.some((one) => isReadAgain(entry, one, records)))
        .map((entry) => insertOf(entry, serverIn(stream))),
    ];
    const kept = stored.get(nameOf(event)) ?? [];
    const inserts = [
      ...kept.map((one) => ({
        ...own.find((other) => isSameRecord(other.transaction, one.transaction)),
        ...one,
      })),
      ...own.filter(({ transaction }) => !kept.some((one) => isSameRecord(one.transaction, transaction))),
    ];
    const time = stamp?.committedAt ?? expiredBefore(records);
    const forgotten = expired === false ? undefined : expired.get(tableOfId(id, stream.identity));
    const isForgotten =
      !hasEvent(recorded.get(id)) && forgotten?.runs.has(integerOf(id, table) ?? NaN) === true;
    const isRemembered = (expiredChecksum ?? null) !== null || (spans?.length === 0 && !isForgotten);
    // `kept` has every insert of its id, and knows more of them than an expired record.
    if (isRemembered && kept.length === 0)
      inserts.unshift({ ...insertBefore(time), stamp, checksum: expiredChecksum ?? null });
    if (isForgotten) {
      const [until, [first]] = [Date.parse(forgotten.until), inserts];
      // The history forgets an id only when its row is gone.
      if (first === undefined || (kept.length === 1 && first.reuse === undefined && timeOf(first) <= until))
        inserts[0] = { ...(first ?? insertBefore(until)), isGone: true };
    }
    const plan = planNoteOf(event, records.notes);
    const isSuspect = plan?.suspectsReuse === true || hasNewKeys(records, event);
    if (isSuspect && isFromTable(event) && !isLogPosition(event.position) && !isUndeliverable(event))
      for (const [index, one] of inserts.entries())
        if (fitsManyRows(one)) inserts[index] = { ...one, isGone: true };
    const readBefore = entries.find((entry) => isReadAgain(event, entry, records));
    // The row may have been updated since its repair has compared it with the history.
    const hasFitted = recorded.has(id) && plan?.hasNoReuse === true;
    const vouched =
      isFromTable(event) && vouchedInsert(event, inserts, readBefore, accepted?.get(id), hasFitted);
    if (vouched)
      inserts.push({ ...insertOf(entryOf(event, false), null), reuse: vouched.reuse, by: vouched.by });
    found.set(nameOf(event), inserts);
  }
  return found;
}

/**
 * Whether an id of the event's table has come again. A record that fits many events then lends its key to none of them, because a
 * repeat under a new key is safer than a dropped event.
 */
function hasNewKeys({ notes }: Records, { table }: OutboxEvent): boolean {
  const isAnswered = notes.all.each(REUSE).some(([, one]) => one.table === table && one.answer?.is === 'new');
  return isAnswered || notes.all.get(REUSED_UP_TO)?.some(([name]) => name === table) === true;
}

/** An undeliverable row is recorded without its content. It may have had no key either, and its type expires with the entry. */
function fitsManyRows({ checksum, stamp, content }: Insert): boolean {
  return checksum === UNDELIVERABLE_CHECKSUM && (stamp?.keyChecksum === 0 || content === undefined);
}

/** False if the id has only filtered entries, or only the pending mark of an event that has expired without its row. */
function hasEvent(recorded: RecordedId | undefined): boolean {
  const { spans, pending, entries = [], expiredChecksum = null } = recorded ?? {};
  const isRemembered = expiredChecksum !== null || (spans?.length === 0 && pending === false);
  return isRemembered || entries.some(mayHaveUsedKey);
}

/** An erased event that is read again is recorded as filtered, and its first entry may have been lost. */
function mayHaveUsedKey({ filtered, key }: Pick<RecordedEntry, 'filtered' | 'key'>): boolean {
  return filtered !== true || isErasedKey(key);
}

/**
 * Whether only a time can be compared with the insert, and the event counts as another one because no span has had its position. The
 * event could still have come in a start snapshot, from another server, or in a span that has expired. That must be ruled out, unless
 * the table's ids have come again.
 */
export function isOtherThanForgotten(records: Records, event: OutboxEvent, insert: Insert): boolean {
  const [{ stream, notes }, { position }, spans] = [records, event, records.spans()];
  // What is remembered of an undeliverable row has neither its content nor its type.
  const isComparable =
    insert.checksum === UNDELIVERABLE_CHECKSUM && insert.content === undefined && isFromTable(insert)
      ? (insert.stamp?.keyChecksum ?? 0) !== 0
      : insert.stamp !== undefined || (insert.checksum !== null && !isUndeliverable(event));
  if (isComparable || !isLogPosition(position)) return false;
  const compare: Compare = (a, b) => stream.compare(a, b);
  const here = spans.filter(({ identity }) => isSameServer(identity, stream.identity));
  if (here.length === 0) return false;
  const reaching = logSpans(spans.map(beforeExpiry), compare).filter(
    ({ through }) => compare(position, through) <= 0,
  );
  if (reaching.some(({ after }) => compare(after, position) < 0)) return false;
  // Expiry keeps the furthest span, and the origin outlasts the first.
  const { origin } = notes;
  const isOutside =
    origin !== undefined &&
    isLogPosition(origin) &&
    (reaching.length === 0 || (!notes.hasMoved && compare(position, origin) <= 0));
  const hasAllSpans = spans.every(
    (span, index) => span.id === index + 1 && here.includes(span) && (isLogSpan(span) || !hasExpired(span)),
  );
  return isOutside || hasAllSpans || hasNewKeys(records, event) || timeOf(event) > timeOf(insert);
}

/** A time by which the events of all expired entries had committed. */
function expiredBefore(records: Records): number {
  const since = records.spans().map((span) => Date.parse(span.since ?? '') || 0);
  return Math.min(Date.now() - records.history.retention, Math.max(0, ...since));
}

async function recordedInsert(
  records: Records,
  recorded: RecordedEntry,
  event: OutboxEvent,
): Promise<Insert> {
  const needsType = wasUndeliverable(recorded) && (isFromTable(event) || isFromTable(recorded));
  const entry = { ...recorded, content: needsType ? await contentOf(records, recorded) : null };
  const [{ notes, stream }, spans] = [records, records.spans()];
  const span = spans.find(({ id }) => id === entry.span);
  if (span === undefined || !isLogPosition(entry.position)) return insertOf(entry, null);
  const isAfter = (position: string | undefined): boolean =>
    position === undefined || (!span.obsolete && stream.compare(entry.position, position) > 0);
  // A span names the last server that has extended it.
  const isHere = serverIn(span) === serverIn(stream) && isAfter(notes.serverSince(stream.identity));
  // Two positions of one span can be compared even after a move, unless that was to another kind of database.
  const isComparable = compareIdentities(span.identity, stream.identity, 'source') === 'same';
  const isCutOff = isCut(span) && isComparable && stream.compare(entry.position, span.through) > 0;
  const isGone = isVoid(span, spans) || isCutOff;
  return { ...insertOf(entry, isHere ? serverIn(stream) : null), ...(isGone && { isGone }) };
}

async function contentOf(
  { history, pipeline }: Records,
  { span, key, position }: RecordedEntry,
): Promise<HistoryEntry['content']> {
  for await (const page of history.store.read(pipeline, { span, key, content: true }))
    for (const entry of page) if (entry.position === position) return entry.content;
  return null;
}

/**
 * Whether the row is read again by the repair or the start snapshot that made the entry, so that a difference is an update. A repair
 * leaves out a row whose id was taken meanwhile. After a snapshot, the log has the insert of such a row, and that is compared.
 */
function isReadAgain(
  row: Pick<OutboxEvent, 'key' | 'position'>,
  entry: RecordedEntry,
  { firstSpan }: Records,
): boolean {
  const [was, is] = [decodePosition(entry.position), decodePosition(row.position)];
  if (was.kind === 'repair' && is.kind === 'repair') return was.plan === is.plan && was.row === is.row;
  // The span may have all its rows already, because a slow key can keep the offset in the snapshot.
  const isResumed = entry.span === firstSpan;
  return was.kind === 'snapshot' && is.kind === 'snapshot' && isResumed && entry.key === row.key;
}

function planNoteOf({ position }: OutboxEvent, notes: HistoryNotes): GapNote | undefined {
  const place = decodePosition(position);
  return place.kind === 'repair' ? (notes.all.get(GAP, place.plan) ?? undefined) : undefined;
}

/** The insert that a row is even if the two differ: it is read again, or an operator has accepted it as reformatted or changed. */
function vouchedInsert(
  row: OutboxEvent,
  inserts: readonly Insert[],
  readBefore: RecordedEntry | undefined,
  accepted: number | null | undefined,
  hasFitted: boolean,
): Insert | undefined {
  return inserts.findLast(
    ({ transaction, checksum, isGone }) =>
      (hasFitted && isGone !== true) ||
      (readBefore !== undefined && isSameRecord(readBefore.transaction, transaction)) ||
      accepted === changedChecksumOf(row) ||
      (checksum !== null && accepted === pairOf(checksum, row)),
  );
}
