import {
  StrandlineError,
  type LogReader,
  type LogStart,
  type Position,
  type SourceBatch,
} from '@strandline/core';
import { overlay } from '@strandline/delivery';
import type { TimelineRequest } from '../../history/timeline.js';

/*
 * A running pipeline records events in its history, and then releases their log. A plan that reads the log from the end of the
 * history races with it: by the time the reader opens, that position may be gone. Planning again loses the same race for as long
 * as the pipeline is busy. So the second attempt reverses the order. It opens the log wherever that begins, which keeps the rest
 * readable, and reads the history afterwards, which then reaches at least as far as the reader's start.
 */

export function isReleased(error: unknown): boolean {
  return error instanceof StrandlineError && String(error.code).endsWith('_HISTORY_GONE');
}

/**
 * Opens a reader, which keeps the log from being released. Call it before the log is inspected and the timeline is
 * read. Null if no log is left, which the timeline shows as a gap.
 */
export function keepLog(
  { source, opening }: TimelineRequest,
  from: LogStart = 'earliest',
): Promise<LogReader | null> {
  return source.reader({ ...opening, from }).catch((error: unknown) => {
    if (isReleased(error)) return null;
    throw error;
  });
}

/** Opens the log for a range. A reader that was opened ahead is handed over or closed first, so that it takes no further slot. */
export class RangeLog {
  readonly #open: (after: Position) => Promise<LogReader>;
  #ahead: { readonly after: Position; readonly reader: LogReader } | null = null;

  constructor(open: (after: Position) => Promise<LogReader>) {
    this.#open = open;
  }

  /**
   * Opens a reader now, to keep the log from this position on. If the position is released already, the planning fails
   * before it has spent time on the history.
   */
  async openAhead(after: Position): Promise<void> {
    this.#ahead = { after, reader: await this.#open(after) };
  }

  readonly open = async (after: Position): Promise<LogReader> => {
    const ahead = this.#ahead;
    this.#ahead = null;
    if (ahead?.after === after) return ahead.reader;
    await ahead?.reader.close();
    return this.#open(after);
  };

  async close(): Promise<void> {
    await this.#ahead?.reader.close();
  }
}

/** A reader that is already open, as if it had been opened at a later position. */
export function skippingTo(start: Position, reader: LogReader): LogReader {
  const isAfter = (position: Position): boolean => reader.compare(position, start) > 0;
  return overlay(reader, {
    start,
    async *read(options): AsyncGenerator<SourceBatch> {
      for await (const { events, passed } of reader.read(options))
        yield {
          events: events.filter(({ position }) => isAfter(position)),
          passed: passed !== null && isAfter(passed) ? passed : null,
        };
    },
  });
}
