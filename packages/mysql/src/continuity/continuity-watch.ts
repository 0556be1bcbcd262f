import { setTimeout as sleep } from 'node:timers/promises';
import type { MysqlClient } from '@strandline/sql';
import { MysqlSourceError } from '../config/errors.js';
import { compareFiles, formatPosition, type LogPosition } from '../position/position.js';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { checkContinuity, reportFindings, type Continuity } from './continuity.js';
import { checkCoverage, type Coverage } from './log-coverage.js';

/** Milliseconds between checks, unless `silenceTimeout` is shorter. */
const INTERVAL = 5_000;
/** Milliseconds that a batch without events waits, so that traffic on other tables does not cause constant polling. */
const IDLE_DELAY = 20;

type LogOptions = Pick<
  LiveLogOptions,
  'table' | 'outboxes' | 'log' | 'config' | 'pending' | 'warnOnce' | 'onDoubt'
>;

/** Repeats the continuity check while one dump is open. */
export class ContinuityWatch {
  readonly #live: LogOptions;
  readonly #sql: MysqlClient;
  readonly #opened: Continuity;
  readonly #timer: NodeJS.Timeout;
  #coverage: Coverage;
  #verified: LogPosition;
  #due = false;

  constructor(live: LogOptions, sql: MysqlClient, opened: Continuity, position: LogPosition) {
    this.#live = live;
    this.#sql = sql;
    this.#opened = opened;
    this.#coverage = opened;
    this.#verified = position;
    this.#timer = setInterval(
      () => {
        this.#due = true;
        live.pending.wake();
      },
      Math.min(INTERVAL, live.config.silenceTimeout),
    ).unref();
  }

  get due(): boolean {
    return this.#due;
  }

  /** @param position up to which events have been handed over */
  async check(position: LogPosition): Promise<void> {
    const { table, outboxes, log } = this.#live;
    const now = await checkContinuity({
      sql: this.#sql,
      table,
      outboxes,
      log,
      position,
      verified: this.#verified,
    });
    reportFindings(now, this.#live);
    this.#coverage = now;
    this.#verified = position;
    this.#due = false;
    // The newest file has no transactions from the former gtid_mode.
    if (now.facts.gtids && !this.#opened.facts.gtids && position.at.file === now.end.file)
      throw new MysqlSourceError('MYSQL_GTID_MODE', 'GTIDs were switched on.', 'Reconnecting to use them.', {
        transient: true,
      });
  }

  /** A replica's filters can change at any moment, so it is trusted only up to the end of its log at the last check. */
  covers({ at, ordinal }: LogPosition): boolean {
    const { isReplica, end } = this.#coverage;
    return !isReplica || compareFiles(at, end) < (ordinal === 0 ? 1 : 0);
  }

  /** Extends `covers` to everything that has been received. */
  async extend(position: LogPosition, hasEvents: boolean): Promise<void> {
    if (!hasEvents) await sleep(IDLE_DELAY);
    this.#coverage = await checkCoverage(this.#sql, this.#opened.facts, this.#live, formatPosition(position));
  }

  close(): void {
    clearInterval(this.#timer);
  }
}
