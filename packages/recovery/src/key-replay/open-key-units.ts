import { PipelineError } from '@strandline/delivery';
import { Pin } from '../history/pin.js';
import { listsOf } from '../history/notes.js';
import { Timeline } from '../history/timeline.js';
import { inSnapshotError, neverRan } from '../replay/report/incomplete.js';
import type { ReplayPlan } from '../replay/request/plan.js';
import { planChanged } from '../replay/request/plan-terms.js';
import { tableStart } from '../replay/reading/recorded-log.js';
import { keysLeftHeld } from '../replay/reading/unfinished.js';
import type { OpenedUnits, UnitsRequest } from '../replay/unit-loop.js';
import { KeyRanges } from './key-ranges.js';
import { KeyUnits } from './key-units.js';
import { NameLock } from './name-lock.js';
import { openPlan } from './open-plan.js';
import type { KeyPlan } from './plan.js';

/** Opens a replay of several keys. Its units must be closed. */
export async function openKeyUnits(replay: UnitsRequest): Promise<OpenedUnits> {
  const { config, request, signal, log } = replay;
  const { history } = config;
  const lists = config.partitioned === undefined ? listsOf(config) : undefined;
  if (history === undefined || lists === undefined)
    throw new PipelineError(
      'REPLAY_CONFIG',
      `A ${request.mode} of several keys needs the history of a Postgres, MySQL or MariaDB source.`,
      'Take one key at a time with key (--key).',
    );
  // A rebuild through a named handler stops no live events, but its holds still show which keys are half rebuilt.
  const lock = replay.holdOf === null ? null : new NameLock(replay);
  await lock?.free();
  const heldKeys = (covers: (key: string) => boolean): Promise<Set<string>> =>
    keysLeftHeld(config, request, (key) => key !== undefined && covers(key));
  const held = await heldKeys(() => true);
  const epoch = lock === null ? null : ((await config.offsets.load(request.name))?.epoch ?? 0);
  const pin = new Pin(history, config.name, request.name, log);
  const release = (): Promise<void> => pin.release();
  try {
    await pin.take(signal);
    const opening = { pipeline: config.name, signal, log };
    const state = await config.source.inspect(opening);
    await replay.live.checkServer(state.identity);
    const timeline = await Timeline.read({ ...config, history, opening }, state);
    if (timeline.steps.length === 0)
      throw timeline.offset === null ? neverRan(config.name) : inSnapshotError();
    const plan = await openPlan(replay, timeline, lists, held);
    if (plan.isDraft && request.keys !== 'stored' && held.size > 0) {
      const listed = new Set(plan.keys);
      await heldKeys((key) => listed.has(key));
      plan.take(held.size);
    }
    // An operator has released these keys, so that the others can go on. They are still half rebuilt, and come last.
    for (const key of lock === null ? [] : plan.failed) if (!held.has(key)) plan.defer(key);
    plan.include(held);
    if (request.plan !== undefined) keepTo(request.plan, plan, held);
    // Find the start again, because entries may have expired since the plan was made. With the old start, the range
    // would begin with events that the history lacks.
    const first = request.fromTable ? await tableStart(timeline, new Set(plan.keys)) : null;
    const start = first && {
      start: { after: first.position, identity: timeline.state.identity },
      isOrigin: first.isOrigin,
    };
    const ranges = new KeyRanges(replay, timeline, { ...plan.settings, ...start });
    await ranges.check(plan.remaining());
    // An owner that resumes a replay knows only its hold, which does not say how the keys were chosen. The plan says
    // whether the operator named them, and `obeysHolds` depends on that.
    const isNamed = request.keys === 'stored' && !plan.settings.asked.includes('"keysChangedSince"');
    const resumed = isNamed ? { ...request, keys: plan.keys } : request;
    const units = new KeyUnits({ ...replay, request: resumed, plan, ranges, inherited: held, lock, release });
    if (!request.dryRun) await units.claim(epoch);
    const omissions = [...plan.settings.omissions, ...ranges.omissions];
    const total = plan.keys.length;
    log.info({ total, remaining: total - plan.finished, dryRun: request.dryRun }, 'replaying keys');
    return {
      units,
      omissions,
      tableOrder: ranges.tableOrder,
      range: { after: plan.settings.start.after, until: timeline.state.head },
      progress: () => (total === 0 ? 1 : plan.finished / total),
    };
  } catch (error) {
    await release();
    await lock?.release();
    throw error;
  }
}

/** Leaves out the keys that the operator was told would be left out. Throws `PLAN_CHANGED` for a key that was not shown. */
function keepTo(shown: ReplayPlan, plan: KeyPlan, held: ReadonlySet<string>): void {
  const covered = new Set(shown.keys);
  const reasons = new Map(shown.leftOut.map(({ key, reason }) => [key, reason]));
  for (const key of plan.remaining()) {
    if (covered.has(key)) continue;
    const reason = reasons.get(key);
    if (reason === undefined) throw planChanged('The unfinished run has further keys by now.');
    // A held key may be half rebuilt. Its group keeps it held.
    if (!held.has(key)) plan.leaveOut(key, reason);
  }
}
