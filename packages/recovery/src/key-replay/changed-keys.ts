import type { LogReader, LogStart, Position } from '@strandline/core';
import { isErasedKey, isLogPosition, keyDigestOf, repairOf, UNKNOWN_KEY } from '@strandline/delivery';
import { LATE_AFTER } from '../history/late-keys.js';
import { Restorer } from '../history/restore.js';
import { entriesOf, type Stretch } from '../history/stretches.js';
import { Timeline } from '../history/timeline.js';
import { uncheckedAmong } from '../coverage/coverage.js';
import { stretchesOf, type Range } from '../coverage/divide.js';
import { erasedKeysOf } from '../coverage/erased-keys.js';
import { withCorrections } from '../replay/reading/corrected-log.js';
import { gapError, type Omissions } from '../replay/report/incomplete.js';
import { readThrough } from '../replay/reading/log-slice.js';
import { refuseDuringRepair, startIn } from '../replay/reading/recorded-log.js';
import { isReleased, keepLog, skippingTo } from '../replay/reading/released-log.js';
import { timelinePosition } from '../replay/reading/replay-start.js';
import type { Backlog } from './backlog.js';
import { keysHandledLate } from './handled-late.js';

const ERASED =
  'An event that was handled since then has been erased with its key, so that key may be left out. Rebuild the keys that the erasure has listed for this pipeline, or take all keys.';

/** A point in the commits, and the earlier events that were not handled by then. */
export interface ChangePoint {
  readonly from: LogStart;
  readonly backlog: Backlog;
}

/**
 * Yields the key of each event that may have been handled after a point, in pages, some more than once. It needs no outbox rows.
 * Filtered events count, because the filter may be what was wrong.
 *
 * The entry of an erased event has only a digest. If its key has been rebuilt since, that event has no effect left.
 * Otherwise a rebuild needs the key, and is incomplete unless the key has had another event since the point.
 *
 * @param isLive false for another handler, whose projection no erasure rebuilds
 */
export async function* changedKeys(
  timeline: Timeline,
  point: ChangePoint,
  omissions: Omissions,
  isLive: boolean,
): AsyncGenerator<readonly string[]> {
  const [keys, digests] = [new Set<string>(), new Set<string>()];
  for await (const page of keysAndDigests(timeline, point, omissions)) {
    for (const key of page) (isErasedKey(key) ? digests : keys).add(key);
    yield page.filter((key) => !digests.has(key));
  }
  if (omissions.mode !== 'rebuild') return;
  const records = await erasedKeysOf(timeline).read(isLive ? digests : []);
  const lacking = new Set(
    [...digests].filter((one) => records.get(one)?.isRebuilt !== true).map(keyDigestOf),
  );
  if (lacking.size > 0) for (const key of keys) lacking.delete(keyDigestOf(key));
  if (lacking.size > 0 && !omissions.sentences.includes(ERASED)) omissions.sentences.push(ERASED);
}

async function* keysAndDigests(
  timeline: Timeline,
  point: ChangePoint,
  omissions: Omissions,
): AsyncGenerator<readonly string[]> {
  const { request } = timeline;
  try {
    yield* keysAfter(timeline, point, omissions, null);
  } catch (error) {
    if (!isReleased(error)) throw error;
    await using kept = await keepLog(request);
    const current = await Timeline.read(request, await request.source.inspect(request.opening));
    yield* keysAfter(current, point, omissions, kept);
  }
  const { keys, since, notedAt } = point.backlog;
  const time = since ?? notedAt;
  const at =
    time === undefined ? await timeline.timeAt(await commitsAfter(timeline, point.from)) : Date.parse(time);
  const late = await keysHandledLate(timeline, at);
  // A noted backlog has the keys that the doubts are about.
  if (since !== null || notedAt === undefined) omissions.sentences.push(...late.doubts);
  if (late.lacksErased && omissions.mode === 'rebuild') omissions.sentences.push(ERASED);
  yield* withKeyless(timeline, [...keys, ...late.keys]);
}

async function* keysAfter(
  timeline: Timeline,
  point: ChangePoint,
  omissions: Omissions,
  kept: LogReader | null,
): AsyncGenerator<readonly string[]> {
  const found = new Map<string, Stretch>();
  for (const range of await rangesOf(timeline, point)) {
    refuseDuringRepair(timeline, range.after, range.until);
    for (const stretch of stretchesOf(timeline, range))
      found.set(`${String(stretch.step?.span.id)} ${stretch.after}`, stretch);
  }
  const stretches = [...found.values()];
  // The log comes first, because its start may be released while the history is read.
  const [unrecorded] = stretches
    .flatMap(({ step, after }) => (step === null && timeline.isInLog(after) ? after : []))
    .sort(timeline.compare);
  if (unrecorded !== undefined) yield* inLog(timeline, unrecorded, kept);
  for (const omission of await uncheckedAmong(timeline, stretches)) omissions.judge(omission);
  for (const stretch of stretches) {
    if (stretch.step !== null) yield* inHistory(timeline, stretch);
    else if (!timeline.isInLog(stretch.after)) omissions.add(gapError(stretch, omissions));
  }
}

/**
 * The ranges to search for keys: the commits after the point, and its backlog. Each runs to the end of the log, so of
 * the ranges that begin in the present log only the longest is needed. Other starts cannot be compared, so their ranges
 * are all kept, and may overlap.
 */
async function rangesOf(timeline: Timeline, { from, backlog }: ChangePoint): Promise<readonly Range[]> {
  const { head: until } = timeline.state;
  const time = typeof from === 'object' && 'time' in from ? from.time : null;
  const ranges: Range[] = [{ after: await commitsAfter(timeline, from), until, since: time }];
  const { offset, since } = backlog;
  if (offset !== null) {
    // The offset may be in a repair that another one has replaced since. Start at that repair's log position, which
    // precedes both.
    const watermark = repairOf(offset.watermark)?.log ?? offset.watermark;
    ranges.push({ after: await timelinePosition(timeline, { ...offset, watermark }), until });
  }
  if (since !== null)
    ranges.push({ after: (await timeline.oldest(Date.parse(since) - LATE_AFTER)).position, until });
  const inPresent = ranges.filter(({ after }) => isLogPosition(after));
  // If two ranges begin together, take the backlog's. The other may have a start time, which could leave out a repair's
  // rows.
  const longest = inPresent.toReversed().sort((a, b) => timeline.compare(a.after, b.after));
  return [...ranges.filter((range) => !inPresent.includes(range)), ...longest.slice(0, 1)];
}

/**
 * The position after which the later commits begin. If the history ends before the given time, its end is used, which
 * saves searching the log: every event after that end is either backlog or a later commit.
 */
async function commitsAfter(timeline: Timeline, from: LogStart): Promise<Position> {
  const found = typeof from === 'object' && 'time' in from ? await timeline.find(from.time) : null;
  return (found?.beforeEntry === null ? found.after : null) ?? (await startIn(timeline, from)).position;
}

/** The keys of the backlog. If one of its events had no key, also the present keys of all rows that were recorded without one. */
async function* withKeyless(timeline: Timeline, keys: readonly string[]): AsyncGenerator<readonly string[]> {
  yield withoutUnknown(keys.map((key) => ({ key })));
  if (!keys.includes(UNKNOWN_KEY)) return;
  const { position: after } = await timeline.oldest(0);
  for (const stretch of stretchesOf(timeline, { after, until: timeline.state.head }))
    yield* corrected(timeline, stretch);
}

async function* inHistory(timeline: Timeline, stretch: Stretch): AsyncGenerator<readonly string[]> {
  for await (const entries of entriesOf(timeline, stretch, { content: false })) {
    timeline.request.opening.signal.throwIfAborted();
    yield withoutUnknown(entries);
  }
  yield* corrected(timeline, stretch);
}

/** The present keys of the rows that were recorded without a key, and have been corrected since. */
async function* corrected(timeline: Timeline, stretch: Stretch): AsyncGenerator<readonly string[]> {
  const { source, opening } = timeline.request;
  const restorer = new Restorer(source, opening, timeline.notes.keysChangedAt);
  try {
    const keyless = entriesOf(timeline, stretch, { keys: new Set([UNKNOWN_KEY]), content: true });
    for await (const { events } of restorer.restore(keyless)) yield withoutUnknown(events);
  } finally {
    await restorer.close();
  }
}

async function* inLog(
  { request, state, openLog }: Timeline,
  after: Position,
  kept: LogReader | null,
): AsyncGenerator<readonly string[]> {
  const { source, opening } = request;
  await using reader = withCorrections(
    kept === null ? await openLog(after) : skippingTo(after, kept),
    new Restorer(source, opening, ''),
  );
  for await (const { events } of readThrough(reader, state.head)) yield withoutUnknown(events);
  opening.signal.throwIfAborted();
}

function withoutUnknown(events: readonly { readonly key: string }[]): string[] {
  return events.map(({ key }) => key).filter((key) => key !== UNKNOWN_KEY);
}
