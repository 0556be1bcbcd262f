import type { LogReader, LogStart, Position } from '@strandline/core';
import { Restorer } from '../../delivery/history/restore.js';
import { entriesOf, type Stretch } from '../../delivery/history/stretches.js';
import { Timeline } from '../../delivery/history/timeline.js';
import { UNKNOWN_KEY } from '../../support/undeliverable.js';
import { withCorrections } from '../replay/corrected-log.js';
import { omissionError, type Omissions } from '../replay/incomplete.js';
import { LogSlice } from '../replay/log-slice.js';
import { refuseDuringRepair, startIn } from '../replay/recorded-log.js';
import { isReleased, keepLog, skippingTo } from '../replay/released-log.js';
import { coverage } from '../coverage/coverage.js';

/**
 * Yields the key of each event after a point, in pages, some more than once. It needs no outbox rows. Filtered events count, because the filter
 * may be what was wrong.
 */
export async function* changedKeys(
  timeline: Timeline,
  from: LogStart,
  omissions: Omissions,
): AsyncGenerator<readonly string[]> {
  const { request } = timeline;
  try {
    yield* keysAfter(timeline, from, omissions, null);
  } catch (error) {
    if (!isReleased(error)) throw error;
    await using kept = await keepLog(request);
    const current = await Timeline.read(request, await request.source.inspect(request.opening));
    yield* keysAfter(current, from, omissions, kept);
  }
}

async function* keysAfter(
  timeline: Timeline,
  from: LogStart,
  omissions: Omissions,
  kept: LogReader | null,
): AsyncGenerator<readonly string[]> {
  const { position: after } = await startIn(timeline, from);
  const { head: until } = timeline.state;
  refuseDuringRepair(timeline, after, until);
  const since = typeof from === 'object' && 'time' in from ? from.time : null;
  const covered = await coverage(timeline, { after, until, since });
  // The log comes first, because its start may be released while the history is read.
  const unrecorded = covered.stretches.find(({ step, after }) => step === null && timeline.isInLog(after));
  if (unrecorded !== undefined) yield* inLog(timeline, unrecorded.after, kept);
  for (const omission of covered.omissions)
    if (omission.cause === 'gap') omissions.add(omissionError(omission));
  for (const stretch of covered.stretches) if (stretch.step !== null) yield* inHistory(timeline, stretch);
}

async function* inHistory(timeline: Timeline, stretch: Stretch): AsyncGenerator<readonly string[]> {
  const { source, opening } = timeline.request;
  for await (const entries of entriesOf(timeline, stretch, { content: false })) {
    opening.signal.throwIfAborted();
    yield withoutUnknown(entries);
  }
  // A row that was recorded without a key may have been corrected.
  const restorer = new Restorer(source, opening, timeline.notes.keysChangedAt);
  try {
    const keyless = entriesOf(timeline, stretch, { keys: new Set([UNKNOWN_KEY]), content: true });
    for await (const { events } of restorer.restore(keyless)) yield withoutUnknown(events);
  } finally {
    await restorer.close();
  }
}

async function* inLog(
  { request, state }: Timeline,
  after: Position,
  kept: LogReader | null,
): AsyncGenerator<readonly string[]> {
  const from = { after, identity: state.identity };
  const { source, opening } = request;
  await using reader = withCorrections(
    kept === null ? await source.reader({ ...opening, from }) : skippingTo(after, kept),
    new Restorer(source, opening, ''),
  );
  const slice = new LogSlice(reader, { undeliverable: 'include' }, { until: state.head, before: null });
  for await (const { events } of slice.read()) yield withoutUnknown(events);
  opening.signal.throwIfAborted();
}

function withoutUnknown(events: readonly { readonly key: string }[]): string[] {
  return events.map(({ key }) => key).filter((key) => key !== UNKNOWN_KEY);
}
