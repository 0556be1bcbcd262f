import { compareIdentities, type OutboxEvent, type SourceStream } from '@strandline/core';
import { isLogPosition, repairOf, type Compare, type PipelineConfig } from '@strandline/delivery';
import { HistoryNotes, listsOf } from '../history/notes.js';
import { SeenIds } from '../history/seen-ids.js';
import { beforeExpiry, hasFinished, logSpans } from '../history/spans.js';
import { ReuseCheck } from './reuse-check.js';

/**
 * The check for a replay of the pipeline's events. A replay can read what the pipeline has not: the log before, between and after
 * the spans, and the rows of an unfinished repair. Only those events are compared with the history.
 * Undefined without a history or a table.
 */
export async function replayCheck(
  config: PipelineConfig,
  stream: SourceStream,
): Promise<ReuseCheck | undefined> {
  const [{ name: pipeline, history }, lists] = [config, listsOf(config)];
  const spans = lists && (await history?.store.state(pipeline))?.spans;
  if (history === undefined || lists === undefined || spans === undefined) return undefined;
  const ofThisLog = spans.filter(
    ({ identity }) => compareIdentities(identity, stream.identity, 'log', 'server', 'timeline') === 'same',
  );
  const compare: Compare = (a, b) => stream.compare(a, b);
  const recorded = logSpans(ofThisLog.map(beforeExpiry), compare);
  const isPassed = ({ position }: OutboxEvent): boolean =>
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
  const records = { pipeline, history, lists, notes, stream, spans: () => spans, unwritten: () => [] };
  return new ReuseCheck({ ...records, config, seen, isChecked, isPassed });
}
