import {
  parseIdentity,
  type HistoryEntry,
  type HistorySegment,
  type HistorySpan,
  type LogReader,
  type LogReaderRequest,
  type LogState,
  type Offset,
  type OffsetSeed,
  type Position,
  type RecordedEntry,
} from '@strandline/core';
import {
  earlierPosition,
  inLog,
  isLogPosition,
  relationTo,
  storedAs,
  type Compare,
  type HistoryConfig,
  type PipelineConfig,
} from '@strandline/delivery';
import { isVoid, rebased, recordedEnd } from './generations.js';
import { HistoryNotes, listsOf } from './notes.js';
import { openUpTo } from './open-log.js';
import { sequenceOf, type Step } from './sequence.js';
import { hasExpired, isCut, isLogSpan, planOf, withMark } from './spans.js';

export interface TimelineRequest extends Pick<
  PipelineConfig,
  'name' | 'partition' | 'offsets' | 'source' | 'deadLetters'
> {
  readonly history: HistoryConfig;
  readonly prune?: PipelineConfig['prune'];
  readonly opening: Omit<LogReaderRequest, 'from'>;
}

interface TimeInHistory {
  /** Everything up to here committed earlier. Null if the history does not reach back to the time. */
  readonly after: Position | null;
  /** The position before the first entry at that time or later. Null if there is no such entry. */
  readonly beforeEntry: Position | null;
  /** The entries just before `after` have only statement times, so they may have committed at the time or later after all. */
  readonly mayBeLate: boolean;
}

/** The place of a time in one span. */
interface TimeInSpan {
  /** The last entry before the time. */
  readonly previous: HistoryEntry | undefined;
  /** When the segment of that entry was last written, in Unix milliseconds. */
  readonly writtenAt: number;
  readonly hasLater: boolean;
}

/**
 * The sequence of events that the handler was given, with its gaps. Replays and `verify` rely on it.
 *
 * The stored spans are not enough for that. The last span may reach further than it says, by the mark in the offset,
 * and a failover may have lost commits since an owner last wrote the spans. `read` applies both corrections in memory,
 * so any process can use it, and puts the spans in the order of delivery (`sequence.ts`).
 */
export class Timeline {
  readonly steps: readonly Step[];
  readonly notes: HistoryNotes;
  readonly nextSpan: number;
  /** Of the history, as it was read. */
  readonly revision: number;
  /** All stored spans, rebased onto the present log. A span that a failover has cut or voided may be missing from `steps`. */
  readonly spans: readonly HistorySpan[];
  /** The saved offset; null for a partition. */
  readonly offset: Offset | null;
  readonly state: LogState;
  readonly request: TimelineRequest;
  readonly compare: Compare;

  /**
   * Call it after `state` was read. The owner records events before it releases their log, so the history then has
   * every event that `state` shows as released.
   */
  static async read(request: TimelineRequest, state: LogState): Promise<Timeline> {
    const name = storedAs(request);
    const compare: Compare = (a, b) => state.compare(a, b);
    // Load the offset before the spans, so that its mark is stale only if the span has grown past it.
    const offset = request.partition === undefined ? await request.offsets.load(name) : null;
    const { spans: stored = [], revision = 0 } = (await request.history.store.state(name)) ?? {};
    const released = await releasedOffset(request, state);
    const marked = withMark(withMark(stored, offset && inLog(offset), compare), released, compare);
    const end = recordedEnd(marked);
    // The source's log may have changed since an owner last opened the history.
    const relation = end && (await relationTo(request.source, request.opening, end, state.identity));
    const spans =
      relation === null ? marked : rebased(marked, relation, { identity: state.identity, compare });
    const notes = await HistoryNotes.read(stored.length === 0 ? undefined : listsOf(request), name);
    const nextSpan = (stored.at(-1)?.id ?? 0) + 1;
    return new Timeline({
      request,
      state: await withoutRefuted(request, state, notes),
      offset,
      notes,
      nextSpan,
      revision,
      spans,
      compare,
      steps: sequenceOf(spans, compare),
    });
  }

  private constructor(
    parts: Pick<
      Timeline,
      'request' | 'state' | 'offset' | 'notes' | 'nextSpan' | 'revision' | 'spans' | 'compare' | 'steps'
    >,
  ) {
    this.request = parts.request;
    this.state = parts.state;
    this.offset = parts.offset;
    this.notes = parts.notes;
    this.nextSpan = parts.nextSpan;
    this.revision = parts.revision;
    this.spans = parts.spans;
    this.compare = parts.compare;
    this.steps = parts.steps;
  }

  /** Opens the present log for a read between two positions. Throws `REPLAY_INCOMPLETE` if a failover has lost the second. */
  readonly openLog = (after: Position, until: Position = this.state.head): Promise<LogReader> => {
    const [{ source, opening }, { identity }] = [this.request, this.state];
    return openUpTo(source, { ...opening, from: { after, identity } }, { identity, watermark: until });
  };

  /**
   * Whether the pipeline may have read another log before the present one. A source without a table keeps no notes, so
   * only the pipeline's first span can show that it has not.
   */
  get mayHaveMoved(): boolean {
    if (listsOf(this.request) !== undefined) return this.notes.hasMoved;
    return !this.steps.some(({ span, generation }) => span.id === 1 && generation === 0);
  }

  get hasLostCommits(): boolean {
    return this.spans.some((span) => isCut(span) || isVoid(span, this.spans));
  }

  /** Whether a failover has lost the commit of an entry. False if that cannot be told, as for a row of a repair. */
  isLost({ span: id, position }: RecordedEntry): boolean {
    const span = this.spans.find((one) => one.id === id);
    if (span === undefined || !isLogSpan(span)) return false;
    return span.obsolete ? isVoid(span, this.spans) : isCut(span) && this.compare(position, span.through) > 0;
  }

  /** Whether the source's log has the events after a position of the present generation. */
  isInLog(position: Position): boolean {
    const { earliest } = this.state;
    return earliest !== null && isLogPosition(position) && this.compare(earliest, position) <= 0;
  }

  /**
   * Makes a position of a step unique within the timeline. The same position can occur in several generations, or in
   * several snapshots. Positions of an earlier generation, and of any snapshot but the first, therefore get their
   * span's id.
   */
  positionIn(step: Step, position: Position): Position {
    const isSnapshot = ({ isTable, span, generation }: Step): boolean =>
      isTable && generation === 0 && planOf(span) === null;
    const isUnique = step.generation === 0 && (!isSnapshot(step) || this.steps.find(isSnapshot) === step);
    return isUnique ? position : earlierPosition(step.span.id, position);
  }

  startOf(step: Step): Position {
    return this.positionIn(step, step.isTable ? step.span.after : step.start);
  }

  /** The position before the oldest entry that was written at `cutoff` or later, and whether no event precedes it. */
  async oldest(cutoff: number): Promise<{ readonly position: Position; readonly isOrigin: boolean }> {
    const [first] = this.steps;
    if (first === undefined) return { position: this.state.head, isOrigin: false };
    let found = {
      position: this.startOf(first),
      isOrigin: this.steps.some(({ span }) => span.since === null),
    };
    let isEmpty = false;
    let filled: Step | undefined;
    for (const step of this.steps) {
      const { span } = step;
      // A gap before the oldest entry that is left is no part of the range.
      if (step.followsExpired || (isEmpty && step.followsGap))
        found = { position: this.startOf(step), isOrigin: false };
      const { skipped, page } = await this.#seek(span, ({ writtenAt }) => writtenAt < cutoff);
      // Entries expire in the order of recording, so the history is incomplete before the last expired one.
      const last = skipped?.last ?? (hasExpired(span) ? span.after : undefined);
      const isCut = last !== undefined && (step.isTable || this.compare(last, step.start) >= 0);
      if (isCut) {
        const position = step.isTable || this.compare(last, step.end) < 0 ? last : step.end;
        found = { position: this.positionIn(step, position), isOrigin: false };
      }
      const isOld = skipped !== undefined || Date.parse(span.since ?? '') < cutoff;
      if (page.length > 0) filled = step;
      // Expiry can leave an empty span inside a newer one, whose entries go on behind it.
      const isInside = filled?.generation === step.generation && this.compare(step.end, filled.end) < 0;
      isEmpty = page.length === 0 && !isInside && (isEmpty || (isOld && (isCut || step === first)));
    }
    return found;
  }

  /** The position before that many of the last segments of a step of the log, or else the step's start. */
  async beforeLastSegments({ span, start, end }: Step, count: number): Promise<Position> {
    const { skipped: newest } = await this.#seek(span, ({ last }) => this.compare(last, end) <= 0);
    const { skipped } = await this.#seek(span, ({ id }) => id <= (newest?.id ?? 0) - count);
    return skipped !== undefined && this.compare(skipped.last, start) > 0 ? skipped.last : start;
  }

  /** The commit time of a recorded event at this position or shortly before it, in Unix milliseconds; 0 if there is none. */
  async timeAt(position: Position): Promise<number> {
    let time = 0;
    const isEarlier = (one: Position): boolean => this.compare(one, position) <= 0;
    for (const { span, isTable, generation } of this.steps) {
      if (isTable || generation > 0 || !isLogPosition(position) || !isEarlier(span.after)) continue;
      const { skipped, page } = await this.#seek(span, ({ last }) => isEarlier(last));
      const found =
        page.findLast((entry) => isEarlier(entry.position))?.transaction.commitTime ?? skipped?.latest;
      if (found !== undefined) time = Math.max(time, Date.parse(found));
    }
    return time;
  }

  /**
   * Finds the place of a commit time among the recorded events of the log.
   *
   * @param isEarlier whether a commit time lies before the time that is sought
   */
  async find(
    time: string,
    isEarlier = (commitTime: string): boolean => commitTime < time,
  ): Promise<TimeInHistory> {
    let after: Position | null = null;
    let isKnown = false;
    let mayBeLate = false;
    for (const step of this.steps) {
      isKnown &&= !step.followsGap;
      const { span } = step;
      if (step.isTable || step.start !== span.after) continue;
      const { previous, writtenAt, hasLater } = await this.#findIn(span, isEarlier);
      if (previous !== undefined)
        mayBeLate =
          previous.hasOldTime === true &&
          parseIdentity(span.identity).kind === 'mysql' &&
          writtenAt >= Date.parse(time);
      isKnown ||= previous !== undefined || (span.since !== null && span.since <= time);
      const reached = this.positionIn(step, hasLater ? (previous?.position ?? span.after) : span.through);
      if (isKnown) after = reached;
      if (hasLater) return { after, beforeEntry: reached, mayBeLate };
    }
    return { after, beforeEntry: null, mayBeLate };
  }

  /**
   * Segments are searched by their statement times. If an insert began at 10:00 and committed at 10:05, a search for 10:02 can
   * skip its segment. So the search steps back until it has seen an entry that committed earlier.
   */
  async #findIn(span: HistorySpan, isEarlier: (commitTime: string) => boolean): Promise<TimeInSpan> {
    const isValid = (position: Position): boolean => this.compare(position, span.through) <= 0;
    for (let limit = Infinity, hasLater = false; ;) {
      let [skipped, first, writtenAt] = [-Infinity, Infinity, Infinity];
      const skip = (segment: HistorySegment): boolean => {
        const isSkipped = segment.id < limit && isEarlier(segment.latest) && isValid(segment.last);
        if (isSkipped) skipped = Math.max(skipped, segment.id);
        else if (segment.id < first) [first, writtenAt] = [segment.id, segment.writtenAt];
        return isSkipped;
      };
      let previous: HistoryEntry | undefined;
      const read = { span: span.id, skip, content: false, marksOldTimes: true };
      for await (const page of this.request.history.store.read(storedAs(this.request), read)) {
        const valid = page.filter(({ position }) => isValid(position));
        const index = valid.findIndex(({ transaction }) => !isEarlier(transaction.commitTime));
        previous = (index < 0 ? valid.at(-1) : valid[index - 1]) ?? previous;
        hasLater ||= index >= 0;
        if (index >= 0 || valid.length < page.length) break;
      }
      if (previous !== undefined || skipped === -Infinity) return { previous, writtenAt, hasLater };
      limit = skipped;
    }
  }

  /** The last segment that is skipped, and the entries of the next one. */
  async #seek(
    span: HistorySpan,
    skips: (segment: HistorySegment) => boolean,
  ): Promise<{ skipped: HistorySegment | undefined; page: readonly HistoryEntry[] }> {
    let skipped: HistorySegment | undefined;
    const skip = (segment: HistorySegment): boolean => {
      const isSkipped = skips(segment);
      if (isSkipped && segment.id > (skipped?.id ?? 0)) skipped = segment;
      return isSkipped;
    };
    const pages = this.request.history.store.read(storedAs(this.request), {
      span: span.id,
      skip,
      content: false,
    });
    for await (const page of pages) return { skipped, page };
    return { skipped, page: [] };
  }
}

/**
 * Moves the start of the log past the part that a repair has found to be wrong. That part of a binlog can still be
 * read, but lacks events.
 */
export async function withoutRefuted(
  request: Pick<TimelineRequest, 'source' | 'opening'>,
  state: LogState,
  notes: HistoryNotes,
): Promise<LogState> {
  const [refuted, { earliest }] = [notes.refutedThrough, state];
  if (refuted === null || earliest === null) return state;
  const relation = await relationTo(request.source, request.opening, refuted, state.identity);
  if (relation.kind === 'unrelated') return state;
  // If a later failover has lost the end of that part, the rest of it is still wrong.
  const isForked = relation.kind === 'forked' && state.compare(relation.at, refuted.watermark) < 0;
  const end = isForked ? relation.at : refuted.watermark;
  if (state.compare(end, earliest) <= 0) return state;
  return Object.assign(Object.create(state) as LogState, { earliest: end, isWhole: false });
}

/**
 * The offset of the last stop, taken from the checkpoint because the offset store may have lost it. Null unless the log
 * still begins at that offset.
 */
async function releasedOffset(request: TimelineRequest, { earliest }: LogState): Promise<OffsetSeed | null> {
  const checkpoint = (await request.deadLetters?.checkpoints?.load(storedAs(request)))?.checkpoint;
  if (checkpoint?.reserved?.watermark !== earliest) return null;
  return { watermark: earliest, identity: { ...checkpoint.identity, ...checkpoint.reserved.fields } };
}
