import {
  invariant,
  NO_ROWS,
  StrandlineError,
  type Boundaries,
  type HorizonOutbox,
  type RecentPage,
  type RowTally,
  type OrderedRows,
  type StampedOutbox,
  type TableSize,
  type TableStamp,
  type OutboxEvent,
  type OutboxReader,
  type Position,
  type RowFingerprint,
  type RowReference,
  type ScannedRows,
} from '@strandline/core';
import { PageMeter } from './page-meter.js';

/** Asked for each row as it arrives, and again if more of its content is loaded. A row that is refused must not be held. */
export type KeepsRow = (id: string, bytes: number) => boolean;

/** The queries of one database on one connection. */
export interface OutboxSession extends StampedOutbox, Partial<HorizonOutbox> {
  readonly table: string;
  readonly order: string;
  /** For each row that was found and kept, by its exact id, a function that makes its event. */
  rows(
    ids: readonly string[],
    keeps: KeepsRow,
  ): Promise<ReadonlyMap<string, (reference: RowReference) => OutboxEvent>>;
  remap(events: readonly OutboxEvent[]): Promise<readonly (OutboxEvent | null)[]>;
  readonly fingerprints?: OutboxReader['fingerprints'];
  hasRowsWithoutId(): Promise<boolean>;
  hasFirstRow?(): Promise<boolean>;
  /** May include ids that the server considers equal to a requested one. */
  ids(ids: readonly string[]): Promise<readonly string[]>;
  orderValues(ids: readonly string[]): Promise<readonly OrderedRows[]>;
  boundaries(recorded: Boundaries): Promise<Boundaries>;
  sizes(): Promise<readonly TableSize[]>;
  readonly scan: OutboxReader['scan'];
  readonly hiddenTables?: OutboxReader['hiddenTables'];
  logEnd(): Promise<Position>;
}

export interface ConnectedOutbox {
  readonly session: OutboxSession;
  /** Resolves once a new query sees every commit that the log has now. */
  untilVisible(signal: AbortSignal): Promise<void>;
  /** Returns an idle connection to its pool, and otherwise makes the running query fail. Never rejects. */
  close(isIdle: boolean): Promise<void>;
}

interface OutboxDriver {
  /** @param givesWay see `HorizonOutbox.giveWay` */
  connect(boundaries: Boundaries, givesWay: boolean): Promise<ConnectedOutbox>;
  /** Turns a client library's error into the source's, or a promise of it. */
  explain(error: unknown): unknown;
  readonly signal: AbortSignal;
}

/**
 * An `OutboxReader` that replaces its connection after any failure. Each scan first waits until the table shows all commits in the
 * log, so a caller can join it to any position that it has read before, wherever that came from.
 */
export class SqlOutboxReader implements OutboxReader, StampedOutbox, HorizonOutbox {
  readonly table: string;
  order: string;
  #boundaries: Boundaries = new Map();
  readonly #meter = new PageMeter();
  readonly #driver: OutboxDriver;
  readonly #closing = new AbortController();
  /** Aborts with the caller's signal, and on `close`. */
  readonly #signal: AbortSignal;
  #connection: ConnectedOutbox | null;
  /** Queries and scans in progress. */
  #running = 0;
  #givesWay = false;

  static async open(driver: OutboxDriver): Promise<OutboxReader> {
    return new SqlOutboxReader(driver, await driver.connect(new Map(), false));
  }

  private constructor(driver: OutboxDriver, connection: ConnectedOutbox) {
    this.table = connection.session.table;
    this.order = connection.session.order;
    this.#driver = driver;
    this.#connection = connection;
    this.#signal = AbortSignal.any([driver.signal, this.#closing.signal]);
    this.#signal.addEventListener('abort', this.#abort, { once: true });
  }

  async read(rows: readonly RowReference[], isPaged = false): Promise<readonly (OutboxEvent | null)[]> {
    if (rows.length === 0) return [];
    const ids = rows.slice(0, isPaged ? this.#meter.begin(rows.length) : Infinity).map(({ id }) => id);
    const dropped = new Set<string>();
    const keeps: KeepsRow = (id, bytes) => {
      // Rows arrive in any order, and the caller gets nowhere without the first.
      const fits = !isPaged || this.#meter.fits(bytes) || id === ids[0];
      if (!fits) dropped.add(id);
      return fits;
    };
    const found = await this.#query((session) => session.rows(ids, keeps));
    // The page ends before a dropped row, which would otherwise pass for a deleted one.
    const end = ids.findIndex((id) => dropped.has(id));
    return rows.slice(0, end < 0 ? ids.length : end).map((one) => found.get(one.id)?.(one) ?? null);
  }

  remap(events: readonly OutboxEvent[]): Promise<readonly (OutboxEvent | null)[]> {
    return this.#query((session) => session.remap(events));
  }

  async fingerprints(ids: readonly string[]): Promise<ReadonlyMap<string, RowFingerprint>> {
    if (ids.length === 0) return new Map();
    return this.#query(async (session) => (await session.fingerprints?.(ids)) ?? new Map());
  }

  hasRowsWithoutId(): Promise<boolean> {
    return this.#query((session) => session.hasRowsWithoutId());
  }

  hasFirstRow(): Promise<boolean> {
    return this.#query(async (session) => (await session.hasFirstRow?.()) === true);
  }

  async existing(ids: readonly string[]): Promise<readonly string[]> {
    if (ids.length === 0) return [];
    const found = new Set(await this.#query((session) => session.ids(ids)));
    return ids.filter((id) => found.has(id));
  }

  orderValues(ids: readonly string[]): Promise<readonly OrderedRows[]> {
    return ids.length === 0 ? Promise.resolve([]) : this.#query((session) => session.orderValues(ids));
  }

  async boundaries(recorded: Boundaries): Promise<Boundaries> {
    const found = await this.#query((session) => session.boundaries(recorded));
    const changesOrder = [...found.values(), ...this.#boundaries.values()].some(
      (one) => (one?.upTo ?? 0n) > 0n,
    );
    this.#boundaries = found;
    if (changesOrder) {
      await this.#disconnect();
      this.order = await this.#query((session) => Promise.resolve(session.order));
    }
    return found;
  }

  sizes(): Promise<readonly TableSize[]> {
    return this.#query((session) => session.sizes());
  }

  stamps(): Promise<readonly TableStamp[]> {
    return this.#query((session) => session.stamps());
  }

  async dates(ids: readonly string[]): Promise<ReadonlyMap<string, number>> {
    return ids.length === 0 ? new Map() : this.#query((session) => session.dates(ids));
  }

  scan(rows: ScannedRows): AsyncGenerator<readonly string[]> {
    return this.#pages((session) => session.scan(rows));
  }

  snapshot(): AsyncGenerator<readonly string[]> {
    return this.#pages((session) => session.snapshot());
  }

  horizon(): ReturnType<HorizonOutbox['horizon']> {
    return this.#query(async (session) => (await session.horizon?.()) ?? null);
  }

  giveWay(): Promise<void> {
    this.#givesWay = true;
    return this.#disconnect();
  }

  scanSince(horizon: bigint | null): AsyncGenerator<RecentPage> {
    return this.#pages((session) => withHorizon(session).scanSince(horizon));
  }

  async tally(ids: readonly string[], horizon: bigint | null): Promise<RowTally> {
    return ids.length === 0 ? NO_ROWS : this.#query((session) => withHorizon(session).tally(ids, horizon));
  }

  async *#pages<Page>(scan: (session: OutboxSession) => AsyncIterable<Page>): AsyncGenerator<Page> {
    let isDone = false;
    this.#running += 1;
    try {
      const connection = await this.#connected();
      await connection.untilVisible(this.#signal);
      yield* scan(connection.session);
      isDone = true;
    } catch (error) {
      throw await this.#explain(error);
    } finally {
      this.#running -= 1;
      // A scan that was left early still occupies its connection.
      await this.#disconnect(isDone);
    }
  }

  hiddenTables(): Promise<string | null> {
    return this.#query(async (session) => (await session.hiddenTables?.()) ?? null);
  }

  logEnd(): Promise<Position> {
    return this.#query((session) => session.logEnd());
  }

  close(): Promise<void> {
    this.#signal.removeEventListener('abort', this.#abort);
    this.#closing.abort();
    return this.#disconnect();
  }

  /** The server or a proxy may have closed an idle connection, so a transient failure is tried once more. */
  async #query<T>(query: (session: OutboxSession) => Promise<T>, retry = true): Promise<T> {
    this.#running += 1;
    try {
      return await query((await this.#connected()).session);
    } catch (cause) {
      await this.#disconnect();
      const error = await this.#explain(cause);
      if (retry && error instanceof StrandlineError && error.transient)
        return await this.#query(query, false);
      throw error;
    } finally {
      this.#running -= 1;
    }
  }

  async #connected(): Promise<ConnectedOutbox> {
    this.#signal.throwIfAborted();
    this.#connection ??= await this.#driver.connect(this.#boundaries, this.#givesWay);
    this.#signal.throwIfAborted();
    return this.#connection;
  }

  async #disconnect(isDone = true): Promise<void> {
    const connection = this.#connection;
    this.#connection = null;
    await connection?.close(isDone && this.#running === 0);
  }

  #explain(error: unknown): unknown {
    return this.#signal.aborted ? this.#signal.reason : this.#driver.explain(error);
  }

  readonly #abort = (): void => {
    void this.#disconnect();
  };
}

/** For the queries that follow a `horizon`. */
export function withHorizon(session: Partial<HorizonOutbox>): HorizonOutbox {
  invariant(session.horizon !== undefined, 'this database has no horizon');
  return session as HorizonOutbox;
}
