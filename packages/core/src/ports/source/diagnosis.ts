import type { StrandlineError } from '../../errors/errors.js';
import type { Verdict } from '../../findings/finding.js';
import type { LogReaderRequest } from './log-reader.js';
import type { Offset } from '../offsets/offset.js';

/** The input of a source's `strandline doctor` checks. */
export interface DiagnosisRequest extends Pick<LogReaderRequest, 'pipeline' | 'signal' | 'log' | 'onDoubt'> {
  /** Where a start would resume; null if there is none or it cannot be read. */
  readonly offset: Offset | null;
  /**
   * Seconds since the oldest unsettled event committed or, if the pipeline is not running, since the offset
   * was saved. Null if unknown.
   */
  readonly lag: number | null;
  /** Null if the stores cannot be read, so that a start cannot be judged. If absent, a start is judged by `offset`. */
  readonly start?: StartDiagnosis | null | undefined;
  /** Whether the pipeline has `onGap: 'repair'`. */
  readonly repairsGaps?: boolean | undefined;
  /** Whether the pipeline queries the outbox beside the stream: it has a history, for replay and verify, or it prunes. */
  readonly readsTable?: boolean | undefined;
  /** Whether the pipeline has the option `prune`. */
  readonly prunes?: boolean | undefined;
}

/** The pipeline's part in a dry run of a start. `load` and `hasRun` are those of `OpenRequest`. */
export interface StartDiagnosis {
  readonly load: () => Promise<Offset | null>;
  readonly hasRun: () => boolean;
  /** What the pipeline would do about the source's error: stop with it or with another, or repair the gap. */
  readonly judge: (error: StrandlineError) => Promise<Verdict>;
  /** Only `judge` is of interest, so the source may leave out its other checks. */
  readonly isOnly?: boolean | undefined;
}
