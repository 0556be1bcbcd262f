import type { OutboxEvent } from '@strandline/core';
import { hash } from 'node:crypto';

/**
 * The stored form of each event's id, as hex. Ids have any length and are unique only within their table. A replay run is
 * part of the digest because it applies the events again. So is an event's `reuse`, which makes it another event whatever its origin.
 */
export function digestsOf(events: readonly OutboxEvent[], run?: string): string[] {
  // The text is the JSON of [table, id] or [table, id, run]. Consecutive events usually share all of it but the id.
  const end = run === undefined ? ']' : `,${JSON.stringify(run)}]`;
  let lastTable: string | null = null;
  let start = '';
  return events.map(({ table, id, reuse }) => {
    if (table !== lastTable) {
      lastTable = table;
      start = `[${JSON.stringify(table)},`;
    }
    return hash('sha256', start + JSON.stringify(reuse === undefined ? id : [id, reuse]) + end);
  });
}

export function sortedDistinct(digests: readonly string[]): string[] {
  return digests.toSorted().filter((digest, index, sorted) => index === 0 || digest !== sorted[index - 1]);
}
