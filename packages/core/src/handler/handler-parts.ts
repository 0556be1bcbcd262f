import type { Finding } from '../findings/finding.js';
import type { Logger } from '../ports/logger.js';
import type { PipelineResource } from '../ports/source/resources.js';
import type { RemovalScope } from './handler-environment.js';

/** The argument of `HandlerParts.open` and `HandlerParts.diagnose`. */
export interface HandlerDiagnosisRequest {
  readonly pipeline: string;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/**
 * Optional defaults and lifecycle hooks of a handler. They are properties of the handler function, so
 * `handle: webhook({ … })` needs no other configuration.
 */
export interface HandlerParts {
  /** The default for the pipeline's `concurrency`. A handler that mostly waits for I/O can set it high. */
  readonly concurrency?: number;
  /**
   * Opens required resources, such as threads. Awaited before the pipeline or a replay starts; if it throws,
   * the start fails. Idempotent.
   */
  open?(request: HandlerDiagnosisRequest): Promise<void>;
  /**
   * Checks the handler's dependencies, such as a service or a table. Changes nothing and delivers nothing.
   */
  diagnose?(request: HandlerDiagnosisRequest): Promise<readonly Finding[]>;
  /** Lists what the handler has stored for these pipeline and replay names, for `destroy`. A wrapper must pass on both arguments. */
  resources?(pipelines: readonly string[], scope?: RemovalScope): Promise<readonly PipelineResource[]>;
  /** Closes connections. Called after the last handler call has ended. Idempotent. */
  close?(): Promise<void>;
}
