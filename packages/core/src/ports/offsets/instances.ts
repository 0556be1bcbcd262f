/** The status report of one process of a pipeline. */
export interface InstanceReport {
  /** Unique among the processes on all machines. */
  readonly id: string;
  readonly host: string;
  readonly pid: number;
  /** The pipeline's state in this process: `running` for the owner, `standby` for the others. */
  readonly state: string;
  /** The epoch of its current or last ownership; null if it has never been the owner. */
  readonly epoch: number | null;
  /** When the process started, ISO 8601 UTC by its own clock. */
  readonly startedAt: string;
  readonly reportedAt: string;
  /** Further details for `strandline status`: plain JSON of at most 64 KiB. */
  readonly details: unknown;
  /** In a SQL store, 2 for the reports of releases after 0.7.0. */
  readonly format?: number;
  /** Set by `list` for a report that was renewed: milliseconds from `reportedAt` to the last renewal. */
  readonly unchangedFor?: number;
}

/** Stores the status reports of processes, which `strandline status` reads. */
export interface InstanceStore {
  /** Stores a report, which expires after `ttl` milliseconds. */
  report(pipeline: string, report: InstanceReport, ttl: number): Promise<void>;
  /** Removes the report of a process that has shut down gracefully. */
  leave(pipeline: string, id: string): Promise<void>;
  /** Returns the unexpired reports, in no particular order. */
  list(pipeline: string): Promise<readonly InstanceReport[]>;
}

/** A store for which keeping a report is cheaper than writing it. */
export interface RenewingInstanceStore extends InstanceStore {
  /**
   * Like `report`, for a report that says the same as the last one that was written. The store may keep that one for
   * another `ttl` milliseconds instead.
   */
  renew?(pipeline: string, report: InstanceReport, ttl: number): Promise<'kept' | 'written'>;
  /** Deletes the expired reports, which killed processes leave behind. They can have keys, so `erase` calls it. */
  sweep?(pipeline: string): Promise<void>;
}
