import type { InboxNeeds, StrandlineError } from '@strandline/core';
import type { AnyPipelineOptions, Standing, LoadingPipelineOptions } from '@strandline/delivery';
import type { Projection } from '@strandline/recovery';
import type { DestroyItem } from '../operations/destroy/destroy.js';
import type { Reset } from '../operations/destroy/plan.js';
import type { StoredOffsets } from '../operations/stored-offsets/stored-offsets.js';
import type { Pipeline } from './pipeline.js';

/** Registered, because a config and a command may load different copies of this package. */
export const INTERNALS: unique symbol = Symbol.for('strandline.internals');

/** What `setup`, `offsets` and `testPipeline` need of a pipeline. It is not public. */
export interface PipelineInternals {
  /** As the user gave them. */
  readonly options: AnyPipelineOptions | LoadingPipelineOptions;
  /** For the `erase` of another pipeline. */
  readonly projection: Projection;
  /** Calls `load`. */
  inboxNeeds(): Promise<readonly InboxNeeds[]>;
  /** The error with which an inbox would refuse its database. Absent if the config imports 0.7.0. */
  inboxRefusal?(): Promise<StrandlineError | null>;
  /**
   * `destroy` for a pipeline that begins anew in its database.
   * @param keepsInbox an inbox is in another database. Only a pipeline of 0.7.0 needs this, because it cannot tell whose records those are.
   */
  reset(keepsInbox: boolean, together?: Reset['together']): Promise<readonly DestroyItem[]>;
  /** The events in the log that a start would deliver; null if it would not begin there. */
  unreadEvents(signal: AbortSignal): Promise<number | null>;
  /** What a start would find of its environment. Null for a source that has no place. */
  standing?(): Promise<Standing | null>;
  /** For `status`: the error with which a start would stop, unless `onGap` repairs it. */
  startRefusal(signal: AbortSignal, hasFailed?: boolean): Promise<StrandlineError | null>;
  /** Whether the next start is the first. Throws if its starting line would stop it. */
  checkFirstStart(signal: AbortSignal): Promise<boolean>;
  /** For `setup`: stores that `standing` has no question. A config that imports 0.7.0 has neither method. */
  confirmSetup?(): Promise<void>;
  /** `setup --accept-order`. False if no stop has shown any rows. */
  acceptShownOrder?(): Promise<boolean>;
  /** Throws what a start would throw after it has read the whole outbox, for which `doctor` has no time. */
  rehearseStart(signal: AbortSignal): Promise<void>;
  /** The offsets of every environment in the pipeline's store. */
  readonly storedOffsets: Pick<StoredOffsets, 'list' | 'remove'>;
  /** The stored name of the offset, if the server answers that the database is gone; otherwise null. */
  offsetOfDroppedDatabase(): Promise<string | null>;
}

/** Undefined for anything but the result of `definePipeline`. */
export function internalsOf(pipeline: Pipeline): PipelineInternals | undefined {
  // oxlint-disable-next-line typescript/no-unnecessary-condition -- the rule overlooks that a member with a symbol as its key is optional
  return (pipeline as { [INTERNALS]?(): PipelineInternals | undefined } | null | undefined)?.[INTERNALS]?.();
}
