import type { GtidMark, SplitGtid } from '../position/gtids.js';
import type { FilePosition } from '../position/position.js';
import type { Dropped, GroupStart, KnownOutcome } from '../position/dump-plan.js';
import type { LogRow, RowMapper } from './row-mapper.js';

/** The most that is held in memory for an open transaction. A larger one is read again once its commit has been seen. */
export const HELD = { rows: 4_096, bytes: 16 * 1024 * 1024 };

/** The decoded outbox rows of one binlog event, and their mapper. */
export interface HeldRows {
  readonly mapper: RowMapper;
  readonly rows: readonly LogRow[];
}

interface Savepoint {
  readonly count: number;
  readonly read: number;
}

/** The part of a transaction, or of a standalone statement, that has been read so far. */
export class Group implements GroupStart {
  /** The rows that have not been rolled back; empty once `overflowed` is set. */
  rows: HeldRows[] = [];
  /** The transaction has exceeded `HELD`. */
  overflowed = false;
  /** The number of rows that have not been rolled back. */
  count = 0;
  /** The number of rows read, including those that were rolled back. */
  read = 0;
  /** Unix milliseconds of its last event. */
  timestamp = 0;
  /** Unix milliseconds, once the log has given the commit time. Without it, `timestamp` is the nearest that is known. */
  committedAt: number | null = null;
  #bytes = 0;
  #dropped: (readonly [number, number])[] | null = null;
  #savepoints: Map<string, Savepoint> | null = null;
  /** The mapper of the outbox's last table map, and the table's id there. */
  #mapper: RowMapper | null = null;
  #tableId = -1;
  /** The outbox tables that were mapped before that one. One statement can write several, through triggers. */
  #earlier: Map<number, RowMapper> | null = null;

  constructor(
    readonly gtid: string,
    /** The same GTID, if it was read in this form. */
    readonly split: SplitGtid | null,
    readonly at: FilePosition,
    readonly before: GtidMark | null,
    /** It has a BEGIN, and ends with a commit or rollback. Otherwise its one statement ends it. */
    public explicit: boolean,
    /** Set on a second read, when the outcome is known. */
    readonly proven: KnownOutcome | null,
  ) {}

  map(tableId: number, mapper: RowMapper): void {
    if (this.#mapper !== null && tableId !== this.#tableId) {
      this.#earlier ??= new Map();
      this.#earlier.set(this.#tableId, this.#mapper);
    }
    this.#tableId = tableId;
    this.#mapper = mapper;
  }

  /** Null if this transaction has not mapped the id to an outbox. The server reuses table ids. */
  mapperOf(tableId: number): RowMapper | null {
    return tableId === this.#tableId ? this.#mapper : (this.#earlier?.get(tableId) ?? null);
  }

  /** Counts a row on a second read. Returns false if it was rolled back to a savepoint. */
  countRow(): boolean {
    const { read } = this;
    this.read += 1;
    if (this.proven?.dropped.some(([from, to]) => read >= from && read < to) === true) return false;
    this.count += 1;
    return true;
  }

  /** Holds the rows of one binlog event, whose size is `bytes`. */
  hold(mapper: RowMapper, rows: readonly LogRow[], bytes: number): void {
    this.read += rows.length;
    this.count += rows.length;
    this.#bytes += bytes;
    if (this.overflowed) return;
    this.overflowed = this.count > HELD.rows || this.#bytes > HELD.bytes;
    if (this.overflowed) this.rows.length = 0;
    // The first `push` would reserve 17 elements.
    else if (this.rows.length === 0) this.rows = [{ mapper, rows }];
    else this.rows.push({ mapper, rows });
  }

  savepoint(name: string): void {
    this.#savepoints ??= new Map();
    this.#savepoints.set(name, { count: this.count, read: this.read });
  }

  /** False when there is no such savepoint. */
  rollbackTo(name: string): boolean {
    const savepoint = this.#savepoints?.get(name);
    if (savepoint === undefined) return false;
    this.#dropped ??= [];
    this.#dropped.push([savepoint.read, this.read]);
    // A savepoint always falls between two binlog events.
    let excess = this.count - savepoint.count;
    while (excess > 0 && !this.overflowed) excess -= this.rows.pop()?.rows.length ?? excess;
    this.count = savepoint.count;
    return true;
  }

  get dropped(): Dropped {
    return this.#dropped ?? [];
  }
}
