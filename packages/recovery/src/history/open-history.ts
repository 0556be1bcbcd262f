import {
  OwnershipLostError,
  type HistorySpan,
  type Position,
  type SourceIdentity,
  type SourceStream,
} from '@strandline/core';
import {
  checkpointsOf,
  decodeProgress,
  fieldsOf,
  inLog,
  isSameServer,
  recordsOf,
  storedAs,
  type Compare,
  type EarlierLog,
  type HistoryConfig,
  type HistoryMarker,
  type PipelineConfig,
} from '@strandline/delivery';
import { awaitsFirstSession } from '../ledger/starting-line.js';
import { earlierGenerations, rebased, recordedEnd } from './generations.js';
import { beginNoting, LateEvents } from './late-keys.js';
import { LogWriter } from './log-writer.js';
import { gapName, HistoryNotes, listsOf, type GapNote } from './notes.js';
import { OwnedHistory } from './owned-history.js';
import { hasCheckedLetters } from './seen-ids.js';
import { sequenceOf } from './sequence.js';
import {
  beforeExpiry,
  furthestSpan,
  isCut,
  spanEndChecksum,
  isLogSpan,
  logSpans,
  reachesLog,
  unfinishedAt,
  withMark,
} from './spans.js';
import { TableWriter } from './table-writer.js';

/** A claimed history, positioned at the claimed watermark. */
export interface OpenedHistory {
  readonly owned: OwnedHistory;
  readonly writer: LogWriter | TableWriter;
  /** The id of the span that has the watermark. */
  readonly firstSpan: number;
  /** As they were at the claim. */
  readonly notes: HistoryNotes;
  /** Whether the history reached the watermark already, even if that part has expired. */
  readonly continues: boolean;
  /** For an offset at that watermark. */
  readonly historyMark: string;
}

interface FollowedLog extends EarlierLog {
  readonly identity: SourceIdentity;
  readonly compare: Compare;
}

/**
 * Claims the history, so that earlier owners can no longer write it. Then rebases its spans onto the present log, as
 * `generations.ts` describes, so that the present generation has only positions of that log.
 */
export async function claimHistory(
  { store, ...settings }: HistoryConfig,
  fence: { readonly pipeline: string; readonly epoch: number },
  log: FollowedLog,
  late?: LateEvents,
): Promise<OwnedHistory> {
  const state = await store.claim(fence, settings);
  if (state === 'fenced')
    throw new OwnershipLostError('A newer owner has claimed the history of this pipeline.');
  const owned = new OwnedHistory({ store, fence, state, late }, await store.pendingIds(fence.pipeline), log);
  const marked = log.marks.reduce((spans, offset) => withMark(spans, offset, log.compare), owned.spans);
  const end = recordedEnd(marked);
  let spans = end === null ? marked : rebased(marked, await log.relationTo(end), log);
  // An unfinished repair can lie beyond the end of the recorded log. MySQL reports a fork only if it precedes the
  // position in the question, so ask again with the repair's position.
  const repair = spans.at(-1);
  if (
    repair?.obsolete === false &&
    unfinishedAt(repair) !== undefined &&
    !isSameServer(repair.identity, log.identity)
  ) {
    const relation = await log.relationTo({ identity: repair.identity, watermark: repair.after });
    if (relation.kind === 'forked') spans = [...spans.slice(0, -1), ...rebased([repair], relation, log)];
  }
  const changed = spans.filter((span) => !owned.spans.includes(span));
  if (changed.length > 0) await owned.save(changed);
  return owned;
}

/**
 * Claims the history for a new session, and finds the span in which the session's offset lies. If there is none, a new
 * span begins, and any gap before it is noted.
 *
 * Returns null if the pipeline has no history. Throws `OwnershipLostError` if the history has a newer owner.
 *
 * @param atBreak runs before a span is begun or extended, if the events that the last owner left unrecorded may not come again, or if it
 *   has not looked for reused ids
 */
export async function openHistory(
  config: PipelineConfig,
  stream: SourceStream,
  earlier: EarlierLog,
  atBreak?: (owned: OwnedHistory, notes: HistoryNotes, firstSpan: number) => Promise<void>,
): Promise<OpenedHistory | null> {
  if (config.history === undefined) return null;
  const { epoch, watermark } = stream.offset;
  const compare: Compare = (a, b) => stream.compare(a, b);
  const log = {
    ...earlier,
    compare,
    get identity(): SourceIdentity {
      return stream.identity;
    },
  };
  const lists = listsOf(config);
  await lists?.prepare();
  const { at, isCommitted } = decodeProgress(stream.offset);
  const fence = { pipeline: storedAs(config), epoch };
  const notes = await HistoryNotes.read(lists, config.name);
  const late = lists && config.partition === undefined ? new LateEvents(lists, config.name) : undefined;
  // A repair has replaced the first offset, and has all rows since the starting line.
  const isFromLine = at.kind === 'repair' && awaitsFirstSession(notes.all);
  const isFirst = async (spans: readonly HistorySpan[] = []): Promise<boolean> =>
    !isCommitted && spans.length === 0 && (isFromLine || isFirstStart(config, fence));
  if (late !== undefined) await beginNoting(notes.all, config.history, fence, isFirst);
  const owned = await claimHistory(config.history, fence, log, late);
  const found =
    at.kind === 'log'
      ? around(owned.spans, watermark, compare)
      : tableSpan(owned.spans, watermark, isCommitted);
  // A held key can keep the watermark back until the entries after it have expired. No event is unrecorded then.
  const wasRecorded =
    at.kind === 'log' && around(owned.spans.map(beforeExpiry), watermark, compare) !== undefined;
  const span = found ?? {
    ...owned.newSpan(watermark),
    ...((await isFirst(owned.spans)) && { since: null }),
  };
  const isUnbroken =
    at.kind === 'log' && found !== undefined && isSameServer(found.identity, stream.identity);
  const continues = found !== undefined || wasRecorded;
  if (isCommitted && !continues) owned.ids.noteUnrecorded();
  if (!isUnbroken || !hasCheckedLetters(found)) await atBreak?.(owned, notes, span.id);
  owned.ids.noteChecked();
  await keepNotes(config, notes, owned.spans, found === undefined ? span : null, stream, wasRecorded);
  if (found === undefined) await owned.save([span]);
  const writer =
    at.kind === 'log'
      ? new LogWriter(owned, watermark, compare, notes.serverSince(stream.identity))
      : new TableWriter(owned, span, compare);
  const historyMark = writer instanceof LogWriter ? writer.mark(watermark) : '';
  return { owned, writer, firstSpan: span.id, notes, historyMark, continues };
}

/** Records the mapping, and the facts that the spans no longer show once they expire: the servers, the origin, a move, and a gap. */
async function keepNotes(
  config: PipelineConfig,
  notes: HistoryNotes,
  spans: readonly HistorySpan[],
  begun: HistorySpan | null,
  stream: SourceStream,
  wasRecorded: boolean,
): Promise<void> {
  await notes.setContents(config.source.keyMapping);
  const all = begun === null ? spans : [...spans, begun];
  const compare: Compare = (a, b) => stream.compare(a, b);
  await notes.addServer(
    stream.identity,
    logSpans(all, compare).at(-1)?.through ?? inLog(stream.offset).watermark,
  );
  if (all[0]?.since === null) await notes.setOrigin(all[0].after);
  if (earlierGenerations(all).length > 0) await notes.setMoved();
  if (begun === null || spans.length === 0 || notes.gap(gapName(begun), begun.after) !== undefined) return;
  const steps = sequenceOf(all, compare);
  const step = steps.find(({ span }) => span.id === begun.id);
  // The offset can be moved back into a gap. If the gap was from 10 to 30 and the new span begins at 20, the gap's note
  // still applies to the part from 10 to 20.
  const follower = steps.find(
    ({ span, generation, start }) =>
      generation === 0 && span.id !== begun.id && isLogSpan(begun) && compare(start, begun.after) > 0,
  );
  const known = follower && notes.gaps.get(gapName(follower.span));
  // If an owner has committed this offset beyond the history, that owner ran without a history, and has delivered the
  // gap's events. If their entries have only expired, no row is missing either.
  const note: Partial<GapNote> = decodeProgress(stream.offset).isCommitted
    ? { state: wasRecorded ? 'compared' : 'unrecorded' }
    : known?.state === 'open'
      ? {}
      : { ...known };
  // A snapshot that has just begun has no step in the sequence yet.
  if (step?.followsGap ?? true)
    await notes.setGap(gapName(begun), { state: 'open', ...note, endsAt: begun.after });
}

function around(spans: readonly HistorySpan[], at: Position, compare: Compare): HistorySpan | undefined {
  return logSpans(spans, compare).find(
    ({ after, through }) => compare(after, at) <= 0 && compare(at, through) <= 0,
  );
}

/** The span of the snapshot or repair that the offset is in, if an earlier owner has begun it. */
function tableSpan(
  spans: readonly HistorySpan[],
  watermark: Position,
  isCommitted: boolean,
): HistorySpan | undefined {
  const span = spans.findLast((one) => !one.obsolete && !isLogSpan(one));
  // An offset that was never committed may begin another snapshot.
  const isSame = isCommitted || (span?.after === watermark && !reachesLog(span));
  return isSame ? span : undefined;
}

/** Whether an offset that no owner has committed is the pipeline's first, so that no event precedes its history. */
async function isFirstStart(config: PipelineConfig, fence: OwnedHistory['fence']): Promise<boolean> {
  if (fence.epoch === 1) return true;
  // The offset store's record of an `offsets set` can be lost with that store. An earlier owner's checkpoint is in the
  // SQL store, and survives.
  const owner = await checkpointsOf(config)?.load(fence.pipeline);
  return (owner?.checkpoint ?? null) === null && (await config.offsets.replaced(fence.pipeline)) === null;
}

/** Gives the offset's fields that extend the history to a later watermark: see `spanEndChecksum`. */
export const historyMarker: HistoryMarker = async ({ name, history }, stream, offset) => {
  if (recordsOf(offset.identity).historyMark === undefined) return () => ({});
  const compare: Compare = (a, b) => stream.compare(a, b);
  const spans = (await history?.store.state(name))?.spans ?? [];
  const last = furthestSpan(withMark(spans, offset, compare), compare);
  const span = spans.find(({ id }) => id === last?.id);
  if (last === undefined || span === undefined || isCut(span) || compare(last.through, offset.watermark) < 0)
    throw new Error('the history does not reach the offset');
  return (end) => fieldsOf({ historyMark: spanEndChecksum(span, end) });
};
