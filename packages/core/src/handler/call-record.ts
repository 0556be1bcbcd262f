import type { OutboxEvent } from '../events/event.js';
import type { HandlerContext, RetryAfterOptions } from './handler-context.js';
import type { HandlerEnvironment } from './handler-environment.js';
import type { Mistake } from './mistake.js';
import type { ReplayNotes } from './replay-notes.js';
import type { SharedCall, Sharing } from './sharing.js';
import type { Witnesses } from './witnesses.js';
import type { Duration } from '../config/units.js';

/** The context's property that holds its record. A copy or proxy of the context keeps it, and JSON omits it. */
export const CALL_RECORD: unique symbol = Symbol.for('strandline.callRecord');

/** Internal: lets Strandline's own handlers report on single events of a call. Copies of events are accepted. */
export interface CallRecord {
  /** Nothing was done for the event, so settling it says nothing about the destination. */
  markIgnored(event: OutboxEvent): void;
  /** A route has handled the event. This overrides `markIgnored`, because a handler may call several routers. */
  markHandled(event: OutboxEvent): void;
  /** Like `ctx.retryAfter`, but it applies only to this event, and only if the event is then reported as failed. */
  retryEventAfter(event: OutboxEvent, delay: Duration, options?: RetryAfterOptions): void;
  /** The call waits for a connection of the application's pool. It has a handler slot, but its group can starve all the same. */
  setQueued?(isQueued: boolean): void;
  /** Calls the listener when the call is aborted, or at once if it has been. Unlike `ctx.signal`, it creates no signal. */
  addAbortListener?(listener: (reason: unknown) => void): void;
  /**
   * Names the server whose log has the outbox table, on which a transaction's id is unique. Empty if it cannot be told from other
   * servers. Null for a source without a table, such as Kafka, whose log can have one event twice.
   */
  readonly outboxServer?: string | null;
  /** The `CheckpointStore.instance` of this session, and then those that this process has known before, one on each line. */
  readonly storeServers?: string | null;
  /** Undefined in the helpers for tests, whose tables may be emptied at any time. */
  readonly witnesses?: Witnesses | undefined;
  /** The live pipeline's name, also in a replay. */
  readonly eventsOf?: string;
  /** That pipeline's environment. Undefined for a source without environments, such as Kafka, and in `testPipeline`. */
  readonly environment?: HandlerEnvironment | undefined;
  /** This is a replay to the live handler, and no rebuild, so an inbox uses the records of `eventsOf`. */
  readonly usesLiveRecords?: boolean;
  /** The pipeline has the option `groups`. */
  readonly hasGroups?: boolean;
  /** Set if the pipeline forms its calls for this inbox. */
  readonly sharing?: Sharing | null;
  /** Set if this call has several events for that inbox. */
  readonly shared?: SharedCall;
  /** A route has handled an event of this batch, which has several. */
  readonly hasProgress?: boolean;
  /** An event of this batch has failed at a rate limit that applies to the whole pipeline. */
  readonly hasHitRateLimit?: boolean;
  /** `ctx.fail` has been called. */
  readonly hasFailures?: boolean;
  /** Whether the event has been given to `ctx.fail`. */
  hasFailed?(event: OutboxEvent): boolean;
  /** The calls of `ctx.retryAfter` by user code that has yet to return or throw. */
  unusedDelays?: number;
  /** Whether an earlier event of its key has been given to `ctx.fail`, so that this one will be delivered again. */
  isBehindFailure?(event: OutboxEvent): boolean;
  /** `report` records a mistake, and warns of the first of its kind. `fails` is `onMistake: 'fail'`. */
  readonly mistakes?: {
    readonly fails: boolean;
    /** See `KeyMapping.lacksTypes`. */
    readonly lacksTypes?: boolean;
    report(mistake: Mistake): void;
  };
  /** Set while `ctx.replay` is true. */
  readonly replayNotes?: ReplayNotes | undefined;
  /** The running calls that user code has made of Strandline's own handlers. */
  unfinished?: Set<Promise<void>> | null;
  /** The handler has returned or thrown. */
  readonly hasEnded?: boolean;
}

/** Undefined for a context that was built by hand. */
export function callRecordOf(ctx: HandlerContext): CallRecord | undefined {
  return (ctx as { readonly [CALL_RECORD]?: CallRecord })[CALL_RECORD];
}
