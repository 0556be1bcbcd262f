import type { PrunePause, PruneStatus } from '@strandline/delivery';

type Change = { -readonly [Name in keyof PruneStatus]?: PruneStatus[Name] };

/** Holds a pruner's status, and is the only writer of it. */
export class PruneTracker {
  #status: PruneStatus = {
    outbox: null,
    state: 'idle',
    rowsDeleted: 0,
    partitionsDropped: 0,
    candidates: 0,
    oldest: null,
    heldBack: [],
    remaining: null,
    paused: null,
    pauses: { replicas: 0, busy: 0, locked: 0 },
    error: null,
    finishedAt: null,
  };

  get status(): PruneStatus {
    return this.#status;
  }

  setState(state: PruneStatus['state'], change: Change = {}): void {
    this.#status = { ...this.#status, ...change, state };
  }

  set(change: Change): void {
    this.#status = { ...this.#status, ...change };
  }

  deleted(rows: number): void {
    this.set({ rowsDeleted: this.#status.rowsDeleted + rows });
  }

  dropped(): void {
    this.set({ partitionsDropped: this.#status.partitionsDropped + 1 });
  }

  /** Null ends the pause. */
  pause(paused: PrunePause | null): void {
    const { pauses, paused: before } = this.#status;
    if (paused !== null && paused.kind !== before?.kind) {
      this.set({ pauses: { ...pauses, [paused.kind]: pauses[paused.kind] + 1 } });
    }
    this.set({ paused });
  }
}
