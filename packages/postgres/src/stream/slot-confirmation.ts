import type pg from 'pg';
import { readWriters } from '../catalog/standbys.js';
import type { Lsn } from '../position/lsn.js';
import { StandbyBarrier } from './standby-barrier.js';

/**
 * Keeps a reader from acting as a synchronous standby.
 *
 * `synchronous_standby_names = '*'` matches every WAL sender, and Patroni's strict mode sets it while it has no replica. The one
 * message that advances a slot also tells the server that this standby has flushed the log up to that LSN. The server would then
 * acknowledge every commit that waits before it, although no standby has the commit.
 *
 * So while any standby is synchronous, an LSN is reported only after all transactions that had written by then have ended: no
 * commit before it can be waiting. Looking for '*' would not do, because the setting can change between the look and the report.
 * The delay retains no more WAL, since a slot keeps that of running transactions anyway. `ReplicationConnection.confirm` has the
 * other half of the rule.
 */
export class SlotConfirmation {
  readonly #barrier = new StandbyBarrier(0n);

  /** The LSN that the reader no longer needs. */
  get wanted(): Lsn {
    return this.#barrier.confirmed;
  }

  /** The LSN that may be reported. The server ignores 0. */
  get safe(): Lsn {
    return this.#barrier.passed;
  }

  get isWaiting(): boolean {
    return this.safe < this.wanted;
  }

  want(lsn: Lsn): void {
    this.#barrier.confirm(lsn);
  }

  async poll(sql: pg.Client): Promise<void> {
    if (!this.isWaiting) return;
    const asked = this.wanted;
    // The barrier compares two numbers that only grow, which here are transaction ids.
    const { next, oldest } = await readWriters(sql);
    this.#barrier.polled(asked, { committed: next, flushed: oldest });
  }
}
