import type { Logger } from '@strandline/core';
import type { Context } from 'hono';
import { streamSSE, type SSEStreamingApi } from 'hono/streaming';

const SNAPSHOT_INTERVAL = 1_000;
/** Each client costs one write of the snapshot per second. */
const MAX_READERS = 50;
/** Milliseconds that a write may stay blocked before the client is disconnected. */
const WRITE_TIMEOUT = 30_000;

/**
 * Sends a JSON snapshot of all pipelines every second, as a server-sent event named `look`. The snapshot is serialised
 * once for all clients, and not at all if there are none.
 */
export class LiveStream {
  readonly #snapshot: () => unknown;
  readonly #log: Logger;
  readonly #writeTimeout: number;
  readonly #readers = new Set<Reader>();
  #timer: NodeJS.Timeout | undefined;

  constructor(snapshot: () => unknown, log: Logger, writeTimeout = WRITE_TIMEOUT) {
    this.#snapshot = snapshot;
    this.#log = log;
    this.#writeTimeout = writeTimeout;
  }

  get readers(): number {
    return this.#readers.size;
  }

  respond(context: Context): Response | Promise<Response> {
    if (this.#readers.size >= MAX_READERS) return context.json(FULL, 503);
    // A HEAD request never reads or aborts the stream, so its reader would never be removed.
    if (context.req.method === 'HEAD')
      return context.body(null, 200, { 'content-type': 'text/event-stream' });
    const first = JSON.stringify(this.#snapshot());
    return streamSSE(context, async (stream) => {
      const reader = new Reader(stream, first);
      stream.onAbort(() => {
        this.#remove(reader);
        reader.wake();
      });
      this.#add(reader);
      await reader.follow();
    });
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    for (const reader of this.#readers) reader.disconnect();
    this.#readers.clear();
  }

  #add(reader: Reader): void {
    this.#readers.add(reader);
    this.#timer ??= setInterval(() => {
      this.#broadcast();
    }, SNAPSHOT_INTERVAL).unref();
  }

  #remove(reader: Reader): void {
    this.#readers.delete(reader);
    if (this.#readers.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** A failed snapshot is logged and skipped, because monitoring must not crash the process. */
  #broadcast(): void {
    const now = performance.now();
    for (const reader of this.#readers) if (reader.blockedFor(now) >= this.#writeTimeout) reader.disconnect();
    try {
      const text = JSON.stringify(this.#snapshot());
      for (const reader of this.#readers) reader.offer(text);
    } catch (error) {
      this.#log.error({ err: error }, 'cannot read pipeline status for the live stream');
    }
  }
}

/** One client of the stream. A slow client gets the newest snapshot, never a queue of old ones. */
class Reader {
  readonly #stream: SSEStreamingApi;
  #latest: string | null;
  #wake: () => void = () => undefined;
  /** The `performance.now()` at which the pending write began, or NaN if there is none. */
  #writingSince = NaN;

  constructor(stream: SSEStreamingApi, first: string) {
    this.#stream = stream;
    this.#latest = first;
  }

  offer(text: string): void {
    this.#latest = text;
    this.#wake();
  }

  wake(): void {
    this.#wake();
  }

  blockedFor(now: number): number {
    return Number.isNaN(this.#writingSince) ? 0 : now - this.#writingSince;
  }

  disconnect(): void {
    this.#stream.abort();
  }

  /** Writes snapshots until the client disconnects or is disconnected. */
  async follow(): Promise<void> {
    const stream = this.#stream;
    while (!stream.aborted && !stream.closed) {
      const data = this.#latest;
      this.#latest = null;
      if (data === null) {
        await new Promise<void>((resolve) => (this.#wake = resolve));
        continue;
      }
      this.#writingSince = performance.now();
      await stream.writeSSE({ event: 'look', data });
      this.#writingSince = NaN;
    }
  }
}

const FULL = {
  /** The live stream has its maximum number of clients. Close a console tab, or poll `/api/v1/pipelines`. */
  code: 'ADMIN_BUSY',
  problem: `The live stream already has its maximum of ${String(MAX_READERS)} clients.`,
  remedy: 'Close a console tab, or poll /api/v1/pipelines instead.',
};
