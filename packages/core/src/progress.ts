import type { OutboxEvent } from './event.js';
import type { Position, PositionRange } from './position.js';
import { Entry } from './strand.js';
import { Watermark } from './watermark.js';

/** How far the log is settled, and how much is outstanding. The offset and the window are computed from it. */
export class Progress {
  /** The size of the unsettled events. */
  bytes = 0;
  /** Events settled since the start. */
  settled = 0;
  /** Dead letters that a handler has finished since the start. They were settled when they were stored. */
  redelivered = 0;
  readonly #watermark: Watermark;

  constructor(start: Position) {
    this.#watermark = new Watermark(start);
  }

  /** Registers the next event of the log as unsettled. */
  track(entry: Entry): void {
    this.#watermark.append(entry);
    this.bytes += entry.event.bytes;
  }

  /** Registers the next position of the log as needing no work. */
  pass(position: Position): void {
    this.#watermark.pass(position);
  }

  settle(entry: Entry): void {
    this.bytes -= entry.event.bytes;
    this.settled += 1;
    entry.member?.group.unsettled.remove(entry.member);
    this.#watermark.settle(entry);
  }

  /** Everything up to here, inclusive, is settled. */
  get watermark(): Position {
    return this.#watermark.position;
  }

  /** The settled ranges above the watermark. */
  completed(): PositionRange[] {
    return this.#watermark.completed();
  }

  /** The oldest unsettled event. */
  get oldest(): OutboxEvent | null {
    const { oldest } = this.#watermark;
    return oldest instanceof Entry ? oldest.event : null;
  }

  /** Oldest first. */
  unsettledEvents(): OutboxEvent[] {
    const events: OutboxEvent[] = [];
    for (let mark = this.#watermark.oldest; mark instanceof Entry; mark = mark.newer) events.push(mark.event);
    return events;
  }

  get unsettled(): number {
    return this.#watermark.unsettled;
  }
}
