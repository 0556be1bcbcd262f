import { StrandlineError, type Position, type SourceBatch } from '@strandline/core';
import { within } from '@strandline/core/timing';
import { Reconnector } from '@strandline/source-kit';
import type { MysqlClient } from '@strandline/sql';
import type { ServerFacts } from '../catalog/server.js';
import { connectError, isTransient } from '../connection/connect-errors.js';
import { connectLog, type ConnectedLog } from './connect-log.js';
import { ContinuityWatch } from '../continuity/continuity-watch.js';
import { streamError } from '../continuity/stream-errors.js';
import { MysqlSourceError } from '../config/errors.js';
import type { LiveLog } from '../protocol/live-log.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import type { MysqlPending } from '../protocol/pending.js';
import type { PositionOrder } from '../position/position-order.js';
import { formatPosition, parseLogPosition, parsePosition, type LogPosition } from '../position/position.js';
import { VisibilityGate } from './visibility-gate.js';
import { withAccount } from '../connection/account.js';

/** Milliseconds that `release` waits for a query to end. */
const LAST_QUERY = 200;

interface FollowRequest {
  readonly live: Omit<LiveLogOptions, 'start' | 'layouts'>;
  readonly order: PositionOrder;
  /** The position to continue from. */
  readonly from: LogPosition;
  /** Events at or before this position are skipped; null if the caller skips them. */
  readonly after: LogPosition | null;
  /** A dump that has already been started, if any. */
  readonly connected: ConnectedLog | null;
  /** Called before each batch and each connect. Throws when nothing more may be read. */
  readonly check: () => void;
  /** Awaited before each reconnect. Rejects when nothing more may be read. */
  readonly confirm?: () => Promise<void>;
  /** Returns the error to throw for a permanent failure. */
  readonly explain: (error: unknown) => Promise<unknown>;
}

/** Reads the events of the log from a position on, and reconnects after transient failures. */
export class LogFollower {
  readonly reconnector: Reconnector;
  readonly #request: FollowRequest;
  readonly #pending: MysqlPending;
  readonly #closing = new AbortController();
  /** The latest use of the session. None begins after `close`. */
  #querying: Promise<void> = Promise.resolve();
  #watch: ContinuityWatch | null = null;
  /** The first events of the dump were already handed over, before a reconnect or by another process. */
  #catchingUp: boolean;
  #live: LiveLog | null;
  /** The latest connection, open or not. */
  #connected: ConnectedLog | null;
  /** Where the server last refused the dump. */
  #refusedAt: Position | null = null;
  #resume: LogPosition | null;
  /** Why the current connection is to be replaced. */
  #interruption: Error | null = null;

  constructor(request: FollowRequest) {
    this.#request = request;
    this.#pending = request.live.pending;
    this.#catchingUp = request.after !== null;
    this.#resume = request.after;
    this.#live = request.connected?.log ?? null;
    this.#connected = request.connected;
    this.reconnector = new Reconnector({
      delays: request.live.config.reconnect,
      closing: this.#closing.signal,
      log: request.live.log,
      warning: 'lost the binlog connection; reconnecting',
      explain: (error) => this.#afterFailure(error),
    });
  }

  /** Yields batches until `close` or `release` is called. A caller that stops early must call one of them. */
  async *read(): AsyncGenerator<SourceBatch> {
    try {
      while (!this.#isClosed()) {
        try {
          yield* this.#readLog();
        } catch (error) {
          if (this.#isClosed()) return;
          await this.reconnector.run(error, async () => {
            await this.#request.confirm?.();
            // A stream that was closed meanwhile has released its lock, which ends the wait without a confirmation.
            this.#closing.signal.throwIfAborted();
            return this.#connect();
          });
        }
      }
    } finally {
      // `close` misses a connection that was still being opened.
      if (this.#isClosed()) this.#disconnect();
    }
  }

  get paused(): boolean {
    return this.#live?.paused === true;
  }

  /** The server of the latest connection, and a session with it while one is open. */
  get server(): { readonly facts: ServerFacts; readonly sql: MysqlClient | null } {
    return {
      facts: this.#connected?.continuity.facts ?? this.#request.live.facts,
      sql: this.#connected?.sql ?? null,
    };
  }

  /** Makes `read` replace its connection. */
  reconnect(reason: string): void {
    this.#interruption = new Error(`Connection closed: ${reason}`);
    this.wake();
  }

  /** Makes `read` call `check` at once. */
  wake(): void {
    this.#pending.wake();
  }

  /** Idempotent; ends `read`. */
  close(): void {
    this.#closing.abort();
    this.#pending.wake();
    this.#disconnect();
  }

  /** Like `close`, but returns the session to its pool. An operation opens one reader after another. */
  async release(): Promise<void> {
    if (this.#isClosed()) return;
    const sql = this.#connected?.sql;
    this.#connected = null;
    this.close();
    if (sql === undefined) return;
    if (await within(LAST_QUERY, this.#querying).catch(() => false))
      await this.#request.live.connector.release(sql);
    else sql.destroy();
  }

  #disconnect(): void {
    this.#live?.close();
    this.#live = null;
    // The statement that interrupts the dump may still be queued there.
    void this.#connected?.sql.end();
    this.#watch?.close();
  }

  /** Everything up to here has been handed over. */
  get #position(): LogPosition {
    return this.#resume ?? this.#request.from;
  }

  async *#readLog(): AsyncGenerator<SourceBatch> {
    const { live, check } = this.#request;
    const { log, sql, continuity } = this.#connected ?? (await this.#connect());
    log.resume();
    const gate = new VisibilityGate(sql, continuity.facts, live, this.#pending);
    const watch = new ContinuityWatch(live, sql, continuity, this.#position);
    this.#watch = watch;
    const isVisible = live.config.visibility === 'committed' ? gate.isVisible : always;
    while (!this.#isClosed()) {
      if (this.#interruption !== null) throw this.#interruption;
      if (watch.due) await (this.#querying = watch.check(this.#position));
      if (this.#isClosed()) return;
      check();
      const taken = this.#pending.take(isVisible);
      if (taken !== null) {
        if (this.#pending.canResume) log.resume();
        const batch = this.#catchingUp ? this.#withoutKnown(taken) : taken;
        const end = endOf(batch);
        if (end !== null && !watch.covers(end)) {
          await (this.#querying = watch.extend(this.#position, batch.events.length > 0));
          check();
        }
        this.#resume = end ?? this.#resume;
        if (batch.events.length > 0) this.reconnector.delivered();
        yield batch;
        continue;
      }
      const waiting = this.#pending.first;
      if (waiting !== null)
        await (this.#querying = gate.untilVisible(waiting, () => watch.due || this.#isClosed()));
      else await this.#next(log);
    }
  }

  /**
   * A dump starts at the beginning of a transaction, or earlier for an undecided XA transaction. Drops the events that
   * were already handed over, and keeps the resume position from moving back.
   */
  #withoutKnown({ events, passed }: SourceBatch): SourceBatch {
    const resume = this.#resume;
    if (resume === null) return { events, passed };
    const isNew = (position: Position): boolean => {
      const parsed = parsePosition(position);
      return parsed.kind !== 'log' || this.#request.order.inLog(parsed, resume) > 0;
    };
    const fresh = events.filter(({ position }) => isNew(position));
    const isPast = passed !== null && isNew(passed);
    if (fresh.length > 0 || isPast) this.#catchingUp = false;
    return { events: fresh, passed: isPast ? passed : null };
  }

  /** Called when the buffer is empty. Throws the dump's failure, or waits for more events. */
  async #next(live: LiveLog): Promise<void> {
    if (live.failure !== null) throw live.failure.error;
    await this.#pending.arrival();
  }

  async #connect(): Promise<ConnectedLog> {
    const { live } = this.#request;
    this.#connected = await connectLog({
      live,
      from: this.#position,
      former: this.#connected,
      signal: this.#closing.signal,
    });
    this.#live = this.#connected.log;
    this.#interruption = null;
    return this.#connected;
  }

  /** Drops the connection, and explains its failure. */
  async #afterFailure(error: unknown): Promise<unknown> {
    const { live, check, explain } = this.#request;
    this.#disconnect();
    // The buffered events were not handed over, so the next dump reads them again.
    this.#pending.clear();
    this.#catchingUp = true;
    check();
    const position = formatPosition(this.#position);
    if (!(error instanceof StrandlineError) && (isTransient(error) || this.#mayAdapt(error, position)))
      return connectError(error, live.connector.target);
    const refusal = streamError(error, position);
    return isTransient(refusal) ? refusal : withAccount(await explain(refusal), live.connector);
  }

  /**
   * The server ends a dump when gtid_mode changes or its log is reset. One more attempt per position lets the continuity
   * check adapt to the change or name it.
   */
  #mayAdapt(error: unknown, position: Position): boolean {
    const refusal = streamError(error, position);
    if (!(refusal instanceof MysqlSourceError) || refusal.transient || position === this.#refusedAt)
      return false;
    this.#refusedAt = position;
    return ['MYSQL_GTID_MODE', 'MYSQL_STREAM'].includes(refusal.code);
  }

  #isClosed(): boolean {
    return this.#closing.signal.aborted;
  }
}

const always = (): boolean => true;

function endOf({ events, passed }: SourceBatch): LogPosition | null {
  const position = passed ?? events.at(-1)?.position;
  return position === undefined ? null : parseLogPosition(position);
}
