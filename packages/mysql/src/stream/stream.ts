import {
  OwnershipLostError,
  type Offset,
  type Position,
  type ReadOptions,
  type SourceBatch,
  type SourceIdentity,
  type SourceStatus,
  type SourceStream,
} from '@strandline/core';
import { withReadOptions } from '@strandline/source-kit';
import { isTransient } from '../connection/connect-errors.js';
import type { ConnectedLog } from './connect-log.js';
import type { MysqlIdentity } from '../continuity/identity.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { LogFollower } from './log-follower.js';
import { ServerConditions } from './server-conditions.js';
import type { ReadTracker } from './read-tracker.js';
import type { OwnershipLock } from '../connection/lock.js';
import { PositionOrder } from '../position/position-order.js';
import type { LogPosition } from '../position/position.js';
import type { SnapshotPhase } from '../snapshot/snapshot-phase.js';
import { streamError } from '../continuity/stream-errors.js';

interface StreamOptions {
  readonly live: Omit<LiveLogOptions, 'start' | 'layouts'>;
  readonly identity: MysqlIdentity;
  readonly offset: Offset;
  readonly tracker: ReadTracker;
  /** The position from which the log is read. */
  readonly from: LogPosition;
  readonly ownership: OwnershipLock;
  /** The rest of the start snapshot, which precedes the log. */
  readonly snapshot: SnapshotPhase | null;
  /** The dump, already started unless a snapshot precedes it. */
  readonly connected: ConnectedLog | null;
}

/**
 * The events of one owner from the claimed offset on: first those of the start snapshot, if any, then those of the log.
 */
export class MysqlStream implements SourceStream {
  readonly offset: Offset;
  readonly #options: StreamOptions;
  readonly #order: PositionOrder;
  readonly #log: LogFollower;
  readonly #server: ServerConditions;
  #inSnapshot: boolean;
  #closed = false;

  constructor(options: StreamOptions) {
    const { live, offset, from, ownership, snapshot, connected } = options;
    this.#options = options;
    this.offset = offset;
    this.#inSnapshot = snapshot !== null;
    this.#order = new PositionOrder(live.facts.flavour);
    this.#log = new LogFollower({
      live,
      order: this.#order,
      from,
      // The pipeline itself drops the events that are already settled.
      after: null,
      connected,
      check: () => {
        this.lost.throwIfAborted();
      },
      // A former owner's dump would evict the new owner's, which has the same server id.
      confirm: () => ownership.confirm(),
      explain: async (error) => {
        // After a stall, the new owner's dump may evict ours before the loss of the lock is noticed.
        await ownership.confirm();
        return error;
      },
    });
    this.#server = new ServerConditions({
      config: live.config,
      current: () => ({ facts: live.facts, sql: ownership.session }),
      onMoved: (reason) => {
        ownership.forfeit(new OwnershipLostError(reason));
      },
    });
    this.lost.addEventListener('abort', () => {
      this.#log.wake();
      // Interrupt a query that is waiting for rows.
      snapshot?.close();
    });
  }

  get identity(): SourceIdentity {
    return { ...this.#options.identity, ...this.#options.tracker.fields };
  }

  get lost(): AbortSignal {
    return this.#options.ownership.lost;
  }

  /** The lock ends with its connection, and after a stall this process may not have noticed that yet. */
  async proveOwnership(): Promise<void> {
    await this.#options.ownership.confirm().catch(() => new Promise<never>(() => undefined));
  }

  read(options?: ReadOptions): AsyncGenerator<SourceBatch> {
    return withReadOptions(this.#readAll(), options);
  }

  async *#readAll(): AsyncGenerator<SourceBatch> {
    if (this.#options.snapshot !== null) yield* this.#readSnapshot(this.#options.snapshot.read());
    try {
      for await (const batch of this.#log.read()) {
        this.#options.tracker.add(batch);
        yield batch;
      }
    } finally {
      this.#log.close();
    }
  }

  compare(a: Position, b: Position): number {
    return this.#order.compare(a, b, (x, y) => this.#options.snapshot?.compare(x, y) ?? 0);
  }

  /** Does nothing: the server purges its binlog by age and size, whatever has been read. */
  confirm(): void {
    // Nothing.
  }

  status(): SourceStatus {
    return {
      state: this.#state(),
      lagBytes: null,
      ...this.#log.reconnector.status,
      ...this.#server.conditions,
    };
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#server.close();
    this.#log.close();
    this.#options.snapshot?.close();
    this.#options.ownership.release();
    await this.#options.live.config.connection.killed();
  }

  async *#readSnapshot(rows: AsyncGenerator<SourceBatch>): AsyncGenerator<SourceBatch> {
    try {
      for await (const batch of rows) {
        this.lost.throwIfAborted();
        this.#options.tracker.add(batch);
        yield batch;
        if (this.#closed) return;
      }
    } catch (error) {
      if (this.#closed) return;
      this.lost.throwIfAborted();
      // The pipeline opens the source again if the error is transient.
      if (!isTransient(error)) throw streamError(error, this.offset.watermark);
      // A lost connection or DDL has ended this snapshot. The next session continues from the offset in a new one.
      throw new OwnershipLostError(
        'The start snapshot was interrupted by a closed connection or a schema change.',
        { cause: error },
      );
    }
    this.#inSnapshot = false;
  }

  #state(): SourceStatus['state'] {
    if (this.#closed) return 'closed';
    if (this.#log.reconnector.isActive) return 'reconnecting';
    if (this.#inSnapshot) return 'snapshot';
    return this.#log.paused ? 'paused' : 'streaming';
  }
}
