import { StrandlineError } from '@strandline/core';

/** An option of the tracing exporter is invalid. Correct the option that the message names. */
export type TracingErrorCode = 'TRACING_CONFIG';

export class TracingError extends StrandlineError<TracingErrorCode> {
  override readonly name = 'TracingError';
}
