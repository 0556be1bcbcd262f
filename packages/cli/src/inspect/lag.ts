import type { LogState, Offset } from '@strandline/core';
import { isOtherLog, type InstanceDetails } from '@strandline/pipeline';
import type { PipelineSnapshot } from './collect.js';
import { valueOf } from './query.js';

/** How far the pipeline is behind its log. Unknown values are null. */
export interface Lag {
  /** Events on their way to the handler, also in the dead-letter table. The count is exact only if the owner has read to the end of the log. */
  readonly events: number | null;
  /** The unread part of the log may hold more events, or, without an owner, the dead-letter table. */
  readonly moreEvents: boolean;
  /** Bytes of log after the saved offset, including writes to other tables. An estimate of the remaining work. */
  readonly bytes: number | null;
  /** Seconds since the commit of the oldest of those events, or 0 if there is none. */
  readonly seconds: number | null;
}

/**
 * @param areReleased some keys in the dead-letter table are neither parked nor held. Only an owner counts their events.
 * @param isRefused a start would not continue from the offset
 */
export function lagOf(
  offset: Offset | null,
  state: LogState | null,
  owner: InstanceDetails | null,
  areReleased = false,
  isRefused = false,
): Lag {
  // Positions of a recreated log say nothing about an offset of the former one.
  const log = offset !== null && state !== null && isOtherLog(offset.identity, state.identity) ? null : state;
  const bytes = offset === null || log === null ? null : behind(() => log.bytesBehind(offset.watermark));
  const counted = offset === null ? null : behind(() => log?.eventsBehind?.(offset.watermark) ?? null);
  const unread = owner?.source?.lagEvents ?? null;
  const isRead = owner !== null && (owner.source?.lagBytes === 0 || unread === 0) && owner.paused === null;
  const isAtEnd = bytes === 0 || counted === 0;
  // After a failover that has lost commits, the log can end before the offset, although it has undelivered events.
  if (isRefused && isAtEnd) return { events: null, moreEvents: true, bytes: null, seconds: null };
  if (owner === null && areReleased) return { events: null, moreEvents: true, bytes, seconds: null };
  return {
    events:
      owner === null ? (isAtEnd ? 0 : counted) : owner.unsettled + (owner.storedEvents ?? 0) + (unread ?? 0),
    moreEvents: !isRead && !isAtEnd && unread === null && (owner !== null || counted === null),
    bytes,
    seconds: secondsBehind(owner, isRead || isAtEnd),
  };
}

/** From the counts of the dead-letter table, and its longest-waiting keys. Held keys that are not among those count as released. */
export function hasReleasedKeys({ letters, parkedKeys, stored, controls }: PipelineSnapshot): boolean {
  const held = new Set(valueOf(controls)?.held.map(({ key }) => key));
  const keys = (letters && valueOf(letters))?.keys ?? 0;
  const isReleased = (releaseAt: string | null): boolean =>
    releaseAt !== null && Date.parse(releaseAt) <= Date.now();
  const heldReleased =
    stored?.filter(({ key, releaseAt }) => held.has(key) && isReleased(releaseAt)).length ?? 0;
  return keys > (parkedKeys ?? keys) + heldReleased;
}

function secondsBehind(owner: InstanceDetails | null, read: boolean): number | null {
  if (owner !== null && owner.oldest !== null) return owner.oldest.age;
  return read && (owner?.storedEvents ?? 0) === 0 ? 0 : null;
}

/** Returns null for a position that cannot be measured, such as one from another log or one edited by hand. */
function behind(measure: () => number | null): number | null {
  try {
    return measure();
  } catch {
    return null;
  }
}
