import type { HeldBack, Logger, OutboxPruner, Position, RowKey } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import type { PruneConfig } from '@strandline/delivery';
import { MAX_CANDIDATES, type Candidates } from './candidates.js';
import type { HistoryGuard } from './history-guard.js';
import { Remaining } from './remaining-rows.js';
import { nextChunk, pauseFor, sleepAfter, type PartitionBackoff } from './throttle.js';
import type { Settlement } from './settlement.js';
import type { PruneTracker } from './tracker.js';

/** Milliseconds between checks of the server's load, and of whether the rows are still settled. */
const CHECK_INTERVAL = 1_000;
const LOCKED = 'another session has locked them';

export interface RoundOptions {
  readonly pruner: OutboxPruner;
  readonly settlement: Settlement;
  readonly candidates: Candidates;
  readonly history: HistoryGuard;
  readonly backoff: PartitionBackoff;
  readonly config: PruneConfig;
  readonly tracker: PruneTracker;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/**
 * Deletes the old rows over one connection. Its safety depends on this order: find rows, *then* read the end of the
 * log, wait until every reader has settled up to there, and delete exactly those rows. Each row that was found had
 * committed before that end. A row that commits later is not among them, however small its id and timestamp.
 *
 * A replay can begin at any moment and need the rows. So the round looks for pins again before it deletes each chunk or
 * detaches a partition.
 */
export class PruneRound {
  readonly #options: RoundOptions;
  #chunk: number;
  #checkedAt = -Infinity;
  /** The rest of this round does not touch partitions. */
  #skipsPartitions = false;
  /** A partition could not be removed because it was locked. */
  #partitionInUse = false;
  #hasWaited = false;
  readonly #remaining = new Remaining();
  /** A detached partition that the server has refused to drop. */
  #undropped: string | null = null;

  constructor(options: RoundOptions) {
    this.#options = options;
    this.#chunk = options.config.chunk;
  }

  /**
   * `done`: no old row is left. `heldBack`: a reader did not settle the rows in time, another session has locked
   * them, or the server has not let them go.
   */
  async run(): Promise<'done' | 'heldBack'> {
    const { pruner, settlement, history, backoff, tracker, signal } = this.#options;
    this.#skipsPartitions = !backoff.begin();
    let inUse = 0;
    while (!signal.aborted) {
      tracker.setState('looking', { heldBack: [], candidates: 0 });
      await history.refresh();
      if (!(await this.#dropPartitions())) return 'heldBack';
      if (!this.#skipsPartitions) backoff.succeeded();
      const keys = await this.#find();
      if (keys === null) return 'heldBack';
      inUse = 0;
      if (keys.length === 0) break;
      const remainedBefore = this.#remaining.size;
      const end = await pruner.end();
      tracker.set({ candidates: keys.length });
      if (!(await settlement.until(end))) return 'heldBack';
      // The wait can have been long, and a new pipeline can have recorded these rows meanwhile.
      await history.refresh();
      const deletion = await this.#remove(await history.free(keys), end);
      if (!deletion.isComplete) return 'heldBack';
      // Rows that stay locked are left to the next round.
      inUse = deletion.inUse;
      if (deletion.removed === 0 && this.#remaining.size === remainedBefore) break;
      // On a busy outbox a round goes on for ever, and only the next one tries the remaining rows again.
      if (tracker.status.remaining !== null && keys.length < MAX_CANDIDATES) break;
    }
    const refusal = this.#refusal();
    const heldBack = [
      ...(refusal === null ? [] : [{ who: 'the server', at: null, why: refusal }]),
      ...lockBlockers(inUse, this.#partitionInUse),
      ...history.heldBack(),
    ];
    const remaining = refusal ?? (inUse > 0 ? remain(inUse, LOCKED) : null);
    const left = inUse + this.#remaining.size;
    tracker.set({ oldest: await pruner.oldest(), candidates: left, heldBack, remaining });
    return heldBack.length > 0 ? 'heldBack' : 'done';
  }

  /** What the server has not let go in this round; null if there is nothing. */
  #refusal(): string | null {
    const { size, reason } = this.#remaining;
    if (reason !== null) return remain(size, reason);
    return (
      this.#undropped && `the detached partition ${this.#undropped} remains: another object depends on it`
    );
  }

  /** Old rows that no history keeps. Null if a reader did not settle them in time. */
  async #find(): Promise<readonly RowKey[] | null> {
    const { pruner, settlement, candidates, history } = this.#options;
    const keys = await candidates.find(this.#remaining.skippedBy(history.isActive ? history : pruner));
    if (keys.length > 0 || history.unrecorded === 0 || this.#hasWaited) return keys;
    // The history lacks some old rows, but they may only just have committed. Wait once until they are settled, and so
    // recorded, and search again.
    this.#hasWaited = true;
    if (!(await settlement.until(await pruner.end()))) return null;
    await history.refresh();
    return this.#find();
  }

  /** Detaches and drops the old partitions. Returns false if a reader has not settled their rows. */
  async #dropPartitions(): Promise<boolean> {
    const { pruner, settlement, history, tracker, log } = this.#options;
    if (this.#skipsPartitions) return true;
    const old = await pruner.partitions();
    if (old.length === 0) return true;
    const attached = old.filter(({ setAside }) => !setAside);
    if (attached.length > 0) {
      // The rows must be settled before detaching, and not only before dropping. A pipeline that has yet to read them
      // from the table must still find them there.
      const end = await pruner.end();
      if (!(await settlement.until(end))) return false;
      for (const partition of attached) {
        if (!(await history.frees(partition))) continue;
        if (!(await this.#waitUntilReady(end, true))) return false;
        const result = await history.unlessPinned(() => pruner.setAside(partition));
        if (result === 'locked') return this.#skipPartitions();
      }
    }
    const detached = (await pruner.partitions()).filter(({ setAside }) => setAside);
    if (detached.length === 0) return true;
    const end = await pruner.end();
    if (!(await settlement.until(end))) return false;
    for (const partition of detached) {
      if (!(await history.frees(partition))) {
        log.warn(
          { partition: partition.name },
          'a detached partition is kept: the history lacks or needs some of its rows',
        );
        continue;
      }
      if (!(await this.#waitUntilReady(end, true))) return false;
      const result = await pruner.drop(partition);
      if (result === 'locked') return this.#skipPartitions();
      if (result === 'refused') {
        this.#undropped = partition.name;
        continue;
      }
      tracker.dropped();
      log.info({ outbox: pruner.outbox, partition: partition.name }, 'dropped a fully settled partition');
    }
    return true;
  }

  /**
   * Gives up on partitions for this round, after one was locked. The others would be locked too, and each attempt makes
   * the table's writers queue behind it. Always returns true.
   */
  #skipPartitions(): true {
    this.#locked();
    this.#options.backoff.locked();
    this.#skipsPartitions = true;
    this.#partitionInUse = true;
    return true;
  }

  /** Deletes rows that are settled, chunk by chunk. */
  async #remove(keys: readonly RowKey[], end: Position): Promise<Removed> {
    const { pruner, history, config, tracker, signal } = this.#options;
    let removed = 0;
    let inUse = 0;
    for (let at = 0; at < keys.length;) {
      if (!(await this.#waitUntilReady(end))) {
        tracker.pause(null);
        return { removed, inUse, isComplete: false };
      }
      tracker.setState('deleting');
      const chunk = keys.slice(at, at + this.#chunk);
      let elapsed = 0;
      const result = await history.unlessPinned(() => {
        const began = performance.now();
        return pruner.remove(chunk).finally(() => (elapsed = performance.now() - began));
      });
      if (result === 'pinned') break;
      if (result === 'locked') {
        this.#locked();
        if (chunk.length === 1) {
          at += 1;
          inUse += 1;
        }
        this.#chunk = Math.max(1, Math.floor(chunk.length / 2));
      } else {
        if (typeof result !== 'number') {
          this.#remaining.add(result);
          tracker.set({ remaining: this.#refusal() });
        }
        const deleted = typeof result === 'number' ? result : result.removed;
        removed += deleted;
        at += chunk.length;
        tracker.deleted(deleted);
        tracker.set({ candidates: keys.length - at });
        this.#chunk = nextChunk(this.#chunk, elapsed, config);
      }
      await pause(sleepAfter(elapsed, config.duty), signal);
    }
    tracker.pause(null);
    return { removed, inUse, isComplete: true };
  }

  /**
   * Waits until the server's load allows another chunk. Returns false if the rows are no longer settled, or the round
   * was stopped. It checks about once a second. With `force`, and after a pause, which may have lasted hours, it checks
   * at once and also looks for new pipelines.
   */
  async #waitUntilReady(end: Position, force = false): Promise<boolean> {
    const { pruner, settlement, config, tracker, signal } = this.#options;
    for (let mustCheck = force; !signal.aborted; mustCheck = true) {
      if (!mustCheck && performance.now() - this.#checkedAt < CHECK_INTERVAL) return true;
      if (!(await settlement.stillHolds(end, mustCheck))) return false;
      const paused = pauseFor(await pruner.load(), config);
      tracker.pause(paused);
      if (paused === null) {
        this.#checkedAt = performance.now();
        return true;
      }
      await pause(CHECK_INTERVAL, signal);
    }
    return false;
  }

  #locked(): void {
    this.#options.tracker.pause({ kind: 'locked', why: 'another session has locked rows or the table' });
  }
}

interface Removed {
  readonly removed: number;
  /** Rows that were skipped because they were locked. */
  readonly inUse: number;
  /** False if the rows are no longer settled, or the round was stopped. */
  readonly isComplete: boolean;
}

function remain(rows: number, reason: string): string {
  return `${rows === 1 ? '1 old row remains' : `${String(rows)} old rows remain`}: ${reason}`;
}

/** Describes the locks of other sessions that have prevented a deletion. */
function lockBlockers(rows: number, partition: boolean): readonly HeldBack[] {
  const held = (why: string): HeldBack => ({ who: 'another session', at: null, why });
  return [
    ...(rows > 0 ? [held(`it has locked rows that are due for deletion: ${String(rows)}`)] : []),
    ...(partition ? [held('it is using the table, which blocks dropping a partition')] : []),
  ];
}
