import type { DeadLetter } from './dead-letters.js';
import type { EventStory } from './stories.js';

/** The `letter` of a story. */
export function letterInStory({
  parkedAt,
  reason,
  failure,
}: Pick<DeadLetter, 'parkedAt' | 'reason' | 'failure'>): NonNullable<EventStory['letter']> {
  const [at, error] = [Date.parse(parkedAt), failure?.history.at(-1)?.error];
  if (failure === null || error === undefined) return { at, reason };
  const [firstAt, lastAt] = [Date.parse(failure.firstFailedAt), Date.parse(failure.lastFailedAt)];
  return { at, reason, failure: { firstAt, lastAt, attempts: failure.attempts, error } };
}
