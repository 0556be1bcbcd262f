import type {
  HistoryEntry,
  LogReader,
  LogReaderRequest,
  LogStart,
  LogState,
  OutboxEvent,
  Position,
} from '@strandline/core';
import {
  decodePosition,
  olderRowPosition,
  repairOf,
  storedAs,
  UNKNOWN_KEY,
  type PipelineConfig,
  type PipelineError,
} from '@strandline/delivery';
import { requireEnd } from '../../history/open-log.js';
import { Pin } from '../../history/pin.js';
import { listsOf } from '../../history/notes.js';
import { replacedAmong } from '../../reuse/earlier-inserts.js';
import { isStoppedAtReuse } from '../../reuse/stops.js';
import { Restorer } from '../../history/restore.js';
import { hasFinished } from '../../history/spans.js';
import { entriesOf, type Stretch } from '../../history/stretches.js';
import { Timeline, type TimelineRequest } from '../../history/timeline.js';
import { coverage } from '../../coverage/coverage.js';
import { entriesUpTo, hasLostRows } from '../../coverage/deleted-rows.js';
import { afterLateRows, lateKeys } from '../../coverage/late-repairs.js';
import { stretchesOf } from '../../coverage/divide.js';
import {
  inSnapshotError,
  isMissing,
  omissionError,
  Omissions,
  unclearDiscardError,
  unrestorableError,
} from '../report/incomplete.js';
import type { ReplayMode, ReplayRequest } from '../request/options.js';
import { isReleased, keepLog, RangeLog, skippingTo } from './released-log.js';
import { earliestOf, positionAt, timelinePosition, type FirstPosition } from './replay-start.js';
import { openStart, type RangeStart } from './range-start.js';
import { RouteReader } from './route-reader.js';
import { planRoute, type Leg } from './route.js';
import { unclearDiscards } from './unclear-discards.js';

type Opening = Omit<LogReaderRequest, 'from'>;
type Config = Pick<
  PipelineConfig,
  'name' | 'partition' | 'source' | 'offsets' | 'history' | 'deadLetters' | 'prune'
>;

/**
 * Attempts at planning a route. A running pipeline may release a part of the log that the route has chosen. The next
 * attempt finds those events in the history: see `released-log.ts`.
 */
const ATTEMPTS = 3;

/**
 * The memory in which the planning keeps the events of a group of keys. That saves reading the history a second time
 * while the keys are held.
 */
const KEPT_BYTES = 32 * 1_024 * 1_024;

const NOTHING_OLDER = { omissions: [], isPartialRebuild: false, tableOrder: null };

export interface RangeRequest extends Pick<
  ReplayRequest,
  'name' | 'filter' | 'allowIncomplete' | 'acceptOrder' | 'fromTable'
> {
  /** Default `replay`. */
  readonly mode?: ReplayMode;
  readonly from: LogStart;
  readonly until: Position;
  /** The time that the range ends at, if it has one. */
  readonly before: string | null;
  readonly group?: KeyGroupRange;
  /** `from` is a replay's saved progress. If that is at the end, nothing is left. */
  readonly isResumed?: boolean;
}

/** A range that is limited to several keys. It is opened even if it lacks events, because the caller judges key by key. */
interface KeyGroupRange {
  readonly keys: readonly string[];
  /** Their rows that precede the history, with `fromTable`. */
  readonly rows: RangeStart['rows'];
  /** Returns whether the key is replayed all the same. */
  readonly onIncomplete: (key: string, error: PipelineError) => boolean;
}

export interface OpenedRange {
  readonly reader: LogReader;
  /** Sentences that say which events the range lacks. Empty if it is complete. */
  readonly omissions: readonly string[];
  /** Unless the operator allows the omissions, `onReplayStart` must not run. */
  readonly isPartialRebuild: boolean;
  /** Whether the reader can order the ranges that an interrupted replay had settled. */
  readonly isOrdered: boolean;
  /** The order in which rows of the table are replayed; null if none are. */
  readonly tableOrder: string | null;
}

/**
 * A source's log together with the pipeline's history of it, read as one sequence.
 *
 * Neither is enough alone. The log may have released events 1 to 90, while the history ends at 95 and the log goes on
 * to 100. Opening a range pins the history, divides the range into stretches, chooses the history or the log for each
 * (`route.ts`), and returns one reader for all of them.
 */
export class RecordedLog {
  /** Null if the pipeline has no history. */
  static async of(config: Config, opening: Opening, state: LogState): Promise<RecordedLog | null> {
    const { history } = config;
    const timeline = history && (await Timeline.read({ ...config, history, opening }, state));
    return timeline === undefined || timeline.steps.length === 0 ? null : new RecordedLog(timeline);
  }

  private constructor(readonly timeline: Timeline) {}

  /** Throws `REPLAY_INCOMPLETE` for a gap or a missing row, unless the request allows those. */
  open(range: RangeRequest): Promise<OpenedRange> {
    // The timeline is read again, because entries may expire before the pin.
    return openPinned(this.timeline.request, this.timeline.state, range);
  }

  /**
   * The stretches between a start and the end of the log. Throws `REPLAY_INCOMPLETE` if a replay could not read them.
   */
  async locate(from: LogStart): Promise<FirstPosition & { readonly stretches: readonly Stretch[] }> {
    const { timeline } = this;
    const first = await startIn(timeline, from);
    const { stretches, omissions } = await coverage(timeline, {
      after: first.position,
      until: timeline.state.head,
    });
    const gap = omissions.find(({ cause }) => cause === 'gap');
    if (gap !== undefined) throw omissionError(gap);
    return { ...first, stretches };
  }
}

/** `RecordedLog.open` for a caller that knows that there is a history, and needs no timeline of its own. */
export async function openPinned(
  request: TimelineRequest,
  inspected: LogState,
  range: RangeRequest,
): Promise<OpenedRange> {
  const pin = new Pin(request.history, storedAs(request), range.name, request.opening.log);
  for (let attempt = 1; ; attempt += 1) {
    let kept: LogReader | null = null;
    try {
      if (attempt === 1) await pin.take(request.opening.signal);
      else kept = await keepLog(request);
      const state = attempt === 1 ? inspected : await request.source.inspect(request.opening);
      // The log may be gone because of a failover. The new timeline would then take the former server's end for its own.
      const end = { identity: inspected.identity, watermark: range.until };
      await requireEnd(request.source, request.opening, end, state.identity);
      return await openRange(await Timeline.read(request, state), range, pin, kept, attempt === 1);
    } catch (error) {
      await kept?.close();
      if (attempt < ATTEMPTS && isReleased(error)) continue;
      await pin.release();
      throw error;
    }
  }
}

async function openRange(
  timeline: Timeline,
  range: RangeRequest,
  pin: Pin,
  kept: LogReader | null,
  prefersLog: boolean,
): Promise<OpenedRange> {
  const { source, opening, history, name } = timeline.request;
  const { from, until, before, allowIncomplete, filter, group, mode = 'replay' } = range;
  const wanted = group?.keys ?? (filter.key === undefined ? undefined : [filter.key]);
  // An event that was recorded without a key may have got one of these since.
  const keys = wanted && new Set([...wanted, UNKNOWN_KEY]);
  const first =
    range.fromTable && from === 'earliest' ? await tableStart(timeline, keys) : await startIn(timeline, from);
  const at = decodePosition(first.position);
  const row = at.kind === 'older row' ? at : null;
  const after = row?.history ?? first.position;
  refuseDuringRepair(timeline, after, until);
  // Rows may have been deleted while a replay of them was interrupted.
  const { isOrigin } =
    mode === 'rebuild' && row !== null && row.row > 0 ? await tableStart(timeline, keys) : first;
  const omissions = new Omissions({ mode, name: range.name }, allowIncomplete || group !== undefined);
  if (first.doubt !== undefined) omissions.sentences.push(first.doubt);
  const start: RangeStart =
    group === undefined
      ? await openStart(timeline, {
          row,
          after,
          isOrigin,
          key: filter.key,
          omissions,
          acceptOrder: range.acceptOrder,
        })
      : { ...NOTHING_OLDER, position: first.position, rows: group.rows };
  const lists = listsOf(timeline.request);
  const recordedBy = {
    store: history.store,
    pipeline: name,
    // While the pipeline is stopped at a reused id, it has not recorded which other ids have come again.
    replacedAmong: async (events: readonly OutboxEvent[]) =>
      isStoppedAtReuse(timeline.notes)
        ? events
        : lists
          ? replacedAmong({ lists, pipeline: name }, events)
          : [],
  };
  const restorer = new Restorer(source, opening, timeline.notes.keysChangedAt, recordedBy);
  const rangeLog = new RangeLog((position) => timeline.openLog(position, until));
  const close = (): Promise<unknown> => Promise.all([restorer.close(), start.close?.(), rangeLog.close()]);
  try {
    const openLog = rangeLog.open;
    const since = typeof from === 'object' && 'time' in from ? from.time : null;
    const route = { timeline, restorer, openLog, keys, omissions };
    const covered = await coverage(timeline, { after, until, since, before }, row !== null);
    // `KeyRanges` reports the doubts of a group once, for all its keys.
    for (const omission of covered.omissions)
      if (group === undefined || isMissing(omission, mode)) omissions.judge(omission);
    if (group === undefined && (await lateKeys(timeline, covered.stretches, keys)).size > 0)
      omissions.judge({ cause: 'late repair' });
    // Open the end of the log before the history is read. A busy pipeline would otherwise release it meanwhile, and the
    // group would have to plan twice while its keys are held.
    const tail = covered.stretches.at(-1);
    if (group !== undefined && kept === null && tail?.step === null && timeline.isInLog(tail.after))
      await rangeLog.openAhead(tail.after);
    const refuseKey = (key: string, error: PipelineError): void => {
      if (group?.onIncomplete(key, error) === false) keys?.delete(key);
    };
    const legs = await planRoute(covered.stretches, {
      ...route,
      prefersLog: prefersLog && keys === undefined,
      room: group && { bytes: KEPT_BYTES },
      onUnrestorable:
        group &&
        ((failed): void => {
          refuseKey(failed.entry.key, unrestorableError(failed));
        }),
    });
    if (mode === 'rebuild' && timeline.request.partition === undefined)
      for (const event of await unclearDiscards(history.store, name, recordedIn(timeline, row, legs, keys)))
        if (group === undefined || event.key === UNKNOWN_KEY) omissions.add(unclearDiscardError(event));
        else refuseKey(event.key, unclearDiscardError(event));
    const firstInLog = legs.find((leg) => leg.source === 'log');
    let log: LogReader | null = null;
    if (firstInLog === undefined) await kept?.close();
    else log = kept === null ? await openLog(firstInLog.after) : skippingTo(firstInLog.after, kept);
    const release = (): Promise<unknown> => Promise.all([close(), pin.release()]);
    // All rows of a repair lie at one log position. If nothing was logged since, a range of only those rows would begin
    // at its own end, and count as finished at once. It begins at the start of its first leg instead.
    const isOnlyRepair =
      start.rows === null &&
      from !== 'now' &&
      range.isResumed !== true &&
      legs.every(({ step }) => step?.isTable === true);
    const reader = new RouteReader({
      ...route,
      start: (isOnlyRepair ? legs[0]?.after : undefined) ?? start.position,
      until,
      rows: start.rows,
      legs,
      log,
      release,
      isLenient: allowIncomplete,
    });
    return {
      reader,
      omissions: [...start.omissions, ...omissions.sentences],
      // Even a doubt about the log makes the rebuild partial, because the operator can read the table instead.
      isPartialRebuild: start.isPartialRebuild || omissions.sentences.length > 0,
      isOrdered: reader.isOrdered,
      tableOrder: start.tableOrder,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

/** The events of a range that have entries, including those that it takes from the table. */
async function* recordedIn(
  timeline: Timeline,
  table: { readonly history: Position } | null,
  legs: readonly Leg[],
  keys: ReadonlySet<string> | undefined,
): AsyncGenerator<readonly Pick<HistoryEntry, 'id' | 'key' | 'position'>[]> {
  if (table !== null) yield* entriesUpTo(timeline, table.history, keys);
  for (const leg of legs) yield* leg.restored ?? entriesOf(timeline, leg, { keys, content: false });
}

export async function startIn(timeline: Timeline, from: LogStart): Promise<FirstPosition> {
  if (from === 'earliest') return earliestOf(timeline);
  if (from === 'now') return { position: timeline.state.head, isOrigin: true };
  if ('time' in from) return positionAt(timeline, from.time);
  const position = await timelinePosition(timeline, { watermark: from.after, identity: from.identity });
  return { position, isOrigin: true };
}

/**
 * The start of a range that begins with rows of the table (`fromTable`).
 *
 * The table supplies all events before the history's last gap, and the history all later ones, so that rows need not be
 * merged in between entries. Entries that are past the retention are used too: the pin of an unfinished rebuild has
 * kept them, and an entry with a payload may have no row.
 *
 * A late repair of one of the keys counts as a gap, because the table has the right order. That needs all rows, so it does not apply
 * to a pipeline that is set up to do without them.
 */
export async function tableStart(timeline: Timeline, keys?: ReadonlySet<string>): Promise<FirstPosition> {
  const oldest = await timeline.oldest(0);
  const stretches = stretchesOf(timeline, { after: oldest.position, until: timeline.state.head });
  // The last stretch is usually the unread log. In an idle log it can be a gap, because the empty span after that has no stretch.
  const newest = timeline.steps.at(-1);
  const gap = stretches.findLastIndex(
    ({ step, through }, index) =>
      step === null &&
      (index < stretches.length - 1 || (newest?.followsGap === true && newest.start === through)),
  );
  const { request, notes } = timeline;
  const keepsRows = !request.history.payloads && request.prune === undefined && !hasLostRows(notes);
  const late = keepsRows ? await afterLateRows(timeline, stretches.slice(gap + 1), keys) : null;
  const history = late ?? stretches[gap]?.through ?? oldest.position;
  const isOrigin = oldest.isOrigin && gap < 0 && late === null;
  return { position: olderRowPosition({ row: 0, id: '', history }), isOrigin };
}

/** Throws `REPLAY_INCOMPLETE` if the range includes a repair whose rows are not all recorded yet. */
export function refuseDuringRepair(
  { offset, steps, compare }: Timeline,
  after: Position,
  until: Position,
): void {
  const repair = repairOf(offset?.watermark);
  const spans = steps.map(({ span }) => span);
  if (repair === null || hasFinished(spans, repair.plan)) return;
  if (compare(after, repair.log) <= 0 && compare(repair.log, until) <= 0) throw inSnapshotError();
}
