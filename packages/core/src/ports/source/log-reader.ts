import type { Logger } from '../logger.js';
import type { Position } from '../../position.js';
import type { OnDoubt } from './log-doubt.js';
import type { SourceBatch } from './source-batch.js';
import type { SourceIdentity } from '../offsets/source-identity.js';
import type { ReadOptions } from '../../events/undeliverable.js';

/** Where a log reader starts. */
export type LogStart =
  /** After this position (exclusive) of the same log. For a binlog, the identity's `takenAt` is when it was saved; ISO 8601. */
  | { readonly after: Position; readonly identity: SourceIdentity }
  /** From the first transaction that committed at this time or later; ISO 8601 UTC, by the server's clock. */
  | { readonly time: string }
  /** At the oldest position that the log still has. */
  | 'earliest'
  /** At the current end of the log. */
  | 'now';

export interface LogReaderRequest {
  /** The name of the pipeline, from which defaults such as the slot name are derived. */
  readonly pipeline: string;
  readonly from: LogStart;
  /** `from` is the pipeline's saved offset. Its identity then says how the log was configured there, as it does for an owner. */
  readonly isOffset?: boolean;
  /** Reads on where the outbox was dropped, and past the gaps of a dropped table, which no repair can fill. */
  readonly passesDrops?: boolean;
  /** Absent if the caller draws no conclusion from the absence of an event. */
  readonly onDoubt?: OnDoubt | undefined;
  /** Cancels the opening. If it aborts later, the reader closes. */
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/** Reads part of a log alongside its owner. It claims and confirms nothing, and leaves nothing behind. */
export interface LogReader extends AsyncDisposable {
  readonly identity: SourceIdentity;
  /** Reading begins after this position. */
  readonly start: Position;
  /** Set when reading from a time, if the source cannot tell whether its log reaches back that far. */
  readonly mayLackEarlier?: boolean;
  /**
   * Yields batches in commit order, and waits at the end of the log. It reconnects by itself, and throws a
   * StrandlineError if the log no longer has the next position.
   */
  read(options?: ReadOptions): AsyncIterable<SourceBatch>;
  /** Orders two positions of this log: negative, zero or positive. */
  compare(a: Position, b: Position): number;
  /** The bytes of log between two positions; null if unknown. */
  bytesBetween(a: Position, b: Position): number | null;
  /** Idempotent; ends `read`. */
  close(): Promise<void>;
}

/** The identity and extent of a log. */
export interface LogState {
  readonly identity: SourceIdentity;
  /** The end of the log: every committed transaction is at or before this position. */
  readonly head: Position;
  /** The position after which everything can be read; null when nothing can. */
  readonly earliest: Position | null;
  /** True if nothing was ever removed from the log with this identity. Absent if that is unknown. */
  readonly isWhole?: boolean;
  /**
   * The bytes of log that the server retains for this pipeline, or its whole log if it does not track
   * readers.
   */
  readonly retainedBytes: number | null;
  /**
   * How many more bytes can be written before the server may discard log that the pipeline has not confirmed.
   * Null or absent if there is no such limit, or the server does not track readers.
   */
  readonly safeBytes?: number | null;
  /** Milliseconds for which settled log stays readable. Absent if retention is not by age, or is unknown. */
  readonly retention?: number;
  /** A warning for whoever starts from a time, if the server does not log the true commit time of every transaction. */
  readonly timeWarning?: string;
  /** Whether a process of the pipeline holds the source's lock. Absent if that is unknown. */
  readonly isOwned?: boolean;
  /** The bytes of log from a position to the head; null if unknown. */
  bytesBehind(position: Position): number | null;
  /** The records from a position to the head, for a log that counts records; null if unknown. */
  eventsBehind?(position: Position): number | null;
  /**
   * The same position in the form to save, for a log that can begin again under the same identity. It adds the evidence that tells
   * this log from a later one, which `head` and `earliest` may lack because it costs a request.
   */
  stamp?(position: Position): Promise<Position>;
  /** Orders two positions of this log: negative, zero or positive. */
  compare(a: Position, b: Position): number;
}
