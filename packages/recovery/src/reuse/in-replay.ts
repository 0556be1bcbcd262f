import {
  compareIdentities,
  type HistoryEntry,
  type LogDoubt,
  type LogReaderRequest,
  type OffsetSeed,
  type OutboxEvent,
  type Position,
  type SourceStream,
} from '@strandline/core';
import {
  deadLetterPages,
  decodePosition,
  decodeProgress,
  inLog,
  isLogPosition,
  loadProgress,
  type Compare,
  type PipelineConfig,
} from '@strandline/delivery';
import type { LogDoubts } from '../coverage/log-doubts.js';
import { entryOfStored } from '../history/entries.js';
import { HistoryNotes, listsOf } from '../history/notes.js';
import { openUpTo } from '../history/open-log.js';
import { hasCheckedLetters, SeenIds } from '../history/seen-ids.js';
import { beforeExpiry, hasFinished, logSpans } from '../history/spans.js';
import { eventsUntil } from '../repair/unread-ids.js';
import { integerOf } from '../support/id-runs.js';
import { ReuseCheck } from './reuse-check.js';

/** The planning compares the older rows too, but the table can be truncated afterwards. */
const CHANGED_ROWS: LogDoubt = {
  name: 'changed rows',
  problem: 'Older rows of the outbox differ from the events that had their ids.',
  remedy: '',
};

/**
 * The check for a replay of the pipeline's events. A replay can read what the pipeline has not: the log before, between and after
 * the spans, the rows of an unfinished repair, and the older rows of the table. Only those events are compared with the history.
 * Undefined without a history or a table.
 */
export async function replayCheck(
  config: PipelineConfig,
  stream: SourceStream & {
    readonly slice: { onOthers: ((events: readonly OutboxEvent[]) => void) | undefined };
  },
  opening: Pick<LogReaderRequest, 'signal' | 'log'> & { readonly doubts?: LogDoubts },
): Promise<ReuseCheck | undefined> {
  const [{ name: pipeline, history }, lists] = [config, listsOf(config)];
  const spans = lists && (await history?.store.state(pipeline))?.spans;
  if (history === undefined || lists === undefined || spans === undefined) return undefined;
  const ofThisLog = spans.filter(
    ({ identity }) => compareIdentities(identity, stream.identity, 'log', 'server', 'timeline') === 'same',
  );
  const compare: Compare = (a, b) => stream.compare(a, b);
  const recorded = logSpans(ofThisLog.map(beforeExpiry), compare);
  const [notes, saved] = [await HistoryNotes.read(lists, pipeline), await config.offsets.load(pipeline)];
  const isPassed = ({ position }: Pick<OutboxEvent, 'position'>): boolean =>
    isLogPosition(position) && recorded.some(({ through }) => compare(position, through) <= 0);
  const isRecorded = (first: Position, last: Position): boolean =>
    recorded.some(({ after, through }) => compare(last, through) <= 0 && compare(after, first) < 0);
  // Comparing parses the positions, so a batch of the log is judged by its ends.
  const areChecked = (events: readonly OutboxEvent[]): boolean => {
    const [first, last] = [events[0], events.at(-1)];
    if (first === undefined || last === undefined) return true;
    return (
      events.every(({ position }) => isLogPosition(position)) && isRecorded(first.position, last.position)
    );
  };
  const isChecked = ({ position }: OutboxEvent): boolean => {
    if (isLogPosition(position)) return isRecorded(position, position);
    const place = decodePosition(position);
    return place.kind === 'repair' ? hasFinished(spans, place.plan) : place.kind !== 'older row';
  };
  const seen = new SeenIds(spans, stream.identity);
  // The pipeline will give plain keys to the unread events that the replay leaves out, so it must not give those to later inserts.
  const noteUnread = (events: readonly OutboxEvent[]): void => {
    const last = events.at(-1);
    for (const event of last === undefined || isPassed(last) ? [] : events) {
      const id = integerOf(event.id, event.table);
      if (id !== null && isLogPosition(event.position) && !isPassed(event)) seen.add(event.table, id);
    }
  };
  stream.slice.onOthers = noteUnread;
  if (!isPassed({ position: stream.offset.watermark })) {
    // If the offset store is lost, the pipeline resumes at its checkpoint.
    const from = saved ?? (await loadProgress(config)).offset;
    if (from !== null)
      for await (const events of unreadBefore(config, inLog(from), stream, opening)) noteUnread(events);
  }
  const hasRunHere =
    ofThisLog.some((span) => span === spans.at(-1) && hasCheckedLetters(span)) &&
    saved !== null &&
    decodeProgress(saved).isCommitted &&
    isLogPosition(saved.watermark);
  const start = stream.offset.watermark;
  const mayReadPassed = isLogPosition(start) && recorded.some(({ after }) => compare(start, after) < 0);
  const letters = hasRunHere && !mayReadPassed ? [] : await lettersOf(config, seen, opening.signal);
  const unwritten = (ids: ReadonlySet<string>): HistoryEntry[] => letters.filter(({ id }) => ids.has(id));
  const records = { pipeline, history, lists, notes, stream, spans: () => spans, unwritten };
  const onChanged = (): void => opening.doubts?.note(CHANGED_ROWS);
  return new ReuseCheck({ ...records, config, seen, isChecked, areChecked, isPassed, onChanged });
}

/**
 * A dead letter can be the only record of its id: until the pipeline has recorded something after a gap or a failover (see `checkLetters`), and
 * until the history's next write. The latter matters only for older events, which the pipeline has passed unread.
 */
async function lettersOf(
  { name, deadLetters }: PipelineConfig,
  seen: SeenIds,
  signal: AbortSignal,
): Promise<HistoryEntry[]> {
  const entries: HistoryEntry[] = [];
  for await (const page of deadLetters === undefined ? [] : deadLetterPages(deadLetters, name, signal))
    for (const { event, reason } of page) {
      const id = integerOf(event.id, event.table);
      if (id === null) continue;
      seen.cover(event.table, id);
      entries.push(entryOfStored(event, reason === 'undeliverable'));
    }
  return entries;
}

/**
 * The events between the pipeline's offset and a replay that begins ahead of it. At a gap, they are the rest of the log. A row of the
 * gap comes from the table, which has only the latest insert of its id.
 */
async function* unreadBefore(
  { name: pipeline, source }: PipelineConfig,
  { watermark: after, identity }: OffsetSeed,
  stream: SourceStream,
  { signal, log }: Pick<LogReaderRequest, 'signal' | 'log'>,
): AsyncGenerator<readonly OutboxEvent[]> {
  const start = stream.offset.watermark;
  if (![start, after].every(isLogPosition) || compareIdentities(identity, stream.identity, 'log') !== 'same')
    return;
  if (stream.compare(after, start) >= 0) return;
  async function* read(
    request: Pick<LogReaderRequest, 'from' | 'isOffset' | 'passesDrops'>,
  ): AsyncGenerator<readonly OutboxEvent[]> {
    await using reader = await openUpTo(
      source,
      { pipeline, signal, log, ...request },
      { identity: stream.identity, watermark: start },
    );
    for await (const events of eventsUntil(reader, start, signal))
      yield events.filter(({ position }) => reader.compare(position, start) <= 0);
  }
  try {
    yield* read({ from: { after, identity }, isOffset: true });
  } catch (error) {
    if (((await source.recovery?.({ pipeline, signal, log }))?.gapOf(error) ?? null) === null) throw error;
    yield* read({ from: 'earliest', passesDrops: true });
  }
}
