import {
  databaseOf,
  failWith,
  findingsOf,
  remedyOf,
  pass,
  StrandlineError,
  warn,
  type DiagnosisRequest,
  type Finding,
  type LogDoubt,
  type StartDiagnosis,
  type Verdict,
} from '@strandline/core';
import { withDeadline } from '@strandline/core/timing';
import {
  inLog,
  OffsetClaim,
  previewKeyMapping,
  repairOf,
  requireProgress,
  type PipelineConfig,
} from '@strandline/delivery';
import {
  checkFirstStart,
  followsLine,
  isComparable,
  isNew,
  listsOf,
  LogDoubts,
  NO_COMPARISON,
  OnGap,
  Origin,
  planLost,
  RepairPlan,
  withSetupFirst,
} from '@strandline/recovery';
import { checkRecordedOrder } from './diagnose-order.js';
import { checkRepairCost } from './diagnose-repair.js';
import { explainRefusal } from './start-refusal.js';

// Doctor has no rules of its own about a start. It calls the functions that a start calls, and reports their errors.

/** Milliseconds. A store that hangs must not use up the time for the source's checks. */
const STORE_TIMEOUT = 5_000;

type DoctorRequest = Pick<DiagnosisRequest, 'signal' | 'log'>;

/** The source's checks, for the offset at which a start would resume. */
export async function diagnoseSource(
  config: PipelineConfig,
  { signal, log, lag, offset: saved, start: known }: DiagnosisRequest,
  doubts: LogDoubts = new LogDoubts(config),
): Promise<readonly Finding[]> {
  const { name: pipeline, source } = config;
  const request = { pipeline, signal, log, lag, offset: saved && inLog(saved), onDoubt: doubts.note };
  if (config.partitioned !== undefined) return source.diagnose(request);
  const repairsGaps = config.onGap === 'repair';
  const onGap = new OnGap(config, signal, log);
  const claim = new OffsetClaim(config);
  const start: StartDiagnosis = {
    load: () => claim.load().then((offset) => offset && inLog(offset)),
    hasRun: claim.hasRun,
    judge: async (error) => {
      const refusal = await explainRefusal(config, claim, error, { signal, log });
      const verdict = failWith(refusal);
      if (claim.progress.offset === null || !repairsGaps || !(await onGap.mayRepair(refusal))) return verdict;
      return {
        ...verdict,
        result: 'warn',
        found: `${verdict.found} With onGap: 'repair', the next start repairs this gap if that is safe.`,
      };
    },
  };
  // The checks of the stores report why the offset cannot be loaded.
  const unknown = { start: null };
  const resumption =
    known === null
      ? unknown
      : await withDeadline(STORE_TIMEOUT, start.load(), () => new Error('no response')).then(
          // With `startFrom`, the source does not make the first offset.
          (offset) => (offset === null && config.startFrom !== undefined ? unknown : { offset, start }),
          () => unknown,
        );
  const prunes = config.prune !== undefined;
  const readsTable = config.history !== undefined || prunes;
  const found = await source.diagnose({ ...request, ...resumption, repairsGaps, readsTable, prunes });
  const findings = [...(await withDoubts(found, doubts, config)), ...(await diagnoseFailover(config))];
  return config.environment !== undefined && saved === null ? findings.map(withSetupFirst) : findings;
}

/** Fails for each doubt that nobody has accepted, whether the next start would stop at it or only one after a failover. */
async function withDoubts(
  findings: readonly Finding[],
  doubts: LogDoubts,
  config: PipelineConfig,
): Promise<readonly Finding[]> {
  const doubtOf = (name: string, finding: Finding): LogDoubt => ({
    name,
    problem: finding.found,
    remedy: finding.remedy ?? '',
  });
  for (const finding of findings)
    if (finding.doubt !== undefined && doubts.areAcceptable) doubts.note(doubtOf(finding.doubt, finding));
  const stops = (await doubts.load()).filter(
    ({ name, occurrence }) =>
      (occurrence === undefined || listsOf(config) === undefined) &&
      !(doubts.areAcceptable && findings.some(({ doubt }) => doubt === name)),
  );
  const judged = findings.map(({ doubt: name, ...finding }): Finding => {
    if (name === undefined || !doubts.areAcceptable) return finding;
    const doubt = doubtOf(name, finding);
    return doubts.isAccepted(doubt)
      ? { ...finding, result: 'warn', found: `${finding.found} (accepted)` }
      : { ...finding, result: 'fail', ...remedyOf(doubts.errorOf(doubt)) };
  });
  const others = findingsOf(
    stops.map((doubt) => ({
      /** Appears if a start would stop because the log may lack events, and nobody has accepted that doubt. */
      check: 'pipeline-log-doubt',
      why: 'The pipeline does not read a log that may lack events, unless an operator has accepted that.',
      judge: () => failWith(doubts.errorOf(doubt)),
    })),
    null,
  );
  return [...judged, ...others];
}

async function diagnoseFailover(config: PipelineConfig): Promise<readonly Finding[]> {
  if (isComparable(config) || config.deadLetters === undefined || !databaseOf(config.source)) return [];
  const doubts = new LogDoubts(config);
  doubts.note(NO_COMPARISON);
  const checks = (await doubts.load()).map((doubt) => ({
    /** Appears if the pipeline reads logical messages or has no history, and nobody has accepted that a failover is not checked. */
    check: 'pipeline-failover-check',
    why: 'After a failover, the pipeline stops unless the new server guarantees that its log continues.',
    judge: () => warn(doubt.problem, doubts.errorOf(doubt)),
  }));
  return findingsOf(checks, null);
}

/** The checks that a start makes of the offset store and the SQL store. */
export async function diagnoseStores(
  config: PipelineConfig,
  request: DoctorRequest,
): Promise<readonly Finding[]> {
  if (config.partitioned !== undefined) return [];
  const doubt = (await config.environment?.look().catch(() => null))?.doubt;
  const environment = doubt ? failWith(doubt.error) : null;
  // A start asks that first, and the answer may change all that follows.
  const checkpoint = doubt ? null : await verdictOf(checkProgress(config));
  const opening = { ...request, pipeline: config.name };
  const firstStart = doubt ? null : await verdictOf(checkFirstStart(config, opening).then(() => null));
  const mapping = await verdictOf(checkKeys(config, request));
  const origin = await verdictOf(checkOrigin(config, request));
  // The source's checks report why the table cannot be read.
  const cost = await checkRepairCost(config, request).catch(() => null);
  const order = await checkRecordedOrder(config, request).catch(() => null);
  return findingsOf(
    [
      {
        /** Appears if a start would ask which environment this is, as in a copy, after a move or under a new name. */
        check: 'pipeline-environment',
        why: "If the pipeline guessed whose progress this is, it could skip its waiting events, or deliver another environment's.",
        judge: () => environment,
      },
      {
        /** The stores agree on where to resume. If one has lost writes that the checkpoint covers, it warns. */
        check: 'pipeline-checkpoint',
        why: "A start compares the offset with the SQL store's checkpoint, to find out whether either has lost writes.",
        judge: () => checkpoint,
      },
      {
        /** Appears if a first start would stop, because the outbox is not that of the set-up, or the SQL store has a history without any progress. */
        check: 'pipeline-first-start',
        why: 'A first start skips the rows that the set-up has listed, and delivers all others.',
        judge: () => firstStart,
      },
      {
        /** The key mapping gives waiting dead letters the keys that they were stored with. */
        check: 'pipeline-key-mapping',
        why: 'Dead letters hold back only events with the same key, so a start refuses a mapping that changes their keys.',
        judge: () => mapping,
      },
      {
        /** Before the first start with `startFrom`: the other pipeline has a history and the same mapping, or has never run. */
        check: 'pipeline-start-from',
        why: 'A new pipeline with startFrom needs the history of the other pipeline, and the same outbox mapping.',
        judge: () => origin,
      },
      {
        /** Appears with `onGap: 'repair'` if the history contradicts the counter or `snapshotOrder`. */
        check: 'pipeline-order',
        why: 'A repair does not rely on a column that has disagreed with commit order. It stops at two rows of one key, and waits for an operator.',
        judge: () => order,
      },
      {
        /** How long the comparison of the outbox takes that precedes an automatic repair, and on Postgres whether rows are checked beforehand. It warns above 10 seconds. */
        check: 'pipeline-repair-cost',
        why: 'After a lost log or a change of server, delivery waits while the outbox is compared with the history.',
        judge: () => cost,
      },
    ],
    null,
  );
}

/** For `setup`: the checks of a start that read the whole outbox. It throws their refusal, and any failure of a store. */
export async function rehearseStart(config: PipelineConfig, { signal, log }: DoctorRequest): Promise<void> {
  if (config.partitioned !== undefined) return;
  await requireProgress(config);
  await checkFirstStart(config, { pipeline: config.name, signal, log }, true);
  await new OnGap(config, signal, log).rehearse();
}

async function checkProgress(config: PipelineConfig): Promise<Verdict | null> {
  const { saved, offset, owner, behind } = await requireProgress(config);
  const repair = repairOf(offset?.watermark);
  if (repair !== null) {
    const lists = config.deadLetters?.idLists?.();
    if (lists === undefined) throw planLost(repair);
    await new RepairPlan(lists, config.name, repair.plan).size(repair);
  }
  if (offset === null || owner === null) return null;
  // While an owner runs, the saved offset always seems a little older than the checkpoint.
  if (saved !== null && behind !== 'SQL store')
    return pass('the offset and the SQL store agree on where to resume');
  return warn(
    `the ${behind ?? 'offset store'} has lost writes; a start resumes at the SQL store's checkpoint, ${offset.watermark}`,
    'Start the pipeline, which may deliver some events again. Find out why the store lost data.',
  );
}

async function checkOrigin(config: PipelineConfig, request: DoctorRequest): Promise<Verdict | null> {
  if (config.startFrom === undefined || !(await isNew(config))) return null;
  if (await followsLine(config))
    return pass(
      `the pipeline ${config.startFrom.pipeline} has no history here yet, so a start delivers the outbox's rows`,
    );
  await Origin.find(config, config.startFrom, request);
  return pass(
    `the pipeline ${config.startFrom.pipeline} has a history with the same mapping; a start checks its range`,
  );
}

async function checkKeys(config: PipelineConfig, request: DoctorRequest): Promise<Verdict | null> {
  const {
    deadLetters: store,
    source: { keyMapping },
    name,
  } = config;
  // Without an owner's row the tables may not exist yet.
  if (store === undefined || keyMapping === undefined || (await store.checkpoints?.load(name)) === null)
    return null;
  const client = store.desk();
  try {
    const { keys: parkedKeys } = await client.counts(name);
    if (parkedKeys === 0) return null;
    await previewKeyMapping(keyMapping, { ...request, config, store, parkedKeys });
  } finally {
    await client.close();
  }
  return pass('the key mapping fits the dead letters that wait');
}

/** A store that is unreachable is reported by its own checks. */
function verdictOf(check: Promise<Verdict | null>): Promise<Verdict | null> {
  return check.catch((error: unknown) => {
    if (!(error instanceof StrandlineError)) throw error;
    return error.transient ? null : failWith(error as StrandlineError);
  });
}
