import type { OutboxEvent } from '../../events/event.js';
import type { Position, PositionRange } from '../../position.js';
import { Entry } from './strand.js';
import { Watermark } from '../watermark/watermark.js';

/** How far the log is settled, and how much is outstanding. The offset and the window are computed from it. */
export class Progress {
  /** The size of the unsettled events. */
  bytes = 0;
  /** Events settled since the start. */
  settled = 0;
  /** Dead letters that a handler has finished since the start. They were settled when they were stored. */
  redelivered = 0;
  readonly #watermark: Watermark;
  /** Ordinals: the highest that has settled, and the highest at the last `takeChanges`. */
  #newestSettled = 0;
  #taken = 0;
  readonly #settledSince: string[] = [];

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
    if (entry.ordinal > this.#newestSettled) this.#newestSettled = entry.ordinal;
    if (entry.ordinal <= this.#taken) this.#settledSince.push(entry.event.id);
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
  *unsettledEvents(): Generator<OutboxEvent> {
    for (const { event } of this.unsettledEntries()) yield event;
  }

  *unsettledEntries(): Generator<Entry> {
    for (let mark = this.#watermark.oldest; mark instanceof Entry; mark = mark.newer) yield mark;
  }

  /** Gives the event that was tracked last the number of its entry in the history's queue. */
  recordNewestAs(entry: number): void {
    const { newest } = this.#watermark;
    if (newest instanceof Entry && newest.ordinal === this.tracked) newest.recordedAs = entry;
  }

  /** Events tracked since the start. */
  get tracked(): number {
    return this.#watermark.appended;
  }

  /** How many of the events that were tracked last are all unsettled. */
  get unsettledTail(): number {
    return this.tracked - this.#newestSettled;
  }

  /** The ids of the unsettled events that no call has returned yet, and of the returned ones that have settled since the last. */
  takeChanges(): { readonly added: readonly string[]; readonly settled: readonly string[] } {
    const added: string[] = [];
    for (
      let mark = this.#watermark.newest;
      mark instanceof Entry && mark.ordinal > this.#taken;
      mark = mark.older
    )
      added.push(mark.event.id);
    this.#taken = this.tracked;
    return { added, settled: this.#settledSince.splice(0) };
  }

  get unsettled(): number {
    return this.#watermark.unsettled;
  }
}
