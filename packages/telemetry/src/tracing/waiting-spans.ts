import type { Context, Span } from '@opentelemetry/api';
import type { OutboxEvent } from '@strandline/core';

/** An event's span, which stays open across its attempts. */
export interface OpenSpan {
  readonly pipeline: string;
  readonly span: Span;
  /** The context that is active while the handler runs. */
  readonly context: Context;
}

/**
 * Keeps a bounded number of spans open for events that wait for a retry. Events are matched by reference, because every
 * attempt receives the same object.
 */
export class WaitingSpans {
  readonly #limit: number;
  readonly #end: (span: OpenSpan, outcome: 'retry' | 'given-up') => void;
  /** Longest-waiting first. */
  readonly #spans = new Map<OutboxEvent, OpenSpan>();

  constructor(limit: number, end: (span: OpenSpan, outcome: 'retry' | 'given-up') => void) {
    this.#limit = limit;
    this.#end = end;
  }

  add(event: OutboxEvent, span: OpenSpan): void {
    this.#spans.set(event, span);
    if (this.#spans.size <= this.#limit) return;
    for (const [oldest, each] of this.#spans) {
      this.#spans.delete(oldest);
      this.#end(each, 'retry');
      return;
    }
  }

  take(event: OutboxEvent): OpenSpan | null {
    const span = this.#spans.get(event);
    this.#spans.delete(event);
    return span ?? null;
  }

  /** Ends the spans of one pipeline, or of all, as `given-up`. */
  endAll(pipeline?: string): void {
    for (const [event, span] of this.#spans) {
      if (pipeline !== undefined && span.pipeline !== pipeline) continue;
      this.#spans.delete(event);
      this.#end(span, 'given-up');
    }
  }
}
