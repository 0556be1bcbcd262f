import type { Row } from '../recovery/database.js';
import { nameOf } from '../recovery/oracle.js';
import type { Process } from '../recovery/process.js';

/**
 * A table behind an inbox, and the oracle of its handler. It imports nothing from the product. Each key must at all times
 * hold the first of its rows, in order, without the poison ones.
 */
export class Projection {
  /** Rows that the handler has ever applied, and how often it was given one that the inbox had. */
  readonly applied = new Set<Row>();
  repeated = 0;
  /** The keys that were cleared, once for each time. */
  readonly cleared: string[] = [];
  readonly #rows: () => readonly Row[];
  readonly #broken: (rule: string, detail: string) => void;
  readonly #byKey = new Map<string, Row[]>();
  readonly #inbox = new Set<string>();
  readonly #running = new Map<string, Process>();

  /** @param rows those that it must get, in commit order */
  constructor(rows: () => readonly Row[], broken: (rule: string, detail: string) => void) {
    this.#rows = rows;
    this.#broken = broken;
  }

  /** Runs a handler or a hook of a key. */
  async exclusively(key: string, process: Process, work: () => Promise<void>): Promise<void> {
    if (this.#running.get(key)?.isDead === false) this.#broken('a key has two handlers', `key ${key}`);
    this.#running.set(key, process);
    try {
      await work();
    } finally {
      this.#running.delete(key);
    }
  }

  /** @param run the replay's run, whose effects also count for the live pipeline */
  apply(row: Row, run = 'live'): void {
    if (this.#inbox.has(`${run} ${String(row.n)}`)) {
      this.repeated += 1;
      return;
    }
    for (const name of [run, 'live']) this.#inbox.add(`${name} ${String(row.n)}`);
    const present = this.#byKey.get(row.key) ?? [];
    const next = this.#expected(row.key)[present.length];
    if (next !== row)
      this.#broken(
        'a key has a gap or a swap',
        `${nameOf(row)} in place of ${next ? nameOf(next) : 'nothing'}`,
      );
    this.#byKey.set(row.key, [...present, row]);
    this.applied.add(row);
  }

  clear(key: string): void {
    this.#byKey.delete(key);
    this.cleared.push(key);
  }

  /** The first row below this number that the table lacks. */
  firstMissing(below = Infinity): Row | undefined {
    return this.#rows().find(
      (row) => row.n < below && row.fate !== 'poison' && this.#byKey.get(row.key)?.includes(row) !== true,
    );
  }

  #expected(key: string): Row[] {
    return this.#rows().filter((row) => row.key === key && row.fate !== 'poison');
  }
}
