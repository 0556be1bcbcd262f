import { UNDELIVERABLE_CHECKSUM } from '@strandline/core';
import { deadLetterPages, type PipelineConfig } from '@strandline/delivery';
import { entryOf } from '../history/entries.js';
import { listsOf } from '../history/notes.js';
import { ExpiredIds, tableOfId, type SeenIds } from '../history/seen-ids.js';
import { PagedList } from '../ledger/ledger.js';
import { INSERTS } from '../ledger/records.js';
import { integerOf } from '../support/id-runs.js';
import { storedInserts } from './earlier-inserts.js';
import { insertOf, nameOf } from './inserts.js';

/**
 * Records the inserts of the dead letters whose ids the history lacks, and of undeliverable ones.
 *
 * A dead letter is stored before its entry. After a crash in between, the log normally brings the event again. If it cannot, as after a
 * gap or a failover, only the dead letter shows that its id is used. The dead letters have no index by id, so they are read once here.
 */
export async function recordLetters(
  config: PipelineConfig,
  seen: SeenIds,
  signal: AbortSignal,
): Promise<void> {
  const [{ name: pipeline, history, deadLetters }, lists] = [config, listsOf(config)];
  if (history === undefined || deadLetters === undefined || lists === undefined) return;
  const client = deadLetters.desk();
  try {
    for await (const page of deadLetterPages(deadLetters, pipeline, signal, { content: false })) {
      const letters = page.filter(({ event }) => integerOf(event.id) !== null);
      if (letters.length === 0) continue;
      const events = letters.map(({ event }) => event);
      const recorded = await history.store.lookUp(
        pipeline,
        events.map(({ id }) => id),
      );
      const stored = await storedInserts({ lists, pipeline }, events);
      const expired = await new ExpiredIds(lists, pipeline).read();
      for (const { id, event, reason } of letters) {
        const number = integerOf(event.id) ?? NaN;
        seen.cover(event.table, number);
        const runs = expired.get(tableOfId(event.id, { table: event.table }))?.runs;
        // Once its entry has expired, only this record has the type of an undeliverable row.
        const isKnown = reason !== 'undeliverable' && (recorded.has(event.id) || runs?.has(number) === true);
        const letter = isKnown || stored.has(nameOf(event)) ? null : await client.show(pipeline, id);
        if (letter === null) continue;
        const unread = reason === 'undeliverable' && { checksum: UNDELIVERABLE_CHECKSUM };
        const inserts = [insertOf({ ...entryOf(letter.event, true), ...unread }, null)];
        await new PagedList(lists, pipeline, INSERTS, nameOf(event)).replacePage(0, [inserts]);
        stored.set(nameOf(event), inserts);
      }
    }
  } finally {
    await client.close();
  }
}
