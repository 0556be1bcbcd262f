import type { OutboxEvent } from '../events/event.js';
import type { HandlerContext } from './handler-context.js';
import { getOwnMark, setOwnMark } from './own-mark.js';

/*
 * The contract between the pipeline and an inbox with `shareTransactions`. It is not public.
 *
 * The pipeline gives such an inbox a lone event in an ordinary call, and several waiting events as a batch. Only an ordinary call
 * spends an attempt, because a failure in a shared transaction may be the fault of an earlier effect or of the sharing itself.
 */

/** The most events in a shared transaction. Beyond it there is little overhead left to divide, and a rollback repeats more. */
export const MAX_SHARED = 100;

/** What the inbox can take now. The pipeline asks before each call. */
export interface Sharing {
  /** The most calls at once. Further events wait in the pipeline, where they can still join a batch. */
  calls(): number;
  /** The most events in the next call, from 1 to `MAX_SHARED`. */
  size(handlerTimeout: number): number;
}

/**
 * A call with several events. If it returns, the events that it has not put back are settled. If it throws, each event is delivered
 * again in a call of its own, unless the error is a deferral.
 */
export interface SharedCall {
  readonly handlerTimeout: number;
  /** Calls the effect with a copy of the event, and with its own context, async context and span. */
  run(event: OutboxEvent, effect: (event: OutboxEvent, ctx: HandlerContext) => unknown): unknown;
  /** These events are not applied. They stay ahead of the later events of their keys. */
  putBack(events: readonly OutboxEvent[]): void;
  /** Puts back an event that must wait for something, to do so in a call of its own. */
  isolate(event: OutboxEvent): void;
  /** Puts back an event whose effect has failed, to run alone. If the effect has asked for a delay, the failure is its own. */
  suspect(event: OutboxEvent, error: unknown): void;
  /** Aborts an effect that takes too long, and puts all events back. Only its own key waits for the call to end. */
  abandon(event: OutboxEvent, reason: unknown): void;
}

/** The same in any copy of Strandline. */
const SHARING = Symbol.for('strandline.sharing');

export function markAsSharing(handler: object, sharing: Sharing): void {
  setOwnMark(handler, SHARING, sharing);
}

/** Null for any other handler. That includes a user's proxy around the inbox, which expects single events. */
export function sharingOf(handler: object | undefined): Sharing | null {
  return (getOwnMark(handler, SHARING) ?? null) as Sharing | null;
}
