import { crc32 } from 'node:zlib';
import type { DiscardedEvent } from '@strandline/core';
import { IdMarks, idsOf } from './id-marks.js';
import type { Scope } from './scope.js';

/** Marks events as discarded. Each mark carries the checksum of the event's key. */
export function markDiscarded(scope: Scope, events: readonly DiscardedEvent[]): Promise<void> {
  const checksums = new Map(events.map(({ id, key }) => [id, crc32(key)]));
  return new IdMarks(scope, 'discarded').add([...checksums.keys()], checksums);
}

export async function discardedAmong<Event extends DiscardedEvent>(
  scope: Scope,
  events: readonly Event[],
): Promise<Event[]> {
  const marks = await new IdMarks(scope, 'discarded').among(idsOf(events));
  const checksums = new Map(marks.map(({ id, checksum }) => [id, checksum]));
  return events.filter(({ id, key }) => checksums.get(id) === crc32(key));
}

export async function unmarkDiscarded(scope: Scope, ids: readonly string[]): Promise<void> {
  const marks = new IdMarks(scope, 'discarded');
  if (ids.length > 0 && !(await marks.isEmpty())) await marks.remove(ids);
}
