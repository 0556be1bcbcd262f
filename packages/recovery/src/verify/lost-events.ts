import type { Offset, OffsetSeed, Position } from '@strandline/core';
import {
  inLog,
  isLogPosition,
  isSameLog,
  loadProgress,
  relationTo,
  repairOf,
  type Compare,
  type PipelineConfig,
  type Session,
} from '@strandline/delivery';
import { HistoryNotes, listsOf } from '../history/notes.js';
import { HistoryRecorder, type RecentEvent } from '../history/recorder.js';
import { entriesBetween, isLogSpan } from '../history/spans.js';
import type { TimelineRequest } from '../history/timeline.js';
import type { LoneDoubt } from '../ledger/records.js';
import { eventsLost } from '../support/events-lost.js';

/*
 * A failover can discard commits whose events were already delivered. Suppose that the pipeline has delivered the
 * events 1 to 5, and a replica that has only 1 to 3 is promoted. The effects of 4 and 5 remain, although the database
 * no longer has their transactions. Strandline cannot undo those effects, so this file lists the events for the
 * operator.
 */

/** The most ids in an error message, and in a log line. */
const IDS_IN_MESSAGE = 20;
const IDS_IN_LOG = 20_000;

export type LostEventsRequest = PipelineConfig & TimelineRequest;

/** Where a failover has cut a log that was read. */
interface Fork {
  readonly at: Position;
  readonly compare: Compare;
}

/**
 * Logs the delivered events whose commits a failover has discarded, and returns sentences about them for an error
 * message.
 *
 * The history has those events, unless it is in the database that has failed over and has lost them too. In that case
 * only the process that delivered them knows them, from `read`.
 */
export async function describeLostEvents(
  request: LostEventsRequest,
  read: ReadEvents | null,
): Promise<string> {
  const { saved, offset, behind } = await loadProgress(request);
  const [stored, own] = [await forkOf(request, offset), await forkOf(request, read?.offset ?? null)];
  if (stored === null && own === null) return describeHiddenFork(request, saved, offset);
  const found = [...(stored === null ? [] : await recordedAfter(request, stored)), ...readAfter(read, own)];
  const lost = [...new Map(found.map((event) => [event.position, event])).values()];
  const wasLast = read !== null && read.offset.epoch >= (saved?.epoch ?? 0);
  const isComplete = wasLast && (behind !== 'SQL store' || own === null || !follows(read.after, own));
  const unlisted = `The records of ${lost.length === 0 ? 'the' : 'other'} lost events may be gone too: the log of the process that delivered them lists them, if it outlived the failover.`;
  const hasTableRows = stored !== null && (await hasTableRowsAfter(request, stored));
  const sentences = [
    ...(lost.length > 0 ? [list(request, lost, isComplete && !hasTableRows)] : []),
    ...(isComplete ? [] : [unlisted]),
    ...(hasTableRows
      ? [
          'A repair or snapshot has read the table since the fork. Which of its rows are lost cannot be listed.',
        ]
      : []),
  ];
  return sentences.length === 0
    ? 'No record shows that a lost event had reached the handler.'
    : sentences.join(' ');
}

/**
 * Describes lost commits that the source's error does not mention. If the database has moved, and a failover has then
 * taken the SQL store back to before the move, the checkpoint names the former server. The source refuses it as
 * foreign, and only the saved offset shows that commits were lost as well. Empty in any other case.
 */
export async function describeHiddenFork(
  { source, opening }: Pick<LostEventsRequest, 'source' | 'opening'>,
  saved: Offset | null,
  resumed: OffsetSeed | null,
): Promise<string> {
  if (saved === null || resumed === null || isSameLog(saved.identity, resumed.identity, 'any')) return '';
  const fork = await forkOf({ source, opening }, saved);
  return fork !== null && follows(inLog(saved).watermark, fork)
    ? 'A failover has also discarded a part of the log that was read. Events of that part may have been delivered.'
    : '';
}

/**
 * Called in a former owner after the pipeline has continued. If a failover has discarded its last events before any
 * saved offset included them, no start could notice the loss. This logs those events, and leaves a doubt for `verify`.
 */
export async function reportUnnoticedLoss(request: LostEventsRequest, read: ReadEvents): Promise<void> {
  const lost = readAfter(read, await forkOf(request, read.offset));
  if (lost.length === 0) return;
  const problem = `${list(request, lost, false)} New rows may have reused their ids, and a receiver that deduplicates drops those.`;
  const notes = await HistoryNotes.read(listsOf(request), request.name);
  await notes.setDoubt(doubtOf(read), { code: 'lost-commits', problem });
}

/**
 * Removes the doubt of `reportUnnoticedLoss` if the pipeline had not continued after all. A former owner can stand by
 * for a process that takes the lock only to stop at the same error. The former owner then stops too, and its error
 * lists the lost events. The operator who confirms the repair should not have to accept that loss a second time.
 */
export async function withdrawUnnoticedLoss(request: LostEventsRequest, read: ReadEvents): Promise<void> {
  if ((await request.offsets.load(request.name))?.epoch !== read.offset.epoch) return;
  const notes = await HistoryNotes.read(listsOf(request), request.name);
  if (notes.isOpenDoubt(doubtOf(read))) await notes.setGap(doubtOf(read), { doubts: [] });
}

function doubtOf({ offset }: ReadEvents): LoneDoubt {
  return `lost commits of epoch ${String(offset.epoch)}`;
}

function list({ opening }: LostEventsRequest, lost: readonly RecentEvent[], isComplete: boolean): string {
  const ids = lost.map(({ id }) => id);
  opening.log.error(
    {
      ids,
      keys: lost.map(({ key }) => key),
      isComplete,
      ...eventsLost('Review their effects, which Strandline cannot undo.'),
    },
    'these events were delivered or stored as dead letters, and the database has lost their commits',
  );
  const more =
    ids.length > IDS_IN_MESSAGE ? `, and ${String(ids.length - IDS_IN_MESSAGE)} more that the log lists` : '';
  return `These events were delivered or stored as dead letters, and the database no longer has them: ${ids.slice(0, IDS_IN_MESSAGE).join(', ')}${more}.`;
}

async function forkOf(
  { source, opening }: Pick<LostEventsRequest, 'source' | 'opening'>,
  offset: OffsetSeed | null,
): Promise<Fork | null> {
  const relation = offset && (await relationTo(source, opening, offset, offset.identity));
  if (relation?.kind !== 'forked') return null;
  const state = await source.inspect(opening);
  return { at: relation.at, compare: (a, b) => state.compare(a, b) };
}

function follows(position: Position, { at, compare }: Fork): boolean {
  return isLogPosition(position) && compare(position, at) > 0;
}

function readAfter(read: ReadEvents | null, fork: Fork | null): readonly RecentEvent[] {
  return read === null || fork === null ? [] : read.events.filter(({ position }) => follows(position, fork));
}

/**
 * Whether a snapshot or repair has read the table since the fork. Its rows have no position in the log, so some of them
 * may have committed after the fork.
 */
async function hasTableRowsAfter({ history, name }: LostEventsRequest, fork: Fork): Promise<boolean> {
  const spans = (await history.store.state(name))?.spans ?? [];
  return spans.some(
    (span) => !span.obsolete && !isLogSpan(span) && follows(repairOf(span.after)?.log ?? span.through, fork),
  );
}

async function recordedAfter(
  { history: { store }, name }: LostEventsRequest,
  { at: after, compare }: Fork,
): Promise<readonly RecentEvent[]> {
  const found: RecentEvent[] = [];
  const unsettled = new Set(await store.pendingIds(name));
  for (const { id: span, obsolete, through, after: start } of (await store.state(name))?.spans ?? []) {
    if (obsolete || !isLogPosition(start) || compare(through, after) <= 0) continue;
    for await (const page of entriesBetween(store, name, { span, after, through, content: false }, compare)) {
      found.push(...page.filter(({ id, filtered }) => filtered !== true && !unsettled.has(id)));
      if (found.length >= IDS_IN_LOG) return found;
    }
  }
  return found;
}

/** The last events that a session has read. */
export interface ReadEvents {
  /** The offset as that session would have saved it last. */
  readonly offset: Offset;
  /** The list is complete after this position. */
  readonly after: Position;
  /** Leaves out the events for which the handler was never called. */
  readonly events: readonly RecentEvent[];
}

/** Null without a history. */
export function readBy({ recorder, stream, executor }: Session): ReadEvents | null {
  if (!(recorder instanceof HistoryRecorder)) return null;
  const { after, events } = recorder.recent();
  const uncalled = new Set<Position>();
  for (const { position } of executor.progress.unsettledEvents()) uncalled.add(position);
  for (const { head, attempt } of executor.strands.values())
    if (attempt > 0) uncalled.delete(head.event.position);
  return {
    offset: { ...stream.offset, identity: stream.identity, watermark: executor.progress.watermark },
    after,
    events: events.filter(({ position }) => !uncalled.has(position)),
  };
}
