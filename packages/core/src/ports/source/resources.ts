import type { Logger } from '../logger.js';
import type { RegisteredPipeline } from '../offsets/offset.js';
import type { SourceIdentity } from '../offsets/source-identity.js';

/** Something that a server keeps for a pipeline, and that `destroy` can remove. */
export interface PipelineResource {
  /** For people: `replication slot strandline_shop`. */
  readonly name: string;
  /** What it holds, such as `12 rows`. */
  readonly detail?: string | undefined;
  /** Set when others may use it: why it must stay. */
  readonly shared?: string | undefined;
  /** The statement or command with which a privileged user removes it. */
  readonly statement?: string | undefined;
  /** Succeeds when it is already gone. `denied`: the user lacks the privilege. */
  remove(): Promise<'removed' | 'denied'>;
}

export interface ResourcesRequest {
  readonly pipeline: string;
  /** The identities in the pipeline's saved offsets: one for each partition, none without an offset. */
  readonly identities: readonly SourceIdentity[];
  /** The other pipelines of the offset store, without replays. */
  readonly others: readonly RegisteredPipeline[];
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/**
 * What a source's server keeps for a pipeline. Listing it changes nothing. It throws when a saved identity belongs to
 * another log, or when the server shows that a process is reading.
 */
export interface SourceResources {
  /** In the order of removal. */
  readonly resources: readonly PipelineResource[];
  /** Whether an offset with this identity reads the log that the pipeline reads. */
  isSameLog(identity: SourceIdentity): boolean;
}
