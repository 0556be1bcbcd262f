import type {
  LogReader,
  LogReaderRequest,
  OutboxEvent,
  Position,
  ReadOptions,
  SourceBatch,
  SourceIdentity,
} from '@strandline/core';
import { withReadOptions } from '@strandline/source-kit';
import { ServerChange } from '@strandline/sql';
import { readLogEnd } from '../catalog/binlog.js';
import { LogFiles } from '../catalog/log-files.js';
import { connectError, isTransient } from '../connection/connect-errors.js';
import { withSession } from '../connection/connection.js';
import type { MysqlIdentity } from '../continuity/identity.js';
import { withReusableIds } from '../continuity/reusable-ids.js';
import { streamError } from '../continuity/stream-errors.js';
import { PositionOrder } from '../position/position-order.js';
import { formatPosition, parseLogPosition, formatPoint } from '../position/position.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { connectLog, type ConnectedLog } from '../stream/connect-log.js';
import { LogFollower } from '../stream/log-follower.js';
import { ServerConditions } from '../stream/server-conditions.js';
import { explainHistory } from './log-history.js';
import { readerStart, type ReaderStart } from './reader-start.js';

type LogOptions = Omit<LiveLogOptions, 'start' | 'layouts'>;

/** The state of a reader whose dump has begun. */
interface Opened {
  readonly start: ReaderStart;
  readonly connected: ConnectedLog;
  readonly files: LogFiles;
  /** The end of the log before the dump began. */
  readonly head: Position;
}

/** Reads the binlog beside the owner, without a lock or an offset, and under a server id of its own. */
export class MysqlLogReader implements LogReader {
  readonly identity: SourceIdentity;
  readonly mayLackEarlier: boolean;
  readonly #order: PositionOrder;
  readonly #files: LogFiles;
  readonly #log: LogFollower;
  readonly #server: ServerConditions;
  readonly #batches: AsyncGenerator<SourceBatch>;
  readonly #signal: AbortSignal;
  #staysOnServer = false;
  /** Ends a read that stays on its server. The follower would retry an error that `check` throws. */
  #change: Error | null = null;
  #released: Promise<void> | undefined;
  #start: Position;
  /** The requested start time in Unix seconds, until the first event that committed at or after it has been found. */
  #since: number | null;
  /** The first events after the start, which `#seek` has already read. */
  #found: SourceBatch | null = null;

  /** Resolves once the dump has begun. Rejects if the log cannot be read from that start. */
  static async open(
    live: LogOptions,
    identity: MysqlIdentity,
    { from, signal }: Pick<LogReaderRequest, 'from' | 'signal'>,
  ): Promise<MysqlLogReader> {
    try {
      const found = await withSession(live.connector, async (sql) => ({
        start: await readerStart(live, identity, sql, from, signal),
        head: formatPoint(live.facts.server, await readLogEnd(sql, live.facts)),
        files: await LogFiles.read(sql, live.facts.server),
      }));
      const opened = { ...found, connected: await connectLog({ live, from: found.start.position, signal }) };
      live.connector.leaveView();
      const reader = new MysqlLogReader(live, identity, opened, signal);
      try {
        await reader.#seek(opened.head);
        signal.throwIfAborted();
        return reader;
      } catch (error) {
        reader.#end();
        throw error;
      }
    } catch (error) {
      signal.throwIfAborted();
      const explained = await explainHistory(isTransient(error) ? error : streamError(error, ''), live);
      throw await withReusableIds(
        explained,
        live,
        typeof from === 'object' && 'after' in from ? from.identity : {},
      );
    }
  }

  private constructor(
    live: LogOptions,
    identity: MysqlIdentity,
    { start: { position, after, since, mayLackEarlier = false }, connected, files }: Opened,
    signal: AbortSignal,
  ) {
    this.identity = identity;
    this.mayLackEarlier = mayLackEarlier;
    this.#start = formatPosition(position);
    this.#since = since;
    this.#files = files;
    this.#order = new PositionOrder(live.facts.flavour);
    this.#log = new LogFollower({
      live,
      order: this.#order,
      from: position,
      after,
      connected,
      check: () => {
        if (!this.#staysOnServer || this.#log.server.facts.server === live.facts.server) return;
        this.#change = connectError(new ServerChange(), live.connector.target);
        this.#end();
      },
      explain: (error) => explainHistory(error, live),
    });
    this.#server = new ServerConditions({
      config: live.config,
      current: () => this.#log.server,
      waitsFirst: true,
      onMoved: (reason) => {
        this.#log.reconnect(reason);
      },
    });
    this.#batches = this.#log.read();
    this.#signal = signal;
    if (signal.aborted) this.#end();
    else signal.addEventListener('abort', this.#end, { once: true });
  }

  get start(): Position {
    return this.#start;
  }

  read(options?: ReadOptions): AsyncGenerator<SourceBatch> {
    this.#staysOnServer = options?.staysOnServer === true;
    return withReadOptions(this.#readAll(), options, () => this.close());
  }

  async *#readAll(): AsyncGenerator<SourceBatch> {
    try {
      if (this.#found !== null) yield this.#found;
      this.#found = null;
      for await (const batch of this.#batches) {
        const events = this.#since === null ? batch.events : this.#eventsSince(batch.events, this.#since);
        if (events.length > 0 || batch.passed !== null) yield { events, passed: batch.passed };
      }
      if (this.#change !== null) throw this.#change;
    } finally {
      this.#end();
    }
  }

  compare(a: Position, b: Position): number {
    return this.#order.compare(a, b);
  }

  /** Also null for a position in a file that was created after the reader was opened, unless both are in that file. */
  bytesBetween(a: Position, b: Position): number | null {
    const [from, to] = [parseLogPosition(a), parseLogPosition(b)];
    return from === null || to === null ? null : this.#files.bytesBetween(from, to);
  }

  async close(): Promise<void> {
    this.#end();
    await this.#released;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  readonly #end = (): void => {
    this.#signal.removeEventListener('abort', this.#end);
    this.#server.close();
    this.#released ??= this.#log.release();
  };

  /**
   * Advances to the first transaction at or after the requested time, or to the end of the log. `start` must be exact,
   * because a reader that resumes from a position does not know the time.
   */
  async #seek(head: Position): Promise<void> {
    while (this.#since !== null && this.#order.compare(this.#start, head) < 0) {
      const next = await this.#batches.next();
      if (next.done === true) return;
      const { events, passed } = next.value;
      const wanted = this.#eventsSince(events, this.#since);
      const before = events.at(-1 - wanted.length)?.position;
      if (wanted.length > 0) this.#found = { events: wanted, passed };
      this.#start = (wanted.length > 0 ? null : passed) ?? before ?? this.#start;
    }
  }

  /** Returns every event from the first match on, because the log's times are whole seconds and can go backwards. */
  #eventsSince(events: readonly OutboxEvent[], since: number): readonly OutboxEvent[] {
    const first = events.findIndex(({ transaction }) => Date.parse(transaction.commitTime) >= since * 1_000);
    if (first < 0) return [];
    this.#since = null;
    return events.slice(first);
  }
}
