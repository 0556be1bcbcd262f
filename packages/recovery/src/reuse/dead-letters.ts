import type { DeadLetter } from '@strandline/core';
import { deadLetterPages, type PipelineConfig } from '@strandline/delivery';
import { ExpiredIds, tableOfId } from '../history/seen-ids.js';
import type { Insert } from '../ledger/records.js';
import { integerOf } from '../support/id-runs.js';
import { storedInserts } from './earlier-inserts.js';
import { isSameRecord, nameOf, timeOf } from './inserts.js';
import { ReuseCheck, type ReuseCheckParts } from './reuse-check.js';

/**
 * Checks the ids of the dead letters, which do not come through the log again. They have no index by id, so all are read.
 *
 * A dead letter is stored before its entry. After a crash in between, the log normally brings the event again. If it cannot, as after a
 * gap or a failover, only the dead letter shows that its id is used. And 0.7.0 parks an event without looking whether its id is new.
 */
export async function checkLetters(
  { name: pipeline, deadLetters }: PipelineConfig,
  parts: ReuseCheckParts,
  signal: AbortSignal,
): Promise<void> {
  if (deadLetters === undefined) return;
  const [client, check] = [deadLetters.desk(), new ReuseCheck(parts)];
  try {
    for await (const page of deadLetterPages(deadLetters, pipeline, signal, { content: false })) {
      const letters = page.filter(({ event }) => integerOf(event.id, event.table) !== null);
      if (letters.length === 0) continue;
      for (const { event } of letters) parts.seen.cover(event.table, integerOf(event.id, event.table) ?? NaN);
      for (const { id, reason } of await unchecked(parts, letters)) {
        const letter = await client.show(pipeline, id);
        if (letter !== null) await check.checkLetter(letter.event, reason === 'undeliverable');
      }
    }
  } finally {
    await client.close();
  }
}

/** Leaves out the dead letters that were checked before, and those that the history shows as the only insert of their id. */
async function unchecked(parts: ReuseCheckParts, letters: readonly DeadLetter[]): Promise<DeadLetter[]> {
  const { history, lists, pipeline } = parts;
  const events = letters.map(({ event }) => event);
  const ids = events.map(({ id }) => id);
  const recorded = await history.store.lookUp(pipeline, ids, { entries: true });
  const stored = await storedInserts(parts, events);
  const expired = await new ExpiredIds(lists, pipeline).read();
  return letters.filter(({ event, reason }) => {
    const isOwn = ({ transaction }: Pick<Insert, 'transaction'>): boolean =>
      isSameRecord(transaction, event.transaction);
    const [kept, ofId] = [stored.get(nameOf(event)), recorded.get(event.id)];
    if (kept !== undefined) return !kept.some(isOwn);
    if (reason === 'undeliverable') return true;
    if (ofId === undefined) {
      const forgotten = expired.get(tableOfId(event.id, parts.stream.identity));
      const hasId = forgotten?.runs.has(integerOf(event.id, event.table) ?? NaN) === true;
      return !hasId || timeOf(event) > Date.parse(forgotten.until);
    }
    const { entries = [], expiredChecksum = null, expiredStamp } = ofId;
    if (entries.length === 0) return expiredStamp?.committedAt !== timeOf(event);
    return !entries.every(isOwn) || expiredChecksum !== null;
  });
}
