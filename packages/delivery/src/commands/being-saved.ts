import type { Offset } from '@strandline/core';
import { pause } from '@strandline/core/timing';

/** Milliseconds within which an owner with a SQL store saves its offset, even if it is idle or paused. On Kafka the store's copy lags by 5 s. */
const OWNER_SAVES_WITHIN = 8_000;
const POLL = 250;
/** An offset that was saved longer ago than this has no such owner, unless a clock is far off. */
const RECENT = 300_000;

/** For a command that destroys an offset, and has no record to tell it whose that is. Another environment reports to another SQL store. */
export async function isBeingSaved(
  load: () => Promise<Offset | null>,
  saved: Offset,
  signal: AbortSignal,
): Promise<boolean> {
  if (Date.now() - Date.parse(saved.savedAt) > RECENT) return false;
  for (let waited = 0; waited < OWNER_SAVES_WITHIN; waited += POLL) {
    await pause(POLL, signal);
    signal.throwIfAborted();
    const latest = await load();
    // An operator's change has revision 0.
    const isSaved = latest !== null && latest.revision > 0;
    if (isSaved && (latest.revision !== saved.revision || latest.savedAt !== saved.savedAt)) return true;
  }
  return false;
}
