import { setTimeout as sleep } from 'node:timers/promises';
import {
  OwnershipLostError,
  type Logger,
  type Offset,
  type Position,
  type ReadOptions,
  type SourceBatch,
  type SourceIdentity,
  type SourceStatus,
  type SourceStream,
} from '@strandline/core';
import { within } from '@strandline/core/timing';
import { HighestIds, Reconnector, StartOverError, withReadOptions } from '@strandline/source-kit';
import { endClient } from '@strandline/sql';
import { isWaitedOut } from '../connection/connect-errors.js';
import { withSession } from '../connection/connection.js';
import { LiveLog } from './live-log.js';
import { maxLsn, type Lsn } from '../position/lsn.js';
import { createPending } from './pending.js';
import {
  bytesBetween,
  comparePositions,
  logPoint,
  logPosition,
  parsePosition,
} from '../position/position.js';
import type { LogRelease } from './log-release.js';
import { openSession, type CheckedSession } from '../continuity/session.js';
import { slotMissing } from '../catalog/slot.js';
import { findForeignHolder, isSlotInUse } from '../catalog/slot-owner.js';
import type { SnapshotPhase } from '../snapshot/snapshot-phase.js';
import { explainRefusal } from './refused-start.js';
import { reserveLsn } from './reserve.js';
import { explainStreamFailure, RECONNECTING } from './stream-errors.js';
import { checkContinuity } from '../continuity/continuity.js';
import type { SessionRequest } from '../continuity/session-request.js';

interface PostgresStreamOptions {
  readonly request: SessionRequest;
  readonly pipeline: string;
  /** The saved offset, to see whether another process has claimed it. */
  readonly load: () => Promise<Offset | null>;
  readonly offset: Offset;
  readonly live: LiveLog;
  readonly snapshot: SnapshotPhase | null;
  readonly release: LogRelease;
  readonly log: Logger;
}

/** Milliseconds between attempts to confirm that this process holds the slot. */
const OWNERSHIP_POLL = 50;
/** Milliseconds that a close waits for the standbys, and between its polls. The next owner confirms the rest. */
const STANDBY_WAIT = 1_000;
const STANDBY_POLL = 20;

/**
 * The owner's stream, from the claimed offset on: first the rest of the start snapshot, if any, and then the log. It
 * outlives its connections. Each new one passes the continuity check and resumes after the last event handed over.
 */
export class PostgresStream implements SourceStream {
  readonly offset: Offset;
  readonly #options: PostgresStreamOptions;
  readonly #closing = new AbortController();
  readonly #loss = new AbortController();
  readonly #highestIds: HighestIds;
  #live: LiveLog;
  /** The reconnect in progress. It starts when the connection breaks, even if no caller is reading. */
  #recovery: Promise<void> | null = null;
  #reportUnconfirmed: (isUnconfirmed: boolean) => void = () => undefined;
  #snapshot: SnapshotPhase | null;
  readonly #reconnector: Reconnector;

  constructor(options: PostgresStreamOptions) {
    this.#options = options;
    this.offset = options.offset;
    this.#highestIds = new HighestIds(options.offset.identity);
    this.#live = options.live;
    this.#snapshot = options.snapshot;
    this.#reconnector = new Reconnector({
      delays: options.request.config.reconnect,
      closing: this.#closing.signal,
      log: options.log,
      warning: RECONNECTING,
      explain: async (error) => {
        await this.#live.close();
        if (error instanceof OwnershipLostError) this.#loss.abort(error);
        const { request } = options;
        const open = { ...options, signal: this.#closing.signal };
        return explainRefusal(await explainStreamFailure(error, request), request, open);
      },
    });
    options.live.onBroken((error) => {
      this.#onBroken(error);
    });
  }

  read(options?: ReadOptions): AsyncGenerator<SourceBatch> {
    return withReadOptions(this.#readAll(), options);
  }

  async *#readAll(): AsyncGenerator<SourceBatch> {
    while (!this.#isClosed()) {
      const live = this.#live;
      try {
        for await (const batch of this.#snapshot === null
          ? live.batches()
          : this.#readSnapshot(this.#snapshot)) {
          if (this.#isClosed()) return;
          this.#highestIds.add(batch.events);
          if (batch.events.length > 0) this.#reconnector.delivered();
          yield batch;
        }
      } catch (error) {
        if (this.#isClosed()) return;
        if (this.#live !== live) continue;
        // A query can fail before the connection reports that it broke.
        if (this.#recovery === null && isWaitedOut(error)) this.#startRecovery(error);
        await (this.#recovery ?? this.#recover(error));
      }
    }
  }

  onDoubt(listener: (isUnconfirmed: boolean) => void): void {
    this.#reportUnconfirmed = listener;
    if (this.#recovery !== null) listener(true);
  }

  /**
   * Asks the server whether this process holds the slot. After a stall, the process may not have noticed a closed
   * connection yet.
   */
  async proveOwnership(): Promise<void> {
    while (!this.#isClosed() && !this.lost.aborted) {
      if (await this.#holdsSlot()) return;
      await sleep(OWNERSHIP_POLL, undefined, { signal: this.#closing.signal }).catch(() => undefined);
    }
    await new Promise<never>(() => undefined);
  }

  async #holdsSlot(): Promise<boolean> {
    const live = this.#live;
    // The start snapshot can occupy the SQL session for a long time, and checks the connection itself after each batch.
    if (this.#snapshot !== null) return true;
    // The reconnect either regains the slot or finds that another process has it.
    if (this.#recovery !== null || live.failure !== null) return false;
    try {
      if ((await live.ownsSlot()) && live === this.#live) return true;
    } catch {
      // The query failed, so both connections are replaced even if they seem healthy.
    }
    live.fail(
      new Error('Connection terminated: the server did not confirm that this process holds the slot'),
    );
    return false;
  }

  compare(a: Position, b: Position): number {
    return comparePositions(a, b, (left, right) => this.#options.snapshot?.compare(left, right) ?? 0);
  }

  readonly bytesBetween = bytesBetween;

  get lost(): AbortSignal {
    return this.#loss.signal;
  }

  get identity(): SourceIdentity {
    return { ...this.offset.identity, ...this.#live.checkpoint.identity, ...this.#highestIds.fields };
  }

  confirm(position: Position): void {
    const parsed = parsePosition(position);
    // No WAL may be released during the start snapshot.
    if (parsed.kind !== 'log') return;
    const { release } = this.#options;
    release.confirm(parsed.lsn);
    this.#live.confirm(release.released);
  }

  async reserve(record: (position: Position) => Promise<void>): Promise<Position | null> {
    const { identity, sql } = this.#live.session;
    // Only a new pipeline session can adapt the stores to another timeline or other tables.
    if (['timeline', 'outboxes'].some((field) => identity[field] !== this.offset.identity[field]))
      return null;
    const lsn = await reserveLsn(sql, (ahead) => record(logPosition(ahead, 0)));
    return lsn === null ? null : logPosition(lsn, 0);
  }

  status(): SourceStatus {
    return {
      state: this.#state(),
      lagBytes: this.#live.lagBytes,
      ...this.#reconnector.status,
      ...this.#live.conditions,
      retention: this.#options.release.retention,
    };
  }

  async close(): Promise<void> {
    this.#closing.abort();
    const live = this.#live;
    // The snapshot may occupy the SQL session, and confirms nothing.
    if (this.#snapshot === null) await within(STANDBY_WAIT, this.#awaitStandbys(live));
    await live.close();
  }

  /** Ends at the latest with the connection, whose queries then fail. */
  async #awaitStandbys(live: LiveLog): Promise<void> {
    try {
      for (let delay = 0; live.isConfirming && live.failure === null; delay = STANDBY_POLL) {
        await sleep(delay);
        await live.release();
      }
    } catch {
      // The slot stays behind, which is safe.
    }
  }

  #isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  #state(): SourceStatus['state'] {
    if (this.#isClosed()) return 'closed';
    if (this.#reconnector.isActive) return 'reconnecting';
    if (this.#snapshot !== null) return 'snapshot';
    return this.#live.paused ? 'paused' : 'streaming';
  }

  async *#readSnapshot(snapshot: SnapshotPhase): AsyncGenerator<SourceBatch> {
    // The replication socket is read from the start, until the buffer is full. A dead connection is noticed only by
    // reading it, and the statement that sorts the table has no timeout.
    this.#live.resume();
    for await (const batch of snapshot.read()) {
      yield batch;
      // The replication session holds the slot. Without it, another process may be the owner.
      if (this.#live.failure !== null) throw this.#live.failure.error;
      if (this.#isClosed()) return;
    }
    this.#snapshot = null;
  }

  /**
   * Another process may now take the slot. The reconnect starts at once, even if no caller is reading: no handler
   * starts until it ends, so a full window would never drain. During the start snapshot, `#readSnapshot` detects the
   * failure instead.
   */
  #onBroken(error: unknown): void {
    if (!this.#isClosed() && this.#snapshot === null) this.#startRecovery(error);
  }

  /** Ownership stays unconfirmed if the recovery fails. */
  #startRecovery(error: unknown): void {
    this.#reportUnconfirmed(true);
    this.#recovery = this.#recover(error);
    this.#recovery.then(
      () => {
        this.#recovery = null;
        this.#reportUnconfirmed(false);
      },
      // `read` awaits the same promise, and throws its error.
      () => undefined,
    );
  }

  async #recover(failure: unknown): Promise<void> {
    const { release, log } = this.#options;
    const live = await this.#reconnector.run(failure, () => this.#reconnect());
    if (live === null) return;
    this.#live = live;
    // Something may have been confirmed while it was connecting.
    live.confirm(release.released);
    live.onBroken((error) => {
      this.#onBroken(error);
    });
    if (this.#isClosed()) await live.close();
    else log.info(this.#reconnector.status, 'reconnected to Postgres');
  }

  async #reconnect(): Promise<LiveLog> {
    const { request, release } = this.#options;
    const { signal } = this.#closing;
    const { checkpoint } = this.#live;
    const position = this.#snapshot?.position ?? checkpoint.position;
    const identity = { ...checkpoint.identity, ...this.#highestIds.fields };
    const saved = { identity, watermark: position };
    const session = await openSession(request, saved, { saved, role: 'owner' });
    try {
      const confirmed = await this.#checkSlot(session, checkpoint.lsn);
      const access = { slot: request.slot, role: 'owner', signal } as const;
      const continuity = await checkContinuity(
        session,
        request,
        { ...checkpoint, identity, position },
        access,
      );
      // The pipeline has to compare its offset with a store that may have lost writes, and positions may go back.
      if (session.identity.timeline !== checkpoint.identity['timeline'])
        throw new OwnershipLostError(`Postgres has failed over to timeline ${session.identity.timeline}.`);
      await this.#snapshot?.prepare(continuity.session, null, signal);
      const live = await LiveLog.start(continuity, {
        request,
        resume: logPoint(checkpoint.position),
        confirmed: maxLsn(confirmed, release.released),
        pending: createPending(),
        release,
      });
      await this.#refuseIfClaimed(live);
      return live;
    } catch (error) {
      await endClient(session.sql);
      if (error instanceof StartOverError) throw takenOver('another process');
      if (isSlotInUse(error)) await this.#throwIfTakenOver();
      throw error;
    }
  }

  /** Checks that the slot is free and still reaches back to `resume`. Returns its confirmed LSN. */
  async #checkSlot({ slot, sql }: CheckedSession, resume: Lsn): Promise<Lsn> {
    const { request, pipeline } = this.#options;
    if (slot === null) throw slotMissing(request.slot, ' any more');
    // This process did not advance the slot. The next start loads the offset, and finds out whether another owner did.
    if (slot.confirmed > resume) throw takenOver('another process');
    const holder = await findForeignHolder(sql, request.slot, request.connector, pipeline);
    if (holder !== null) throw takenOver(holder);
    return slot.confirmed;
  }

  /**
   * Any process that held the slot meanwhile has claimed the offset, and none can claim it now. The slot alone does not
   * show that, because retention can keep it from moving.
   */
  async #refuseIfClaimed(live: LiveLog): Promise<void> {
    try {
      const saved = await this.#options.load();
      if (saved !== null && saved.epoch > this.offset.epoch) throw takenOver('another process');
    } catch (error) {
      await live.close();
      throw error;
    }
  }

  async #throwIfTakenOver(): Promise<void> {
    const { request, pipeline } = this.#options;
    const { connector, slot } = request;
    const holder = await withSession(connector, (sql) => findForeignHolder(sql, slot, connector, pipeline));
    if (holder !== null) throw takenOver(holder);
  }
}

function takenOver(holder: string): OwnershipLostError {
  return new OwnershipLostError(`While the connection was down, ${holder} took the replication slot over.`);
}
