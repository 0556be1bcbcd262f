import type { OutboxEvent } from '../events/event.js';
import type { HandlerEnvironment } from './handler-environment.js';
import { getOwnMark, setOwnMark } from './own-mark.js';
import type { Loss, Witness } from './witnesses.js';

/*
 * The contract between a replay and the inboxes of its handler. It is not public.
 *
 * It concerns _lasting_ records, which outlive the replay's run: those of the live pipeline, and those of an inbox with a `name`.
 * They expire, so an event without one may still have been applied. A replay therefore asks before it delivers anything.
 *
 * All arguments and answers are plain data, because the handler may be in a thread.
 */

export interface InboxRequest {
  /** The replay's name. */
  readonly replay: string;
  /** The live pipeline's name if the replay calls its handler, and otherwise null. */
  readonly live: string | null;
  /** A release up to 0.7.0 has run the pipeline, with options that nothing has recorded. */
  readonly hasEarlierRelease?: boolean;
  /** The pipeline whose events are replayed, if it has an environment. */
  readonly owner?: InboxOwner | undefined;
}

export interface InboxOwner {
  readonly pipeline: string;
  /** Null if the pipeline has none yet. */
  readonly environment: HandlerEnvironment | null;
}

/** Whether all, some or none of the events that a handler handles reach an inbox with lasting records. */
export type InboxCoverage = 'all' | 'some' | 'none';

export type InboxAnswer =
  /** `ignored`: a route does nothing for the event. `elsewhere`: it reaches no lasting records, as far as can be seen. */
  | { readonly state: 'recorded' | 'ignored' | 'elsewhere' }
  | {
      readonly state: 'missing';
      /** Events that committed until this time, in Unix milliseconds, may have lost their records. Null if none has. */
      readonly expiredUntil: number | null;
      /** The inbox has recorded an event with this id and another content. */
      readonly knowsId: boolean;
    };

export interface InboxAccess {
  coverage(request: InboxRequest): Promise<InboxCoverage>;
  /**
   * Answers for each event, in order. Changes nothing.
   * @param outboxServer as in `CallRecord`
   */
  lookUp(
    request: InboxRequest & { readonly outboxServer: string | null },
    events: readonly OutboxEvent[],
  ): Promise<readonly InboxAnswer[]>;
  /** Keeps the records for this replay until a time, in Unix milliseconds. Null lets them expire again. */
  suspendExpiry(request: InboxRequest & { readonly until: number | null }): Promise<void>;
  /** Checks the live pipeline's witnesses. A table without an id gets one, as in live delivery. */
  losses?(
    request: InboxRequest & { readonly witnesses: readonly Witness[] },
  ): Promise<readonly Loss[] | null>;
  /** The `Witness.inbox` that each table has stored for the records of this name. Never rejects. */
  ids?(name: string): Promise<readonly string[]>;
  /** Tells the inboxes of the outermost router that they are routes of. It is called in their own thread. */
  routedBy?(routes: InboxAccess): void;
  /** The text of the `INBOX_ENVIRONMENT` that the first event would meet, or null. Changes nothing. */
  refusal?(owner: InboxOwner): Promise<{ readonly problem: string; readonly remedy: string } | null>;
}

/**
 * Whether an event without a record may have been applied all the same.
 * @param isUndated its row was read from the table, and may have been applied before the time that it has got there
 */
export function mayHaveExpired(event: OutboxEvent, answer: InboxAnswer, isUndated: boolean): boolean {
  if (answer.state !== 'missing' || answer.expiredUntil === null) return false;
  return isUndated || !(Date.parse(event.transaction.commitTime) > answer.expiredUntil);
}

/** The same in any copy of Strandline. */
const INBOX_ACCESS = Symbol.for('strandline.inboxAccess');

export function setInboxAccess(handler: object, access: InboxAccess): void {
  setOwnMark(handler, INBOX_ACCESS, access);
}

/** Sees through routes and threads. A user's wrapper or proxy may convert or drop events, and so has none. */
export function inboxAccessOf(handler: object | undefined): InboxAccess | null {
  return (getOwnMark(handler, INBOX_ACCESS) ?? null) as InboxAccess | null;
}
