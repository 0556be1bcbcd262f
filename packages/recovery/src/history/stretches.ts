import type { HistoryEntry, HistorySpan, HistoryStore, HistoryRead, Position } from '@strandline/core';
import { PipelineError, recordedPosition, storedAs, type PipelineConfig } from '@strandline/delivery';
import type { Step } from './sequence.js';
import { entriesBetween } from './spans.js';
import type { Timeline } from './timeline.js';

/** The limit of `HistoryRead.keys`. */
export function maxReadKeys({ history }: Pick<PipelineConfig, 'history'>): number {
  return Math.max(1_000, history?.store.maxReadKeys ?? 0);
}

/** Consecutive events of a range. Positions are those of `Timeline.positionIn`. */
export interface Stretch {
  /** Null for a part that the history lacks. */
  readonly step: Step | null;
  /** Exclusive. */
  readonly after: Position;
  /** Inclusive. Rows of the table run to the end of their step. */
  readonly through: Position;
}

/** The entries of a stretch in pages, with their recorded positions. */
export async function* entriesOf(
  timeline: Timeline,
  stretch: Stretch,
  { keys, content }: { readonly keys?: ReadonlySet<string> | undefined; readonly content: boolean },
): AsyncGenerator<readonly HistoryEntry[]> {
  const indexed = keys === undefined || keys.size > maxReadKeys(timeline.request) ? undefined : [...keys];
  for await (const page of pagesOf(timeline, stretch, { keys: indexed, content })) {
    const entries = keys === undefined ? page : page.filter(({ key }) => keys.has(key));
    if (entries.length > 0) yield entries;
  }
}

/**
 * The entries that a replay delivers. A store that goes back in time meanwhile merely has no further page, so the end of the entries
 * counts only if the history is still as new as the timeline.
 */
export async function* replayedEntries(
  timeline: Timeline,
  stretch: Stretch,
  keys: ReadonlySet<string> | undefined,
): AsyncGenerator<readonly HistoryEntry[]> {
  yield* entriesOf(timeline, stretch, { keys, content: true });
  await presentSpans(timeline);
}

/** The spans as they are stored now. Throws `REPLAY_INCOMPLETE` if the history has lost writes since the timeline was read. */
export async function presentSpans({ request, revision }: Timeline): Promise<readonly HistorySpan[]> {
  const state = await request.history.store.state(storedAs(request));
  if ((state?.revision ?? 0) >= revision) return state?.spans ?? [];
  throw new PipelineError(
    'REPLAY_INCOMPLETE',
    'A failover or restore has taken the history back in time while the replay was reading it.',
    'Let the pipeline catch up, and run the same command again.',
  );
}

/** The stretch's entries in pages, which may include keys that were not asked for. */
async function* pagesOf(
  { request, compare }: Timeline,
  { step, ...range }: Stretch,
  read: Pick<HistoryRead, 'keys' | 'content'>,
): AsyncGenerator<readonly HistoryEntry[]> {
  if (step === null) return;
  const [store, name, span] = [request.history.store, storedAs(request), step.span.id];
  const [after, through] = [recordedPosition(range.after), recordedPosition(range.through)];
  if (!step.isTable) {
    yield* entriesBetween(store, name, { ...read, span, after, through }, compare);
    return;
  }
  // The positions of table rows cannot be compared, so the span is read from its start until the row `after` appears.
  // That row may belong to any key, so the search cannot be limited to the wanted keys.
  let hasBegun = after === step.span.after;
  for await (const page of store.read(name, {
    span,
    content: read.content,
    keys: hasBegun ? read.keys : undefined,
  })) {
    const from: number = hasBegun ? 0 : page.findIndex(({ position }) => position === after) + 1;
    hasBegun ||= from > 0;
    if (hasBegun) yield page.slice(from);
  }
  if (!hasBegun) throw notRecorded(range.after);
}

export function notRecorded(position: Position): Error {
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    `The history has no row at ${position}.`,
    'Replay from earliest, with --restart if it was interrupted.',
  );
}

/** The entries of the keys in all spans, also in obsolete ones, without content. */
export async function* entriesOfKeys(
  store: HistoryStore,
  pipeline: string,
  keys: readonly string[],
): AsyncGenerator<readonly HistoryEntry[]> {
  const [spans = [], most = 1_000] = [
    keys.length === 0 ? [] : (await store.state(pipeline))?.spans,
    store.maxReadKeys,
  ];
  for (let from = 0; from < keys.length; from += most) {
    const wanted = new Set(keys.slice(from, from + most));
    for (const { id: span } of spans)
      for await (const page of store.read(pipeline, { span, keys: [...wanted], content: false }))
        yield page.filter(({ key }) => wanted.has(key));
  }
}
