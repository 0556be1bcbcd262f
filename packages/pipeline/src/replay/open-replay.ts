import { randomUUID } from 'node:crypto';
import type { Logger, LogReader, LogReaderRequest, LogState, Offset, Position } from '@strandline/core';
import { storedAs, type PipelineConfig } from '../config/config.js';
import type { SharedLimits } from '../engine/session-context.js';
import { isFromTable } from '../history/spans.js';
import { pipelineError, type PipelineError } from '../support/errors.js';
import { askedAs, storedAsked } from './asked.js';
import { inSnapshotError } from './incomplete.js';
import type { LogEnd } from './log-part.js';
import type { ReplayRequest } from './options.js';
import { rangeOf, savedRange, withoutRange, withRange, type ReplayRange } from './range.js';
import { RecordedLog } from './recorded-log.js';
import { checkTarget, resolveTarget, startOf, targetText, type ResolvedTarget } from './targets.js';

export interface OpenReplayRequest {
  readonly config: PipelineConfig;
  readonly request: ReplayRequest;
  readonly signal: AbortSignal;
  readonly log: Logger;
  /** Set for one partition of a replay. */
  readonly shared?: SharedLimits;
}

/** A replay that can begin, or go on. */
export interface OpenedReplay {
  readonly reader: LogReader;
  readonly range: ReplayRange;
  /** As it was claimed; null for one that only counts. */
  readonly offset: Offset | null;
  /** Nothing of it was saved before. */
  readonly isNew: boolean;
}

/** What was asked for, with its bookmarks looked up. */
interface Asked {
  readonly from: ResolvedTarget | 'earliest';
  readonly to: ResolvedTarget | 'now';
  /** The same for the same replay. */
  readonly text: string;
}

/**
 * Finds what of the log is meant, opens it, and takes the replay's offset. Throws the `REPLAY_…` errors, and what source
 * and offset store throw. Nothing is claimed before the log is open.
 */
export async function openReplay(replay: OpenReplayRequest): Promise<OpenedReplay> {
  const { config, request, signal, log } = replay;
  const asked = await ask(request, config);
  const saved = request.dryRun ? null : await config.offsets.load(offsetNameOf(replay));
  // Looked at before anything is given up: it may be a pipeline's.
  const unfinished = saved === null ? null : savedRange(saved, request.name);
  const resumed =
    saved === null || unfinished === null || request.restart
      ? null
      : rangeOf(saved, request, askedAs(unfinished.asked, asked.text, config));
  const opening: Omit<LogReaderRequest, 'from'> = { pipeline: config.name, signal, log };
  const { key } = request.filter;
  // An attempt that never began has held no keys since, so its end may lie before events that were handled live.
  if (saved !== null && resumed !== null && !isUntouched(saved, resumed)) {
    const from = { after: saved.watermark, identity: withoutRange(saved.identity) };
    const recorded =
      config.history && (await RecordedLog.of(config, opening, await config.source.inspect(opening)));
    const reader = await (recorded?.open(from, resumed.until, key) ??
      config.source.reader({ ...opening, from }));
    return owned(reader, () => claimed(replay, reader, resumed, true));
  }
  const state = await config.source.inspect(opening);
  const recorded = await RecordedLog.of(config, opening, state);
  if (recorded === null) {
    await checkTarget(asked.to, state, config, opening);
    if (asked.from === 'earliest' || 'time' in asked.from) await refuseDuringSnapshot(config);
  }
  const end = endOf(asked, state);
  const until = recorded === null ? end.until : await recordedEnd(asked, end, recorded);
  const from = startOf(asked.from, state);
  const reader = await (recorded?.open(from, until, key) ?? config.source.reader({ ...opening, from }));
  return owned(reader, async () => {
    if (asked.to !== 'now' && reader.compare(reader.start, end.until) > 0)
      throw wrongRange(`The replay would begin at ${reader.start}, after its end at ${end.until}.`);
    const range = {
      until,
      before: end.before,
      asked: storedAsked(asked.text, config),
      after: reader.start,
      run: randomUUID(),
    };
    if (request.dryRun) return { reader, range, offset: null, isNew: true };
    if (saved !== null && (await config.offsets.replace(offsetNameOf(replay), saved, null)) === 'changed')
      throw taken(request.name);
    return claimed(replay, reader, range, false);
  });
}

/** Under which name its offset is kept. */
export function offsetNameOf({ config, request }: Pick<OpenReplayRequest, 'config' | 'request'>): string {
  return storedAs({ name: request.name, partition: config.partition });
}

async function ask(request: ReplayRequest, config: PipelineConfig): Promise<Asked> {
  const from = request.from === 'earliest' ? request.from : await resolveTarget(request.from, config);
  const to = request.to === 'now' ? request.to : await resolveTarget(request.to, config);
  const { filter, handlerName } = request;
  const text = JSON.stringify({
    from: targetText(from),
    to: targetText(to),
    ...filter,
    ...(handlerName === '' ? {} : { handler: handlerName }),
  });
  return { from, to, text };
}

/** Where a new replay ends. Throws `REPLAY_RANGE`. */
function endOf({ from, to }: Asked, state: LogState): LogEnd {
  const until = to === 'now' || 'time' in to ? state.head : to.position;
  if (state.compare(until, state.head) > 0)
    throw wrongRange(`${until} is past the end of the log (${state.head}).`);
  const before = typeof to === 'object' && 'time' in to ? to.time : null;
  if (before !== null && typeof from === 'object' && 'time' in from && from.time > before)
    throw wrongRange(`The replay would begin at ${from.time}, after its end at ${before}.`);
  return { until, before };
}

/** Where the events of a range end in the history. A gap or a deleted row after an end time does not matter. */
async function recordedEnd({ to }: Asked, { until }: LogEnd, recorded: RecordedLog): Promise<Position> {
  if (to === 'now') return until;
  if ('time' in to) return (await recorded.coverage.find(to.time)).beforeEntry ?? until;
  if (isFromTable(to.position)) throw wrongRange(`A replay cannot end at ${to.position}, inside a snapshot.`);
  if (to.identity !== undefined) await recorded.checkIdentity(to.position, to.identity);
  return until;
}

/** The history has no span of the log yet, and the log alone would leave out the rows that were delivered so far. */
async function refuseDuringSnapshot({ history, partition, offsets, name }: PipelineConfig): Promise<void> {
  if (history === undefined || partition !== undefined) return;
  const offset = await offsets.load(name);
  if (offset !== null && isFromTable(offset.watermark)) throw inSnapshotError();
}

/** Closes the reader when what needs it fails. */
async function owned<T>(reader: LogReader, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    await reader.close();
    throw error;
  }
}

async function claimed(
  replay: OpenReplayRequest,
  reader: LogReader,
  range: ReplayRange,
  goesOn: boolean,
): Promise<OpenedReplay> {
  const seed = { identity: withRange(reader.identity, range), watermark: range.after };
  const offset = await replay.config.offsets.claim(offsetNameOf(replay), seed);
  const isNew = isUntouched(offset, range);
  if (!goesOn && !isNew) throw taken(replay.request.name);
  // Positions in a recorded snapshot have no order, so what was settled there above the watermark is handled again.
  // So is everything after it: a key must not end with a row of the snapshot when it has later events.
  const completed = offset.completed.some(({ first }) => isFromTable(first)) ? [] : offset.completed;
  return { reader, range, offset: { ...offset, completed }, isNew };
}

function isUntouched({ revision, completed, watermark }: Offset, { after }: ReplayRange): boolean {
  return revision === 0 && completed.length === 0 && watermark === after;
}

function wrongRange(problem: string): PipelineError {
  return pipelineError('REPLAY_RANGE', problem, 'Correct from and to (--from, --to).');
}

function taken(name: string): PipelineError {
  return pipelineError(
    'REPLAY_TAKEN',
    `Another process is running the replay ${name}.`,
    'Wait for it to finish, or give this replay another name with as (--as).',
  );
}
