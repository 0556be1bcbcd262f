import type { OutboxEvent, Position } from '@strandline/core';
import type { SessionContext } from '../engine/session-context.js';
import { raceWithAbort } from '../support/promises.js';
import { precedesLog } from '../support/position.js';
import type { RenumberedDeadLetters } from './renumbered.js';
import { PARKED, RELEASED, type StoredKey, type StoredKeys } from './stored-keys.js';
import type { ClaimedTable } from './table.js';

interface CatchUpParts {
  readonly keys: StoredKeys;
  readonly stopping: AbortSignal;
}

/**
 * Tracks the log against the dead letters of earlier sessions. After a crash the log may redeliver events that were handled
 * before their key was parked, and they must again run first. So a key counts as parked only from the position of its first
 * waiting dead letter, and is not released before the log is there.
 */
export class CatchUp {
  readonly #context: SessionContext;
  readonly #stopping: AbortSignal;
  readonly #renumbered: RenumberedDeadLetters | undefined;
  readonly #keys: StoredKeys;
  /** Failed heads in `untilReached`. */
  #waiting = 0;
  /** Keeps the event and not its position, because an event's position is computed on first access. */
  #logAt: { readonly position: Position; readonly key?: string };

  constructor(context: SessionContext, claimed: ClaimedTable, { keys, stopping }: CatchUpParts) {
    const { stream } = context;
    const { watermark } = stream.offset;
    this.#context = context;
    this.#stopping = stopping;
    this.#renumbered = claimed.renumbered;
    this.#keys = keys;
    this.#logAt = { position: watermark };
    for (const { key, position, state, letters } of claimed.keys) {
      const stored = keys.set(key, { is: 'ahead', first: position });
      stored.letters = letters;
      stored.isOverflow = state === 'released';
      if (precedesLog(position)) this.#park(stored);
      else this.#parkIfReached(stored, watermark);
    }
  }

  /** How far the log has been read. */
  get position(): Position {
    return this.#logAt.position;
  }

  /** Whether that position is an event of this key. */
  endsWith(key: string): boolean {
    return this.#logAt.key === key;
  }

  /** Called before an event is admitted. */
  reached(event: OutboxEvent): void {
    const position = this.#renumbered?.read(event, this.#context.executor.parked.has(event.key)) ?? null;
    if (this.#keys.in('ahead').size === 0) return;
    const stored = this.#keys.get(event.key);
    if (stored?.state.is !== 'ahead') return;
    // Within the transaction of a renumbered dead letter, only the positions of dead letters compare.
    if (position === null && this.#renumbered?.isBeingRead(stored.state.first) === true) return;
    this.#parkIfReached(stored, position ?? event.position);
  }

  admitted(event: OutboxEvent): void {
    this.#logAt = event;
  }

  passed(position: Position): void {
    if (position !== this.#logAt.position) this.#logAt = { position };
    this.#renumbered?.passed(position);
    for (const stored of this.#keys.in('ahead')) this.#parkIfReached(stored, position);
  }

  /** Whether the log may still deliver events that precede the key's dead letters. */
  isAhead(key: string): boolean {
    return this.#keys.get(key)?.state.is === 'ahead';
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
   * were settled but not saved by an earlier session, which limits them to one more window. After a resume at an older
   * checkpoint, they also include the events that the resume delivers again.
   */
  get waitsForLog(): boolean {
    return this.#waiting > 0;
  }

  /** Waits until the log reaches the dead letters of a key that is ahead. False when the session stops first. */
  async untilReached(key: string): Promise<boolean> {
    const state = this.#keys.get(key)?.state;
    if (state?.is !== 'ahead' || this.#stopping.aborted) return !this.isAhead(key);
    const reached = new Promise<void>((resolve) => this.#keys.set(key, { ...state, reached: resolve }));
    this.#waiting += 1;
    this.#context.advance();
    await raceWithAbort(this.#stopping, reached);
    return !this.isAhead(key);
  }

  #parkIfReached(stored: StoredKey, position: Position): void {
    const { state } = stored;
    if (state.is !== 'ahead' || this.#context.stream.compare(position, state.first) < 0) return;
    this.#park(stored);
    if (state.reached === undefined) return;
    this.#waiting -= 1;
    state.reached();
  }

  #park({ key, isOverflow }: StoredKey): void {
    this.#keys.set(key, isOverflow ? RELEASED : PARKED);
    this.#context.executor.parked.divert(key);
  }
}
