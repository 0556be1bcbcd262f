import { setMaxListeners } from 'node:events';
import type { Position } from '@strandline/core';
import type { Committer } from '../engine/committer.js';
import type { HaltedKeys } from '../engine/halted-keys.js';
import type { SessionContext } from '../engine/session-context.js';
import { Tasks } from '../support/promises.js';
import { Attempts } from './attempts.js';
import { CatchUp } from './catch-up.js';
import { CrashDetector } from './crash-detector.js';
import { FollowerWriter } from './follower-writer.js';
import { HeadWriter } from './head-writer.js';
import { Isolation } from './isolation.js';
import { LetterCaller } from './letter-caller.js';
import { Redelivery } from './redelivery.js';
import { Releaser } from './releaser.js';
import { RetryRounds } from './retry-rounds.js';
import { Schedule } from './schedule.js';
import { DeadLetterTable, type ClaimedTable } from './table.js';

export interface DeadLetterStatus {
  /** Keys whose dead letters are being redelivered. */
  readonly releasing: readonly string[];
  /** Keys in `parked`, but not in `releasing`, that need no operator: their events only pass through the table. */
  readonly overflowing: number;
  /** Parked keys that hold back the log, because the dead-letter table is full. */
  readonly fullKeys: readonly string[];
  /** Whether the dead-letter table is reachable. */
  readonly lettersAvailable: boolean;
  /** True while events run one at a time, to find the one that crashes the process. */
  readonly suspecting: boolean;
}

/** A session's dead-letter components. `heads` and `followers` put events into the table, and `releaser` takes them out. */
export class DeadLetterQueue {
  readonly table: DeadLetterTable;
  readonly catchUp: CatchUp;
  readonly heads: HeadWriter;
  readonly followers: FollowerWriter;
  readonly releaser: Releaser;
  readonly crashes: CrashDetector;
  readonly #caller: LetterCaller;
  readonly #isolation: Isolation;
  readonly #writes = new Tasks();
  readonly #stopping = new AbortController();

  constructor(context: SessionContext, claimed: ClaimedTable, committer: Committer, halted: HaltedKeys) {
    const stopping = this.#stopping.signal;
    // Each waiting key listens, and Node takes more than ten listeners for a leak.
    setMaxListeners(Infinity, stopping);
    this.table = new DeadLetterTable(context, claimed, stopping);
    this.catchUp = new CatchUp(context, claimed, stopping);
    this.followers = new FollowerWriter(context, this.table, this.#writes, claimed.keys);
    this.crashes = new CrashDetector(context, this.table, claimed.crashes);
    const caller = new LetterCaller(context, this.crashes, stopping);
    const { table, catchUp, followers, crashes } = this;
    const schedule = new Schedule(context.config);
    const parts = { table, catchUp, followers, schedule, rounds: new RetryRounds(), stopping };
    const attempts = new Attempts(context, { ...parts, caller });
    const redelivery = new Redelivery(context, { ...parts, attempts });
    this.releaser = new Releaser(context, { ...parts, committer, redelivery });
    const { released } = this.releaser;
    this.heads = new HeadWriter(context, { ...parts, released, halted, writes: this.#writes });
    this.#isolation = new Isolation(context, {
      ...parts,
      crashes,
      heads: this.heads,
      permits: caller.permits,
    });
    this.#caller = caller;
  }

  start(): void {
    this.releaser.released.start();
    this.#isolation.start();
  }

  status(): DeadLetterStatus {
    const releasing = this.releaser.keys;
    return {
      releasing,
      overflowing: this.followers.countOverflowing(releasing),
      fullKeys: this.followers.fullKeys,
      lettersAvailable: this.table.available,
      suspecting: this.crashes.active,
    };
  }

  settled(): void {
    this.releaser.recheck();
    this.#caller.permits.serve();
    this.crashes.settled();
  }

  saved(watermark: Position): void {
    this.releaser.recheck();
    this.table.pruneIfDue(watermark);
  }

  /** Starts no more redeliveries, and stops waiting for the log or an unreachable table. */
  stopTaking(): void {
    this.#stopping.abort();
    this.#isolation.stop();
    this.followers.stopCollecting();
  }

  abort(reason: unknown): void {
    this.crashes.abort();
    this.#caller.abort(reason);
  }

  /** For a session that is ending: resolves when no dead letter is being handled or stored. */
  async idle(): Promise<void> {
    this.followers.stopCollecting();
    await this.#isolation.close();
    await this.releaser.tasks.idle();
    await this.#writes.idle();
  }
}
