import type { OutboxEvent, Position, SourceBatch } from '@strandline/core';

/**
 * Consecutive events that become visible together. As a literal, V8 could allocate it in the old generation, where it would
 * retain its transaction until a full collection.
 */
class Group<Context, Point> {
  constructor(
    readonly context: Context | null,
    public count: number,
    public bytes: number,
    public passed: Point | null,
  ) {}
}

interface PendingLimits {
  readonly events: number;
  readonly bytes: number;
}

interface PendingOptions<Point> {
  /** The socket is paused above these limits. */
  readonly high: PendingLimits;
  /** The socket is resumed at or below these limits. */
  readonly low: PendingLimits;
  /** Formats a log point as a position. It is called only for the last point of each batch. */
  readonly position: (point: Point) => Position;
}

/**
 * The limits of a source's buffer. One read of the socket brings a few hundred small events. The limits are low, because
 * data that waits in the kernel's buffers costs no garbage collection.
 */
export const PENDING_LIMITS: Pick<PendingOptions<unknown>, 'high' | 'low'> = {
  high: { events: 512, bytes: 16 * 1024 * 1024 },
  low: { events: 128, bytes: 4 * 1024 * 1024 },
};

/** Milliseconds between checks while a buffered transaction is held back. The last one repeats. */
const VISIBILITY_DELAYS = [0, 0, 1, 2, 5, 10, 20, 50, 100];

/** Milliseconds to wait for a transaction that has been checked this often, before checking again. */
export function visibilityDelay(checks: number): number {
  return VISIBILITY_DELAYS[Math.min(checks, VISIBILITY_DELAYS.length - 1)] ?? 0;
}

/**
 * Buffers decoded events, in log order and grouped by transaction, until the pipeline takes them. After the caller has
 * paused the socket, the buffer grows by at most one socket read.
 */
export class Pending<Event extends OutboxEvent, Context extends object, Point> {
  readonly #options: PendingOptions<Point>;
  #events: Event[] = [];
  #groups: Group<Context, Point>[] = [];
  #bytes = 0;
  #notify: (() => void) | null = null;

  constructor(options: PendingOptions<Point>) {
    this.#options = options;
  }

  get empty(): boolean {
    return this.#groups.length === 0;
  }

  /** Whether the socket should be paused. */
  get full(): boolean {
    const { high } = this.#options;
    return this.#events.length > high.events || this.#bytes > high.bytes;
  }

  /** Whether a paused socket can be resumed. */
  get canResume(): boolean {
    const { low } = this.#options;
    return this.#events.length <= low.events && this.#bytes <= low.bytes;
  }

  /** Resolves when the buffer is not empty, or when `wake` is called. */
  arrival(): Promise<void> {
    if (!this.empty) return Promise.resolve();
    return new Promise((resolve) => {
      this.#notify = resolve;
    });
  }

  /** Adds the next event of a transaction. */
  event(event: Event, context: Context): void {
    this.#events.push(event);
    const { bytes } = event;
    this.#bytes += bytes;
    const last = this.#groups.at(-1);
    if (last?.context === context && last.passed === null) {
      last.count += 1;
      last.bytes += bytes;
    } else {
      this.#groups.push(new Group<Context, Point>(context, 1, bytes, null));
    }
    this.wake();
  }

  /** Records that the log has been read up to `point`. `context` is the transaction that ends there, if any. */
  passed(point: Point, context: Context | null): void {
    const last = this.#groups.at(-1);
    // A commit extends the group of its own rows. Progress without a transaction extends the last group.
    if (last !== undefined && (last.context === context || context === null || last.count === 0)) {
      last.passed = point;
    } else {
      this.#groups.push(new Group<Context, Point>(null, 0, 0, point));
    }
    this.wake();
  }

  /** The transaction that must become visible before more can be taken; null if there is none. */
  get first(): Context | null {
    return this.#groups[0]?.context ?? null;
  }

  /** The oldest or newest buffered event, with its transaction. */
  peek(which: 'oldest' | 'newest'): { readonly event: Event; readonly context: Context } | null {
    const hasEvents = ({ count }: Group<Context, Point>): boolean => count > 0;
    const group = which === 'oldest' ? this.#groups.find(hasEvents) : this.#groups.findLast(hasEvents);
    const event = this.#events.at(which === 'oldest' ? 0 : -1);
    const context = group?.context ?? null;
    return event === undefined || context === null ? null : { event, context };
  }

  /** Removes and returns the longest prefix whose transactions are all `visible`; null if it is empty. */
  take(visible: (context: Context) => boolean): SourceBatch | null {
    let last: Group<Context, Point> | null = null;
    let groups = 0;
    let count = 0;
    for (const group of this.#groups) {
      if (group.context !== null && !visible(group.context)) break;
      last = group;
      groups += 1;
      count += group.count;
      this.#bytes -= group.bytes;
    }
    if (last === null) return null;
    let events = this.#events;
    if (groups === this.#groups.length) {
      this.#events = [];
      this.#groups = [];
    } else {
      events = events.splice(0, count);
      this.#groups.splice(0, groups);
    }
    // The batch reaches the end of its last group, unless that group ends inside a transaction.
    return { events, passed: last.passed === null ? null : this.#options.position(last.passed) };
  }

  /** Discards the buffer. The caller reads those events again. */
  clear(): void {
    this.#events = [];
    this.#groups = [];
    this.#bytes = 0;
  }

  /** Resolves `arrival` without an event, for example to report a failure. */
  wake(): void {
    const notify = this.#notify;
    if (notify === null) return;
    this.#notify = null;
    notify();
  }
}
