import type {
  LogReader,
  OutboxEvent,
  Position,
  ReadOptions,
  SourceBatch,
  SourceIdentity,
} from '@strandline/core';
import { isLogPosition, recordedPosition, withFields } from '@strandline/delivery';
import { isUnchecked } from '../../coverage/unchecked-log.js';
import type { Step } from '../../history/sequence.js';
import { presentSpans, replayedEntries } from '../../history/stretches.js';
import { withCorrections } from './corrected-log.js';
import { gapError, unrestorableError } from '../report/incomplete.js';
import { LogSlice } from './log-slice.js';
import type { Leg, RouteRequest } from './route.js';
import { withoutShifted } from './shifted-events.js';

interface RouteReaderOptions extends Pick<
  RouteRequest,
  'timeline' | 'restorer' | 'openLog' | 'keys' | 'omissions'
> {
  readonly start: Position;
  readonly until: Position;
  /** Table rows that are replayed before the legs. */
  readonly rows: (() => AsyncIterable<readonly OutboxEvent[]>) | null;
  readonly legs: readonly Leg[];
  /**
   * A reader that is already open at the first leg of the log. That part could otherwise be released while the history
   * is read.
   */
  readonly log: LogReader | null;
  /** Passes over entries whose rows are gone, if the planning has reported that. */
  readonly isLenient: boolean;
  /** Called when the reader is closed. */
  readonly release: () => Promise<unknown>;
}

/**
 * Presents the parts of a replay as one log: first the table rows that precede the history, if there are any, and then
 * each leg from the history or the log, as `planRoute` has chosen.
 */
export class RouteReader implements LogReader {
  readonly identity: SourceIdentity;
  readonly start: Position;
  readonly #options: RouteReaderOptions;
  #log: LogReader | null;
  #isClosed = false;

  constructor(options: RouteReaderOptions) {
    this.#options = options;
    this.identity = options.timeline.state.identity;
    this.start = options.start;
    this.#log = options.log;
  }

  /** Whether `compare` orders all of its positions. */
  get isOrdered(): boolean {
    const { rows, legs } = this.#options;
    return rows === null && !legs.some(({ after }) => !isLogPosition(after));
  }

  async *read(options: ReadOptions = {}): AsyncGenerator<SourceBatch> {
    try {
      for await (const batch of this.#batches(options)) {
        if (this.#isClosed) return;
        yield batch;
      }
    } catch (error) {
      if (!this.#isClosed) throw error;
    }
  }

  /**
   * Orders two positions of the present log exactly. Any other position, such as that of a table row, is only known to
   * lie between the range's start and its end, which is all that a replay needs.
   */
  compare(a: Position, b: Position): number {
    if (a === b) return 0;
    if (isLogPosition(a) && isLogPosition(b)) return this.#options.timeline.compare(a, b);
    return b === this.start || a === this.#options.until ? 1 : -1;
  }

  /** The port requires it, but no replay asks. */
  bytesBetween(): null {
    return null;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.#log?.close(), this.#options.release()]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async *#batches(options: ReadOptions): AsyncGenerator<SourceBatch> {
    const { rows, legs, until } = this.#options;
    for await (const events of rows?.() ?? []) yield { events, passed: null };
    for (const [index, leg] of legs.entries()) {
      yield* leg.source === 'log' ? this.#fromLog(leg, options) : this.#fromHistory(leg);
      // Report no progress next to a snapshot or repair. Its rows lie at this same log position, so a saved position
      // would not show whether they had been replayed.
      const isBesideTable = [leg, legs[index + 1]].some((one) => one?.step?.isTable === true);
      if (index < legs.length - 1 && !isBesideTable) yield { events: [], passed: leg.through };
    }
    yield { events: [], passed: until };
  }

  async *#fromHistory(leg: Leg): AsyncGenerator<SourceBatch> {
    const { timeline, restorer, keys, isLenient, omissions } = this.#options;
    const { step } = leg;
    if (step === null) return;
    const pages =
      leg.restored?.map((events) => ({ events, failed: [] })) ??
      restorer.restore(replayedEntries(timeline, leg, keys));
    // Events that the planning has kept were all read before now, so one check for expiry covers them.
    let isChecked = false;
    for await (const { events, failed } of pages) {
      if (!isChecked) await this.#checkNotExpired(leg, step);
      isChecked = leg.restored !== undefined;
      // A row that was deleted since the planning is in no omission. The next attempt reports it.
      const unreported = failed.find(({ entry }) => !isLenient || leg.mayLack?.(entry.key) !== true);
      if (unreported !== undefined) throw unrestorableError(unreported, 0, omissions);
      yield {
        events: events.map((event) => at(event, timeline.positionIn(step, event.position))),
        passed: null,
      };
    }
    if (!isChecked) await this.#checkNotExpired(leg, step);
  }

  async *#fromLog(leg: Leg, options: ReadOptions): AsyncGenerator<SourceBatch> {
    const [{ after, through }, { timeline, legs }] = [leg, this.#options];
    const log = (this.#log ??= await this.#options.openLog(after));
    const slice = new LogSlice(withCorrections(log, this.#options.restorer), options, {
      until: through,
      before: null,
    });
    try {
      if (this.#isClosed) return;
      const mayBeShifted = await isUnchecked(timeline, leg);
      for await (const { events, passed } of slice.read())
        yield {
          events: mayBeShifted ? await withoutShifted(events, legs, timeline) : events,
          passed: slice.isOver ? null : passed,
        };
    } finally {
      this.#log = null;
      await log.close();
    }
    // The source closes its reader when the pipeline stops.
    if (!slice.isOver) await this.close();
  }

  /**
   * Throws if entries of the leg have expired in spite of the pin. The pin lapses if the store is unreachable for long.
   */
  async #checkNotExpired(leg: Leg, { span, isTable }: Step): Promise<void> {
    const { compare } = this.#options.timeline;
    const spans = await presentSpans(this.#options.timeline);
    const after = spans.find(({ id }) => id === span.id)?.after;
    const isKept =
      after === span.after ||
      (after !== undefined && !isTable && compare(after, recordedPosition(leg.after)) <= 0);
    if (!isKept) throw gapError(leg, this.#options.omissions);
  }
}

function at(event: OutboxEvent, position: Position): OutboxEvent {
  return position === event.position ? event : withFields(event, { position });
}
