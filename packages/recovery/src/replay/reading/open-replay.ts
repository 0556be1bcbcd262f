import {
  StrandlineError,
  warning,
  type Logger,
  type LogReader,
  type LogReaderRequest,
  type LogState,
  type Offset,
  type OffsetSeed,
  type PipelineOffsets,
} from '@strandline/core';
import {
  checkpointsOf,
  decodeProgress,
  errorFields,
  isLogPosition,
  keyDigest,
  loadProgress,
  PipelineError,
  storedAs,
  type PipelineConfig,
  type SharedLimits,
} from '@strandline/delivery';
import { v7 as uuidv7 } from 'uuid';
import { openUpTo } from '../../history/open-log.js';
import { pinWhileUnfinished, unpin } from '../../history/pin.js';
import { Restorer } from '../../history/restore.js';
import { withCorrections } from './corrected-log.js';
import type { EventSelection } from './log-slice.js';
import { endOf, invalidRange, resolveRange, withSameInstants } from './requested-range.js';
import {
  adviseRestart,
  inSnapshotError,
  neverRan,
  noTable,
  partialRebuildError,
  refuseUnknownOrder,
} from '../report/incomplete.js';
import type { ReplayRequest } from '../request/options.js';
import { clearsKeys } from '../request/plan-terms.js';
import { savedRange, storedMode, withoutRange, withRange, type ReplayRange } from '../request/range.js';
import { unfinishedError } from './unfinished.js';
import { RecordedLog, type OpenedRange, type RangeRequest } from './recorded-log.js';
import { timelinePosition } from './replay-start.js';
import { checkTarget, startOf, withTakenAt } from '../request/targets.js';

export interface OpenReplayRequest {
  readonly config: PipelineConfig;
  readonly request: ReplayRequest;
  readonly signal: AbortSignal;
  readonly log: Logger;
  /** Set for one partition of a replay. */
  readonly shared?: SharedLimits;
  /**
   * Set for one partition of a replay. This store has the partition's live offset, of which `config.offsets` has only
   * an older copy.
   */
  readonly liveOffsets?: PipelineOffsets;
  readonly sieve?: Sieve | undefined;
}

/** Makes the function that leaves out further events of one reader, after all other filters. */
export type Sieve = (replay: OpenReplayRequest, reader: LogReader) => NonNullable<EventSelection['narrow']>;

/** Adds the replay's sieve to a selection. */
export function sieved(
  selection: EventSelection,
  replay: OpenReplayRequest,
  reader: LogReader,
): EventSelection {
  const last = replay.sieve?.(replay, reader);
  if (last === undefined) return selection;
  return { ...selection, narrow: async (events) => last((await selection.narrow?.(events)) ?? events) };
}

export interface OpenedReplay extends Pick<OpenedRange, 'reader' | 'omissions' | 'tableOrder'> {
  readonly range: ReplayRange;
  /** The claimed offset; null for a dry run. */
  readonly offset: Offset | null;
  /** The replay has no saved progress. */
  readonly isNew: boolean;
  /** Whether the replay resumes before events that it has handled already, and so repeats them. */
  readonly repeats: boolean;
}

const LOG_ONLY = 'There is no history, and the log may have discarded earlier events.';

/**
 * Resolves the range, opens its reader, and only then claims the replay's offset. Throws the `REPLAY_…` errors, and
 * those of the source and offset store.
 */
export async function openReplay(replay: OpenReplayRequest): Promise<OpenedReplay> {
  const { config, request, signal, log } = replay;
  let asked = await resolveRange(request, config);
  const isBlind = request.dryRun && request.seesUnfinished !== true;
  const saved = isBlind ? null : await config.offsets.load(offsetNameOf(replay));
  // Checked even for a restart, because the offset may belong to a pipeline.
  const unfinished = saved === null ? null : savedRange(saved, request.name);
  const resumed = request.restart ? null : unfinished;
  if (resumed !== null && resumed.asked !== comparableRequest(resumed.asked, asked.text, config))
    throw await unfinishedError(config, request, saved, true);
  const opening: Omit<LogReaderRequest, 'from'> = { pipeline: config.name, signal, log };
  const server = isBlind ? undefined : await checkpointsOf(config)?.server?.();
  // Resume only an attempt that has saved progress. An attempt that never began has not kept its keys held, so its
  // saved end may lie before events that were handled live since.
  // A rebuild may have to start over, so its plan has the whole range.
  const mayResume = !request.dryRun || !clearsKeys(request);
  if (saved !== null && resumed !== null && mayResume && !isUntouched(saved, resumed)) {
    const isSameServer = (resumed.server ?? server) === server;
    const opened = isSameServer
      ? await resume(replay, saved, resumed).catch(unlessStartsOver(request))
      : null;
    if (opened !== null) return opened;
    const why = isSameServer
      ? 'The range of this replay is no longer whole'
      : 'The SQL store has failed over or restarted, and may lack effects of this replay';
    log.warn({}, `${why}; starting it over.`);
    asked = withSameInstants(asked, resumed, saved);
  }
  const state = await config.source.inspect(opening);
  const recorded = await RecordedLog.of(config, opening, state);
  if (recorded === null) {
    if (asked.from === 'earliest' || 'time' in asked.from) await refuseDuringSnapshot(config);
    if (request.fromTable) throw request.mode === 'rebuild' ? neverRan(config.name) : noTable();
    await checkTarget(asked.to, state, config, opening);
  }
  const end = await endOf(asked, state, recorded);
  const from = startOf(asked.from, state);
  const opened = await (recorded?.open({ ...request, ...end, from }) ??
    openLog(replay, from, { identity: state.identity, watermark: end.until }, state));
  const { reader, omissions } = opened;
  return closeOnError(reader, async () => {
    // A start beyond the end of the log is a position of another log. The replay would deliver nothing, and report
    // success.
    const bound = asked.to === 'now' && isLogPosition(reader.start) ? asked.from : asked.to;
    if (typeof bound === 'object' && !('time' in bound) && state.compare(reader.start, end.until) > 0)
      throw invalidRange(`The replay would begin at ${reader.start}, after its end at ${end.until}.`);
    const range = {
      ...end,
      until: (await state.stamp?.(end.until)) ?? end.until,
      asked: storedRequest(asked.text, config),
      after: reader.start,
      run: uuidv7(),
      omissions,
      server,
      mode: storedMode(request),
    };
    if (!request.allowIncomplete) refuseUnknownOrder(omissions, request, config.name);
    if (opened.isPartialRebuild && clearsKeys(request) && !request.allowIncomplete)
      throw partialRebuildError(omissions, request);
    if (request.dryRun) return { ...opened, range, offset: null, isNew: true, repeats: false };
    if (saved !== null && (await config.offsets.replace(offsetNameOf(replay), saved, null)) === 'changed')
      throw taken(request.name);
    return claimOffset(replay, opened, range, false);
  });
}

/**
 * Makes a rebuild start over if its saved range has become incomplete. Other errors are thrown again.
 *
 * The saved end can lie in a part of the log that was lost since. The repair of that gap lies after the end, so only a
 * new, longer range includes it. Advice to restart would not help, because the rebuild may be resumed by an owner, with
 * no operator to read it.
 */
function unlessStartsOver(request: ReplayRequest): (error: unknown) => null {
  return (error) => {
    const isIncomplete = error instanceof PipelineError && error.code === 'REPLAY_INCOMPLETE';
    if (isIncomplete && request.mode === 'rebuild') return null;
    throw error;
  };
}

async function resume(replay: OpenReplayRequest, saved: Offset, range: ReplayRange): Promise<OpenedReplay> {
  const { config, request, signal, log } = replay;
  const opening = { pipeline: config.name, signal, log };
  const identity = withTakenAt(withoutRange(saved.identity), saved.savedAt);
  const from = { after: saved.watermark, identity };
  const recorded =
    config.history && (await RecordedLog.of(config, opening, await config.source.inspect(opening)));
  const until = recorded
    ? await timelinePosition(recorded.timeline, { identity, watermark: range.until })
    : range.until;
  const opened = await (
    recorded?.open({ ...request, from, until, before: range.before, isResumed: true }) ??
    openLog(replay, from, { identity, watermark: until }, null)
  ).catch((error: unknown) => adviseRestart(error, request));
  const omissions = [...new Set([...(range.omissions ?? []), ...opened.omissions])];
  if (request.dryRun)
    return { ...opened, omissions, range: { ...range, until }, offset: null, isNew: false, repeats: false };
  return closeOnError(opened.reader, async () => {
    const found = await claimOffset(replay, { ...opened, omissions }, { ...range, until, omissions }, true);
    // The claimed watermark can differ from the reader's start: the log may have begun another generation, or a former
    // process may have committed after the offset was loaded. A reader that cannot order its positions would never find
    // that watermark, and would pass over every event. The replay then resumes at the reader's start instead.
    const { watermark } = found.offset;
    const isSame = watermark === opened.reader.start || (watermark !== saved.watermark && opened.isOrdered);
    if (isSame) return found;
    return {
      ...found,
      repeats: true,
      offset: { ...found.offset, watermark: opened.reader.start, completed: [] },
    };
  });
}

/** Opens the range from the log alone, for a pipeline that has recorded nothing. */
async function openLog(
  { config, signal, log }: OpenReplayRequest,
  from: RangeRequest['from'],
  end: OffsetSeed,
  state: LogState | null,
): Promise<OpenedRange> {
  let mayLackEarlier = from === 'earliest' && state?.isWhole !== true && (await hasRun(config));
  const opening = { pipeline: config.name, signal, log };
  const source = await openUpTo(config.source, { ...opening, from }, end);
  const reader = withCorrections(source, new Restorer(config.source, opening, ''));
  // A purge may have come between `state` and the reader.
  if (from === 'earliest' && state?.isWhole === true)
    mayLackEarlier = (await closeOnError(reader, () => config.source.inspect(opening))).isWhole !== true;
  const omissions = mayLackEarlier || source.mayLackEarlier === true ? [LOG_ONLY] : [];
  return { reader, omissions, isPartialRebuild: omissions.length > 0, isOrdered: true, tableOrder: null };
}

/** Whether the pipeline has ever run. If its offset is lost, the checkpoint in the SQL store still shows that. */
async function hasRun(config: PipelineConfig): Promise<boolean> {
  const { saved, behind } = await loadProgress(config);
  return saved !== null || behind !== null;
}

export function offsetNameOf({ config, request }: Pick<OpenReplayRequest, 'config' | 'request'>): string {
  return storedAs({ name: request.name, partition: config.partition });
}

/**
 * Removes the offset of a finished replay, unless another process has resumed it.
 *
 * @param alsoRemove removes further state of the replay
 */
export async function forgetOffset(
  replay: OpenReplayRequest,
  epoch: number,
  alsoRemove?: () => Promise<void>,
): Promise<void> {
  const { config, request, log } = replay;
  const name = offsetNameOf(replay);
  try {
    const saved = await config.offsets.load(name);
    if (saved?.epoch !== epoch) return;
    await unpin(config, request.name);
    await config.offsets.replace(name, saved, null);
    await alsoRemove?.();
  } catch (error) {
    if (!(error instanceof StrandlineError)) throw error;
    log.warn(
      {
        err: errorFields(error),
        ...warning('REPLAY_UNFINISHED', 'Run the same replay again, which only removes it.'),
      },
      'cannot remove the offset of the finished replay',
    );
  }
}

/**
 * Throws during the start snapshot. The history has no span of the log yet, and a replay from the log alone would leave
 * out the rows that were delivered so far.
 */
async function refuseDuringSnapshot({ history, partition, offsets, name }: PipelineConfig): Promise<void> {
  if (history === undefined || partition !== undefined) return;
  const offset = await offsets.load(name);
  if (offset !== null && !isLogPosition(offset.watermark)) throw inSnapshotError();
}

async function closeOnError<T>(reader: LogReader, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    await reader.close();
    throw error;
  }
}

async function claimOffset(
  replay: OpenReplayRequest,
  opened: OpenedRange,
  range: ReplayRange,
  isResuming: boolean,
): Promise<OpenedReplay & { readonly offset: Offset }> {
  const seed = { identity: withRange(opened.reader.identity, range), watermark: range.after };
  const offset = await replay.config.offsets.claim(offsetNameOf(replay), seed);
  const isNew = isUntouched(offset, range);
  await pinWhileUnfinished(replay.config, replay.request.name);
  // Another process has begun or finished this replay since the offset was loaded, so the reader is at the wrong
  // position.
  if (isResuming === isNew) throw taken(replay.request.name);
  // The positions of table rows and of an earlier log cannot be compared, so a settled range among them is useless, and
  // its events are handled again. All other settled ranges are dropped too: if event 1 of a key were repeated while its
  // event 2 stayed settled, the key would see 1, 2, 1.
  const isKept = opened.isOrdered && !offset.completed.some(({ first }) => !isLogPosition(first));
  const repeats = !isKept && offset.completed.length > 0;
  return { ...opened, range, isNew, repeats, offset: isKept ? offset : { ...offset, completed: [] } };
}

function isUntouched(offset: Offset, { after }: ReplayRange): boolean {
  return !decodeProgress(offset).isCommitted && offset.completed.length === 0 && offset.watermark === after;
}

export function taken(name: string): PipelineError {
  return new PipelineError(
    'REPLAY_TAKEN',
    `Another process is running the replay ${name}.`,
    'Wait for it to finish, or give this replay another name with as (--as).',
  );
}

type Settings = Pick<PipelineConfig, 'name' | 'logKeys' | 'deadLetters'>;

/** A replay's request as it is saved with its offset. The offset store gets a key only where it may hold keys anyway. */
function storedRequest(request: string, settings: Settings): string {
  const fields = JSON.parse(request) as { readonly key?: string };
  if (fields.key === undefined || (settings.deadLetters === undefined && settings.logKeys === 'plain'))
    return request;
  return JSON.stringify({ ...fields, key: { digest: keyDigest(settings, fields.key) } });
}

/** The request in the form to compare with a saved one. Older releases saved the key itself. */
export function comparableRequest(saved: string, request: string, settings: Settings): string {
  return saved === request ? request : storedRequest(request, settings);
}
