import {
  advise,
  failWith,
  pass,
  strandline,
  StrandlineError,
  warn,
  type DiagnosisRequest,
  type OpenRequest,
  type Position,
  type StartDiagnosis,
  type Verdict,
} from '@strandline/core';
import { withDeadline } from '@strandline/core/timing';

/** Milliseconds. With the other queries of a source, this stays below the 20 s that doctor waits. */
const DEADLINE = 10_000;
/** Attempts while a running owner keeps moving the offset. */
const ATTEMPTS = 3;

/** A request to open a source. With `dryRun`, the source makes a start's checks and ends before its first change. */
export interface StartRequest extends OpenRequest {
  readonly dryRun?: boolean;
  /**
   * An operator has confirmed a repair. Without that, a start asks before it delivers the events of a schema or database that was
   * dropped, because a developer's reset looks the same.
   */
  readonly isConfirmed?: boolean;
  /** As for a reader. Only a confirmed repair sets it. */
  readonly passesDrops?: boolean;
}

/** The result of a dry run. */
export interface StartOutcome {
  /** The code of the source's error; null if it has none. */
  readonly code: string | null;
  /** Null for a first start that nothing prevents. */
  readonly verdict: Verdict | null;
}

/** Internal: a dry run has passed its checks. The message says how the start would continue. */
export class DryRunEnd extends Error {
  override readonly name = 'DryRunEnd';
}

/** A start calls this before it changes or locks anything on the server. */
export function endDryRun({ dryRun }: Pick<StartRequest, 'dryRun'>): void {
  if (dryRun === true) throw new DryRunEnd();
}

/** Runs a source's own `open` as a dry run, so that doctor needs no rules of its own about a start. */
export async function dryStart(
  diagnosis: DiagnosisRequest,
  open: (request: StartRequest) => Promise<unknown>,
): Promise<StartOutcome> {
  const {
    start = {
      load: () => Promise.resolve(diagnosis.offset),
      hasRun: () => false,
      judge: (error: StrandlineError) => Promise.resolve(failWith(error)),
    },
  } = diagnosis;
  if (start === null) return { code: null, verdict: null };
  try {
    return await withDeadline(
      DEADLINE,
      (signal) =>
        attempts({ ...diagnosis, signal: AbortSignal.any([signal, diagnosis.signal]) }, start, open),
      () => new Error(`the checks of a start took more than ${String(DEADLINE / 1_000)} s`),
    );
  } catch (error) {
    const found = `could not be checked: ${error instanceof Error ? error.message : String(error)}`;
    return {
      code: null,
      verdict: warn(found, advise`Run ${strandline('doctor')} again, or start the pipeline.`),
    };
  }
}

async function attempts(
  { pipeline, signal, log, onDoubt }: DiagnosisRequest,
  { load, hasRun, judge }: StartDiagnosis,
  open: (request: StartRequest) => Promise<unknown>,
): Promise<StartOutcome> {
  const loaded: { watermark?: Position | undefined } = {};
  const request: StartRequest = {
    pipeline,
    signal,
    log,
    onDoubt,
    hasRun,
    dryRun: true,
    load: async () => {
      const offset = await load();
      loaded.watermark = offset?.watermark;
      return offset;
    },
    claim: () => Promise.reject(new DryRunEnd()),
    standby: (owner) => {
      throw new DryRunEnd(`a start would stand by for ${owner}`);
    },
  };
  for (let attempt = 1; ; attempt += 1) {
    const error: unknown = await open(request).catch((thrown: unknown) => thrown);
    if (error instanceof DryRunEnd) {
      const found = error.message || (loaded.watermark && `a start would resume at ${loaded.watermark}`);
      return { code: null, verdict: found ? pass(found) : null };
    }
    if (!(error instanceof StrandlineError)) throw error;
    const refusal = error as StrandlineError;
    // A running owner may have saved a later offset, and the server may have released the log before it.
    const isStale = 'watermark' in loaded && (await load())?.watermark !== loaded.watermark;
    if (!isStale || attempt === ATTEMPTS) return { code: refusal.code, verdict: await judge(refusal) };
  }
}
