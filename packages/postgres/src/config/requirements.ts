/* What a pipeline requires of the server. `doctor` checks these rules, and `init` and `setup` plan by them. */

/** Of a pipeline's replication slot. */
export type SlotUse = 'missing' | 'idle' | 'read';

export function useOf(slot: { readonly reader: object | null } | null): SlotUse {
  if (slot === null) return 'missing';
  return slot.reader === null ? 'idle' : 'read';
}

/** The free slots and WAL senders that these pipelines need. A running pipeline's sender is already counted as used. */
export function roomFor(uses: readonly SlotUse[]): { readonly slots: number; readonly senders: number } {
  return {
    slots: uses.filter((use) => use === 'missing').length,
    senders: uses.filter((use) => use !== 'read').length,
  };
}

/** Advised beyond `roomFor`, for a replay, a standby server, or the moment in which a start has two sessions. */
export const SPARE_SENDERS = 1;

/** A change needs a restart, so it leaves room for later pipelines. */
export function raisedLimit(max: number): number {
  return max + 10;
}
