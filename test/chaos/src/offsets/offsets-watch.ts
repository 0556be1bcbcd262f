import { setTimeout as sleep } from 'node:timers/promises';
import type { TestOutbox } from '@strandline/test-kit';
import type { Timeline } from '../timeline.js';
import type { OffsetsPlace, SavedOffset } from './offsets-place.js';

const EVERY = 200;

/** Milliseconds after its beginning at which an outage is surely over. */
const LONGEST_OUTAGE = 15_000;

/**
 * Looks at the saved offset all the time: it must not go back. Only one that was saved during an outage of the SQL store may, when
 * the next owner resumes at the checkpoint.
 */
export class OffsetsWatch {
  readonly #place: OffsetsPlace;
  readonly #outbox: TestOutbox;
  readonly #timeline: Timeline;
  readonly #outages: () => readonly number[];
  readonly #over = new AbortController();
  readonly #looking: Promise<void>;
  readonly #wentBack: { readonly at: number; readonly says: string }[] = [];
  #latest: SavedOffset | null = null;
  /** The epoch in which the watermark last moved, if an outage may have kept its checkpoint from being stored. */
  #aheadIn: number | null = null;
  #looks = 0;
  /** Counts what may set an offset back. */
  #excuses = 0;

  /** @param outages the times at which a process may have lost the SQL store */
  constructor(place: OffsetsPlace, outbox: TestOutbox, timeline: Timeline, outages: () => readonly number[]) {
    this.#outages = outages;
    this.#place = place;
    this.#outbox = outbox;
    this.#timeline = timeline;
    this.#looking = this.#watch();
  }

  /** As it was seen last; null when there was none, or a start may resume before it. */
  get latest(): SavedOffset | null {
    return this.#aheadIn === null ? this.#latest : null;
  }

  get looks(): number {
    return this.#looks;
  }

  get wentBack(): readonly { readonly at: number; readonly says: string }[] {
    return this.#wentBack;
  }

  /** Somebody has thrown the offset away: there is nothing to compare with. */
  forgive(): void {
    this.#excuses += 1;
    this.#latest = null;
  }

  async stop(): Promise<void> {
    this.#over.abort();
    await this.#looking;
  }

  async #watch(): Promise<void> {
    while (!this.#over.signal.aborted) {
      await this.look().catch(() => undefined); // away
      await sleep(EVERY, undefined, { signal: this.#over.signal }).catch(() => undefined);
    }
  }

  async look(): Promise<void> {
    const excuses = this.#excuses;
    const seen = await this.#place.look();
    if (excuses !== this.#excuses || seen === null) return;
    this.#looks += 1;
    const before = this.#latest;
    this.#latest = seen;
    if (before === null) return;
    if (seen.epoch !== before.epoch) this.#timeline.note(`epoch ${String(seen.epoch)}`);
    const mayGoBack = seen.epoch > (this.#aheadIn ?? Infinity);
    if (seen.watermark !== before.watermark)
      this.#aheadIn = this.#outages().some((at) => Date.now() - at < LONGEST_OUTAGE) ? seen.epoch : null;
    if (seen.epoch < before.epoch || (this.#compare(seen, before) < 0 && !mayGoBack)) {
      const says = `the offset went back from ${text(before)} to ${text(seen)}`;
      this.#wentBack.push({ at: Date.now(), says });
      this.#timeline.note(says);
    }
  }

  #compare(a: SavedOffset, b: SavedOffset): number {
    return this.#outbox.comparePlaces(this.#outbox.placeOf(a.watermark), this.#outbox.placeOf(b.watermark));
  }
}

function text({ watermark, epoch }: SavedOffset): string {
  return `${watermark} of epoch ${String(epoch)}`;
}
