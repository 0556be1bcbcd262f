/**
 * A pipeline's state. `start` moves it from `idle` through `starting` to `running` or `standby`, which
 * alternate as ownership changes. `stop` moves it through `stopping` to `stopped`. An unrecoverable error
 * leads to `failed`.
 */
export type PipelineState = 'idle' | 'starting' | 'standby' | 'running' | 'stopping' | 'stopped' | 'failed';

/** Why reading the log is paused. */
export type PauseReason =
  /** The window is full of unsettled events. */
  | 'window'
  /** Enough keys are queued already: the handlers are slower than the log. */
  | 'handlers'
  /** A key has reached `maxPerKey`, or is parked, held or failing when its column changes its type. */
  | 'key'
  /** A full window of events is settled but not saved: the offset store is unreachable. */
  | 'offsets'
  /** An operator has paused the pipeline: no handler starts, and the log is read until the window is full. */
  | 'operator'
  /** A replay through the live handler holds all keys, with the same effect. */
  | 'replay';
