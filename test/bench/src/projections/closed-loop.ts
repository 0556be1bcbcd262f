import type { AdminSession } from '../databases/admin-session.js';
import { PAYLOAD_END, PAYLOAD_START } from '../databases/payload.js';
import { now } from '../readers/reading.js';
import { isReplayed, keyOfRow, ordinalOfRow } from './rows.js';

/** Large transactions keep the writer ahead of the pipeline, so that the pipeline sets the rate. */
const PER_TRANSACTION = 500;
const MAX_UNDELIVERED = 5_000;

/** Counts of events. `others` are those of keys that are never replayed. */
interface Counts {
  all: number;
  others: number;
}

/** Writes the outbox on one connection, and stays a bounded number of events ahead of the handler. */
export class ClosedLoop {
  readonly written: Counts = { all: 0, others: 0 };
  readonly delivered: Counts = { all: 0, others: 0 };
  /** While it is set, it collects the time at which each handler call returned, by the row's id. */
  returns: Map<number, number> | null = null;
  readonly #sql: AdminSession;
  readonly #keys: number;
  readonly #keyColumn: string;
  #onDelivery: (() => void) | null = null;

  constructor(sql: AdminSession, url: string, keys: number) {
    this.#sql = sql;
    this.#keys = keys;
    this.#keyColumn = url.startsWith('postgres') ? 'key' : '`key`';
  }

  /** The handler calls this last. */
  see(key: number, ordinal: number): void {
    count(this.delivered, key);
    this.#onDelivery?.();
    this.returns?.set((ordinal - 1) * this.#keys + key + 1, now());
  }

  /** Commits the next rows in one transaction. */
  async commit(rows: number): Promise<void> {
    const values = Array.from({ length: rows }, () => {
      const id = this.written.all + 1;
      const [key, ordinal] = [keyOfRow(id, this.#keys), ordinalOfRow(id, this.#keys)];
      count(this.written, key);
      return `(${String(key)}, 'order.moved', '${PAYLOAD_START}${String(ordinal)}${PAYLOAD_END}')`;
    });
    await this.#sql.query(`insert into outbox (${this.#keyColumn}, type, payload) values ${values.join()}`);
  }

  /** Writes this many rows, and resolves when all are delivered. */
  async deliver(rows: number): Promise<void> {
    const last = this.written.all + rows;
    while (this.written.all < last) await this.#step(Math.min(PER_TRANSACTION, last - this.written.all));
    await this.drain();
  }

  /** Writes until `work` settles, and returns the events per second that the other keys delivered meanwhile. */
  async rateDuring(work: Promise<unknown>): Promise<number> {
    const [startedAt, before] = [now(), this.delivered.others];
    const ended = new AbortController();
    const rate = work
      .then(() => (1_000 * (this.delivered.others - before)) / (now() - startedAt))
      .finally(() => {
        ended.abort();
      });
    const write = async (): Promise<void> => {
      while (!ended.signal.aborted) await this.#step(PER_TRANSACTION);
    };
    return (await Promise.all([rate, write()]))[0];
  }

  drain(): Promise<void> {
    return this.#until(() => this.delivered.all >= this.written.all);
  }

  /** Events of replayed keys do not count as undelivered, because a hold on them must not slow the writer. */
  async #step(rows: number): Promise<void> {
    await this.#until(() => this.written.others - this.delivered.others + rows <= MAX_UNDELIVERED);
    await this.commit(rows);
  }

  #until(isMet: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#onDelivery = () => {
        if (!isMet()) return;
        this.#onDelivery = null;
        resolve();
      };
      this.#onDelivery();
    });
  }
}

function count(counts: Counts, key: number): void {
  counts.all += 1;
  if (!isReplayed(key)) counts.others += 1;
}
