import type { HistoryEntry, HistorySegment, HistorySpan, LogState, Position } from '@strandline/core';
import { storedAs, type PipelineConfig } from '../config/config.js';
import type { HistoryConfig } from '../config/history.js';
import { pipelineError } from '../support/errors.js';
import {
  entriesBetween,
  isFromTable,
  isSameLog,
  logSpans,
  SNAPSHOT_START,
  spanAfter,
  withMark,
  type Compare,
  type SpanRange,
} from './spans.js';

export interface CoverageRequest extends Pick<PipelineConfig, 'name' | 'partition' | 'offsets'> {
  readonly history: HistoryConfig;
}

/** Where a commit time lies in the history. */
export interface TimeInHistory {
  /** Everything up to here committed earlier. Null if the history does not reach back to the time. */
  readonly after: Position | null;
  /** The position before the first entry at that time or later. Null if there is no such entry. */
  readonly beforeEntry: Position | null;
}

/** Which parts of the current log the history has, as any process sees them. */
export class Coverage {
  /** In log order. */
  readonly spans: readonly HistorySpan[];
  /** The latest start snapshot, if it is recorded completely. */
  readonly snapshot: HistorySpan | undefined;
  readonly compare: Compare;
  readonly #request: CoverageRequest;
  readonly #state: LogState;

  /** To be called after `state` was read: whatever the log had released by then is in the history. */
  static async read(request: CoverageRequest, state: LogState): Promise<Coverage> {
    const name = storedAs(request);
    // First, so that a mark is only void if the span has grown past it.
    const offset = request.partition === undefined ? await request.offsets.load(name) : null;
    const stored = (await request.history.store.state(name))?.spans ?? [];
    const own = stored.filter(
      ({ identity, obsolete }) => !obsolete && isSameLog(identity, state.identity, 'any'),
    );
    return new Coverage(
      request,
      state,
      withMark(own, offset, (a, b) => state.compare(a, b)),
    );
  }

  private constructor(request: CoverageRequest, state: LogState, spans: readonly HistorySpan[]) {
    this.#request = request;
    this.#state = state;
    this.compare = (a, b) => state.compare(a, b);
    this.spans = logSpans(spans, this.compare);
    this.snapshot = spans.findLast(({ after, through }) => after === SNAPSHOT_START && !isFromTable(through));
  }

  refreshed(): Promise<Coverage> {
    return Coverage.read(this.#request, this.#state);
  }

  /** The span that has what directly follows a position. */
  spanAfter(position: Position): HistorySpan | undefined {
    return isFromTable(position) ? this.snapshot : spanAfter(this.spans, position, this.compare);
  }

  /** Where the history resumes after a position that it does not cover. */
  resumesAfter(position: Position): Position | undefined {
    return this.spans.find(({ after }) => this.compare(after, position) > 0)?.after;
  }

  /** Whether the source's log has what follows a position. */
  isInLog(position: Position): boolean {
    const { earliest } = this.#state;
    return earliest !== null && !isFromTable(position) && this.compare(earliest, position) <= 0;
  }

  /** The first position between the two after which neither the history nor the log continues. Null if there is none. */
  gapBetween(after: Position, until: Position): Position | null {
    let position = after;
    while (this.compare(position, until) < 0 && !this.isInLog(position)) {
      const span = this.spanAfter(position);
      if (span === undefined) return position;
      position = span.through;
    }
    return null;
  }

  /** The pipeline's start, if nothing has expired since. */
  get origin(): Position | null {
    const [first] = this.spans;
    if (first?.since === null) return first.after;
    return this.#leadingSnapshot()?.since === null ? SNAPSHOT_START : null;
  }

  /** The position before the oldest entry that was written at `cutoff` or later. Null if the history is empty. */
  async oldest(cutoff: number): Promise<Position | null> {
    const snapshot = this.#leadingSnapshot();
    const isExpired = ({ writtenAt }: HistorySegment): boolean => writtenAt < cutoff;
    if (snapshot !== undefined && (await this.#seek(snapshot, isExpired)).skipped === undefined)
      return SNAPSHOT_START;
    for (const span of this.spans) {
      const { skipped, page } = await this.#seek(span, isExpired);
      const isOld = span.since !== null && Date.parse(span.since) < cutoff;
      if (page.length > 0 || span === this.spans.at(-1) || !isOld) return skipped?.last ?? span.after;
    }
    return null;
  }

  /** @param isEarlier whether a commit time lies before the time that is sought */
  async find(
    time: string,
    isEarlier = (commitTime: string): boolean => commitTime < time,
  ): Promise<TimeInHistory> {
    let after: Position | null = null;
    for (const span of this.spans) {
      // The first segment that is not skipped has the entry.
      const { skipped, page } = await this.#seek(span, ({ latest }) => isEarlier(latest));
      const valid = page.filter(({ position }) => this.compare(position, span.through) <= 0);
      const index = valid.findIndex(({ transaction }) => !isEarlier(transaction.commitTime));
      const previous = (index < 0 ? valid.at(-1) : valid[index - 1])?.position ?? skipped?.last;
      if (previous !== undefined) after = previous;
      else if (span.since !== null && span.since <= time) after = span.after;
      if (index >= 0) return { after, beforeEntry: previous ?? span.after };
      if (after !== null && this.compare(after, span.after) >= 0) after = span.through;
    }
    return { after, beforeEntry: null };
  }

  /** The entries of a span in a range. A position in the snapshot has no order, so it is searched for. */
  async *entries(range: SpanRange): AsyncGenerator<readonly HistoryEntry[]> {
    const { store } = this.#request.history;
    const name = storedAs(this.#request);
    if (!isFromTable(range.after)) {
      yield* entriesBetween(store, name, range, this.compare);
      return;
    }
    let hasBegun = range.after === SNAPSHOT_START;
    for await (const page of store.read(name, range)) {
      const from: number = hasBegun ? 0 : page.findIndex(({ position }) => position === range.after) + 1;
      hasBegun ||= from > 0;
      if (hasBegun && from < page.length) yield page.slice(from);
    }
    if (!hasBegun) throw notInSnapshot(range.after);
  }

  /** The snapshot, if it directly precedes the first span of the log. */
  #leadingSnapshot(): HistorySpan | undefined {
    const [first] = this.spans;
    const leads = this.snapshot && first && this.compare(this.snapshot.through, first.after) === 0;
    return leads === true ? this.snapshot : undefined;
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
    const pages = this.#request.history.store.read(storedAs(this.#request), {
      span: span.id,
      skip,
      content: false,
    });
    for await (const page of pages) return { skipped, page };
    return { skipped, page: [] };
  }
}

function notInSnapshot(position: Position): Error {
  const problem = `The start snapshot in the history has no row at ${position}.`;
  return pipelineError(
    'REPLAY_INCOMPLETE',
    problem,
    'Replay from earliest, with --restart if it was interrupted.',
  );
}
