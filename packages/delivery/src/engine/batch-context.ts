import {
  eventsIn,
  isPermanent,
  originalOf,
  readThrown,
  warning,
  withoutEventText,
  type BatchContext,
  type Duration,
  type HandlerContext,
  type Logger,
  type OutboxEvent,
  type RetryAfterOptions,
} from '@strandline/core';
import { PipelineError } from '../support/errors.js';
import { retryDelayOf, CallContext, type HandlerScope, type RetryDelay } from './handler-context.js';

/** An event that the handler has given to `ctx.fail`, with its own retry delay or else that of the call. */
export interface ReportedFailure extends RetryDelay {
  readonly event: OutboxEvent;
  /** The event's index among the events that were searched. */
  readonly index: number;
  readonly error: unknown;
}

/** The context of one call of a batch handler. It collects the failures that the handler reports. */
export class BatchCallContext extends CallContext implements BatchContext {
  /** A copy, because a handler in a thread may sort or empty its array. */
  readonly events: readonly OutboxEvent[];
  /** Called when the first event has been handled. */
  onProgress: (() => void) | null = null;
  readonly #scope: HandlerScope;
  readonly #errors = new Map<OutboxEvent, unknown>();
  readonly #delays = new Map<OutboxEvent | undefined, RetryDelay>();
  /** The events as the handler passed them, which may be copies. */
  readonly #ignored: OutboxEvent[] = [];
  readonly #handled: OutboxEvent[] = [];
  /** By key: the index of its first reported event. */
  readonly #firstFailures = new Map<string, number>();
  #indexes: ReadonlyMap<OutboxEvent, number> | null = null;
  #membersByName: ReadonlyMap<string, OutboxEvent> | null = null;
  /** By the message of a SyntaxError: its replacement, or null if it quotes no event. */
  #replacements: Map<string, Error | null> | null = null;
  #hasProgress = false;
  #hasHitRateLimit = false;

  constructor(head: OutboxEvent, events: readonly OutboxEvent[], attempt: number, scope: HandlerScope) {
    super(head, attempt, scope);
    this.events = [...events];
    this.#scope = scope;
  }

  get acrossKeys(): boolean {
    return this.#scope.acrossKeys;
  }

  override get idempotencyKey(): string {
    throw new PipelineError(
      'PIPELINE_BATCH',
      'A batch has no idempotency key, because its events may be batched differently the next time.',
      'Use ctx.idempotencyKeyOf(event) for each event.',
    );
  }

  override get log(): Logger {
    const hasOneKey = this.events[0]?.key === this.events.at(-1)?.key;
    return hasOneKey ? super.log : this.#scope.log.child({ attempt: this.attempt });
  }

  /** Bound, so that a handler can destructure it. The first report for an event counts. */
  readonly fail = (event: OutboxEvent, error: unknown): void => {
    const member = this.#memberFor(event);
    if (member === undefined) {
      throw new PipelineError(
        'PIPELINE_BATCH',
        'ctx.fail was given an event that is not in this batch.',
        'Pass one of the events that the handler received: ctx.fail(event, error).',
      );
    }
    if (this.hasEnded)
      this.#scope.log.error(
        {
          key: member.key,
          position: member.position,
          ...warning('PIPELINE_BATCH', 'Await all work before returning.'),
        },
        'ctx.fail was called after the handler had ended, and has no effect',
      );
    else if (!this.#errors.has(member)) {
      this.#errors.set(member, this.#withoutOthersText(member, error));
      if (!this.isBehindFailure(member)) this.#firstFailures.set(member.key, this.#indexOf(member));
    }
    if (this.#delayOf(member).rateLimited === 'pipeline') this.#hasHitRateLimit = true;
  };

  get hasFailures(): boolean {
    return this.#errors.size > 0;
  }

  hasFailed(event: OutboxEvent): boolean {
    const member = this.#memberFor(event);
    return member !== undefined && this.#errors.has(member);
  }

  isBehindFailure(event: OutboxEvent): boolean {
    const member = this.#memberFor(event);
    return member !== undefined && this.#indexOf(member) > (this.#firstFailures.get(member.key) ?? Infinity);
  }

  override get didWork(): boolean {
    return this.succeededEvents().length > this.ignoredCount;
  }

  override get ignoredCount(): number {
    return this.#ignored.length === 0 ? 0 : this.ignoredIn(this.succeededEvents()).length;
  }

  /**
   * Always false for a single event, which is charged with its timeout even if the first of several routers has handled
   * it.
   */
  get hasProgress(): boolean {
    return this.#hasProgress && this.events.length > 1;
  }

  get hasHitRateLimit(): boolean {
    return this.#hasHitRateLimit;
  }

  override retryEventAfter(event: OutboxEvent, delay: Duration, options?: RetryAfterOptions): void {
    this.#delays.set(this.#memberFor(event), retryDelayOf(delay, options));
  }

  override markIgnored(event: OutboxEvent): void {
    this.#ignored.push(event);
  }

  override markHandled(event: OutboxEvent): void {
    this.#handled.push(event);
    this.markProgress();
  }

  markProgress(): void {
    if (!this.#hasProgress) this.onProgress?.();
    this.#hasProgress = true;
  }

  ignoredIn(events: readonly OutboxEvent[]): number[] {
    if (this.#ignored.length === 0) return [];
    const ignored = new Set(this.#ignored.map((event) => this.#memberFor(event)));
    for (const event of this.#handled) ignored.delete(this.#memberFor(event));
    return events.flatMap((event, index) => (ignored.has(event) ? [index] : []));
  }

  /** The reported failures among `events`, in order. */
  failuresIn(events: readonly OutboxEvent[]): ReportedFailure[] {
    return events.flatMap((event, index) =>
      this.#errors.has(event)
        ? [{ event, index, error: this.#errors.get(event), ...this.#delayOf(event) }]
        : [],
    );
  }

  /** The events that are settled if the handler returns: those before the first reported failure of their key. */
  succeededEvents(): readonly OutboxEvent[] {
    if (!this.hasFailures) return this.events;
    return this.events.filter(({ key }, index) => index < (this.#firstFailures.get(key) ?? Infinity));
  }

  /** -1 for any object that is not one of `events`. */
  #indexOf(event: OutboxEvent): number {
    this.#indexes ??= new Map(this.events.map((member, index) => [member, index]));
    return this.#indexes.get(event) ?? -1;
  }

  #delayOf(event: OutboxEvent): RetryDelay {
    const { notBefore, rateLimited, isPresumed } = this;
    return this.#delays.get(event) ?? { notBefore, rateLimited, isPresumed };
  }

  /** A parser's error quotes one event, and may be reported for all. For the others, its replacement is not permanent. */
  #withoutOthersText(event: OutboxEvent, error: unknown): unknown {
    const { name, message } = readThrown(error);
    if (name !== 'SyntaxError' || isPermanent(withoutEventText(error, [event]))) return error;
    this.#replacements ??= new Map();
    if (!this.#replacements.has(message)) {
      const replaced = withoutEventText(error, this.events);
      this.#replacements.set(message, replaced === error ? null : new Error(readThrown(replaced).message));
    }
    return this.#replacements.get(message) ?? error;
  }

  /** The handler has copies of the events, and a wrapper may have made further ones in its own way. */
  #memberFor(event: OutboxEvent | undefined): OutboxEvent | undefined {
    const original = event && originalOf(event);
    if (original !== undefined && this.#indexOf(original) >= 0) return original;
    this.#membersByName ??= new Map(this.events.map((member) => [nameOf(member), member]));
    return this.#membersByName.get(nameOf(event));
  }
}

function nameOf(event: OutboxEvent | undefined): string {
  return JSON.stringify([event?.position, event?.id]);
}

export function succeededIn(
  input: OutboxEvent | readonly OutboxEvent[],
  ctx: HandlerContext,
): readonly OutboxEvent[] {
  return ctx instanceof BatchCallContext ? ctx.succeededEvents() : eventsIn(input);
}
