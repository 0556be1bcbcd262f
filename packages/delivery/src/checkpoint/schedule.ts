/** The events for which a checkpoint is always written. Fewer share one, which costs the database two transactions. */
const EVENTS = 40;

/** Milliseconds between checkpoints while fewer events arrive, and without an event before the last ones get theirs. */
const BUSY_INTERVAL = 4_000;
const QUIET = 250;

/**
 * Milliseconds between checkpoints while the log advances without events. A checkpoint itself advances the log, so the
 * shorter one applies only to more bytes than that.
 */
const IDLE_INTERVAL = 20_000;
const RELEASE_INTERVAL = 5_000;
const RELEASE_BYTES = 64 * 1_024;

/** These times belong to the default `commitInterval`, in milliseconds. A shorter one shortens them. */
const COMMIT_INTERVAL = 100;

/** Decides when the next checkpoint is due. */
export class CheckpointSchedule {
  readonly #scale: number;
  #attemptedAt = performance.now();
  /** The count of events at the last commit, and when that count was first seen. */
  #events = 0;
  #eventAt = performance.now();

  constructor(commitInterval: number) {
    this.#scale = Math.min(1, commitInterval / COMMIT_INTERVAL);
  }

  /** Milliseconds since the last attempt to write one. */
  get waited(): number {
    return performance.now() - this.#attemptedAt;
  }

  attempted(): void {
    this.#attemptedAt = performance.now();
  }

  /**
   * Whether this commit can do without a checkpoint, although it has new events.
   *
   * @param events how many events the session has settled or filtered
   * @param covered how many of those the last checkpoint covers
   */
  mayWait(events: number, covered: number): boolean {
    const now = performance.now();
    if (events !== this.#events) [this.#events, this.#eventAt] = [events, now];
    if (events === covered || events - covered >= EVENTS) return false;
    return this.waited < BUSY_INTERVAL * this.#scale && now - this.#eventAt < QUIET * this.#scale;
  }

  /** @param bytes how far the log has advanced without events; null if that is unknown */
  isDueWhileIdle(bytes: number | null): boolean {
    const interval = (bytes ?? 0) >= RELEASE_BYTES ? RELEASE_INTERVAL : IDLE_INTERVAL;
    return this.waited >= Math.max(RELEASE_INTERVAL, interval * this.#scale);
  }
}
