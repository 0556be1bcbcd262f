import {
  compareIdentities,
  StrandlineError,
  type LogReaderRequest,
  type OutboxEvent,
  type SourceStream,
} from '@strandline/core';
import { isLogPosition, repairOf, type Compare, type PipelineConfig } from '@strandline/delivery';
import { HistoryNotes, listsOf } from '../history/notes.js';
import { SeenIds } from '../history/seen-ids.js';
import { beforeExpiry, hasFinished, logSpans } from '../history/spans.js';
import { eventsUntil } from '../repair/unread-ids.js';
import { integerOf } from '../support/id-runs.js';
import { ReuseCheck } from './reuse-check.js';

/**
 * The check for a replay of the pipeline's events. A replay can read what the pipeline has not: the log before, between and after
 * the spans, and the rows of an unfinished repair. Only those events are compared with the history.
 * Undefined without a history or a table.
 */
export async function replayCheck(
  config: PipelineConfig,
  stream: SourceStream,
  opening: Pick<LogReaderRequest, 'signal' | 'log'>,
): Promise<ReuseCheck | undefined> {
  const [{ name: pipeline, history }, lists] = [config, listsOf(config)];
  const spans = lists && (await history?.store.state(pipeline))?.spans;
  if (history === undefined || lists === undefined || spans === undefined) return undefined;
  const ofThisLog = spans.filter(
    ({ identity }) => compareIdentities(identity, stream.identity, 'log', 'server', 'timeline') === 'same',
  );
  const compare: Compare = (a, b) => stream.compare(a, b);
  const recorded = logSpans(ofThisLog.map(beforeExpiry), compare);
  const isPassed = ({ position }: Pick<OutboxEvent, 'position'>): boolean =>
    isLogPosition(position) && recorded.some(({ through }) => compare(position, through) <= 0);
  const notes = await HistoryNotes.read(lists, pipeline);
  // A failover can bring back a row from before the history, whose id a lost commit has had.
  const hasFailedOver = ofThisLog.length < spans.length || notes.serverSince(stream.identity) !== undefined;
  const isChecked = ({ position }: OutboxEvent): boolean => {
    if (isLogPosition(position))
      return recorded.some(
        ({ after, through }) => compare(position, through) <= 0 && compare(after, position) < 0,
      );
    const repair = repairOf(position);
    return repair === null ? !hasFailedOver : hasFinished(spans, repair.plan);
  };
  const seen = new SeenIds(spans, stream.identity);
  if (!isPassed({ position: stream.offset.watermark }))
    for await (const event of unreadBefore(config, stream, opening)) {
      const id = integerOf(event.id, event.table);
      if (id !== null && !isPassed(event)) seen.add(event.table, id);
    }
  const records = { pipeline, history, lists, notes, stream, spans: () => spans, unwritten: () => [] };
  return new ReuseCheck({ ...records, config, seen, isChecked, isPassed });
}

/**
 * The events between the pipeline's offset and a replay that begins ahead of it. The pipeline will give them their plain keys, so the
 * replay must not give those to later inserts. None if that part of the log cannot be read, as at a gap.
 */
async function* unreadBefore(
  { name: pipeline, offsets, source }: PipelineConfig,
  stream: SourceStream,
  { signal, log }: Pick<LogReaderRequest, 'signal' | 'log'>,
): AsyncGenerator<OutboxEvent> {
  const start = stream.offset.watermark;
  const saved = isLogPosition(start) ? await offsets.load(pipeline) : null;
  if (saved === null || !isLogPosition(saved.watermark)) return;
  const { watermark: after, identity } = saved;
  if (compareIdentities(identity, stream.identity, 'log') !== 'same' || stream.compare(after, start) >= 0)
    return;
  try {
    await using reader = await source.reader({
      pipeline,
      signal,
      log,
      from: { after, identity },
      isOffset: true,
    });
    for await (const events of eventsUntil(reader, start, signal))
      yield* events.filter(({ position }) => reader.compare(position, start) <= 0);
  } catch (error) {
    if (!(error instanceof StrandlineError) || error.transient) throw error;
  }
}
