import { advise, strandline, warning, type Logger, type RetentionStatus } from '@strandline/core';
import { FAILOVER_SLOTS_SINCE, readListedSlots, readStandbyFlush, withheldBy } from '../catalog/standbys.js';
import type { CheckedSession } from '../continuity/session.js';
import type { Lsn } from '../position/lsn.js';
import type { WalFacts } from '../catalog/wal.js';
import { HeldLog } from './held-log.js';
import { StandbyBarrier } from './standby-barrier.js';
import type { SessionRequest } from '../continuity/session-request.js';

/**
 * Decides how far the owner's slot is confirmed. A saved LSN waits first for the standbys and then for retention. One
 * instance lasts across reconnects, but not across a change of timeline.
 */
export class LogRelease {
  readonly #slot: string;
  readonly #barrier: StandbyBarrier;
  /** Null unless settled log is kept. */
  readonly #held: HeldLog | null;
  readonly #log: Logger;
  #released: Lsn;
  #withheld: string | undefined;

  /** @param released the slot's confirmed LSN */
  constructor({ config: { retention }, slot, log }: SessionRequest, released: Lsn) {
    this.#slot = slot;
    this.#log = log;
    this.#barrier = new StandbyBarrier(released);
    this.#held = retention && new HeldLog({ config: retention, slot, released, log });
    this.#released = released;
  }

  /** The LSN to report to the server. */
  get released(): Lsn {
    return this.#released;
  }

  get awaitsStandbys(): boolean {
    return this.#barrier.passed < this.#barrier.confirmed;
  }

  /** See `SourceStatus.withheld`. */
  get withheld(): string | undefined {
    return this.#withheld;
  }

  get retention(): RetentionStatus | null {
    return this.#held?.status ?? null;
  }

  /** Everything that committed before `lsn` is settled and saved. */
  confirm(lsn: Lsn): void {
    this.#barrier.confirm(lsn);
    this.#forward();
  }

  /** The setting is read each time, because it can change without a restart. */
  async pollStandbys({ sql, server }: CheckedSession): Promise<void> {
    const asked = this.#barrier.confirmed;
    const standbys = server.version < FAILOVER_SLOTS_SINCE ? null : await readStandbyFlush(sql, this.#slot);
    this.#barrier.polled(asked, standbys);
    this.#forward();
    this.#setWithheld(standbys === null ? undefined : withheldBy(await readListedSlots(sql)));
  }

  applyRetention(facts: WalFacts): void {
    if (this.#held !== null) this.#released = this.#held.release(facts);
  }

  #setWithheld(cause: string | undefined): void {
    if (cause === this.#withheld) return;
    this.#withheld = cause;
    if (cause === undefined) this.#log.info({}, 'Postgres no longer withholds events');
    else
      this.#log.warn(
        warning(
          'PG_SYNC_STANDBY',
          advise`Start the standby, or correct the setting: ${strandline('doctor')} prints the statement.`,
        ),
        `Postgres withholds all events: ${cause}`,
      );
  }

  #forward(): void {
    if (this.#held === null) this.#released = this.#barrier.passed;
    else this.#held.save(this.#barrier.passed);
  }
}
