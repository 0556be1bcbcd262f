/** The calls in flight when a thread exited. Ids are in the order in which the calls were sent. */
interface ExitState {
  /** The calls whose handler had started and not ended. */
  readonly begun: readonly number[];
  /** The call whose handler was on the stack; 0 for none. */
  readonly calling: number;
}

interface Blame {
  /** The call that ended the thread; null if unknown. */
  readonly culprit: number | null;
  /** The calls that may have ended it. */
  readonly suspects: readonly number[];
}

/**
 * Finds the call that ended a thread. A call on the stack is the culprit, because no other code of the thread could
 * run. Otherwise a continuation of a started call is: if only one had started it is the culprit, and if several had
 * they are all suspects and run alone from then on.
 */
export function blame({ begun, calling }: ExitState): Blame {
  if (begun.includes(calling)) return { culprit: calling, suspects: [] };
  const [only] = begun;
  if (only !== undefined && begun.length === 1) return { culprit: only, suspects: [] };
  return { culprit: null, suspects: begun };
}

/** Enough for many threads that die at once. The limit evicts suspects that are never delivered again. */
const MAX_SUSPECTS = 10_000;

/**
 * The events that have ended a thread, or may have. Each runs in quarantine until a call with it ends normally. They
 * are identified by event and not by call, because the log, the dead-letter table or a replay may deliver them again.
 */
export class SuspectSet {
  readonly #suspects = new Set<string>();

  /** Lets callers skip computing fingerprints in the common case. */
  get isEmpty(): boolean {
    return this.#suspects.size === 0;
  }

  has(fingerprint: string): boolean {
    return this.#suspects.has(fingerprint);
  }

  add(fingerprint: string): void {
    this.#suspects.delete(fingerprint);
    this.#suspects.add(fingerprint);
    if (this.#suspects.size <= MAX_SUSPECTS) return;
    const [oldest = ''] = this.#suspects;
    this.#suspects.delete(oldest);
  }

  clear(fingerprint: string): void {
    this.#suspects.delete(fingerprint);
  }
}
