import type { SourceIdentity } from '@strandline/core';
import { COMMIT, endOf } from './positions.js';
import type { PlannedRow, Setup } from './scenario.js';

/** A committed outbox row. */
export interface Row extends PlannedRow {
  /** Counts all rows of the schedule in commit order. Unlike ids and positions, it is never reused. */
  readonly n: number;
  readonly id: string;
  /** The number of earlier rows with its id and key. */
  readonly twins: number;
  readonly system: number;
  /** On the present server. */
  point: number;
  /** A reader has been given the row before it had a key. */
  wasReadKeyless?: true;
  readonly transaction: string;
  /** The transaction's id as Postgres assigns it: when it begins, and again after a failover has lost it. */
  readonly xmin: number;
  /** Unix milliseconds. */
  readonly time: number;
  /** Its column `created_at`, in microseconds. */
  readonly createdAt: number;
}

/** Everything that a standby has a copy of. */
interface Contents {
  /** The rows in the log, released ones included. */
  readonly log: Row[];
  readonly table: Map<string, Row>;
  /** The confirmed point of each pipeline's slot. */
  readonly slots: Map<string, number>;
  /** The binlog has what follows this point. */
  purged: number;
  lastCommit: number;
  nextId: number;
  nextTransaction: number;
}

/** The values for a row that has not committed yet. */
export interface Taken {
  readonly id?: number;
  readonly xmin?: number;
  readonly createdAt: number;
}

/** The first commit of the first cluster. Each later cluster begins earlier. */
const FIRST_COMMIT = 900;

/** The source database: the outbox table and its log, through failovers and moves. */
export class Database {
  system = 1;
  timeline = 1;
  /** Further fields of its identity. */
  names: SourceIdentity = {};
  contents: Contents = {
    log: [],
    table: new Map(),
    slots: new Map(),
    purged: endOf(FIRST_COMMIT),
    lastCommit: FIRST_COMMIT,
    nextId: 1,
    nextTransaction: 1,
  };
  /** Grows whenever connections to the server break. */
  incarnation = 0;
  /** While a synchronous standby lags, streams read no further than this point. */
  horizon = Infinity;
  /** The values that open transactions have taken, and those that the application keeps outside of one. */
  readonly #open = new Set<Taken>();
  readonly #kept = new Set<Taken>();
  /** The rows that the log has lost without a sign. */
  readonly omitted = new Set<Row>();
  readonly #setup: Setup;
  /** The last point of each former timeline that its successor has. */
  readonly #forks = new Map<number, number>();
  readonly #listeners = new Set<() => void>();
  readonly #uses = new Map<string, number>();
  #rows = 0;
  #lastTime = 0;

  constructor(setup: Setup) {
    this.#setup = setup;
  }

  get end(): number {
    return endOf(this.contents.lastCommit);
  }

  get identity(): SourceIdentity {
    const timeline = String(this.timeline);
    const server = this.#setup.log === 'binlog' && { server: `${String(this.system)}.${timeline}` };
    return { source: 'simulated', system: String(this.system), timeline, ...server, ...this.names };
  }

  /** The log has everything after this point; null for a pipeline without a slot. */
  earliest(pipeline: string): number | null {
    return this.#setup.log === 'slot' ? (this.contents.slots.get(pipeline) ?? null) : this.contents.purged;
  }

  /** Whether the binlog has every row that was ever committed. */
  get isWhole(): boolean {
    return this.system === 1 && this.contents.purged === endOf(FIRST_COMMIT);
  }

  /** Creates or replaces a slot, if the log has slots. Returns the end of the log. */
  createSlot(pipeline: string): number {
    if (this.#setup.log === 'slot') this.contents.slots.set(pipeline, this.end);
    return this.end;
  }

  /** The last point of a timeline that is still valid; Infinity for the current one. */
  forkOf(timeline: number): number {
    return Math.min(...[...this.#forks].filter(([former]) => former >= timeline).map(([, point]) => point));
  }

  /** Every transaction with a lower id has ended. */
  get oldestTransaction(): number {
    return Math.min(this.contents.nextTransaction, ...[...this.#open].flatMap(({ xmin }) => xmin ?? []));
  }

  begin(time: number): Taken {
    const taken = {
      id: this.contents.nextId++,
      xmin: this.contents.nextTransaction++,
      createdAt: this.#now(time),
    };
    this.#open.add(taken);
    return taken;
  }

  /** The application takes the value that orders a later row. It outlasts a failover. */
  reserve(time: number): Taken {
    const id = this.#setup.orderedBy === 'id' && { id: this.contents.nextId++ };
    const taken = { ...id, createdAt: this.#now(time) };
    this.#kept.add(taken);
    return taken;
  }

  /**
   * Without rows it is a transaction on other tables.
   *
   * @param begun has the values of the only row. If a failover has ended it, the application has begun again.
   */
  commit(planned: readonly PlannedRow[], time: number, begun?: Taken): readonly Row[] {
    const { contents, system } = this;
    const taken =
      begun !== undefined && (this.#open.delete(begun) || this.#kept.delete(begun)) ? begun : null;
    contents.lastCommit += 1;
    const transaction = String(1_000 + this.#rows);
    const xmin = taken?.xmin ?? contents.nextTransaction++;
    const rows = planned.map((row, index): Row => {
      const point = contents.lastCommit * COMMIT + index + 1;
      const id = String(taken?.id ?? contents.nextId++);
      const twins = this.#uses.get(`${id} ${row.key}`) ?? 0;
      this.#uses.set(`${id} ${row.key}`, twins + 1);
      return {
        ...row,
        n: this.#rows++,
        id,
        twins,
        system,
        point,
        transaction,
        xmin,
        time,
        createdAt: taken?.createdAt ?? this.#now(time),
      };
    });
    contents.log.push(...rows);
    if (!this.#setup.deletesRows) for (const row of rows) contents.table.set(row.id, row);
    this.#notify();
    return rows;
  }

  /** Returns a function that removes the listener. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  standby(): Contents {
    const { log, table, slots } = this.contents;
    return { ...this.contents, log: [...log], table: new Map(table), slots: new Map(slots) };
  }

  /** Becomes a copy of another database's disk. */
  copy(from: Database): void {
    [this.system, this.timeline, this.names] = [from.system, from.timeline, from.names];
    [this.contents, this.#rows] = [from.standby(), from.#rows];
    for (const [timeline, point] of from.#forks) this.#forks.set(timeline, point);
  }

  /** Returns the rows that the standby lacks. */
  promote(standby: Contents): readonly Row[] {
    const lost = this.contents.log.slice(standby.log.length);
    this.contents = standby;
    this.#forks.set(this.timeline, this.end);
    this.timeline += 1;
    this.#open.clear();
    this.#disconnect();
    return lost;
  }

  /** Renumbers the commits of the log, which ends no earlier than before. */
  shift(commits: number): void {
    for (const row of this.contents.log) row.point += commits * COMMIT;
    this.contents.lastCommit += Math.max(0, commits);
  }

  /** Drops the slots and purges the binlog. */
  loseLog(): void {
    this.contents.slots.clear();
    this.contents.purged = this.end;
    this.#disconnect();
  }

  /** Purges the binlog up to a point and advances the slots to it. What follows can still be read. */
  purge(point: number): void {
    const { slots } = this.contents;
    for (const [pipeline, confirmed] of slots) slots.set(pipeline, Math.max(confirmed, point));
    this.contents.purged = Math.max(this.contents.purged, point);
    this.#disconnect();
  }

  /** A dump and restore: the table and its sequence move to a cluster with smaller positions. */
  move(): void {
    this.system += 1;
    this.timeline = 1;
    this.#forks.clear();
    this.#open.clear();
    const lastCommit = Math.floor(FIRST_COMMIT / this.system ** 2);
    this.contents = { ...this.contents, log: [], slots: new Map(), purged: endOf(lastCommit), lastCommit };
    this.#disconnect();
  }

  /** TRUNCATE … RESTART IDENTITY. */
  truncate(): void {
    this.contents.table.clear();
    this.contents.nextId = 1;
    this.#open.clear();
    this.#kept.clear();
  }

  /** No two rows have the same time. */
  #now(time: number): number {
    this.#lastTime = Math.max(this.#lastTime + 1, Math.round(time * 1_000));
    return this.#lastTime;
  }

  #disconnect(): void {
    this.incarnation += 1;
    this.horizon = Infinity;
    this.#notify();
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }
}
