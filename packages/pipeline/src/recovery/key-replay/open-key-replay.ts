import { pause } from '@strandline/core/timing';
import { Pin } from '../../delivery/history/pin.js';
import { listsOf } from '../../delivery/history/notes.js';
import { Timeline } from '../../delivery/history/timeline.js';
import { replayHolds } from '../../delivery/state/replay-holds.js';
import { PipelineError } from '../../support/errors.js';
import { heartbeats, type LivePipeline } from '../replay/hold-store.js';
import { inSnapshotError } from '../replay/incomplete.js';
import { taken, type OpenReplayRequest } from '../replay/open-replay.js';
import { previewOf, type RunningReplayOptions } from '../replay/replay.js';
import { Tally } from '../replay/tally.js';
import { KeyRanges } from './key-ranges.js';
import { KeyWork, type KeyWorkOptions } from './key-work.js';
import { openPlan } from './open-plan.js';

/** Milliseconds. The report of a process that has crashed expires within this time. */
const REPORT_EXPIRY = 6_000;
const POLL_INTERVAL = 250;

const ABANDONED = 'Its handler failed, and an operator released it before it was rebuilt.';

export interface KeyReplayRequest extends OpenReplayRequest, Pick<KeyWorkOptions, 'holdOf' | 'isDeployment'> {
  readonly live: LivePipeline;
}

/** Opens a replay of several keys. Its work must be run, even if only to stop at once. */
export async function openKeyReplay(replay: KeyReplayRequest): Promise<RunningReplayOptions> {
  const { config, request, signal, log } = replay;
  const { history } = config;
  const lists = config.partitioned === undefined ? listsOf(config) : undefined;
  if (history === undefined || lists === undefined)
    throw new PipelineError(
      'REPLAY_CONFIG',
      'A replay of several keys needs the history of a Postgres, MySQL or MariaDB source.',
      'Add history: {} beside deadLetters, or replay one key at a time with key (--key).',
    );
  const inherited = replay.holdOf === null ? new Set<string>() : await keysLeftHeld(replay);
  const pin = new Pin(history, config.name, log);
  const release = (): Promise<void> => pin.release();
  await pin.take();
  try {
    const opening = { pipeline: config.name, signal, log };
    const timeline = await Timeline.read(
      { ...config, history, opening },
      await config.source.inspect(opening),
    );
    if (timeline.steps.length === 0)
      throw timeline.offset === null ? neverRan(config.name) : inSnapshotError();
    const plan = await openPlan(replay, timeline, lists);
    for (const key of replay.holdOf === null ? [] : plan.failed) {
      if (inherited.has(key)) continue;
      plan.report(key, ABANDONED);
      plan.finish(key);
    }
    plan.include(inherited);
    const ranges = await KeyRanges.check(replay, timeline, plan.settings, plan.remaining());
    const tally = new Tally();
    const work = new KeyWork({ ...replay, plan, ranges, tally, inherited, release });
    if (!request.dryRun) await work.claim();
    const omissions = [...plan.settings.omissions, ...ranges.omissions];
    const total = plan.keys.length;
    log.info({ total, remaining: total - plan.finished, dryRun: request.dryRun }, 'replaying keys');
    return {
      request,
      work,
      tally,
      log,
      preview: previewOf({ omissions, tableOrder: ranges.tableOrder }, config),
      range: { after: plan.settings.start.after, until: timeline.state.head },
      progress: () => (total === 0 ? 1 : plan.finished / total),
      run: () => work.run(),
    };
  } catch (error) {
    await release();
    throw error;
  }
}

/** Throws `REPLAY_TAKEN` while the replay runs elsewhere: its keys change too fast to be taken over. */
async function keysLeftHeld({ live, request, signal }: KeyReplayRequest): Promise<Set<string>> {
  if (!(await live.mayStoreKeys()))
    throw new PipelineError(
      'REPLAY_CONFIG',
      'The keys cannot be held: logKeys keeps them out of the offset store, and the SQL store has no state tables.',
      'Create the tables with strandline migrate, and restart the pipeline.',
    );
  const since = performance.now();
  while ((await heartbeats(live)).some(({ replay }) => replay === request.name)) {
    if (performance.now() - since > REPORT_EXPIRY) throw taken(request.name);
    await pause(POLL_INTERVAL, signal);
    signal.throwIfAborted();
  }
  const holds = replayHolds(await live.offsets.controls.load(live.name));
  return new Set(holds.flatMap(({ replay, key }) => (replay === request.name ? (key ?? []) : [])));
}

function neverRan(pipeline: string): Error {
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    `The pipeline ${pipeline} has not recorded a history yet.`,
    'Start it with history first.',
  );
}
