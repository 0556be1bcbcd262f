import { warning, type RemedyLike } from '@strandline/core';

export function eventsLost(remedy: RemedyLike): ReturnType<typeof warning> {
  return warning(
    /** A log line: the database no longer has an event that was delivered, or that a repair was to deliver. Check your own records. */
    'HISTORY_EVENTS_LOST',
    remedy,
  );
}
