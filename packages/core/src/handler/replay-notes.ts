import type { OutboxEvent } from '../events/event.js';

/** Internal: tells a replay what its handler does while `ctx.replay` is true. */
export interface ReplayNotes {
  /** The handler has called `insertEvent`, `insertEvents` or `emitEvent`. */
  wroteEvents(): void;
  /** A webhook or relay was given these events. */
  sent(events: readonly OutboxEvent[]): void;
  /** An inbox inside the user's function has refused the replay. That function may swallow the error. */
  metHiddenInbox(): void;
}

/** A part of a webhook or relay, like those of `HandlerParts`. A dry run reads it, because it calls no handler. It is not public. */
export const SENDS_EVENTS: unique symbol = Symbol.for('strandline.sendsEvents');

/** True for a webhook or relay, and for a route that has one. */
export function sendsEvents(handler: object | undefined): boolean {
  return handler !== undefined && SENDS_EVENTS in handler;
}
