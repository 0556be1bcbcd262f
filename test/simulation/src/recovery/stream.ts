import {
  OwnershipLostError,
  type Offset,
  type Position,
  type SourceBatch,
  type SourceIdentity,
  type SourceStatus,
  type SourceStream,
} from '@strandline/core';
import { FORKED, lastEventOf, sourceError } from './continuity.js';
import { Cursor } from './cursor.js';
import { compare, pointOf, positionOf } from './positions.js';
import type { Process } from './process.js';
import type { World } from './world.js';

export interface StreamParts {
  readonly world: World;
  readonly process: Process;
  readonly pipeline: string;
  /** The claimed offset, which the log continues. */
  readonly offset: Offset;
  /** Gives up the lock on the log. */
  readonly release: () => void;
}

/** The owner's stream. A broken connection ends the session, with an error if an event that it handed over is gone. */
export class Stream implements SourceStream {
  readonly offset: Offset;
  readonly compare = compare;
  readonly #parts: StreamParts;
  readonly #cursor: Cursor;
  readonly #lost = new AbortController();
  readonly #log: SourceIdentity;
  #lastEvent: number;

  constructor(parts: StreamParts) {
    const { world, process, offset } = parts;
    this.#parts = parts;
    this.offset = offset;
    this.#log = world.database.identity;
    this.#lastEvent = lastEventOf(offset);
    this.#cursor = new Cursor(world, process, pointOf(offset.watermark), () => {
      if (!this.#hasLostEvents()) this.#lost.abort(new OwnershipLostError('The connection has broken.'));
    });
  }

  get identity(): SourceIdentity {
    return { ...this.#log, lastEvent: positionOf(this.#lastEvent) };
  }

  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  async *read(): AsyncGenerator<SourceBatch> {
    yield* this.#cursor.batches((rows) => {
      for (const row of rows) this.#parts.world.oracle.handedOver(this.#parts.pipeline, row);
      this.#lastEvent = Math.max(this.#lastEvent, rows.at(-1)?.point ?? 0);
    });
    if (this.#cursor.isClosed) return;
    if (this.#hasLostEvents()) throw sourceError(FORKED, 'A failover has discarded events that were read.');
    throw new OwnershipLostError('The connection has broken.');
  }

  confirm(position: Position): void {
    const { world, pipeline } = this.#parts;
    const { slots } = world.database.contents;
    const confirmed = slots.get(pipeline);
    if (confirmed !== undefined && !this.#cursor.isBroken)
      slots.set(pipeline, Math.max(confirmed, pointOf(position)));
  }

  status(): SourceStatus {
    return { state: this.#cursor.isClosed ? 'closed' : 'streaming', lagBytes: null, reconnects: 0 };
  }

  close(): Promise<void> {
    if (!this.#cursor.isClosed) this.#parts.release();
    this.#cursor.close();
    return Promise.resolve();
  }

  #hasLostEvents(): boolean {
    const { database } = this.#parts.world;
    const isSameCluster = this.#log['system'] === String(database.system);
    return isSameCluster && this.#lastEvent > database.forkOf(Number(this.#log['timeline']));
  }
}
