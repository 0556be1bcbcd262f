import type { Logger, Position, SourceBatch, SourceStatus } from '@strandline/core';
import { StartOverError } from '@strandline/source-kit';
import type pg from 'pg';
import { balancedAddress, endClient } from '@strandline/sql';
import { readSlot, usableSlot } from '../catalog/slot.js';
import { isOverdue, isTransient, isWaitedOut } from '../connection/connect-errors.js';
import { poolerHazard } from '../connection/pooler.js';
import { isPooled } from '../connection/session-settings.js';
import { socketOf } from '../connection/connection.js';
import { Decoder, type DecoderSink, type ResumePoint } from '../protocol/decoder.js';
import type { Lsn } from '../position/lsn.js';
import type { PostgresPending } from './pending.js';
import { withLargeObjects } from '../protocol/large-objects.js';
import { logPoint, logPosition } from '../position/position.js';
import { ReplicationConnection, slotName, type SessionSlot } from '../protocol/replication-connection.js';
import type { LogRelease } from './log-release.js';
import { decoderOptions, type CheckedSession } from '../continuity/session.js';
import { findMissingStandby, isReadOnly } from '../catalog/settings.js';
import { walFacts } from '../catalog/wal.js';
import type { ContinuityPoint } from '../continuity/checkpoint.js';
import type { Continuity } from '../continuity/continuity.js';
import { Gate } from './gate.js';
import { SlotConfirmation } from './slot-confirmation.js';
import type { SessionRequest } from '../continuity/session-request.js';

/**
 * Milliseconds between status messages. Each requests a keepalive, which shows that the server is alive and how far it
 * has decoded. That is how an idle outbox confirms the WAL that other tables have written.
 */
const STATUS_INTERVAL = 2_000;
/** For this many polls after the WAL sender was seen at work, its answer may still be on the way. */
const BUSY_POLLS = 3;
const BUSY_SENDER =
  'its WAL sender has been silent for longer than silenceTimeout; it decodes a large transaction or waits for a lock';
/** Milliseconds between checks of the server's settings. */
const SETTINGS_INTERVAL = 10_000;

interface LiveLogOptions {
  readonly request: SessionRequest;
  readonly resume: ResumePoint;
  /** A reader's temporary slot. By default the pipeline's slot is read. */
  readonly slot?: SessionSlot;
  /** The LSN to confirm. It must not precede the slot's confirmed LSN, which must only move forward. */
  readonly confirmed: Lsn;
  /** The buffer for decoded events. The socket is paused while it is full. */
  readonly pending: PostgresPending;
  /** Set for the owner. A reader confirms its own slot at once. */
  readonly release?: LogRelease;
  /** An optional filter in front of `pending`. */
  readonly sink?: DecoderSink;
}

interface LiveLogFailure {
  readonly error: unknown;
}

/**
 * One connection to the log: an SQL session, a replication session that holds the slot, and a decoder. If either
 * session breaks, both are closed. A server that shuts down ends SQL sessions first and then waits for its WAL senders,
 * so an open replication session would delay the shutdown. The SQL session is also closed when the address moves to another primary.
 */
export class LiveLog {
  readonly #gate: Gate;
  readonly #closed = new AbortController();
  readonly #decoder: Decoder;
  readonly #replication: ReplicationConnection;
  readonly #options: LiveLogOptions;
  readonly #log: Logger;
  #statusTimer: NodeJS.Timeout | undefined;
  #serverCheckedAt = performance.now();
  #isReadOnly = false;
  #missingStandby: string | undefined;
  /** When the WAL sender was last seen at work. */
  #senderBusyAt = -Infinity;
  #failure: LiveLogFailure | null = null;
  #paused = false;
  #isPollingWal = false;
  /** The last task given to `#serially`. It never rejects. */
  #lastTask: Promise<unknown> = Promise.resolve();
  #onBroken: (error: unknown) => void = () => undefined;
  #walEnd: Lsn = 0n;
  readonly #confirmation = new SlotConfirmation();
  #isReportDue = false;
  /** The last position that was handed over, while a batch that has left the gate waits for its large objects. */
  #handedOver: Position | null = null;

  private constructor(continuity: Continuity, options: LiveLogOptions) {
    const { session } = continuity;
    const { request, resume, pending, sink = pending, slot } = options;
    this.#options = options;
    this.#log = options.request.log;
    this.#confirmation.want(options.confirmed);
    this.#gate = new Gate(continuity, {
      request,
      access: {
        slot: slotName(slot ?? request.slot),
        role: slot === undefined ? 'owner' : 'reader',
        signal: this.#closed.signal,
      },
      position: logPosition(resume.lsn, resume.ordinal),
      pending,
      sink,
    });
    this.#decoder = new Decoder(decoderOptions(session, request.config), this.#gate, resume);
    this.#replication = new ReplicationConnection(options.request.connector, {
      message: (buffer, at) => {
        this.#decoder.decode(buffer, at);
        if (options.pending.full) this.pause();
      },
      keepalive: (walEnd) => {
        this.#walEnd = walEnd;
        this.#decoder.keepalive(walEnd);
      },
      ended: (error) => {
        this.#failure = { error };
        options.pending.wake();
        // After a connection failure, queries on the SQL session must not wait for an unreachable server. After a
        // decoding error that session is still needed, to check that the earlier events are visible.
        if (this.#closing || !isWaitedOut(error)) return;
        if (isTransient(error)) socketOf(session.sql).destroy();
        this.#onBroken(error);
      },
    });
    session.sql.on('error', (error) => {
      this.#replication.fail(error);
    });
    session.sql.on('end', () => {
      this.#replication.fail(new Error('Connection terminated by the server'));
    });
  }

  /**
   * Starts streaming with an open session. On failure it ends the session and rejects with the server's error. SQLSTATE
   * 55006 means that another process holds the slot.
   */
  static async start(continuity: Continuity, options: LiveLogOptions): Promise<LiveLog> {
    const live = new LiveLog(continuity, options);
    try {
      await live.#start();
      return live;
    } catch (error) {
      await live.close();
      throw error;
    }
  }

  /** Set once the connection has broken or a message cannot be decoded. `pending` is woken at that moment. */
  get failure(): LiveLogFailure | null {
    return this.#failure;
  }

  /** Calls the listener once when the connection, and so the slot, is lost. Not for a decoding error, nor after `close`. */
  onBroken(listener: (error: unknown) => void): void {
    this.#onBroken = listener;
    if (this.#failure !== null && isWaitedOut(this.#failure.error)) listener(this.#failure.error);
  }

  get sql(): pg.Client {
    return this.session.sql;
  }

  get session(): CheckedSession {
    return this.#gate.session;
  }

  /**
   * The last position that was handed over. Anything decoded beyond it is unchecked, and the next connection reads it
   * again.
   */
  get checkpoint(): ContinuityPoint {
    const { checkpoint } = this.#gate;
    const position = this.#handedOver;
    return position === null ? checkpoint : { ...checkpoint, position, lsn: logPoint(position).lsn };
  }

  /** Yields batches until it is closed or fails, and then throws. Events that precede a failure are handed over first. */
  async *batches(): AsyncGenerator<SourceBatch> {
    this.resume();
    for (;;) {
      if (this.#closing) throw new Error('Connection closed');
      const before = this.#decoder.hasLargeObjects ? this.checkpoint.position : null;
      const batch = this.#gate.take();
      if (batch === null) {
        await this.advance();
        continue;
      }
      if (this.#options.pending.canResume) this.resume();
      if (before === null || batch.events.length === 0) yield batch;
      else yield* this.#withLargeObjects(batch, before);
    }
  }

  async *#withLargeObjects(batch: SourceBatch, before: Position): AsyncGenerator<SourceBatch> {
    this.#handedOver = before;
    let count = 0;
    for await (const events of withLargeObjects(this.sql, batch.events)) {
      // The next connection may already have resumed at the checkpoint.
      if (this.#closing) throw new Error('Connection closed');
      count += events.length;
      const isLast = count === batch.events.length;
      this.#handedOver = isLast ? null : (events.at(-1)?.position ?? before);
      yield { events, passed: isLast ? batch.passed : null };
    }
  }

  /** Resolves when there may be more to hand over. */
  async advance(): Promise<void> {
    const { pending, request } = this.#options;
    this.#gate.stopAtGap();
    if (this.#failure !== null && pending.empty) throw this.#failure.error;
    const before = this.session;
    await this.#gate.advance();
    if (this.session !== before) this.#decoder.follow(decoderOptions(this.session, request.config).table);
  }

  get paused(): boolean {
    return this.#paused;
  }

  /** What the server's settings and its address mean for delivery. */
  get conditions(): Pick<SourceStatus, 'readOnly' | 'withheld' | 'hazard'> {
    const { release, request } = this.#options;
    const { target } = request.connector;
    const withheld = this.#missingStandby ?? release?.withheld ?? (this.#isSilent ? BUSY_SENDER : undefined);
    return {
      ...(this.#isReadOnly && { readOnly: true }),
      ...(withheld !== undefined && { withheld }),
      ...(isPooled(this.sql) && { hazard: poolerHazard(target) }),
      ...(request.config.connection.connections.seemsBalanced && { hazard: balancedAddress(target) }),
    };
  }

  /** Bytes of WAL that have not been decoded yet, as last measured. */
  get lagBytes(): number {
    const { lsn } = this.#decoder.resumePoint;
    return this.#walEnd > lsn ? Number(this.#walEnd - lsn) : 0;
  }

  pause(): void {
    if (this.#paused) return;
    this.#paused = true;
    this.#replication.pause();
  }

  resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#replication.resume();
  }

  confirm(lsn: Lsn): void {
    this.#confirmation.want(lsn);
    if (this.#isReportDue || !this.#confirmation.isWaiting) return;
    this.#isReportDue = true;
    // A closed session is reported by its own event, and the next heartbeat tries again.
    this.#report().catch(() => undefined);
  }

  /** Whether the server has yet to learn of a confirmed LSN. */
  get isConfirming(): boolean {
    return this.#confirmation.isWaiting || this.#options.release?.awaitsStandbys === true;
  }

  /** Confirms as much as the standbys and the owner's retention allow now. */
  async release(): Promise<void> {
    const { release } = this.#options;
    if (release !== undefined) {
      await this.#serially(() => release.pollStandbys(this.session));
      this.#confirmation.want(release.released);
    }
    await this.#report();
  }

  #report(): Promise<void> {
    return this.#serially(async () => {
      this.#isReportDue = false;
      await this.#confirmation.poll(this.sql);
      this.#replication.confirm(this.#confirmation.safe);
    });
  }

  /** Queries whether this connection holds the slot. */
  async ownsSlot(): Promise<boolean> {
    const slot = await this.#serially(() => readSlot(this.sql, this.#options.request.slot));
    return slot?.reader?.pid === this.#replication.serverProcess;
  }

  /** Abandons the connection, unless it is already closing. */
  fail(error: Error): void {
    if (!this.#closing) this.#replication.fail(error);
  }

  async close(): Promise<void> {
    this.#closed.abort();
    this.#gate.close();
    this.#options.pending.wake();
    clearInterval(this.#statusTimer);
    await this.#replication.close();
    await endClient(this.sql);
  }

  get #closing(): boolean {
    return this.#closed.signal.aborted;
  }

  get #isSilent(): boolean {
    return !this.#paused && this.#replication.silence >= this.#options.request.config.silenceTimeout;
  }

  /**
   * Runs the queries that are not part of reading, one task at a time. pg warns when more than one query waits for a
   * client, and all of these are due at once when a suspended process resumes.
   */
  #serially<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#lastTask.then(task);
    this.#lastTask = result.catch(() => undefined);
    return result;
  }

  async #start(): Promise<void> {
    const { request, resume, slot = request.slot } = this.#options;
    await this.#replication.start({
      slot,
      publication: request.publication,
      messages: request.config.messages !== null,
      start: resume.lsn,
      deadline: request.config.silenceTimeout,
    });
    await this.#checkSlot(slot);
    await this.release();
    const timeout = this.session.server.walSenderTimeout;
    const { silenceTimeout } = request.config;
    const interval = Math.min(STATUS_INTERVAL, silenceTimeout / 4, ...(timeout > 0 ? [timeout / 3] : []));
    this.#statusTimer = setInterval(() => {
      this.#heartbeat(interval);
    }, interval);
  }

  /** Polls the end of the WAL and applies retention. Keepalives report the end too, but none is read during a backlog. */
  async #pollWal(): Promise<void> {
    if (this.#isPollingWal) return;
    this.#isPollingWal = true;
    try {
      const { request, release, slot = request.slot } = this.#options;
      const facts = await this.#serially(() => walFacts(this.sql, slotName(slot)));
      if (facts.isSenderBusy) this.#senderBusyAt = performance.now();
      if (facts.walEnd > this.#walEnd) this.#walEnd = facts.walEnd;
      if (!this.#closing) release?.applyRetention(facts);
      await this.release();
      if (
        this.#missingStandby !== undefined ||
        performance.now() - this.#serverCheckedAt >= SETTINGS_INTERVAL
      )
        await this.#serially(() => this.#checkServer());
    } catch (error) {
      // A closed session is reported by its own event. A timeout is not, and nothing else would notice one while the
      // stream is paused.
      if (isOverdue(error) && !this.#closing)
        this.#replication.fail(new Error('Connection terminated: no answer from the server'));
    }
    this.#isPollingWal = false;
  }

  /**
   * Runs while paused too. The server reads status messages even when it cannot send, and disconnects without them.
   *
   * A WAL sender that replays a large transaction of other tables has nothing to send. It reads our requests for a keepalive only
   * after half of wal_sender_timeout, and in some phases not at all. A new connection would begin that transaction again, so
   * silence is only reported while the sender is seen at work. A sender whose connection is broken soon waits for its reader.
   */
  #heartbeat(interval: number): void {
    this.#replication.sendStatus(!this.#paused);
    void this.#pollWal();
    if (!this.#isSilent || performance.now() - this.#senderBusyAt < BUSY_POLLS * interval) return;
    const silence = Math.round(this.#replication.silence);
    this.#log.warn({ silence }, 'no response from Postgres; closing the connection');
    this.#replication.fail(
      new Error(`Connection terminated: no response from the server for ${String(silence)} ms`),
    );
  }

  /** Checks the settings that an operator may have changed since the start. The stream does not announce such changes. */
  async #checkServer(): Promise<void> {
    this.#serverCheckedAt = performance.now();
    this.#missingStandby = await findMissingStandby(this.sql);
    this.#isReadOnly = await isReadOnly(this.sql);
  }

  async #checkSlot(slot: string | SessionSlot): Promise<void> {
    const found = await readSlot(this.sql, slotName(slot));
    // During a failover two connections to one address can reach different servers, and only one of them was checked.
    if ((found?.reader ?? null) === null && this.#failure === null)
      throw new Error('Connection terminated: the stream does not come from the server that was checked');
    if (typeof slot !== 'string') return;
    // The server silently starts at the slot's position if that is later, as it is after a repair has replaced the slot.
    const usable = usableSlot(found);
    if (usable === null || usable.confirmed > this.#confirmation.wanted)
      throw new StartOverError('the slot has moved since it was checked');
  }
}
