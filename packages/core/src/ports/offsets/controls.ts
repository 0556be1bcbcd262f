/** Who issued an operator command, when and why. */
export interface Order {
  /** The name that the operator gave. */
  readonly by: string;
  /** ISO 8601 UTC, by the clock of the process that issued the command. */
  readonly at: string;
  readonly note: string;
}

/** A key whose handler is not called until an operator releases it. */
export interface HeldKey extends Order {
  readonly key: string;
}

/** The pause and holds of a pipeline, which its current owner applies. */
export interface Controls {
  /** Incremented by each change; 0 before the first. */
  readonly revision: number;
  /** Who paused the pipeline; null if it is not paused. */
  readonly paused: Order | null;
  /** One entry for each held key. */
  readonly held: readonly HeldKey[];
}

/** The controls of a pipeline that was never paused or held. */
export const NO_CONTROLS: Controls = Object.freeze({ revision: 0, paused: null, held: Object.freeze([]) });

/** Stores the controls of pipelines. */
export interface ControlStore {
  /** `NO_CONTROLS` when there are none. */
  load(pipeline: string): Promise<Controls>;
  /** Returns the controls, or null if they still have this revision. Polled about once a second. */
  newer(pipeline: string, revision: number): Promise<Controls | null>;
  /**
   * Atomically replaces the controls and increments the revision. Returns null and changes nothing if the
   * stored controls are no longer `read`.
   */
  change(pipeline: string, read: Controls, by: Pick<Controls, 'paused' | 'held'>): Promise<Controls | null>;
}

/** The controls that releases up to 0.7.0 left in an offset store. A pipeline's owner moves them to the SQL store. */
export interface FormerControls {
  /** `NO_CONTROLS` when there are none. */
  load(pipeline: string): Promise<Controls>;
  /** Deletes the controls, unless they have changed since they were `read`. */
  remove(pipeline: string, read: Controls): Promise<void>;
}
