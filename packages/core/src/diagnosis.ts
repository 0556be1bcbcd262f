import type { LogReaderRequest } from './log-reader.js';
import type { Offset } from './offset.js';

/** The input of a source's `strandline doctor` checks. */
export interface DiagnosisRequest extends Pick<LogReaderRequest, 'pipeline' | 'signal' | 'log'> {
  /** The saved offset; null if there is none or it cannot be read. */
  readonly offset: Offset | null;
  /**
   * Seconds since the oldest unsettled event committed or, if the pipeline is not running, since the offset
   * was saved. Null if unknown.
   */
  readonly lag: number | null;
}
