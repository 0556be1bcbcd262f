import { MISSING_GRANTS } from './errors.js';
import { errorKind } from './driver-errors.js';
import { pasteable, warning, type HandlerContext } from '@strandline/core';
import type { InboxConnection } from './database.js';

/** Milliseconds between checks for expired records. */
const INTERVAL = 60_000;
/** Records deleted at a time, plus twice the records that the handler call can have written, so that deletion keeps up. */
const CHUNK = 1_000;

/** Deletes expired records, one chunk after a handler call. */
export class Pruner {
  readonly #keep: number;
  readonly #interval: number;
  #dueAt: number;

  /** @param keep milliseconds */
  constructor(keep: number) {
    this.#keep = keep;
    this.#interval = Math.min(INTERVAL, keep / 10);
    // The first check is delayed, so that the events in flight when the last process ended are redelivered first.
    this.#dueAt = performance.now() + this.#interval;
  }

  isDue(ctx: HandlerContext): boolean {
    return performance.now() >= this.#dueAt && ctx.settledBefore !== null;
  }

  async prune(
    connection: InboxConnection<unknown>,
    inbox: string,
    events: number,
    ctx: HandlerContext,
  ): Promise<void> {
    const { settledBefore } = ctx;
    if (settledBefore === null || !this.isDue(ctx)) return;
    this.#dueAt = Infinity;
    const limit = CHUNK + 4 * events;
    let deleted = 0;
    try {
      deleted = await connection.prune({ inbox, settledBefore, keep: this.#keep, limit });
    } catch (error) {
      const grants =
        errorKind(error) === 'privilege' && pasteable(warning('INBOX_SCHEMA', MISSING_GRANTS), undefined);
      ctx.log.warn(
        { reason: String(error), ...grants },
        'Cannot delete expired inbox records; will try again later.',
      );
      throw error;
    } finally {
      // After a full chunk, the next handler call continues.
      this.#dueAt = performance.now() + (deleted < limit ? this.#interval : 0);
    }
  }
}
