import type { Offset } from '@strandline/core';
import { pause } from '@strandline/core/timing';

/** Milliseconds within which an owner with a SQL store saves its offset, even if it is idle or paused. On Kafka the store's copy lags by 5 s. */
const OWNER_SAVES_WITHIN = 8_000;
const POLL = 250;
/** An offset that was saved longer ago than this has no such owner, unless a clock is far off. */
export const RECENT = 300_000;

/**
 * Waits for an owner to save the offset, and returns what it has saved. Null if none does. The processes of another environment report
 * to another SQL store, so only their offset shows that they run. No clocks are compared.
 */
export async function nextSave(
  load: () => Promise<Offset | null>,
  saved: Offset,
  signal: AbortSignal,
): Promise<Offset | null> {
  for (let waited = 0; waited < OWNER_SAVES_WITHIN; waited += POLL) {
    await pause(POLL, signal);
    signal.throwIfAborted();
    const latest = await load();
    // An operator's change has revision 0.
    const isSaved = latest !== null && latest.revision > 0;
    if (isSaved && (latest.revision !== saved.revision || latest.savedAt !== saved.savedAt)) return latest;
  }
  return null;
}
