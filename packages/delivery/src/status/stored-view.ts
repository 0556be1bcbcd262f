/*
 * A key that fails or is held for long overflows to the dead-letter table, and then has no strand. To an operator it is failing or
 * held all the same, so it gets the view of a strand, from the session's record of it and from the table.
 */
import { shortError, timedBy, type WaitingKey } from '@strandline/core';
import type { StoredKey } from '../dead-letters/stored-keys.js';
import type { SessionView } from '../session/view.js';
import { canonicalKey } from '../support/short-key.js';
import { storedEventsOf, viewOf, type StrandView, type ViewSnapshot } from './strand-view.js';

/** The session's record of a key without a strand, unless the key only waits as a parked one. */
export function storedKeyOf(
  { deadLetters, executor }: SessionView,
  key: string,
): Readonly<StoredKey> | undefined {
  const stored = deadLetters?.stored(key);
  if (stored === undefined || executor.strands.get(key) !== undefined) return undefined;
  return isParked(stored) && !executor.holds.has(key) ? undefined : stored;
}

export function isParked({ reportedState, isOverflow }: Readonly<StoredKey>): boolean {
  return reportedState === null ? !isOverflow : reportedState === 'parked';
}

export function storedStateOf(
  { executor }: SessionView,
  { key, attempts }: Readonly<StoredKey>,
): StrandView['state'] {
  if (executor.holds.has(key)) return 'held';
  return (attempts?.dueAt ?? 0) > performance.now() ? 'backoff' : 'ready';
}

/**
 * The view of a key, wherever its events are. Null if it has none, or is parked.
 *
 * @param table by key, what the dead-letter table has. Null if it was not read.
 */
export function pendingViewOf(
  snapshot: ViewSnapshot,
  key: string,
  table: ReadonlyMap<string, WaitingKey> | null,
): StrandView | null {
  const { session } = snapshot;
  const waiting = table?.get(key);
  const strand = session.executor.strands.get(key);
  if (strand !== undefined) return viewOf(strand, snapshot, waiting);
  const stored = storedKeyOf(session, key);
  // The record of a held key outlasts the discard of all its events.
  if (stored === undefined || (table === null ? stored.letters <= 0 : waiting === undefined)) return null;
  return storedViewOf(session, stored, waiting);
}

/** @param table the table's word on the key, which is newer than the record if an operator has skipped or discarded events */
function storedViewOf(session: SessionView, stored: Readonly<StoredKey>, table?: WaitingKey): StrandView {
  const { key, head: noted } = stored;
  const [now, wall] = [performance.now(), Date.now()];
  const when = (time: number): string => new Date(wall - now + time).toISOString();
  // After a takeover, neither knows the first event while the table does not answer.
  const { id = '', type = null, position = '' } = table?.first ?? noted ?? {};
  const committedAt = table?.first?.committedAt ?? noted?.commitTime ?? when(now);
  const attempts = stored.attempts?.id === id ? stored.attempts : null;
  const failures = attempts?.calls.failures ?? null;
  const state = storedStateOf(session, stored);
  const depth = Math.max(1, storedEventsOf(session, key, table));
  return {
    key,
    ...(noted?.group !== undefined && { group: canonicalKey(noted.group) }),
    state,
    held: state === 'held',
    depth,
    stored: depth,
    head: { id, type, position, committedAt },
    age: Math.max(0, wall - Date.parse(committedAt)),
    attempts: attempts?.calls.attempt ?? 0,
    firstFailedAt: failures && when(failures.firstAt),
    lastFailedAt: failures && when(failures.lastAt),
    lastError: failures && shortError(failures.lastError),
    history: timedBy(failures?.history ?? [], when),
    nextTryAt: state === 'backoff' && attempts !== null ? when(attempts.dueAt) : null,
    turn: null,
    holdsUp: { behind: depth - 1, watermark: null },
  };
}
