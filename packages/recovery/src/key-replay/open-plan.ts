import { warning, type IdListStore } from '@strandline/core';
import { checkpointsOf, PipelineError } from '@strandline/delivery';
import type { Timeline } from '../history/timeline.js';
import { Omissions } from '../replay/report/incomplete.js';
import type { OpenReplayRequest } from '../replay/reading/open-replay.js';
import type { LogTarget } from '../replay/request/options.js';
import { savedRange } from '../replay/request/range.js';
import { unfinishedError } from '../replay/reading/unfinished.js';
import { startIn, tableStart } from '../replay/reading/recorded-log.js';
import type { FirstPosition } from '../replay/reading/replay-start.js';
import { resolveRange } from '../replay/reading/requested-range.js';
import { resolveTarget, startOf, targetText } from '../replay/request/targets.js';
import { backlogFor } from './backlog.js';
import { changedKeys, type ChangePoint } from './changed-keys.js';
import { digestOf, KeyPlan, type PlanSettings } from './plan.js';

/** The list is kept in memory. */
const MAX_KEYS = 1_000_000;

const LIST_LOST = 'The list of keys is lost, so only the held keys are replayed.';

/**
 * Loads the plan of an unfinished replay of several keys, or drafts a new one. It writes nothing. Throws the `REPLAY_…` errors.
 *
 * @param held the keys that an earlier attempt has left held. They come first in a draft.
 */
export async function openPlan(
  replay: OpenReplayRequest,
  timeline: Timeline,
  lists: IdListStore,
  held: ReadonlySet<string>,
): Promise<KeyPlan> {
  const { config, request, log } = replay;
  const name = { lists, pipeline: config.name, replay: request.name };
  const saved = await config.offsets.load(request.name);
  // Checked even for a restart, because the offset may belong to a pipeline.
  const range = saved && savedRange(saved, request.name);
  const isStored = request.keys === 'stored';
  const resumes = isStored || (saved !== null && !request.restart);
  const found = resumes ? await KeyPlan.load(name) : null;
  // Ignore a plan whose request differs from the offset's. It has never begun: its attempt crashed, or was a refused
  // attempt of version 0.5.0.
  const stored = range === null || found?.settings.asked === range.asked ? found : null;
  const asked = isStored && stored !== null ? stored.settings.asked : await askedText(replay);
  if (range !== null && resumes && !isStored && range.asked !== asked)
    throw await unfinishedError(config, request, saved);
  const draft = (keys: readonly string[], settings: PlanSettings): KeyPlan =>
    KeyPlan.draft(
      name,
      [...keys.filter((key) => held.has(key)), ...keys.filter((key) => !held.has(key))],
      settings,
    );
  const server = await checkpointsOf(config)?.server?.();
  if (stored?.settings.asked === asked) {
    if (stored.settings.server === server) return stored;
    log.warn(
      {},
      'The SQL store has failed over or restarted, and may lack effects of this replay; starting it over.',
    );
    return draft(stored.keys, { ...stored.settings, server });
  }
  const omissions = new Omissions(request, request.allowIncomplete);
  const keys = await listKeys(replay, timeline, lists, omissions);
  const { position: after, isOrigin, doubt } = await firstPosition(replay, timeline);
  if (doubt !== undefined) omissions.sentences.push(doubt);
  const start = { after, identity: timeline.state.identity };
  const settings = { asked, start, isOrigin, server, omissions: omissions.sentences };
  return draft(keys, settings);
}

/** The request in a canonical form. It contains no key, only a digest of the list, because it is saved in the offset store. */
async function askedText({ config, request }: OpenReplayRequest): Promise<string> {
  const { keys = 'stored' } = request;
  const range = JSON.parse((await resolveRange(request, config)).text) as object;
  if (keys === 'stored') return JSON.stringify({ ...range, keys });
  if ('since' in keys)
    return JSON.stringify({
      ...range,
      keysChangedSince: targetText(await resolveTarget(keys.since, config)),
    });
  return JSON.stringify({ ...range, keys: `digest:${digestOf([...new Set(keys)].sort())}` });
}

async function listKeys(
  { config, request, signal, log }: OpenReplayRequest,
  timeline: Timeline,
  lists: IdListStore,
  omissions: Omissions,
): Promise<string[]> {
  const { keys = 'stored' } = request;
  if (keys === 'stored') {
    log.warn(
      warning('REPLAY_INCOMPLETE', 'Run the original request again when this replay has ended.'),
      LIST_LOST,
    );
    omissions.sentences.push(LIST_LOST);
    return [];
  }
  const point = async (since: LogTarget): Promise<ChangePoint> => ({
    from: startOf(await resolveTarget(since, config), timeline.state),
    backlog: await backlogFor(since, config, lists, signal),
  });
  const { plan } = request;
  // A plan fixes the keys, whatever has changed since.
  if (plan !== undefined && 'since' in keys) {
    omissions.sentences.push(...plan.omissions);
    return [...new Set([...(plan.keys ?? []), ...plan.leftOut.map(({ key }) => key)])];
  }
  const pages =
    'since' in keys ? changedKeys(timeline, await point(keys.since), omissions, request.isLive) : [keys];
  const distinct = new Set<string>();
  for await (const page of pages) {
    for (const key of page) distinct.add(key);
    if (distinct.size > MAX_KEYS)
      throw new PipelineError(
        'REPLAY_CONFIG',
        `A replay takes at most ${String(MAX_KEYS)} keys.`,
        'Divide the keys among several files, or rebuild the projection in a new pipeline with startFrom.',
      );
  }
  return [...distinct];
}

/** `earliest` is the start of the history even if the log is older, because only the history has an index of the keys. */
async function firstPosition(
  { config, request }: OpenReplayRequest,
  timeline: Timeline,
): Promise<FirstPosition> {
  if (request.fromTable) return tableStart(timeline);
  if (request.from === 'earliest') return timeline.oldest(Date.now() - timeline.request.history.retention);
  return startIn(timeline, startOf(await resolveTarget(request.from, config), timeline.state));
}
