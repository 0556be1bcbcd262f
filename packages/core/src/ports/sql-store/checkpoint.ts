import type { OffsetSeed } from '../offsets/offset.js';
import type { Position } from '../../position.js';

/**
 * A copy of the offset's watermark in the pipeline's SQL store. It is written after the dead letters, history entries and
 * inbox effects of the events that it covers, so a database that still has the checkpoint has those too.
 */
export interface StoredCheckpoint extends OffsetSeed {
  /** The epoch and revision of the commit that wrote it, as `7.1042`. Offsets name their checkpoint by it. */
  readonly id: string;
  /** The checkpoint that the saved offset named when this one was written. */
  readonly follows: string | null;
  /** The records that an inbox must still have, if it has the effects of the settled events. The store only keeps the text. */
  readonly witnesses?: string | undefined;
  /**
   * Where the log was about to be released to at a stop, with the identity fields that change there. It replaces the
   * watermark only once the log begins exactly at it, which proves that no event lies in between.
   */
  readonly reserved?: { readonly watermark: Position; readonly fields: OffsetSeed['identity'] };
}

/** What a SQL store knows of a pipeline that has run. */
export interface StoredOwner {
  readonly pipeline: string;
  /** The highest epoch that has claimed the store. */
  readonly epoch: number;
  /** Null if that owner's release wrote none. */
  readonly checkpoint: StoredCheckpoint | null;
}

/** Errors are those of the dead-letter store. Reading creates no tables. */
export interface CheckpointStore {
  /** Null if the pipeline has never claimed the store. */
  load(pipeline: string): Promise<StoredOwner | null>;
  /** Every pipeline and partition that has claimed the store, wherever its offset is. */
  list(): Promise<readonly StoredOwner[]>;
  /**
   * A text that changes when another server takes the database over, or a restart may have lost commits. Without it,
   * every commit of the offset that passes an event writes a checkpoint.
   */
  server?(): Promise<string>;
  /**
   * The running server, as an inbox on it would name it. Null if an inbox on another server may hold the same data, as in a cluster
   * with several writers.
   */
  instance?(): Promise<string | null>;
  /**
   * Call it after `DeadLetterStore.claim`. It is also `fenced` if the database may have lost writes since that claim: it
   * lacks an acknowledged one, or is another server.
   */
  save(
    fence: { readonly pipeline: string; readonly epoch: number },
    checkpoint: StoredCheckpoint,
  ): Promise<'stored' | 'fenced'>;
}
