import type { OutboxEvent, Position, ReadOptions, Source, SourceBatch, SourceStream } from '@strandline/core';
import { markAsBacklog, overlay } from '@strandline/pipeline';

/**
 * Holds back a source's events, and passes them on as one batch. The pipeline admits a whole batch before it calls a handler, so
 * events that were written one at a time all wait together, as they do after an outage.
 *
 * The events wait here and not in a paused pipeline. A pause would stop reading at a full window, before the end of the backlog. Here
 * they occupy no window and start no timer, and a backlog that exceeds the window is admitted as room becomes free.
 */
export class HeldBackEvents {
  readonly source: Source;
  /** The end of the log at the latest `release`. */
  #end: Position | null = null;
  #wake: (() => void) | undefined;

  constructor(source: Source) {
    this.source = overlay(source, {
      open: async (request) => {
        const stream = await source.open(request);
        return markAsBacklog(overlay(stream, { read: (options) => this.#read(stream, options) }));
      },
    });
  }

  /** Passes on the held events as soon as the log is read up to `end`. Those that are read afterwards are held again. */
  release(end: Position): void {
    this.#end = end;
    this.#wake?.();
  }

  async *#read(stream: SourceStream, options: ReadOptions | undefined): AsyncGenerator<SourceBatch> {
    const batches = stream.read(options)[Symbol.asyncIterator]();
    const reachesEnd = (position: Position | null): boolean =>
      position !== null && this.#end !== null && stream.compare(position, this.#end) >= 0;
    const held: (readonly OutboxEvent[])[] = [];
    let released: Position | null = stream.offset.watermark;
    let passed: Position | null = released;
    let next: Promise<IteratorResult<SourceBatch>> | null = null;
    for (;;) {
      while (reachesEnd(passed) && !reachesEnd(released)) {
        released = passed;
        yield { events: held.splice(0).flat(), passed };
      }
      next ??= batches.next();
      const woken = new Promise<void>((resolve) => (this.#wake = resolve));
      const result = await Promise.race([next, woken]);
      if (result === undefined) continue;
      if (result.done === true) return;
      next = null;
      held.push(result.value.events);
      ({ passed } = result.value);
    }
  }
}
