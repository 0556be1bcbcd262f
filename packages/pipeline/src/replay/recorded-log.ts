import {
  StrandlineError,
  type LogReader,
  type LogReaderRequest,
  type LogStart,
  type LogState,
  type Position,
  type SourceIdentity,
} from '@strandline/core';
import { storedAs, type PipelineConfig } from '../config/config.js';
import type { HistoryConfig } from '../config/history.js';
import { Coverage } from '../history/coverage.js';
import { Hold } from '../history/hold.js';
import { isSameLog } from '../history/spans.js';
import { HistoryReader, type HistoryReaderOptions } from './history-reader.js';
import { gapError, tooEarlyError } from './incomplete.js';

type Opening = Omit<LogReaderRequest, 'from'>;
type Config = Pick<PipelineConfig, 'name' | 'partition' | 'source' | 'offsets' | 'history'>;

/** A source's log together with the pipeline's history of it. */
export class RecordedLog {
  readonly coverage: Coverage;
  readonly #config: Config & { readonly history: HistoryConfig };
  readonly #opening: Opening;
  readonly #state: LogState;

  /** Null if the pipeline has no history of this log. */
  static async of(config: Config, opening: Opening, state: LogState): Promise<RecordedLog | null> {
    const { history } = config;
    if (history === undefined) return null;
    const coverage = await Coverage.read({ ...config, history }, state);
    return coverage.spans.length === 0
      ? null
      : new RecordedLog({ ...config, history }, opening, state, coverage);
  }

  private constructor(
    config: Config & { readonly history: HistoryConfig },
    opening: Opening,
    state: LogState,
    coverage: Coverage,
  ) {
    this.#config = config;
    this.#opening = opening;
    this.#state = state;
    this.coverage = coverage;
  }

  /**
   * A reader of the whole range. The log is preferred, because it needs no outbox rows, except for one key, which the
   * history finds by an index. Throws `REPLAY_INCOMPLETE`.
   */
  async open(from: LogStart, until: Position, key: string | undefined): Promise<LogReader> {
    const hold = new Hold(this.#config.history, storedAs(this.#config), this.#opening.log);
    await hold.take();
    let reader: HistoryReader | undefined;
    try {
      const start = await this.#startOf(from, hold.cutoff);
      const identity = typeof from === 'object' && 'after' in from ? from.identity : this.#state.identity;
      await this.checkIdentity(start, identity);
      const log =
        key === undefined && this.coverage.isInLog(start) ? await this.#tryLog(start, identity) : null;
      if (log !== null) {
        await hold.release();
        return log;
      }
      reader = this.#reader({ start, identity, until, key, hold });
      await reader.check();
      return reader;
    } catch (error) {
      await (reader?.close() ?? hold.release());
      throw error;
    }
  }

  /** The position of a start from which a replay could read up to the end of the log. Throws `REPLAY_INCOMPLETE`. */
  async locate(from: LogStart): Promise<Position> {
    const position = await this.#startOf(from, Date.now() - this.#config.history.retention);
    if (typeof from === 'object' && 'after' in from) await this.checkIdentity(position, from.identity);
    const gap = this.coverage.gapBetween(position, this.#state.head);
    if (gap !== null) throw gapError(gap, this.coverage);
    return position;
  }

  /** Throws what the source says of a position of another log, but not that its own log no longer reaches it. */
  async checkIdentity(position: Position, identity: SourceIdentity): Promise<void> {
    if (isSameLog(identity, this.#state.identity, 'same')) return;
    const reader = await this.#unlessGone({ after: position, identity });
    await reader?.close();
  }

  /** The position before the first event that committed at a time or later. Throws `REPLAY_INCOMPLETE`. */
  async #positionAt(time: string): Promise<Position> {
    const isEarlier = earlierThan(time);
    const { after, beforeEntry } = await this.coverage.find(time, isEarlier);
    if (after !== null && beforeEntry !== null && this.coverage.compare(after, beforeEntry) === 0)
      return after;
    const { origin } = this.coverage;
    if (after === null && beforeEntry !== null && origin !== null && !this.#logPrecedes(origin))
      return origin;
    const log = await this.#unlessGone({ time });
    await log?.close();
    if (log !== null && log.mayLackEarlier !== true) return log.start;
    const start = after ?? origin;
    if (start === null) throw tooEarlyError(time, this.coverage);
    return this.#skipEarlier(start, isEarlier);
  }

  async #startOf(from: LogStart, cutoff: number): Promise<Position> {
    if (from === 'now') return this.#state.head;
    if (from !== 'earliest') return 'time' in from ? this.#positionAt(from.time) : from.after;
    const oldest = (await this.coverage.oldest(cutoff)) ?? this.#state.head;
    return this.#logPrecedes(oldest) ? (this.#state.earliest ?? oldest) : oldest;
  }

  #logPrecedes(position: Position): boolean {
    const { earliest } = this.#state;
    return earliest !== null && this.coverage.compare(earliest, position) < 0;
  }

  /** Reads on where the history ends before the time. A gap is left for the replay's own check to report. */
  async #skipEarlier(start: Position, isEarlier: (commitTime: string) => boolean): Promise<Position> {
    const { head, identity } = this.#state;
    if (this.coverage.spanAfter(start) !== undefined || !this.coverage.isInLog(start)) return start;
    const reader = this.#reader({ start, identity, until: head, key: undefined });
    let position = start;
    try {
      for await (const { events, passed } of reader.read()) {
        const index = events.findIndex(({ transaction }) => !isEarlier(transaction.commitTime));
        if (index >= 0) return events[index - 1]?.position ?? position;
        position = passed ?? events.at(-1)?.position ?? position;
      }
      return position;
    } finally {
      await reader.close();
    }
  }

  #reader(range: Pick<HistoryReaderOptions, 'start' | 'identity' | 'until' | 'key' | 'hold'>): HistoryReader {
    const { source } = this.#config;
    return new HistoryReader({
      ...range,
      source,
      opening: this.#opening,
      state: this.#state,
      coverage: this.coverage,
    });
  }

  /** Null if the log cannot be read but the history has the start: a slot may have moved on, or none may be free. */
  async #tryLog(after: Position, identity: SourceIdentity): Promise<LogReader | null> {
    try {
      return await this.#config.source.reader({ ...this.#opening, from: { after, identity } });
    } catch (error) {
      if (error instanceof StrandlineError && (await this.coverage.refreshed()).spanAfter(after)) return null;
      throw error;
    }
  }

  #unlessGone(from: LogStart): Promise<LogReader | null> {
    return this.#config.source.reader({ ...this.#opening, from }).catch((error: unknown) => {
      if (error instanceof StrandlineError && String(error.code).endsWith('_HISTORY_GONE')) return null;
      throw error;
    });
  }
}

/** MySQL logs whole seconds, so its reader includes the whole second of the time. The history does the same. */
function earlierThan(time: string): (commitTime: string) => boolean {
  const second = `${time.slice(0, 19)}.000000Z`;
  return (commitTime) => commitTime < time && commitTime !== second;
}
