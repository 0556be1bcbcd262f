import { PermanentError, type OutboxEvent } from 'strandline';
import { ordinalOf } from '../databases/payload.js';
import type { Selection } from './effects-database.js';

/** Whether the effect throws on a poison event, or reports it with `ctx.fail`. */
export type Poison = 'thrown' | 'reported';

/** One row in each thousand, at an irregular offset so that it does not line up with the batches. */
export function isPoisonRow(row: number): boolean {
  return row % 1_000 === (Math.floor(row / 1_000) * 617 + 293) % 1_000;
}

/** The row's number follows from its key and ordinal. MySQL's ids have gaps. */
export function isPoison({ key, payloadText }: OutboxEvent, keys: number): boolean {
  return isPoisonRow((ordinalOf(payloadText ?? '') - 1) * keys + Number(key) + 1);
}

export function selectionFor(poison: Poison | undefined, keys: number): Selection {
  if (poison === undefined) return (events) => events;
  return (events, ctx) =>
    events.filter((event) => {
      if (!isPoison(event, keys)) return true;
      const error = new PermanentError('Poison event.');
      if (poison === 'thrown') throw error;
      ctx.fail(event, error);
      return false;
    });
}

/** The events that a successful call has settled or failed: all but those behind a poison event of their key. */
export function decidedOf(events: readonly OutboxEvent[], keys: number): readonly OutboxEvent[] {
  const blocked = new Set<string>();
  return events.filter((event) => {
    if (blocked.has(event.key)) return false;
    if (isPoison(event, keys)) blocked.add(event.key);
    return true;
  });
}
