import { StrandlineError } from '@strandline/core';

/** An option of the metrics exporter is invalid. Correct the option that the message names. */
export type MetricsErrorCode = 'METRICS_CONFIG';

export class MetricsError extends StrandlineError<MetricsErrorCode> {
  override readonly name = 'MetricsError';
}
