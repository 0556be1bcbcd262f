import type { OutboxReader, StampedOutbox } from '@strandline/core';

/** A user's wrapper of a source may have only the methods of the port. Its tables and rows then have no stamps and dates. */
export function stamped(outbox: OutboxReader & Partial<StampedOutbox>): StampedOutbox {
  return {
    stamps: async () => (await outbox.stamps?.()) ?? [],
    dates: async (ids) => (await outbox.dates?.(ids)) ?? new Map(),
    snapshot: () => outbox.snapshot?.() ?? outbox.scan('insertion'),
  };
}
