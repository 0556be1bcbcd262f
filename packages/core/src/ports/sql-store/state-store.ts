import type { Controls } from '../offsets/controls.js';
import type { RenewingInstanceStore } from '../offsets/instances.js';

/**
 * Says which entries of the offset store's former controls are already in this record, or were lifted. Processes of 0.7.0
 * read and write it too. Entries are named by digest.
 */
export interface MergePoint {
  /** The revision in the offset store. */
  readonly revision: number;
  /** ISO 8601 UTC. */
  readonly mergedAt: string;
  /** Entries that the copy has, or is about to get. Any other entry is a new command. */
  readonly known: readonly string[];
  /** Entries that the copy has and should keep. If one is missing, a command has lifted it. */
  readonly kept: readonly string[];
}

export interface ControlRecord extends Controls {
  /** Null if the offset store never had controls of the pipeline. */
  readonly merged: MergePoint | null;
}

/** Pause, holds and instance reports in a pipeline's SQL store. Errors are those of `DeadLetterStore`. */
export interface StateStore {
  /**
   * Null if the tables can be used, and otherwise the error that says why not: they are missing, or the role lacks a
   * privilege. It first tries to create them.
   */
  open(options: { readonly create: true }): Promise<Error | null>;
  /**
   * Null if the pipeline has no record, or the tables do not exist yet. Returns `known` itself, without transferring it, if
   * its revision is current.
   */
  loadControls(pipeline: string, known: ControlRecord | null): Promise<ControlRecord | null>;
  /** Does nothing if the pipeline has a record. */
  createControls(pipeline: string, record: ControlRecord): Promise<void>;
  /** Replaces the record of the preceding revision. False if that is no longer the stored one. */
  replaceControls(pipeline: string, record: ControlRecord): Promise<boolean>;
  readonly instances: RenewingInstanceStore;
}
