import type { OutboxReader, StampedOutbox } from '@strandline/core';

/**
 * Fills in the methods of `StampedOutbox` that a reader lacks. A user's wrapper of a source may have only the methods
 * of the public port. Its tables then have no stamps, and its rows no dates.
 */
export function stamped(outbox: OutboxReader & Partial<StampedOutbox>): StampedOutbox {
  return {
    stamps: async () => (await outbox.stamps?.()) ?? [],
    dates: async (ids) => (await outbox.dates?.(ids)) ?? new Map(),
    snapshot: () => outbox.snapshot?.() ?? outbox.scan('insertion'),
  };
}
