import { crc32 } from 'node:zlib';
import type { DiscardedEvent } from '@strandline/core';
import { IdMarks, idsOf } from './id-marks.js';
import { lookUp } from './read.js';
import type { Scope } from './scope.js';

/* The mark of a discarded id has the checksum of its event's key, or of several keys if the id was reused. */

export async function markDiscarded(scope: Scope, events: readonly DiscardedEvent[]): Promise<void> {
  const marks = new IdMarks(scope, 'discarded');
  const keys = await marks.checksums(idsOf(events));
  await marks.remove([...keys.keys()]);
  for (const { id, key } of events) keys.set(id, [...new Set(keys.get(id)).add(crc32(key))]);
  await marks.add([...keys.keys()], keys);
}

export async function discardedAmong<Event extends DiscardedEvent>(
  scope: Scope,
  events: readonly Event[],
): Promise<Event[]> {
  const keys = await new IdMarks(scope, 'discarded').checksums(idsOf(events));
  return events.filter(({ id, key }) => keys.get(id)?.includes(crc32(key)));
}

/** For ids whose rows are gone. Keeps the discarded mark of an event that has reused one of them, and still has its entry. */
export async function unmark(scope: Scope, ids: readonly string[]): Promise<void> {
  const accepted = new IdMarks(scope, 'accepted');
  await accepted.remove(idsOf(await accepted.among(ids)));
  const marks = new IdMarks(scope, 'discarded');
  const keys = await marks.checksums(ids);
  if (keys.size === 0) return;
  const recorded = await lookUp(scope, [...keys.keys()], true);
  const isNeeded = (id: string): boolean =>
    recorded.get(id)?.entries?.some(({ key }) => keys.get(id)?.includes(crc32(key))) === true;
  await marks.remove([...keys.keys()].filter((id) => !isNeeded(id)));
}
