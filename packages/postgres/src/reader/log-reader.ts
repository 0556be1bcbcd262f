import type { Logger, LogReader, Position, ReadOptions, SourceBatch, SourceIdentity } from '@strandline/core';
import { Reconnector, withReadOptions } from '@strandline/source-kit';
import { endClient, ServerChange } from '@strandline/sql';
import { connectError } from '../connection/connect-errors.js';
import { LiveLog } from '../stream/live-log.js';
import { createPending } from '../stream/pending.js';
import { bytesBetween, comparePositions, logPoint, parsePosition } from '../position/position.js';
import { openSession } from '../continuity/session.js';
import { explainStreamFailure, RECONNECTING } from '../stream/stream-errors.js';
import { passedFork } from './history-gone.js';
import { SlotCopy } from './temporary-slot.js';
import { checkContinuity } from '../continuity/continuity.js';
import type { SessionRequest } from '../continuity/session-request.js';

interface LogReaderOptions {
  readonly request: SessionRequest;
  readonly identity: SourceIdentity;
  readonly start: Position;
  readonly mayLackEarlier: boolean;
  readonly live: LiveLog;
  readonly log: Logger;
  /** Aborting it closes the reader. */
  readonly signal: AbortSignal;
}

/**
 * Reads the log through a temporary slot. That slot is dropped when the connection breaks, so a reconnect copies the
 * pipeline's slot, which must still reach back to the reader's position.
 */
export class PostgresLogReader implements LogReader {
  readonly identity: SourceIdentity;
  readonly start: Position;
  readonly mayLackEarlier: boolean;
  readonly #options: LogReaderOptions;
  readonly #closing = new AbortController();
  readonly #reconnector: Reconnector;
  #live: LiveLog;

  constructor(options: LogReaderOptions) {
    this.#options = options;
    this.identity = options.identity;
    this.start = options.start;
    this.mayLackEarlier = options.mayLackEarlier;
    this.#live = options.live;
    this.#reconnector = new Reconnector({
      delays: options.request.config.reconnect,
      closing: this.#closing.signal,
      log: options.log,
      warning: RECONNECTING,
      explain: async (error) => {
        await this.#live.close();
        return explainStreamFailure(error, options.request);
      },
    });
    options.signal.addEventListener('abort', this.#abort, { once: true });
  }

  read(options?: ReadOptions): AsyncGenerator<SourceBatch> {
    return withReadOptions(this.#readAll(options?.staysOnServer === true), options, () => this.close());
  }

  async *#readAll(staysOnServer: boolean): AsyncGenerator<SourceBatch> {
    try {
      while (!this.#isClosed()) {
        try {
          yield* this.#readLog();
        } catch (error) {
          if (this.#isClosed()) return;
          await this.#recover(error);
          if (staysOnServer && this.#live.checkpoint.identity['timeline'] !== this.identity['timeline'])
            throw connectError(new ServerChange(), this.#options.request.connector.target);
        }
      }
    } finally {
      // Reading may have ended at an undeliverable event. The slot must not go on holding the log.
      await this.#live.close();
    }
  }

  compare(a: Position, b: Position): number {
    return comparePositions(a, b);
  }

  bytesBetween(a: Position, b: Position): number | null {
    return bytesBetween(a, b);
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#options.signal.removeEventListener('abort', this.#abort);
    await this.#live.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  readonly #abort = (): void => {
    void this.close();
  };

  #isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  async *#readLog(): AsyncGenerator<SourceBatch> {
    const live = this.#live;
    for await (const batch of live.batches()) {
      if (batch.events.length > 0) this.#reconnector.delivered();
      yield batch;
      // The temporary slot need not retain delivered WAL, because a reconnect makes a new copy.
      const passed = batch.passed === null ? null : parsePosition(batch.passed);
      if (passed?.kind === 'log') live.confirm(passed.lsn);
    }
  }

  async #recover(failure: unknown): Promise<void> {
    const { request, log } = this.#options;
    const live = await this.#reconnector.run(failure, () => this.#reconnect());
    if (live === null) return;
    this.#live = live;
    if (this.#isClosed()) await live.close();
    else log.info({ slot: request.slot }, 'the log reader reconnected to Postgres');
  }

  async #reconnect(): Promise<LiveLog> {
    const { request } = this.#options;
    const { identity, position: read } = this.#live.checkpoint;
    // A reader that starts at a time has skipped log without handing anything over.
    const position = comparePositions(read, this.start) > 0 ? read : this.start;
    const resume = logPoint(position);
    const saved = { identity, watermark: position };
    const session = await openSession(request, saved, { saved, role: 'reader' });
    try {
      const access = { slot: request.slot, role: 'reader', signal: this.#closing.signal } as const;
      const continuity = await checkContinuity(
        session,
        request,
        { identity, position, lsn: resume.lsn },
        access,
      );
      if (continuity.lsn < resume.lsn) throw passedFork(position, continuity.lsn);
      const slot = new SlotCopy({
        slot: request.slot,
        from: { lsn: resume.lsn, text: position },
        notBefore: session.slot?.confirmed,
        deadline: request.config.silenceTimeout,
      });
      return await LiveLog.start(continuity, {
        request,
        resume,
        slot,
        confirmed: 0n,
        pending: createPending(),
      });
    } catch (error) {
      await endClient(session.sql);
      throw error;
    }
  }
}
