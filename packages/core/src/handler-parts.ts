import type { Finding } from './finding.js';
import type { Logger } from './logger.js';
import type { PipelineResource } from './resources.js';

/** What a handler is given that opens something, or looks at what it needs. */
export interface HandlerDiagnosisRequest {
  readonly pipeline: string;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/**
 * What a handler brings along that is more than a function: properties of the function itself, so that
 * `handle: webhook({ … })` is all that a user writes.
 */
export interface HandlerParts {
  /** The pipeline's `concurrency` where its user has set none: one that only waits is called for far more keys at once. */
  readonly concurrency?: number;
  /**
   * Opens what it can't be called without, such as threads. Awaited before the pipeline starts, and before a replay; what it
   * throws is why neither does. Idempotent.
   */
  open?(request: HandlerDiagnosisRequest): Promise<void>;
  /** Whether what it needs is there: a service that answers, a table. Touches nothing and delivers nothing. */
  diagnose?(request: HandlerDiagnosisRequest): Promise<readonly Finding[]>;
  /** What it has stored for a pipeline and its replays, by their names, for `destroy`. */
  resources?(pipelines: readonly string[]): Promise<readonly PipelineResource[]>;
  /** Lets go of connections. Called once no call of the handler is under way any more. Idempotent. */
  close?(): Promise<void>;
}
