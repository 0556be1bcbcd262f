import { advise, type Position, type Remedy } from '@strandline/core';
import { READ_LATER, recover, RESUME_AT_SLOT } from '../config/remedies.js';
import type { ConnectedServer } from '../catalog/server.js';
import { hasSlot } from '../catalog/slot.js';
import { PostgresSourceError } from '../config/errors.js';
import { formatLsn } from '../position/lsn.js';
import { logPosition, readBound } from '../position/position.js';
import { checkpointOf, type SlotAccess, type ContinuityPoint, type SavedPosition } from './checkpoint.js';
import { findUsableSlot } from './copied-slot.js';
import { traceLineage, type Lineage } from './lineage.js';
import { describeReusableIds } from './reusable-ids.js';
import type { SessionRequest } from './session-request.js';

const REVIEW = 'Review the effects of handled events that the database no longer has.';

/** The position at which the owner or a reader is about to resume. */
export interface Resumption {
  readonly saved: SavedPosition;
  readonly role: SlotAccess['role'];
}

interface Loss {
  readonly from: ContinuityPoint;
  readonly lineage: Lineage;
  readonly role: SlotAccess['role'];
}

/** The part of `checkHistory` that needs no slot. A position of another cluster is left to `checkOwner`. */
export async function refuseLostCommits(
  connected: ConnectedServer,
  request: SessionRequest,
  { saved, role }: Resumption,
): Promise<void> {
  if (saved.identity['system'] !== connected.server.systemIdentifier) return;
  const from = checkpointOf(saved);
  const lineage = await traceLineage(connected, request, from, null);
  if (lineage.loss !== null) throw await lostCommits(connected, request, { from, lineage, role });
}

/** `PG_TIMELINE` or `PG_RESTORED`. The reusable ids belong to the problem, which stays if the remedy is replaced. */
export async function lostCommits(
  connected: ConnectedServer,
  request: SessionRequest,
  { from, lineage, role }: Loss,
): Promise<Error> {
  const { position } = from;
  const complete = await completeSlotPosition(connected, request, lineage);
  const ids = await describeReusableIds(connected.sql, request.config, from.identity);
  const remedy = role === 'reader' ? READ_LATER : await ownerRemedy(connected, request, complete);
  if (lineage.loss === 'timeline')
    return new PostgresSourceError('PG_TIMELINE', [forked(connected, lineage), ...ids].join(' '), remedy, {
      position,
    });
  const evidence = lineage.loss === 'truncated' ? 'ends before' : 'has different transactions before';
  const problem = [
    `The server's log ${evidence} ${position}, which was already read: the database was restored to an earlier state.`,
    ...(complete === null
      ? []
      : [`The last position known to be complete is that of the slot, ${complete}.`]),
    ...ids,
  ];
  return new PostgresSourceError('PG_RESTORED', problem.join(' '), remedy, {
    position: complete ?? position,
  });
}

/** Null if the slot is missing, or begins after what was read and so lacks rows. */
async function completeSlotPosition(
  connected: ConnectedServer,
  request: SessionRequest,
  { read }: Lineage,
): Promise<Position | null> {
  const slot = await findUsableSlot(connected, request);
  return slot === null || slot.confirmed > read ? null : logPosition(slot.confirmed, 0);
}

function forked({ server }: ConnectedServer, { timeline, fork, lastEvent }: Lineage): string {
  const relation =
    fork === null
      ? `does not descend from timeline ${String(timeline)}`
      : `left timeline ${String(timeline)} at ${formatLsn(fork)}, the last position known to be complete`;
  return `The server is on timeline ${String(server.timeline)}, which ${relation}. Events were read up to ${formatLsn(readBound(lastEvent))} of the old timeline, so a failover or a restore may have discarded some.`;
}

async function ownerRemedy(
  { sql }: ConnectedServer,
  { slot }: SessionRequest,
  complete: Position | null,
): Promise<Remedy> {
  const around = (steps: Remedy): Remedy => advise`${REVIEW} Then ${steps}`;
  const withoutHistory = complete === null ? undefined : around(RESUME_AT_SLOT);
  return recover((await hasSlot(sql, slot)) ? slot : null, { around, withoutHistory });
}
