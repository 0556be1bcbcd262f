import {
  parkedKeysOf,
  problemsOf,
  type InstanceDetails,
  type PipelineStatus,
  type Problem,
  type ProblemCode,
  type Severity,
} from '@strandline/pipeline';

/** The health of one pipeline in this process. It has counts and codes, never a key or an error's message. */
export interface PipelineHealth {
  readonly pipeline: string;
  readonly state: PipelineStatus['state'];
  /** True if this process owns the pipeline and can work, or could take over at once. */
  readonly ready: boolean;
  /** False while the pipeline is stalled, or its backlog keeps growing. */
  readonly advancing: boolean;
  /** False while the breaker stays open, events fail and none succeeds, or rows are known to be undelivered. */
  readonly delivering: boolean;
  /** Events whose handler succeeded since the takeover. Parked and ignored ones do not count. */
  readonly succeeded: number;
  readonly parkedKeys: number;
  readonly hungHandlers: number;
  /** Null in a process that does not own the pipeline. */
  readonly breaker: 'closed' | 'open' | 'recovering' | 'off' | null;
  /** The worst first. */
  readonly problems: readonly Problem[];
  /** The messages of the critical problems, and of the warnings. */
  readonly reasons: readonly string[];
  readonly warnings: readonly string[];
}

/** The field that a critical problem makes false. All others affect `ready`. */
const FIELDS: Partial<Record<ProblemCode, 'advancing' | 'delivering'>> = {
  STALLED: 'advancing',
  SOURCE_WITHHOLDING: 'advancing',
  BACKLOG_GROWING: 'advancing',
  BREAKER_OPEN: 'delivering',
  NOTHING_SUCCEEDS: 'delivering',
  ROWS_UNDELIVERED: 'delivering',
};

export function healthOf(status: PipelineStatus, details: InstanceDetails): PipelineHealth {
  const { name, state, owned, succeeded, breaker, hungCalls } = status;
  // A call can outlast its session, which `details` no longer describes.
  const problems = problemsOf({ ...status, details: { ...details, hung: hungCalls.length } });
  const of = (severity: Severity): Problem[] => problems.filter((one) => one.severity === severity);
  const failed = new Set(of('critical').map(({ code }) => FIELDS[code] ?? 'ready'));
  return {
    pipeline: name,
    state,
    ready: !failed.has('ready'),
    advancing: !failed.has('advancing'),
    delivering: !failed.has('delivering'),
    succeeded,
    parkedKeys: parkedKeysOf(details),
    hungHandlers: hungCalls.length,
    breaker: owned ? (breaker?.state ?? null) : null,
    problems,
    reasons: of('critical').map(({ message }) => message),
    warnings: of('warning').map(({ message }) => message),
  };
}
