import { once } from 'node:events';
import type {
  Offset,
  OutboxEvent,
  Position,
  PositionRange,
  ReadOptions,
  SourceBatch,
  SourceIdentity,
  SourceStatus,
  SourceStream,
} from '@strandline/core';
import { repairOf } from '@strandline/delivery';
import { readRepairRows, type RepairRows } from './rows.js';

interface RepairStreamParts extends Omit<RepairRows, 'signal'> {
  /** Open at the position where the log continues. */
  readonly stream: SourceStream;
  /** The claimed offset, whose watermark is in the repair. */
  readonly offset: Offset;
  /** Whether the log follows the repair. Otherwise reading waits until the stream is closed. */
  readonly thenLog: boolean;
}

/**
 * A stream of a repair's missing rows, followed by the log. One session reads both, so the order within a key, parking,
 * holds and the offset apply to a repair as they do to live events.
 *
 * The rows have no position in the log, so they are ordered directly before the position where the log continues. If
 * the old log ended at 20 and the new one begins at 50, the order is: positions below 50, the plan's rows by their
 * numbers, and then 50 and above.
 */
export class RepairStream implements SourceStream {
  readonly offset: Offset;
  readonly lost: AbortSignal;
  readonly #parts: RepairStreamParts;
  readonly #stream: SourceStream;
  readonly #closing = new AbortController();
  #repairing = true;

  constructor(parts: RepairStreamParts) {
    this.#parts = parts;
    this.#stream = parts.stream;
    this.offset = { ...parts.offset, completed: this.#completed() };
    this.lost = parts.stream.lost;
  }

  get identity(): SourceIdentity {
    return this.#stream.identity;
  }

  async *read(options?: ReadOptions): AsyncGenerator<SourceBatch> {
    const signal = AbortSignal.any([this.#closing.signal, this.lost]);
    let last: readonly OutboxEvent[] = [];
    for await (const { events, isLast } of readRepairRows({ ...this.#parts, signal }))
      if (isLast) last = events;
      else yield { events, passed: null };
    await this.#parts.outbox?.close();
    if (!signal.aborted) {
      // The last rows bring the log's position with them. If a stop could come in between, the offset would stay in a repair
      // that has no row left, and the check of the next server could not use the horizon.
      yield { events: last, passed: this.#stream.offset.watermark };
      this.#repairing = false;
    }
    if (!this.#parts.thenLog && !signal.aborted) await once(signal, 'abort');
    this.lost.throwIfAborted();
    if (!signal.aborted) yield* this.#stream.read(options);
  }

  onDoubt(listener: (inDoubt: boolean) => void): void {
    this.#stream.onDoubt?.(listener);
  }

  async proveOwnership(): Promise<void> {
    await this.#stream.proveOwnership?.();
  }

  compare(a: Position, b: Position): number {
    const [left, right] = [this.#rowOf(a), this.#rowOf(b)];
    if (left !== null && right !== null) return left - right;
    if (left !== null) return this.#compareWithRepair(b) > 0 ? -1 : 1;
    return right === null ? this.#stream.compare(a, b) : this.#compareWithRepair(a);
  }

  bytesBetween(a: Position, b: Position): number | null {
    return this.#rowOf(a) === null && this.#rowOf(b) === null
      ? (this.#stream.bytesBetween?.(a, b) ?? null)
      : null;
  }

  confirm(position: Position): void {
    if (this.#rowOf(position) === null) this.#stream.confirm(position);
  }

  status(): SourceStatus {
    const status = this.#stream.status();
    return this.#repairing && status.state !== 'closed' ? { ...status, state: 'snapshot' } : status;
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.all([this.#parts.outbox?.close(), this.#stream.close()]);
  }

  /**
   * The settled ranges of the claimed offset, divided where the repair meets the log.
   *
   * Suppose that the log from 40 to 60 is settled, and the log continues at 50. The repair's rows lie directly before
   * 50, so that range would enclose them, and they would be skipped as settled. It is therefore cut to begin at 50.
   * This happens when later events had overtaken a waiting key, and the binlog was purged, or the offset was moved, to
   * a position among them.
   *
   * The ranges of the log are taken from the source, which has dropped those that a fork or new tables have made
   * invalid.
   */
  #completed(): readonly PositionRange[] {
    const { watermark: start, completed } = this.#stream.offset;
    const ofRows = this.#parts.offset.completed
      .filter(({ first }) => this.#rowOf(first) !== null)
      .map((range) => (this.#rowOf(range.last) === null ? { ...range, last: start } : range));
    const ofLog = completed
      .filter(({ last }) => this.#stream.compare(last, start) > 0)
      .map((range) => (this.#stream.compare(range.first, start) < 0 ? { ...range, first: start } : range));
    return [...ofRows, ...ofLog];
  }

  #rowOf(position: Position): number | null {
    const parsed = repairOf(position);
    return parsed?.plan === this.#parts.plan.id ? parsed.row : null;
  }

  /** Negative if a log position precedes the repair's rows, as the dead letters of the old log do. Otherwise positive. */
  #compareWithRepair(position: Position): number {
    return this.#stream.compare(position, this.#stream.offset.watermark) < 0 ? -1 : 1;
  }
}
