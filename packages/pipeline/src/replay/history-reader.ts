import type {
  HistorySpan,
  LogReader,
  LogReaderRequest,
  LogState,
  Position,
  Source,
  SourceBatch,
  SourceIdentity,
} from '@strandline/core';
import type { Coverage } from '../history/coverage.js';
import type { Hold } from '../history/hold.js';
import { Restorer, type Restored } from '../history/restore.js';
import { isFromTable } from '../history/spans.js';
import { gapError, unrestorableError } from './incomplete.js';
import { LogPart } from './log-part.js';

export interface HistoryReaderOptions {
  readonly source: Source;
  readonly opening: Omit<LogReaderRequest, 'from'>;
  readonly state: LogState;
  readonly coverage: Coverage;
  readonly start: Position;
  /** Of the log that `start` belongs to. */
  readonly identity: SourceIdentity;
  readonly until: Position;
  /** The history is searched for this key only. The log yields all keys. */
  readonly key: string | undefined;
  /** Released when the reader is closed. */
  readonly hold?: Hold;
}

/** Reads a range from the history where it has the events, and from the source's log elsewhere. */
export class HistoryReader implements LogReader {
  readonly identity: SourceIdentity;
  readonly start: Position;
  readonly #options: HistoryReaderOptions;
  readonly #restorer: Restorer;
  #coverage: Coverage;
  /** Everything up to here was yielded. */
  #position: Position;
  #log: LogReader | null = null;
  /** The rest of the range is read from this reader, because outbox rows are missing after its start. */
  #rest: LogReader | null = null;
  #isClosed = false;

  constructor(options: HistoryReaderOptions) {
    this.#options = options;
    this.identity = options.state.identity;
    this.start = options.start;
    this.#position = options.start;
    this.#coverage = options.coverage;
    this.#restorer = new Restorer(options.source, options.opening);
  }

  /** Throws `REPLAY_INCOMPLETE` unless every event of the range can be served. It reads all rows that will be needed. */
  async check(): Promise<void> {
    const { until, opening } = this.#options;
    const coverage = this.#coverage;
    const gap = coverage.gapBetween(this.start, until);
    if (gap !== null) throw gapError(gap, coverage);
    for (let position = this.start; this.compare(position, until) < 0;) {
      const span = coverage.spanAfter(position);
      if (span === undefined) {
        position = coverage.resumesAfter(position) ?? until;
        continue;
      }
      for await (const { events, failed } of this.#restore(span, position)) {
        opening.signal.throwIfAborted();
        position = events.at(-1)?.position ?? position;
        if (failed === null) continue;
        const { earliest } = this.#options.state;
        if (earliest === null || this.compare(earliest, failed.entry.position) >= 0)
          throw unrestorableError(failed);
        // Opened now, because the log may be released while the history is read.
        this.#rest = await this.#openLog(coverage.isInLog(position) ? position : earliest);
        return;
      }
      position = span.through;
    }
  }

  async *read(): AsyncGenerator<SourceBatch> {
    try {
      while (!this.#isClosed && this.compare(this.#position, this.#options.until) < 0)
        yield* await this.#next();
    } catch (error) {
      if (!this.#isClosed) throw error;
    }
  }

  /** Of two positions in a snapshot, only the order relative to the start is known, and a replay needs no more. */
  compare(a: Position, b: Position): number {
    if (!isFromTable(a) || !isFromTable(b)) return this.#options.state.compare(a, b);
    if (a === b) return 0;
    return b === this.start ? 1 : -1;
  }

  bytesBetween(a: Position, b: Position): number | null {
    const { state } = this.#options;
    const [from, to] = [state.bytesBehind(a), state.bytesBehind(b)];
    return from === null || to === null ? null : Math.max(0, from - to);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([
      this.#log?.close(),
      this.#rest?.close(),
      this.#restorer.close(),
      this.#options.hold?.release(),
    ]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** The next part of the range that comes from one place. */
  async #next(): Promise<AsyncIterable<SourceBatch>> {
    const position = this.#position;
    if (this.#rest !== null && this.compare(position, this.#rest.start) >= 0)
      return this.#fromLog(this.#rest, this.#options.until);
    const span = this.#coverage.spanAfter(position) ?? (await this.#spanAfterRefresh());
    if (span !== undefined) return this.#fromHistory(span);
    try {
      this.#log = await this.#openLog(position);
    } catch (error) {
      // The running pipeline may have recorded and released this part just now.
      const recorded = await this.#spanAfterRefresh();
      if (recorded === undefined) throw error;
      return this.#fromHistory(recorded);
    }
    return this.#fromLog(this.#log, this.#limited(this.#coverage.resumesAfter(position)));
  }

  async *#fromHistory(span: HistorySpan): AsyncGenerator<SourceBatch> {
    for await (const { events, failed } of this.#restore(span, this.#position)) {
      await this.#checkNotExpired(span);
      if (failed !== null) throw unrestorableError(failed);
      this.#position = events.at(-1)?.position ?? this.#position;
      yield { events, passed: null };
      if (this.#isClosed) return;
    }
    await this.#checkNotExpired(span);
    this.#position = this.#limited(span.through);
    yield { events: [], passed: this.#position };
  }

  async *#fromLog(log: LogReader, until: Position): AsyncGenerator<SourceBatch> {
    const part = new LogPart(log, {}, { until, before: null });
    try {
      if (!this.#isClosed) yield* part.read();
    } finally {
      await log.close();
    }
    // The source closes its reader when the pipeline stops.
    if (!part.isOver) await this.close();
    else if (this.compare(part.position, until) >= 0) this.#position = part.position;
    else yield { events: [], passed: (this.#position = until) };
  }

  #restore(span: HistorySpan, after: Position): AsyncIterable<Restored> {
    const range = {
      span: span.id,
      after,
      through: this.#limited(span.through),
      key: this.#options.key,
      content: true,
    };
    return this.#restorer.restore(this.#coverage.entries(range));
  }

  /** A hold does not protect entries that were past the retention when the replay began. */
  async #checkNotExpired(span: HistorySpan): Promise<void> {
    this.#coverage = await this.#coverage.refreshed();
    const { spans, snapshot } = this.#coverage;
    const isKept = ({ id, after }: HistorySpan): boolean =>
      id === span.id && this.compare(after, this.#position) <= 0;
    if (snapshot?.id !== span.id && !spans.some(isKept)) throw gapError(this.#position, this.#coverage);
  }

  async #spanAfterRefresh(): Promise<HistorySpan | undefined> {
    this.#coverage = await this.#coverage.refreshed();
    return this.#coverage.spanAfter(this.#position);
  }

  #limited(position: Position | undefined): Position {
    const limit = this.#rest?.start ?? this.#options.until;
    return position !== undefined && this.compare(position, limit) < 0 ? position : limit;
  }

  #openLog(after: Position): Promise<LogReader> {
    const { source, opening } = this.#options;
    const identity = after === this.start ? this.#options.identity : this.identity;
    return source.reader({ ...opening, from: { after, identity } });
  }
}
