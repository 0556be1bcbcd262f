import {
  advise,
  databaseOf,
  failWith,
  strandline,
  StrandlineError,
  type DiagnosisRequest,
  type StartDiagnosis,
} from '@strandline/core';
import {
  inLog,
  loadProgress,
  OffsetClaim,
  problemOf,
  SILENT_LOG,
  type PipelineConfig,
} from '@strandline/delivery';
import { adviseSetup, checkFirstStart, LogDoubts, OnGap } from '@strandline/recovery';

/*
 * `verify` and `status` meet a fault in their own way: a reader finds that a slot is missing with `PG_HISTORY_GONE`, where a start
 * stops with `PG_SLOT_MISSING`. So that one cause has one name and one remedy, they ask what a start would say.
 */

/**
 * For `status`: a gap that the next start may repair by itself needs that start, and not the steps of a manual repair.
 *
 * @param hasFailed a process has just stopped with an error, so it may have tried that repair already
 */
export async function adviseNextStart(
  config: PipelineConfig,
  signal: AbortSignal,
  hasFailed = false,
): Promise<StrandlineError | null> {
  const refusal = await findStartRefusal(config, signal);
  if (refusal === null || hasFailed || config.onGap !== 'repair') return refusal;
  const isRepairable = async (): Promise<boolean> =>
    (await loadProgress(config)).offset !== null && new OnGap(config, signal, SILENT_LOG).mayRepair(refusal);
  if (!(await isRepairable().catch(() => false))) return refusal;
  return new StrandlineError(
    refusal.code,
    problemOf(refusal),
    advise`Start it with ${strandline('run')}. With onGap: 'repair' it repairs this gap if that is safe, and otherwise says what to do.`,
  );
}

/**
 * The error that the checks of a start end with, also at a gap that `onGap` would try to repair. Null if they pass, or cannot be made.
 * It changes nothing, and does not read the outbox.
 */
export async function findStartRefusal(
  config: PipelineConfig,
  signal: AbortSignal,
): Promise<StrandlineError | null> {
  if (config.partitioned !== undefined || databaseOf(config.source) === undefined) return null;
  const claim = new OffsetClaim(config);
  const thrown = await checkStart(config, claim, { signal, log: SILENT_LOG }).catch(
    (error: unknown) => error,
  );
  if (!(thrown instanceof StrandlineError) || thrown.transient) return null;
  const hasRun = (claim.progress.owner?.checkpoint ?? null) !== null;
  if (config.environment !== undefined) adviseSetup(thrown as StrandlineError, config, hasRun);
  return explainRefusal(config, claim, thrown as StrandlineError, { signal, log: SILENT_LOG });
}

/** The source and the SQL store usually share a login, and each reports its refusal with a code of its own. */
export function isRefusedLogin(code: string | null | undefined): boolean {
  return /^(PG|MYSQL)_(AUTHENTICATION|DATABASE_MISSING)$|^LETTERS_CONFIG$/.test(code ?? '');
}

/** Gives an error of a dry run the code and the remedy with which it would stop the pipeline. */
export async function explainRefusal(
  config: PipelineConfig,
  claim: OffsetClaim,
  error: StrandlineError,
  { signal, log }: Pick<DiagnosisRequest, 'signal' | 'log'>,
): Promise<StrandlineError> {
  const refusal = claim.explain(error) as StrandlineError;
  await new OnGap(config, signal, log).explain(refusal, null);
  return refusal;
}

async function checkStart(
  config: PipelineConfig,
  claim: OffsetClaim,
  { signal, log }: Pick<DiagnosisRequest, 'signal' | 'log'>,
): Promise<StrandlineError | null> {
  const { name: pipeline, source } = config;
  const doubt = (await config.environment?.look())?.doubt;
  if (doubt) return doubt.error;
  await checkFirstStart(config, { pipeline, signal, log });
  const load: StartDiagnosis['load'] = () => claim.load().then((offset) => offset && inLog(offset));
  // With `startFrom`, the source does not make the first offset.
  if (config.startFrom !== undefined && (await load()) === null) return null;
  const refusals: StrandlineError[] = [];
  const judge: StartDiagnosis['judge'] = (error) => {
    refusals.push(error);
    return Promise.resolve(failWith(error));
  };
  const start = { load, hasRun: claim.hasRun, judge, isOnly: true };
  const doubts = new LogDoubts(config);
  await source.diagnose({ pipeline, signal, log, offset: null, lag: null, start, onDoubt: doubts.note });
  // A start first tries to settle an occurrence by the table.
  const open = (await doubts.load()).find(({ occurrence }) => occurrence === undefined);
  if (open !== undefined) refusals.unshift(doubts.errorOf(open));
  return refusals.at(-1) ?? (claim.progress.offset === null ? checkCreation(config, { signal, log }) : null);
}

/** A dry start does not try to create what a first start creates. The source's checks know whether it may, and its query has the error. */
async function checkCreation(
  { name: pipeline, source }: PipelineConfig,
  request: Pick<DiagnosisRequest, 'signal' | 'log'>,
): Promise<null> {
  const findings = await source.diagnose({ ...request, pipeline, offset: null, lag: null, start: null });
  if (findings.some(({ result }) => result === 'fail')) await source.inspect({ ...request, pipeline });
  return null;
}
