import type { Logger } from '@strandline/core';

/** Logs the tables of `outboxes` that have appeared or gone. Both lists hold `schema.table`. */
export function logTableChanges(log: Logger, before: readonly string[], now: readonly string[]): void {
  const [former, present] = [new Set(before), new Set(now)];
  const added = now.filter((table) => !former.has(table));
  const removed = before.filter((table) => !present.has(table));
  if (added.length > 0) log.info({ tables: added }, 'found new outbox tables');
  if (removed.length > 0)
    log.warn({ tables: removed }, 'outbox tables were dropped or renamed; continuing with the others');
}

/** Names a few tables in a message. */
export function listTables(labels: readonly string[]): string {
  const shown = labels.slice(0, 5).join(', ');
  return labels.length > 5 ? `${shown} and ${String(labels.length - 5)} more` : shown;
}
