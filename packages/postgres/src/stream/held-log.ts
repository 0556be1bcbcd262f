import { warning, type Logger, type RetentionStatus } from '@strandline/core';
import { formatLsn, type Lsn } from '../position/lsn.js';
import type { WalFacts } from '../catalog/wal.js';
import { Retention } from './retention.js';
import type { RetentionConfig } from '../config/config.js';

interface HeldLogOptions {
  readonly config: RetentionConfig;
  readonly slot: string;
  /** The slot's confirmed LSN. */
  readonly released: Lsn;
  readonly log: Logger;
}

/** Applies `Retention` with the real clock, and logs when a size limit forces an early release. */
export class HeldLog {
  readonly #options: HeldLogOptions;
  readonly #retention: Retention;

  constructor(options: HeldLogOptions) {
    this.#options = options;
    this.#retention = new Retention(options.config, options.released, performance.now());
  }

  get status(): RetentionStatus {
    return this.#retention.status;
  }

  save(lsn: Lsn): void {
    this.#retention.save(lsn, performance.now());
  }

  /** The LSN up to which the log may be released now. */
  release(facts: WalFacts): Lsn {
    const { log, config, slot } = this.#options;
    const before = this.status.yielded;
    this.#retention.decide(performance.now(), facts);
    const { released } = this.#retention;
    const { yielded } = this.status;
    const fields = { slot, reachesBackTo: formatLsn(released), ...config };
    if (yielded && !before) {
      log.warn(
        {
          ...fields,
          maxSlotWalKeepSize: facts.serverLimit,
          safeWalSize: facts.safe,
          ...warning(
            'PG_HISTORY_GONE',
            'Raise retention.bytes and max_slot_wal_keep_size, or lower retention.age.',
          ),
        },
        'WAL is growing faster than the retention setting allows; bookmarks and replays reach back less far than configured',
      );
    }
    if (before && !yielded) log.info(fields, 'retained WAL covers the configured retention again');
    return released;
  }
}
