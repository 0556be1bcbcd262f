import {
  SNAPSHOT_PREFIX,
  type Offset,
  type OutboxEvent,
  type OwnershipLostError,
  type Source,
  type SourceBatch,
  type SourceIdentity,
  type SourceStatus,
  type SourceStream,
} from '@strandline/core';
import { compare, noSource, position } from './fixtures.js';

/** A stream whose batches, errors and loss of ownership the test controls. */
export class ScriptedStream implements SourceStream {
  /** The confirmed positions, in order. */
  readonly confirmed: string[] = [];
  /** The number of batches requested. While the consumer waits, that is one more than were delivered. */
  reads = 0;
  closed = 0;
  /** Tells the session whether ownership is unconfirmed. */
  doubt: (inDoubt: boolean) => void = () => undefined;
  readonly #loss = new AbortController();
  readonly #queue: (SourceBatch | { readonly error: unknown } | 'end')[] = [];
  #wake: (() => void) | null = null;

  constructor(readonly offset: Offset) {}

  get identity(): SourceIdentity {
    return this.offset.identity;
  }

  onDoubt(listener: (inDoubt: boolean) => void): void {
    this.doubt = listener;
  }

  /** Queues a batch. `passed` is the position up to which the log has then been read, if it is known. */
  give(events: readonly OutboxEvent[], passed: number | null = null): void {
    this.#push({ events, passed: passed === null ? null : position(passed) });
  }

  fail(error: unknown): void {
    this.#push({ error });
  }

  end(): void {
    this.#push('end');
  }

  lose(error: OwnershipLostError): void {
    this.#loss.abort(error);
  }

  get lost(): AbortSignal {
    return this.#loss.signal;
  }

  async *read(): AsyncGenerator<SourceBatch> {
    while (this.closed === 0) {
      this.reads += 1;
      await this.#untilReadable();
      const next = this.#queue.shift();
      if (next === undefined || next === 'end') return;
      if ('error' in next) throw next.error;
      yield next;
    }
  }

  /** As in the real sources, the rows of a start snapshot precede the whole log. */
  compare(a: string, b: string): number {
    const [isRowA, isRowB] = [a.startsWith(SNAPSHOT_PREFIX), b.startsWith(SNAPSHOT_PREFIX)];
    if (isRowA !== isRowB) return isRowA ? -1 : 1;
    return isRowA ? a.localeCompare(b) : compare(a, b);
  }

  confirm(at: string): void {
    this.confirmed.push(at);
  }

  status(): SourceStatus {
    return { state: this.closed > 0 ? 'closed' : 'streaming', lagBytes: 0, reconnects: 0 };
  }

  close(): Promise<void> {
    this.closed += 1;
    this.#wake?.();
    return Promise.resolve();
  }

  async #untilReadable(): Promise<void> {
    while (this.#queue.length === 0 && this.closed === 0)
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
  }

  #push(next: SourceBatch | { readonly error: unknown } | 'end'): void {
    this.#queue.push(next);
    this.#wake?.();
  }
}

/** A source that opens this stream, whatever the saved offset. */
export function sourceOf(stream: SourceStream): Source {
  return { ...noSource, open: () => Promise.resolve(stream) };
}
