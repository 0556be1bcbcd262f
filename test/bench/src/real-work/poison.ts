import { PermanentError, type OutboxEvent } from 'strandline';
import type { Selection } from './effects-database.js';

/** Whether the effect throws on a poison event, or reports it with `ctx.fail`. */
export type Poison = 'thrown' | 'reported';

/** One row in each thousand, at an irregular offset so that it does not line up with the batches. */
export function isPoison(id: number): boolean {
  return id % 1_000 === (Math.floor(id / 1_000) * 617 + 293) % 1_000;
}

export function selectionFor(poison: Poison | undefined): Selection {
  if (poison === undefined) return (events) => events;
  return (events, ctx) =>
    events.filter((event) => {
      if (!isPoison(Number(event.id))) return true;
      const error = new PermanentError('Poison event.');
      if (poison === 'thrown') throw error;
      ctx.fail(event, error);
      return false;
    });
}

/** The events that a successful call has settled or failed: all but those behind a poison event of their key. */
export function decidedOf(events: readonly OutboxEvent[]): readonly OutboxEvent[] {
  const blocked = new Set<string>();
  return events.filter(({ id, key }) => {
    if (blocked.has(key)) return false;
    if (isPoison(Number(id))) blocked.add(key);
    return true;
  });
}
