import type { DiagnosisRequest } from './diagnosis.js';
import type { Finding } from '../../findings/finding.js';
import type { Logger } from '../logger.js';
import type { OffsetStore } from '../offsets/offset.js';
import type { ResourcesRequest, SourceResources } from './resources.js';
import type { Source } from './source.js';

/** The callbacks with which a process joins the group that shares a source's partitions. */
export interface JoinRequest {
  readonly pipeline: string;
  /** Called when a partition is assigned to this process, so that its source can be opened. */
  assigned(partition: number): void;
  /**
   * Called before a partition moves to another process. The handover waits for the promise, which resolves
   * once the partition's handlers have ended and its offset is saved, and never rejects. It is not called for
   * a lost partition, whose stream reports the loss.
   */
  revoked(partition: number): Promise<void>;
  /** Called on an unrecoverable error, after which this process is no longer a member. */
  failed(error: unknown): void;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/** This process's membership in the group that shares the partitions. */
export interface Membership {
  /**
   * Revokes its partitions and leaves the group, so that the others need not wait for a timeout. Idempotent;
   * never rejects.
   */
  leave(): Promise<void>;
}

/**
 * A log whose independently ordered partitions are spread over the processes of a pipeline. Each key belongs
 * to one partition, and each partition is a `Source`. A position begins with the partition number and a
 * colon, and contains no spaces, such as `3:1042`.
 */
export interface PartitionedSource {
  /** A short name for logs, such as `kafka`. */
  readonly name: string;
  /** What it reads, without credentials, such as `kafka://broker:9092/orders`. A command that changes something prints it. */
  readonly address?: string;
  /** The current number of partitions, which are numbered from 0. It can grow but never shrinks. */
  partitions(request: Pick<JoinRequest, 'pipeline' | 'signal' | 'log'>): Promise<number>;
  /**
   * Returns one partition as a source. Its `reader` and `inspect` need no membership; `open` stands by until
   * the partition is assigned to this process. Requests carry the pipeline's name, not the partition's.
   */
  partition(partition: number): Source;
  /**
   * Wraps the offset store, so that the source can keep partition offsets itself, under the names from
   * `partOf`. Everything else, such as bookmarks, stays in the wrapped store.
   */
  offsets(store: OffsetStore): OffsetStore;
  /**
   * Joins the group, and resolves after calling `assigned` for the first assignment, which may be empty.
   * Throws a StrandlineError for a permanent failure.
   */
  join(request: JoinRequest): Promise<Membership>;
  /** The cluster's objects for the pipeline, for `destroy`. */
  resources?(request: ResourcesRequest): Promise<SourceResources>;
  /** Checks the settings of the cluster, topic and group. Changes nothing. */
  diagnose?(request: DiagnosisRequest): Promise<readonly Finding[]>;
}

const SEPARATOR = '@';

/** The name under which a partition of a pipeline has its offset, dead letters and controls, such as `orders@3`. */
export function partOf(pipeline: string, partition: number): string {
  return `${pipeline}${SEPARATOR}${String(partition)}`;
}

/** The inverse of `partOf`; null for the name of a pipeline that has no partitions. */
export function readPart(name: string): { readonly pipeline: string; readonly partition: number } | null {
  const at = name.lastIndexOf(SEPARATOR);
  const partition = name.slice(at + 1);
  return at > 0 && /^\d{1,6}$/.test(partition)
    ? { pipeline: name.slice(0, at), partition: Number(partition) }
    : null;
}
