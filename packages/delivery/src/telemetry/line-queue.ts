import { printableOutput } from '@strandline/core/remedy';

/** Characters that may wait: about 25,000 ordinary lines. */
export const MAX_WAITING = 4 * 1024 * 1024;
/** Characters that are kept when an exit cannot wait for all lines: enough for a fatal error with its stacks. */
const LAST_WORDS = 32 * 1024;
/** Milliseconds between attempts to write waiting lines. */
const RETRY_INTERVAL = 20;
/** Milliseconds that an exit waits for all lines, and then for the last ones. Docker kills a container after 10 seconds. */
const EXIT_WAITS = [2_000, 3_000] as const;

export interface LineSink {
  /** Returns the number of bytes that it took. It throws instead of waiting, with `EAGAIN` if the reader is behind. */
  write(bytes: Buffer): number;
  /** Blocks the thread. */
  sleep(milliseconds: number): void;
  /** The line that takes the place of dropped ones. */
  notice(dropped: number): string;
}

/**
 * Writes lines without ever blocking or throwing. While the destination accepts them, each is written before `write`
 * returns, so a killed process loses none. Otherwise they wait in memory. At the limit the oldest are dropped, because the
 * newest say why a process ends, and a notice with their number marks the gap. A line that was begun is always finished.
 *
 * pino's own destination cannot do this. In synchronous mode it sleeps until a pipe has room. In asynchronous mode it loses
 * lines in a crash, and an unread pipe keeps the process from exiting. At its limit it drops the newest lines.
 */
export class LineQueue {
  /** All lines that were dropped so far. */
  dropped = 0;
  /** Rewrites each text before it is escaped. `strandline run` sets it on a terminal. */
  format = (text: string): string => text;
  readonly #destination: LineSink;
  readonly #lines: string[] = [];
  /** The characters in `#lines`. */
  #size = 0;
  /** The unwritten end of the line that was begun. */
  #rest: Buffer | null = null;
  /** The part of `dropped` that notices have reported. */
  #reported = 0;
  #isRetryDue = false;

  constructor(destination: LineSink) {
    this.#destination = destination;
  }

  /** Escapes the characters that a terminal would act on. */
  write(text: string): void {
    const line = printableOutput(this.format(text));
    this.#lines.push(line);
    this.#size += line.length;
    this.#flushOrRetry();
    // Dropping half at once keeps the cost per line constant.
    if (this.#size > MAX_WAITING) this.#keepNewest(MAX_WAITING / 2);
  }

  /** Blocks for a limited time until a slow reader has the waiting lines, or at least the last ones. For the exit. */
  drain(): void {
    for (const wait of EXIT_WAITS) {
      for (let waited = 0; waited < wait; waited += RETRY_INTERVAL) {
        if (this.#flush() !== 'behind') return;
        this.#destination.sleep(RETRY_INTERVAL);
      }
      this.#keepNewest(LAST_WORDS);
    }
  }

  #flushOrRetry(): void {
    if (this.#flush() === 'written' || this.#isRetryDue) return;
    this.#isRetryDue = true;
    setTimeout(() => {
      this.#isRetryDue = false;
      this.#flushOrRetry();
    }, RETRY_INTERVAL).unref();
  }

  /** Writes as much as the destination takes, line by line: a pipe keeps a short write apart from those of other processes. */
  #flush(): 'written' | 'behind' | 'failed' {
    let count = 0;
    try {
      this.#finishLine();
      if (this.dropped > this.#reported) {
        this.#put(Buffer.from(this.format(this.#destination.notice(this.dropped - this.#reported))));
        this.#reported = this.dropped;
      }
      for (const line of this.#lines) {
        this.#finishLine();
        this.#put(Buffer.from(line));
        this.#size -= line.length;
        count += 1;
      }
      this.#finishLine();
      return 'written';
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === 'EAGAIN' ? 'behind' : 'failed';
    } finally {
      this.#lines.splice(0, count);
    }
  }

  #finishLine(): void {
    while (this.#rest !== null) this.#put(this.#rest);
  }

  #put(bytes: Buffer): void {
    const taken = this.#destination.write(bytes);
    this.#rest = taken < bytes.length ? bytes.subarray(taken) : null;
  }

  /** The last line is kept whatever its size. */
  #keepNewest(size: number): void {
    let count = 0;
    for (; this.#size > size && count < this.#lines.length - 1; count += 1)
      this.#size -= this.#lines[count]?.length ?? 0;
    this.#lines.splice(0, count);
    this.dropped += count;
  }
}
