import type { OutboxEvent, Position } from '@strandline/core';
import type { SessionContext } from '../engine/session-context.js';
import { precedesLog } from '../support/earlier-position.js';
import { raceWithAbort } from '../support/promises.js';
import type { RenumberedLetters } from './renumbered-letters.js';
import type { ClaimedTable } from './table.js';

/**
 * Tracks the log against the dead letters of earlier sessions. After a crash the log may redeliver events that were handled
 * before their key was parked, and they must again run first. So a key counts as parked only from the position of its first
 * waiting dead letter, and is not released before the log is there.
 */
export class CatchUp {
  readonly #context: SessionContext;
  readonly #stopping: AbortSignal;
  readonly #renumbered: RenumberedLetters | undefined;
  /** The position of each key's first dead letter, until the log reaches it. */
  readonly #ahead = new Map<string, Position>();
  readonly #waiting = new Map<string, () => void>();
  /** Holds the event itself, because an event's position is computed on first access. */
  #logAt: { readonly position: Position };

  constructor(context: SessionContext, { keys, renumbered }: ClaimedTable, stopping: AbortSignal) {
    const { executor, stream } = context;
    const { watermark } = stream.offset;
    this.#context = context;
    this.#stopping = stopping;
    this.#renumbered = renumbered;
    this.#logAt = { position: watermark };
    for (const { key, position } of keys) {
      if (precedesLog(position) || stream.compare(position, watermark) <= 0) executor.parked.divert(key);
      else this.#ahead.set(key, position);
    }
  }

  /** How far the log has been read. */
  get position(): Position {
    return this.#logAt.position;
  }

  /** Called before an event is admitted. */
  reached(event: OutboxEvent): void {
    const stored = this.#renumbered?.read(event, this.#context.executor.parked.has(event.key)) ?? null;
    if (this.#ahead.size === 0) return;
    const first = this.#ahead.get(event.key);
    // Within the transaction of a renumbered dead letter, only the positions of dead letters compare.
    if (first === undefined || (stored === null && this.#renumbered?.isBeingRead(first) === true)) return;
    this.#parkIfReached(event.key, stored ?? event.position);
  }

  admitted(event: OutboxEvent): void {
    this.#logAt = event;
  }

  passed(position: Position): void {
    this.#logAt = { position };
    this.#renumbered?.passed(position);
    for (const key of this.#ahead.keys()) this.#parkIfReached(key, position);
  }

  /** Whether the log may still deliver events that precede the key's dead letters. */
  isAhead(key: string): boolean {
    return this.#ahead.has(key);
  }

  /** Whether the log has been read up to the position, and the key's events up to there are stored. */
  hasStored(key: string, position: Position): boolean {
    const { executor, stream } = this.#context;
    if (this.#renumbered?.isBeingRead(position) === true) return false;
    if (stream.compare(this.#logAt.position, position) < 0) return false;
    const unstored = executor.parked.get(key)?.oldest ?? null;
    return unstored === null || stream.compare(unstored.position, position) > 0;
  }

  /**
   * A failed head is in `untilReached`, so admission must continue even though the window is full. The events in between
   * were settled but not saved by an earlier session, which limits them to one more window.
   */
  get waitsForLog(): boolean {
    return this.#waiting.size > 0;
  }

  /** Waits until the log reaches the dead letters of a key that is ahead. False when the session stops first. */
  async untilReached(key: string): Promise<boolean> {
    if (this.#stopping.aborted) return false;
    const reached = new Promise<void>((resolve) => this.#waiting.set(key, resolve));
    this.#context.advance();
    await raceWithAbort(this.#stopping, reached);
    return !this.isAhead(key);
  }

  #parkIfReached(key: string, position: Position): void {
    const first = this.#ahead.get(key);
    if (first === undefined || this.#context.stream.compare(position, first) < 0) return;
    this.#ahead.delete(key);
    this.#context.executor.parked.divert(key);
    this.#waiting.get(key)?.();
    this.#waiting.delete(key);
  }
}
