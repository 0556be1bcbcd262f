import { allowFor, exempt } from '../../exemptions.js';
import type { Row } from '../../recovery/database.js';
import { nameOf } from '../../recovery/oracle.js';
import type { Process } from '../../recovery/process.js';
import { KEYS } from '../../recovery/scenario.js';

/** What the oracle knows of the world. */
export interface Facts {
  /** In commit order. */
  readonly rows: readonly Row[];
  /** The rows whose dead letter an operator has skipped or discarded. */
  readonly skipped: ReadonlySet<Row>;
  readonly discarded: ReadonlySet<Row>;
  /** The rows whose commit a failover has lost. */
  readonly lost: ReadonlySet<Row>;
  /** Whether the owner's session has ended without a shutdown. */
  hasCrashed(owner: Caller): boolean;
  /** Whether the row was a dead letter that no checkpoint covered when the log was lost. */
  isParkedUnsaved(row: Row): boolean;
  /** Once a rebuild has been abandoned or its hook has failed, a wrong key is allowed if `check` finds it reported. */
  readonly halfRebuilt: { readonly isPossible: boolean; check(): Promise<void> };
  broken(rule: string, detail: string): void;
}

/** Who calls a handler or the hook. */
export interface Caller {
  readonly process: Process;
  /** The name of the replay; null for the live pipeline. */
  readonly replay: string | null;
  /** The source database's incarnation when the call began. */
  readonly incarnation?: number;
}

/** What a key holds between two calls of the hook. */
export interface Generation {
  /** Null before the first call. */
  readonly clearedBy: Caller | null;
  /** The rows that the table had been given before. */
  readonly earlier: ReadonlySet<Row>;
  readonly entries: { readonly row: Row; readonly by: Caller }[];
  /** The first thing that went wrong with a half-rebuilt key. */
  damage?: string;
}

/**
 * An order-sensitive projection, and the oracle of its handler and its hook. It imports nothing from the product. Each key must at
 * all times hold the first of its rows, once and in order.
 */
export class Table {
  /** Every row that it was ever given. */
  readonly applied = new Set<Row>();
  /** The processes that have changed it. */
  readonly writers = new Set<Process>();
  readonly #facts: Facts;
  readonly #generations = new Map<string, Generation[]>();
  readonly #running = new Set<{ readonly keys: readonly string[]; readonly process: Process }>();

  constructor(facts: Facts) {
    this.#facts = facts;
    for (const key of KEYS)
      this.#generations.set(key, [{ clearedBy: null, earlier: new Set(), entries: [] }]);
  }

  /** Runs a handler or a hook of these keys. */
  async exclusively(keys: readonly string[], process: Process, work: () => Promise<void>): Promise<void> {
    for (const other of this.#running) {
      const key = other.keys.find((one) => keys.includes(one));
      if (key !== undefined && !other.process.isDead)
        this.damage(key, 'a key has two handlers', `key ${key}, ${other.process.name} and ${process.name}`);
    }
    const call = { keys, process };
    this.#running.add(call);
    try {
      await work();
    } finally {
      this.#running.delete(call);
    }
  }

  clear(key: string, by: Caller): void {
    this.writers.add(by.process);
    this.#generations.get(key)?.push({ clearedBy: by, earlier: new Set(this.applied), entries: [] });
  }

  /** @param mayRepeat whether nothing deduplicates the events */
  apply(row: Row, by: Caller, mayRepeat: boolean): void {
    const facts = this.#facts;
    const generation = this.current(row.key);
    const { entries } = generation;
    const first = entries.findIndex((entry) => entry.row === row);
    this.writers.add(by.process);
    if (first >= 0) {
      const isUnsaved = entries
        .slice(first)
        .filter((entry) => entry.row === row || isOrdered(entry.row))
        .every(
          ({ row: other, by: one }) =>
            one.replay === null &&
            (facts.hasCrashed(one) || exempt('lostDeadLetter', other !== row && facts.lost.has(other))),
        );
      // A repair delivers the corrected row, and does not know the dead letter without a key for the same event. It stores
      // the key's later dead letters again behind that row, so that the key ends on its newest event.
      const isCorrected = entries.slice(first).some((entry) => !isOrdered(entry.row) && entry.row.n <= row.n);
      // A repair's process handles released dead letters, but ends before it has read their events from the log.
      const isAheadOfLog = entries[first]?.by.process.name.startsWith('repair') === true;
      const isParkedTwice =
        (isCorrected || isAheadOfLog) && entries[first]?.by.replay === null && facts.isParkedUnsaved(row);
      const isExcused = exempt('repeatedSuffix', isUnsaved) || exempt('repeatedDeadLetter', isParkedTwice);
      if (!(mayRepeat && by.replay === null && isExcused))
        this.damage(row.key, 'an event takes effect twice', `${nameOf(row)} in ${by.process.name}`);
      return;
    }
    if (isOrdered(row) && !facts.lost.has(row)) {
      const later = entries.find((entry) => isOrdered(entry.row) && entry.row.n > row.n);
      if (later !== undefined)
        this.damage(row.key, 'a key has a swap', `${nameOf(row)} follows ${nameOf(later.row)}`);
      const missing = this.missing(row.key, generation, row.n).find(isOrdered);
      if (missing !== undefined)
        this.damage(row.key, 'a key has a gap', `${nameOf(row)} without ${nameOf(missing)}`);
    }
    entries.push({ row, by });
    this.applied.add(row);
  }

  /** Breaks the rule, unless the key is reported as half rebuilt. */
  damage(key: string, rule: string, detail: string): void {
    const { halfRebuilt } = this.#facts;
    if (halfRebuilt.isPossible) {
      this.current(key).damage ??= `${rule}, ${detail}`;
      void halfRebuilt.check();
    } else this.#facts.broken(rule, detail);
  }

  generations(key: string): readonly Generation[] {
    return this.#generations.get(key) ?? [];
  }

  current(key: string): Generation {
    const generation = this.generations(key).at(-1);
    if (generation === undefined) throw new RangeError(`no row has the key ${key}`);
    return generation;
  }

  /** The key's rows below this number that the generation lacks, and that no operator has left out. */
  missing(key: string, { entries }: Generation, below = Infinity): Row[] {
    const { rows, skipped, discarded, lost } = this.#facts;
    return rows.filter(
      (row) =>
        row.key === key &&
        row.n < below &&
        !lost.has(row) &&
        !entries.some((entry) => entry.row === row) &&
        !exempt('leftOut', skipped.has(row) || discarded.has(row)),
    );
  }
}

export function isOrdered({ wasReadKeyless }: Row): boolean {
  return !allowFor('keylessRow', wasReadKeyless === true);
}
