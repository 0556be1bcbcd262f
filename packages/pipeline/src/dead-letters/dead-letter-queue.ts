import { setMaxListeners } from 'node:events';
import type { Position } from '@strandline/core';
import type { Committer } from '../engine/committer.js';
import type { SessionContext } from '../engine/session-context.js';
import { Tasks } from '../support/promises.js';
import { CatchUp } from './catch-up.js';
import { CrashDetector } from './crash-detector.js';
import { FollowerWriter } from './follower-writer.js';
import { HeadWriter } from './head-writer.js';
import { Redelivery } from './redelivery.js';
import { Releaser } from './releaser.js';
import { Schedule } from './schedule.js';
import { DeadLetterTable, type ClaimedTable } from './table.js';

export interface DeadLetterStatus {
  /** Keys whose dead letters are being redelivered. */
  readonly releasing: readonly string[];
  /** Parked keys that hold back the log, because the dead-letter table is full. */
  readonly fullKeys: readonly string[];
  /** Whether the dead-letter table answers. */
  readonly lettersAvailable: boolean;
  /** Events run one at a time, to find the one whose handler ends the process. */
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
  readonly #redelivery: Redelivery;
  readonly #writes = new Tasks();
  readonly #stopping = new AbortController();

  constructor(context: SessionContext, claimed: ClaimedTable, committer: Committer) {
    const stopping = this.#stopping.signal;
    // Each waiting key listens, and Node takes more than ten listeners for a leak.
    setMaxListeners(Infinity, stopping);
    this.table = new DeadLetterTable(context, claimed, stopping);
    this.catchUp = new CatchUp(context, claimed.keys, stopping);
    this.followers = new FollowerWriter(context, this.table, this.#writes);
    this.crashes = new CrashDetector(context, this.table, claimed.crashes);
    this.#redelivery = new Redelivery(context, this.crashes, stopping);
    const { table, catchUp, followers } = this;
    const parts = { table, catchUp, followers, schedule: new Schedule(context.config.parking.schedule) };
    this.releaser = new Releaser(context, { ...parts, committer, redelivery: this.#redelivery, stopping });
    this.heads = new HeadWriter(context, { ...parts, releaser: this.releaser, writes: this.#writes });
  }

  status(): DeadLetterStatus {
    return {
      releasing: this.releaser.keys,
      fullKeys: this.followers.fullKeys,
      lettersAvailable: this.table.available,
      suspecting: this.crashes.active,
    };
  }

  settled(): void {
    this.releaser.recheck();
    this.crashes.settled();
  }

  saved(watermark: Position): void {
    this.releaser.recheck();
    this.table.pruneIfDue(watermark);
  }

  /** Starts no more redeliveries, and stops waiting for the log or an unreachable table. */
  stopTaking(): void {
    this.#stopping.abort();
  }

  abort(reason: unknown): void {
    this.crashes.abort();
    this.#redelivery.abort(reason);
  }

  /** Resolves when no dead letter is being handled or stored. */
  async idle(): Promise<void> {
    await this.releaser.tasks.idle();
    await this.#writes.idle();
  }
}
