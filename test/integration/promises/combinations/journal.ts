import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';

/** Each key has four events, and fails at this one. */
export const FAILS_AT: Readonly<Record<string, number>> = { first: 1, middle: 2, last: 4, healthy: 0 };
export const KEYS = Object.keys(FAILS_AT);
export const ORDINALS = [1, 2, 3, 4];

/** The payload of an event. */
export interface Step {
  /** Names the journal. */
  readonly run: number;
  readonly key: string;
  readonly n: number;
}

const MAX_RUNS = 30_000;
const WORDS = 256;
/** The words of a journal. `FAILURES` has one for each key. */
const [HANGS, TIMEOUTS, THROWS, CRASHES, DEFERRALS, LENGTH, FAILURES, ENTRIES] = [0, 1, 2, 3, 4, 5, 6, 16];

// A worker thread gets the memory of the thread that starts it.
const MEMORY = 'strandline.test.journals';
const memory =
  (getEnvironmentData(MEMORY) as SharedArrayBuffer | undefined) ??
  new SharedArrayBuffer(MAX_RUNS * WORDS * 4);
setEnvironmentData(MEMORY, memory);

/** The state of one run's destination: when it fails, and what it has applied. Threads share it. */
export class Journal {
  readonly #words: Int32Array;

  constructor(run: number) {
    this.#words = new Int32Array(memory, run * WORDS * 4, WORDS);
  }

  /** How often each failing event fails from now on. */
  setFailures(times: number): void {
    for (const index of KEYS.keys()) Atomics.store(this.#words, FAILURES + index, times);
  }

  fails({ key, n }: Step): boolean {
    return FAILS_AT[key] === n && Atomics.sub(this.#words, FAILURES + KEYS.indexOf(key), 1) > 0;
  }

  /** True the first time. */
  defers(): boolean {
    return Atomics.add(this.#words, DEFERRALS, 1) === 0;
  }

  apply({ key, n }: Step): void {
    Atomics.store(this.#words, ENTRIES + Atomics.add(this.#words, LENGTH, 1), KEYS.indexOf(key) * 10 + n);
  }

  get applied(): Pick<Step, 'key' | 'n'>[] {
    const entries = this.#words.subarray(ENTRIES, ENTRIES + Atomics.load(this.#words, LENGTH));
    return Array.from(entries, (entry) => ({ key: KEYS[Math.floor(entry / 10)] ?? '', n: entry % 10 }));
  }

  batchThrew(): void {
    Atomics.add(this.#words, THROWS, 1);
  }

  get hasBatchThrown(): boolean {
    return Atomics.load(this.#words, THROWS) > 0;
  }

  /** A `TypeError` has taken the place of the destination's failure. */
  crashed(): void {
    Atomics.add(this.#words, CRASHES, 1);
  }

  get hasCrashed(): boolean {
    return Atomics.load(this.#words, CRASHES) > 0;
  }

  /** Asks the test to let `handlerTimeout` pass. Returns a function that says whether it has. */
  hang(): () => boolean {
    const before = Atomics.load(this.#words, TIMEOUTS);
    Atomics.store(this.#words, HANGS, 1);
    return () => Atomics.load(this.#words, TIMEOUTS) > before;
  }

  ifHanging(timeOut: () => void): void {
    if (Atomics.exchange(this.#words, HANGS, 0) === 0) return;
    timeOut();
    Atomics.add(this.#words, TIMEOUTS, 1);
  }
}
