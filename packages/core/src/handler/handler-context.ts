import type { OutboxEvent } from '../events/event.js';
import type { Logger } from '../ports/logger.js';
import type { Duration } from '../config/units.js';

/** One run of a replay, from its start through any interruptions to its end. */
export interface ReplayRun {
  /** Stays the same when the replay resumes, and changes when it is restarted. */
  readonly id: string;
  /**
   * The pipeline whose effects this run rebuilds, by calling its handler after `onReplayStart`; otherwise null. That
   * pipeline may still deliver events that the run has applied.
   */
  readonly rebuilds: string | null;
  /** Present if `onReplayStart` has cleared the keys for their whole sequence, so that every effect must be applied again. */
  readonly isRebuild?: true;
  /** Present for a parked event in a rebuild if replayed events of its key may follow it, as when it was skipped and awaits a retry. */
  readonly isOvertaken?: true;
}

/** The second argument of a handler. */
export interface HandlerContext {
  /** The pipeline's name. In a replay it is the replay's name. */
  readonly pipeline: string;
  /**
   * True in a replay: the live pipeline has handled the event, or will. A rebuild also delivers parked and pending events in place
   * of the live pipeline, and for those it is false.
   */
  readonly replay: boolean;
  /** Null outside a replay, or if the replay's offset records no run. Events that a rebuild has left to the live pipeline have its run. */
  readonly replayRun?: ReplayRun | null;
  /**
   * Identifies the ownership session, or the attempt at a replay, that makes this call. A new one begins from the saved
   * offset, so state that depends on the calls so far must not outlast it.
   */
  readonly sessionId?: string | undefined;
  /**
   * Aborts when the handler should give up: `handlerTimeout` has passed, ownership is lost, or a shutdown no longer waits
   * for it. The event is settled only if the handler still succeeds.
   */
  readonly signal: AbortSignal;
  /**
   * 1 for the first call, 2 for the first retry, and so on; in a batch, the highest of its keys. First attempts and retries
   * never share a batch. A restart resets it.
   */
  readonly attempt: number;
  /** A logger that carries key, position and attempt. For a batch of several keys it carries only the attempt. */
  readonly log: Logger;
  /**
   * Identifies the event to a service that deduplicates requests, such as `mails/5d41402a9f3b/public.outbox/42`. It is the same for
   * every attempt, redelivery and replay, and differs between ids and between pipelines. Unless the id is a UUID, it also differs
   * between environments (docs/reference/upgrading.md has the exception). It has at most 200 characters and is safe in an HTTP header. Reading it in
   * a batch throws `PIPELINE_BATCH`, because a batch may be composed differently the next time: use `idempotencyKeyOf`.
   */
  readonly idempotencyKey: string;
  /** The `idempotencyKey` of one event of a batch. */
  idempotencyKeyOf(event: OutboxEvent): string;
  /**
   * Events committed before this time are settled and saved, and the log will not deliver them again. ISO 8601 UTC, by
   * the source database's clock; null while unknown.
   */
  readonly settledBefore: string | null;
  /**
   * Delays the next attempt by at least `delay`, as a `Retry-After` header asks. Throw afterwards: returning is a mistake, which fails
   * the event too. The attempt counts, unless the second argument has `rateLimited`: `'key'`, `'group'` or `'pipeline'`.
   */
  retryAfter(delay: Duration, options?: RetryAfterOptions): void;
}

/** The second argument of a batch handler. */
export interface BatchContext extends HandlerContext {
  /** In a batch: true with `across: 'keys'`, where it may hold events of several keys. */
  readonly acrossKeys: boolean;
  /**
   * In a batch, reports that one event has failed, as if a handler of single events had thrown `error`. The later events of its key
   * are delivered again, so do not apply them. If the handler then returns, all other events are settled. If it throws,
   * none is, and the others are delivered again without spending an attempt.
   *
   * @throws PipelineError `PIPELINE_BATCH` if the event is not in this batch
   */
  fail(event: OutboxEvent, error: unknown): void;
}

export interface RetryAfterOptions {
  /**
   * The service refused the call because of its rate limit, so the failure is no fault of the event. It spends no attempt,
   * unless `retry.attempts` is set. With `pipeline` all keys wait, and then ramp up; with `group` those of the event's
   * group do. With `key`, and with `group` in a pipeline without `groups`, only this one waits.
   */
  readonly rateLimited?: 'key' | 'group' | 'pipeline' | undefined;
}
