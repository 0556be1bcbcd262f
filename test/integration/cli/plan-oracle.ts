import { expect } from 'vitest';

interface Call {
  readonly key: string;
  readonly id: number;
  /** The name of the replay or rebuild; null for a live call. */
  readonly run: string | null;
}

/** A plan as its operator saw it. `horizon` is the highest id that had been written by then. */
export interface ShownLetters {
  readonly action: 'skip' | 'discard' | 'retry';
  readonly keys: readonly { readonly key: string; readonly waiting: number; readonly skipped: number }[];
  /** The event of a skip. */
  readonly id: number | null;
  readonly horizon: number;
}

/** The plan of a replay or rebuild fixes its keys. Each gets all the events that it has by then, or it would end at an old one. */
export interface ShownRun {
  readonly clears: boolean;
  readonly keys: readonly string[] | null;
}

/**
 * Judges a pipeline only by what the application wrote, what its handler and `onReplayStart` got, and the plans that operators saw
 * and had carried out. It reads none of the pipeline's stores. The ids of a key ascend in commit order.
 */
export class PlanOracle {
  readonly written: { readonly key: string; readonly id: number }[] = [];
  readonly calls: Call[] = [];
  readonly clears: { readonly key: string | undefined; readonly run: string }[] = [];
  readonly letters: ShownLetters[] = [];
  readonly runs = new Map<string, ShownRun>();

  /** For when nothing waits any more. */
  check(): void {
    for (const key of new Set(this.written.map((one) => one.key))) {
      this.#checkGivenUp(key);
      this.#checkLiveCalls(key);
    }
    for (const { key, run } of this.clears) {
      const plan = this.runs.get(run);
      expect(plan?.clears, `${run} has cleared ${String(key)} without a plan for that`).toBe(true);
      if (plan?.keys !== null) expect(plan?.keys, `the keys that ${run} may clear`).toContain(key);
    }
    for (const run of new Set(this.calls.flatMap((call) => call.run ?? []))) this.#checkRun(run);
  }

  #checkGivenUp(key: string): void {
    // A rebuild stands in for the live call of an event that waits. A replay only repeats.
    const applied = this.calls.filter(({ run }) => run === null || this.runs.get(run)?.clears === true);
    const handled = new Set(applied.map(({ id }) => id));
    const missing = this.written.filter((one) => one.key === key && !handled.has(one.id)).map(({ id }) => id);
    const skipped = new Set(this.#shown('skip', key).map(({ id }) => id));
    const discards = this.#shown('discard', key).flatMap(({ waiting, horizon }) =>
      Array<number>(waiting).fill(horizon),
    );
    const others = missing.filter((id) => !skipped.has(id));
    // The newest event that is gone needs the newest plan, the one before it the next, and so on.
    const horizons = discards.toSorted((a, b) => b - a);
    const unexplained = others.toReversed().filter((id, index) => id > (horizons[index] ?? -Infinity));
    expect(unexplained, `events of ${key} that no plan has shown are gone`).toEqual([]);
    const givenUp = discards.length + this.#shown('skip', key).length - this.#redelivered(key);
    // A rebuild also gives the handler events that wait, and one of those may be given up afterwards.
    if (this.clears.length === 0)
      expect(missing.length, `the events of ${key} that were given up`).toBe(givenUp);
    else expect(missing.length, `the events of ${key} that were given up`).toBeLessThanOrEqual(givenUp);
  }

  #checkLiveCalls(key: string): void {
    const ids = this.calls.filter((call) => call.key === key && call.run === null).map(({ id }) => id);
    expect(ids, `live events of ${key} are repeated`).toEqual([...new Set(ids)]);
    const late = ids.filter((id, index) => ids.slice(0, index).some((earlier) => earlier > id));
    const skipped = new Set(this.#shown('skip', key).map(({ id }) => id));
    expect(
      late.filter((id) => !skipped.has(id)),
      `events of ${key} are out of order`,
    ).toEqual([]);
    const delivered = ids.filter((id) => skipped.has(id)).length;
    expect(delivered, `skipped events of ${key} that were delivered`).toBeLessThanOrEqual(
      this.#redelivered(key),
    );
  }

  #checkRun(run: string): void {
    const plan = this.runs.get(run) ?? expect.fail(`${run} has repeated events without a plan`);
    const calls = this.calls.filter((call) => call.run === run);
    expect(
      calls.filter(({ key }) => plan.keys?.includes(key) === false),
      `calls of ${run} for other keys`,
    ).toEqual([]);
    expect(new Set(calls.map(({ id }) => id)).size, `distinct events of ${run}`).toBe(calls.length);
  }

  #redelivered(key: string): number {
    return this.#shown('retry', key).reduce((sum, { skipped }) => sum + skipped, 0);
  }

  #shown(action: ShownLetters['action'], key: string): (ShownLetters & ShownLetters['keys'][number])[] {
    return this.letters.flatMap((plan) =>
      plan.keys.flatMap((one) => (plan.action === action && one.key === key ? { ...plan, ...one } : [])),
    );
  }
}
