import { PipelineError } from '@strandline/delivery';
import { Pin } from '../history/pin.js';
import { listsOf } from '../history/notes.js';
import { Timeline } from '../history/timeline.js';
import { keysLeftHeld } from '../replay/holds/hold-store.js';
import { inSnapshotError } from '../replay/report/incomplete.js';
import { isStrict } from '../replay/request/mode.js';
import { tableStart } from '../replay/reading/recorded-log.js';
import type { OpenedUnits, UnitsRequest } from '../replay/unit-loop.js';
import { KeyRanges } from './key-ranges.js';
import { KeyUnits } from './key-units.js';
import { NameLock } from './name-lock.js';
import { openPlan } from './open-plan.js';

const ABANDONED = 'Its handler failed, and an operator released it before it was rebuilt. Rebuild it again.';

/** Opens a replay of several keys. Its units must be closed. */
export async function openKeyUnits(replay: UnitsRequest): Promise<OpenedUnits> {
  const { config, request, signal, log } = replay;
  const { history } = config;
  const lists = config.partitioned === undefined ? listsOf(config) : undefined;
  if (history === undefined || lists === undefined)
    throw new PipelineError(
      'REPLAY_CONFIG',
      'A replay of several keys needs the history of a Postgres, MySQL or MariaDB source.',
      'Replay one key at a time with key (--key).',
    );
  const holdsLiveEvents = request.isLive && !request.dryRun;
  // A strict replay through a named handler stops no live events, but its holds still show which keys are half rebuilt.
  const inherits = holdsLiveEvents || (isStrict(request.mode) && replay.holdOf !== null);
  const lock = inherits ? new NameLock(replay) : null;
  const inherited = lock ? await inheritedKeys(replay, lock) : new Set<string>();
  const epoch = inherits ? ((await config.offsets.load(request.name))?.epoch ?? 0) : null;
  const pin = new Pin(history, config.name, request.name, log);
  const release = (): Promise<void> => pin.release();
  try {
    await pin.take(signal);
    const opening = { pipeline: config.name, signal, log };
    const state = await config.source.inspect(opening);
    const timeline = await Timeline.read({ ...config, history, opening }, state);
    if (timeline.steps.length === 0)
      throw timeline.offset === null ? neverRan(config.name) : inSnapshotError();
    const plan = await openPlan(replay, timeline, lists);
    for (const key of holdsLiveEvents ? plan.failed : []) {
      if (inherited.has(key)) continue;
      plan.report(key, ABANDONED);
      plan.finish(key);
    }
    plan.include(inherited);
    // Find the start again, because entries may have expired since the plan was made. With the old start, their events
    // would be read twice: from the table and from the log.
    const first = request.fromTable ? await tableStart(timeline) : null;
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
    const units = new KeyUnits({ ...replay, request: resumed, plan, ranges, inherited, lock, release });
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

async function inheritedKeys({ live, request }: UnitsRequest, lock: NameLock): Promise<Set<string>> {
  await lock.free();
  return keysLeftHeld(live, request, (key) => key !== undefined);
}

function neverRan(pipeline: string): Error {
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    `The pipeline ${pipeline} has not recorded a history yet.`,
    'Start it with history first.',
  );
}
