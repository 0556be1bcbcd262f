import type { Offset, Position } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import {
  Happenings,
  InstanceReporter,
  Lifecycle,
  loadProgress,
  LogRunner,
  repairOf,
  type PipelineConfig,
  type RepairPosition,
  type SavedProgress,
} from '@strandline/delivery';
import {
  hasFinished,
  holdReportOf,
  OwnerRecovery,
  RepairPlan,
  type RepairOptions,
  type RepairReport,
  type VerifyContext,
} from '@strandline/recovery';

export type Delivery = Pick<RepairReport, 'rows' | 'settled' | 'state'>;

/** Milliseconds between checks of the saved offset. */
const POLL_INTERVAL = 100;
/** Checks in a row that find nothing to run and no progress. Reading a page of rows, or parking a key, takes a moment. */
const BLOCKED_POLLS = 20;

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
  const { pipeline, signal, log } = context;
  const plan = new RepairPlan(context.lists, pipeline, start.plan);
  const rows = await plan.size(start);
  let settled = start.row;
  let stalled = 0;
  let behind: SavedProgress['behind'] = null;
  const hasLeft = async (): Promise<boolean> => {
    const progress = await loadProgress(context.config);
    const { offset } = progress;
    ({ behind } = progress);
    const count = offset === null ? null : settledRows(offset, start.plan, rows);
    if (count !== null && count > settled) {
      stalled = 0;
      onProgress?.(count, rows);
    }
    settled = count ?? settled;
    return count === null;
  };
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
    recovery: { forRunner: (parts) => new OwnerRecovery(parts, true) },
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
  try {
    while (!signal.aborted && lifecycle.failure === null && !(await hasLeft())) {
      const obstacle = obstacleOf(runner, behind);
      stalled = obstacle === null ? 0 : stalled + 1;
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
  // The offset also leaves a repair when a failover sends it back to an earlier checkpoint.
  if ((await hasLeft()) && (await isRecorded(context, start.plan))) {
    if (rows > settled) onProgress?.(rows, rows);
    return { rows, settled: rows, state: 'completed' };
  }
  if (lifecycle.failure !== null) throw lifecycle.failure as unknown;
  return { rows, settled, state };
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
