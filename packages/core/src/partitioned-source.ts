import type { DiagnosisRequest } from './diagnosis.js';
import type { Finding } from './finding.js';
import type { Logger } from './logger.js';
import type { OffsetStore } from './offset.js';
import type { ResourcesRequest, SourceResources } from './resources.js';
import type { Source } from './source.js';

/** What a partitioned source needs from the pipeline when this process joins those that share its partitions. */
export interface JoinRequest {
  readonly pipeline: string;
  /** A partition is this process's from now on: its source can be opened. */
  assigned(partition: number): void;
  /**
   * A partition is wanted back, for another process. Resolves once nothing of it runs here any more, and what was settled of
   * it is saved: only then is it given away. Never rejects. A partition that is lost is not asked for: its stream says so.
   */
  revoked(partition: number): Promise<void>;
  /** What can't be healed: this process is no member any more, and won't be again. */
  failed(error: unknown): void;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/** This process as one of those that share the partitions. */
export interface Membership {
  /** Gives back what it has, by `revoked`, and leaves, so that the others need not wait for a time-out. Idempotent; never rejects. */
  leave(): Promise<void>;
}

/**
 * A log in several partitions, each with an order of its own, that are spread over the processes of a pipeline. A key lies in
 * one partition, so each partition is a log with strands of its own, and has a `Source` as any log has. Its positions begin with
 * the number of the partition and a colon, and have no space, such as `3:1042`.
 */
export interface PartitionedSource {
  /** A short name for logs, such as `kafka`. */
  readonly name: string;
  /** How many partitions there are now, counted from 0. There may be more later, and never fewer. */
  partitions(request: Pick<JoinRequest, 'pipeline' | 'signal' | 'log'>): Promise<number>;
  /**
   * One partition as a log. Reading it beside its owner and looking at it needs no membership; `open` waits, as a standby, until
   * the partition is this process's. It is asked in the name of the pipeline, and not in that of the part.
   */
  partition(partition: number): Source;
  /**
   * The offsets of partitions, under the names that `partOf` gives them, where the partitioned log keeps offsets itself. What it
   * does not keep, such as bookmarks, is the store's.
   */
  offsets(store: OffsetStore): OffsetStore;
  /**
   * Becomes one of those that share the partitions: resolves when it knows which ones it has first, if any, and has said so by
   * `assigned`. Throws a StrandlineError for what can't come right by itself.
   */
  join(request: JoinRequest): Promise<Membership>;
  /** What the cluster keeps for the pipeline, for `destroy`. */
  resources?(request: ResourcesRequest): Promise<SourceResources>;
  /** How cluster, topic and group are set up. Touches nothing. */
  diagnose?(request: DiagnosisRequest): Promise<readonly Finding[]>;
}

const SEPARATOR = '@';

/** The name under which a partition of a pipeline has its offset, letters and orders, such as `orders@3`. */
export function partOf(pipeline: string, partition: number): string {
  return `${pipeline}${SEPARATOR}${String(partition)}`;
}

/** What `partOf` was given; null for the name of a pipeline that has no partitions. */
export function readPart(name: string): { readonly pipeline: string; readonly partition: number } | null {
  const at = name.lastIndexOf(SEPARATOR);
  const partition = name.slice(at + 1);
  return at > 0 && /^\d{1,6}$/.test(partition)
    ? { pipeline: name.slice(0, at), partition: Number(partition) }
    : null;
}
