import { advise, strandline, type Offset, type Position, type SourceStream } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import {
  Happenings,
  InstanceReporter,
  Lifecycle,
  loadProgress,
  LogRunner,
  overlay,
  PipelineError,
  repairOf,
  type Recovery,
  type Session,
  type PipelineConfig,
  type RepairPosition,
  type SavedProgress,
} from '@strandline/delivery';
import {
  findOnlyInLog,
  hasEventsBeforeGap,
  hasFinished,
  HistoryNotes,
  holdReportOf,
  OwnerRecovery,
  RepairPlan,
  type Doubt,
  type RepairOptions,
  type RepairReport,
  type VerifyContext,
} from '@strandline/recovery';

export type Delivery = Pick<RepairReport, 'rows' | 'settled' | 'state'>;

/** Milliseconds between checks of the saved offset. */
const POLL_INTERVAL = 100;
/** Checks in a row that find nothing to run and no progress. Reading a page of rows, or parking a key, takes a moment. */
const BLOCKED_POLLS = 20;

const DROPPED: Doubt = {
  code: 'deleted-rows',
  problem: 'The outbox was dropped. Any of its events that the log lacks are lost, and cannot be listed.',
};

/**
 * Owns the pipeline until the offset has left the repair, without reading the log. If another process takes the pipeline
 * first, that one delivers the rows, and this one only waits.
 */
export async function deliverRepair(
  config: PipelineConfig,
  context: VerifyContext,
  start: RepairPosition,
  { onProgress }: Pick<RepairOptions, 'onProgress'>,
): Promise<Delivery> {
  const plan = new RepairPlan(context.lists, context.pipeline, start.plan);
  const rows = await plan.size(start);
  let settled = start.row;
  let behind: SavedProgress['behind'] = null;
  const hasLeft = async (): Promise<boolean> => {
    const progress = await loadProgress(context.config);
    const { offset } = progress;
    ({ behind } = progress);
    const count = offset === null ? null : settledRows(offset, start.plan, rows);
    if (count !== null && count > settled) onProgress?.(count, rows);
    settled = count ?? settled;
    return count === null;
  };
  const { state, failure } = await own(config, context, {
    forRunner: (parts) => new OwnerRecovery(parts, true),
    isDone: hasLeft,
    progress: () => ({ settled, behind }),
  });
  // The offset also leaves a repair when a failover sends it back to an earlier checkpoint.
  if ((await hasLeft()) && (await isRecorded(context, start.plan))) {
    if (rows > settled) onProgress?.(rows, rows);
    return { rows, settled: rows, state: 'completed' };
  }
  if (failure !== null) throw failure as unknown;
  return { rows, settled, state };
}

/** Owns the pipeline as a start would, until the log has settled up to a gap or its present end. */
export async function deliverLog(
  config: PipelineConfig,
  context: VerifyContext,
  passesDrops = false,
): Promise<void> {
  const { recovery, outbox, signal, log } = context;
  log.info({}, 'delivering the events that precede the repair from the log');
  const end = await outbox.logEnd();
  const read = { isOver: false };
  const endReading = (): Promise<never> => {
    read.isOver = true;
    return new Promise<never>(() => undefined);
  };
  const upToGap = (stream: SourceStream): SourceStream =>
    overlay(stream, {
      async *read(options) {
        read.isOver = false;
        try {
          for await (const batch of stream.read(options)) {
            yield batch;
            if (batch.passed !== null && stream.compare(batch.passed, end) >= 0) await endReading();
          }
        } catch (error) {
          if (recovery.gapOf(error) === null) throw error;
          // The error would end the session after `drainTimeout`, and before any retry.
          await endReading();
        }
      },
    });
  const { failure } = await own(config, context, {
    forRunner: (parts) => {
      const owner = new OwnerRecovery(parts);
      const confirmed = { isConfirmed: true, passesDrops };
      return overlay(owner, {
        open: async (request, progress) => upToGap(await owner.open({ ...request, ...confirmed }, progress)),
      });
    },
    isDone: ([session]) => Promise.resolve(read.isOver && session?.executor.progress.oldest === null),
    progress: ([session]) => ({ settled: session?.executor.progress.watermark, behind: null }),
  });
  signal.throwIfAborted();
  // The source refuses to open at the gap if another process has delivered the events meanwhile.
  if (failure !== null && recovery.gapOf(failure) === null) throw failure as unknown;
}

/**
 * Like `deliverLog`, but throws if an event that a repair could not deliver is still waiting. It passes a drop of the outbox only for
 * such events, because the log of a restored dump repeats the whole table.
 */
export async function deliverUpToGap(config: PipelineConfig, context: VerifyContext): Promise<void> {
  await deliverLog(config, context);
  if ((await findOnlyInLog(context)) === null) return;
  if (!(await hasEventsBeforeGap(context))) {
    // No later comparison finds a gap that the offset has passed.
    const notes = await HistoryNotes.read(context.lists, context.pipeline);
    await notes.setDoubt('dropped outbox', DROPPED, { isAccepted: false });
    await deliverLog(config, context, true);
  }
  const event = await findOnlyInLog(context);
  if (event === null) return;
  throw new PipelineError(
    'PIPELINE_STATE',
    `The event ${event.id} precedes the gap, and only the log still has it. It cannot be delivered while the pipeline is paused, or its key is held or halted. Nothing was given up.`,
    advise`Run ${strandline('status')}, which says what the pipeline waits for, and then ${strandline('verify', '--repair')} again.`,
    { position: event.position },
  );
}

interface Task extends Pick<Recovery, 'forRunner'> {
  readonly isDone: (sessions: readonly Session[]) => Promise<boolean>;
  /** `settled` changes whenever the task advances. */
  readonly progress: (sessions: readonly Session[]) => { settled: unknown; behind: SavedProgress['behind'] };
}

/** Runs the live handler until the task is done, the runner fails, or waiting is of no use. */
async function own(
  config: PipelineConfig,
  { pipeline, signal, log }: VerifyContext,
  { forRunner, isDone, progress }: Task,
): Promise<{ readonly state: Delivery['state']; readonly failure: Lifecycle['failure'] }> {
  const changed = (): void => {
    reporter.changed();
  };
  const lifecycle = new Lifecycle({ name: pipeline, log, changed });
  const runner = new LogRunner({
    config: {
      ...config,
      prune: undefined,
      onGap: 'stop',
      isRepairOnly: true,
    },
    log,
    lifecycle,
    happenings: new Happenings(),
    onReplayHold: changed,
    recovery: { forRunner },
  });
  // It runs the live handler, so a rebuild must see it and wait for it, as for any owner.
  const reporter: InstanceReporter = new InstanceReporter({
    register: config.offsets.instances,
    pipeline,
    log,
    snapshot: () => ({
      state: lifecycle.state,
      epoch: runner.epoch,
      details: { ...runner.details(), ...holdReportOf(runner.sessions()) },
    }),
  });
  const started = lifecycle.start(() => {
    reporter.start();
    return runner.run();
  });
  // The loop below finds the error in `lifecycle.failure`.
  for (const ending of [started, lifecycle.finished]) ending.catch(() => undefined);
  let state: RepairReport['state'] = 'interrupted';
  let [stalled, before]: [number, unknown] = [0, null];
  try {
    while (!signal.aborted && lifecycle.failure === null && !(await isDone(runner.sessions()))) {
      const { settled, behind } = progress(runner.sessions());
      const obstacle = obstacleOf(runner, behind);
      stalled = obstacle === null || settled !== before ? 0 : stalled + 1;
      before = settled;
      if (obstacle !== null && stalled >= BLOCKED_POLLS) {
        state = obstacle;
        break;
      }
      await pause(POLL_INTERVAL, signal);
    }
  } finally {
    await lifecycle.stop({ wait: true });
    await reporter.end('left');
  }
  return { state, failure: lifecycle.failure };
}

/** Null if the offset is not in this repair. */
function settledRows({ watermark, completed }: Offset, plan: string, rows: number): number | null {
  const at = repairOf(watermark);
  if (at?.plan !== plan) return null;
  const rowOf = (position: Position): number => repairOf(position)?.row ?? rows + 1;
  return completed.reduce(
    (sum, { first, last }) => sum + Math.min(rows, rowOf(last)) - rowOf(first) + 1,
    at.row,
  );
}

async function isRecorded({ history, pipeline }: VerifyContext, plan: string): Promise<boolean> {
  const spans = (await history.state(pipeline))?.spans ?? [];
  return hasFinished(spans, plan);
}

/** Detects the states in which waiting is of no use. */
function obstacleOf(
  runner: LogRunner,
  behind: SavedProgress['behind'],
): Exclude<Delivery['state'], 'completed'> | null {
  const { owned, paused, strands, halted, held, exhausted, running, fullKeys, lettersAvailable } =
    runner.status();
  if (!owned || running > 0) return null;
  if (paused === 'operator' || paused === 'replay') return 'paused';
  // A session notices a restored store when it writes, and this one has delivered its last row.
  if (strands === 0 && behind === 'SQL store') return 'interrupted';
  // A failed row cannot be parked while the table is full, or before the log has reached its key's dead letters.
  const waiting = halted + held + (lettersAvailable ? exhausted : 0);
  return strands + fullKeys.length > 0 && waiting >= strands ? 'blocked' : null;
}
