/** A period is divided into this many intervals, and growth ends after half of them without a new maximum. */
const INTERVALS = 6;

/**
 * Measures for how long a quantity has kept growing. Only the minimum of each interval counts, so that spikes do not. A
 * burst raises that minimum once or twice, whereas a backlog that grows raises it again and again.
 */
export class Growth {
  #intervalStart = NaN;
  #latest = NaN;
  #minimum = Infinity;
  #base = Infinity;
  #peak = Infinity;
  #firstRise = NaN;
  #lastRise = NaN;

  /**
   * @param value NaN restarts the measurement
   * @param period milliseconds of growth that are of interest
   */
  sample(value: number, now: number, period: number): void {
    this.#latest = value;
    this.#minimum = Math.min(this.#minimum, value);
    if (now - this.#intervalStart < period / INTERVALS) return;
    const minimum = this.#minimum;
    this.#intervalStart = now;
    this.#minimum = Infinity;
    if (minimum > this.#peak) {
      this.#peak = minimum;
      this.#lastRise = now;
      if (Number.isNaN(this.#firstRise)) this.#firstRise = now;
    } else if (!(minimum > this.#base && now - this.#lastRise < period / 2)) {
      this.#base = this.#peak = minimum;
      this.#firstRise = this.#lastRise = NaN;
    }
  }

  /** Milliseconds of growth; 0 if less than `least` is left of it. */
  duration(least: number): number {
    return Math.min(this.#peak, this.#latest) - this.#base >= least
      ? this.#lastRise - this.#firstRise || 0
      : 0;
  }
}
