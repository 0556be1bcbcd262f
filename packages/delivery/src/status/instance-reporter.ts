import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import type { InstanceStore, InstanceReport, Logger } from '@strandline/core';
import { within } from '@strandline/core/timing';
import { errorFields } from '../support/error-fields.js';
import { errorWarning, problemWarning } from '../support/warnings.js';

/** Milliseconds. */
const REPORT_INTERVAL = 1_000;
/** Milliseconds after which a report expires. A few reports may fail before the process disappears from the list. */
const REPORT_TTL = 5_000;
/** Consecutive reports that must fail before that is a problem. Fewer may be lost to a reconnect. */
const WARN_AFTER = 3;
/** The report of a failed process is kept longer, so that an operator can see it. */
const FAILURE_TTL = 60_000;
/** Milliseconds. An unreachable store must not delay a shutdown. */
const FINAL_REPORT_TIMEOUT = 1_000;

export type InstanceView = Pick<InstanceReport, 'state' | 'epoch' | 'details'>;

interface InstanceReporterOptions {
  readonly register: InstanceStore;
  readonly pipeline: string;
  readonly log: Logger;
  readonly snapshot: () => InstanceView;
  /** Called every second, even while the store does not answer. */
  readonly tick?: () => void;
}

/**
 * Reports this process's state about once a second, one report at a time. A report that fails is skipped and does not
 * affect delivery.
 */
export class InstanceReporter {
  readonly id: string = randomUUID();
  readonly #options: InstanceReporterOptions;
  readonly #startedAt = new Date().toISOString();
  #timer: NodeJS.Timeout | undefined;
  #pending: Promise<void> | null = null;
  /** The state has changed while a report was being written. */
  #isStale = false;
  #ended = false;
  #arrived = false;
  /** Consecutive reports that have failed, or fell due while one was waiting, as for a lock. */
  #failures = 0;

  constructor(options: InstanceReporterOptions) {
    this.#options = options;
  }

  start(): void {
    this.#timer = setInterval(() => {
      this.#options.tick?.();
      if (this.#pending === null) this.#report();
      else this.#missed(null);
    }, REPORT_INTERVAL).unref();
    this.#report();
  }

  /** Whether several reports in a row have failed or are overdue. */
  get isFailing(): boolean {
    return this.#failures >= WARN_AFTER;
  }

  /** Resolves when the report in progress has arrived or failed. */
  async idle(): Promise<void> {
    await this.#pending;
  }

  /** Reports now, without waiting for the interval. */
  changed(): void {
    if (this.#timer === undefined || this.#ended) return;
    if (this.#pending === null) this.#report();
    else this.#isStale = true;
  }

  /**
   * Removes the report, or replaces it with the failure. This waits for a report in progress, which would otherwise
   * recreate the entry, and is skipped if the previous report failed.
   * @returns whether the stores have answered in time
   */
  async end(how: 'left' | 'failed'): Promise<boolean> {
    if (this.#ended) return false;
    this.#ended = true;
    clearInterval(this.#timer);
    return (await within(FINAL_REPORT_TIMEOUT, this.#finalReport(how))) && this.#arrived;
  }

  async #finalReport(how: 'left' | 'failed'): Promise<void> {
    await this.#pending;
    if (!this.#arrived) return;
    const { register, pipeline, log } = this.#options;
    if (how === 'failed') {
      await this.#send(FAILURE_TTL);
      return;
    }
    await register.leave(pipeline, this.id).catch((error: unknown) => {
      log.debug({ err: errorFields(error) }, "cannot remove this process's status report; it will expire");
    });
  }

  #report(): void {
    this.#isStale = false;
    this.#pending = this.#send(REPORT_TTL).finally(() => {
      this.#pending = null;
      if (this.#isStale && !this.#ended) this.#report();
    });
  }

  #current(): InstanceReport {
    const [startedAt, reportedAt] = [this.#startedAt, new Date().toISOString()];
    return {
      id: this.id,
      host: hostname(),
      pid: process.pid,
      startedAt,
      reportedAt,
      ...this.#options.snapshot(),
    };
  }

  async #send(ttl: number): Promise<void> {
    const { register, pipeline, log } = this.#options;
    try {
      await register.report(pipeline, this.#current(), ttl);
      if (this.isFailing) log.info({}, 'The SQL store accepts writes again.');
      [this.#arrived, this.#failures] = [true, 0];
    } catch (error) {
      this.#arrived = false;
      this.#missed(error);
    }
  }

  #missed(error: unknown): void {
    this.#failures += 1;
    const [{ log }, fields] = [this.#options, error === null ? {} : errorWarning(error)];
    if (this.#failures !== WARN_AFTER) log.debug(fields, "this process's status report was not written");
    else
      log.warn(
        { ...problemWarning('SQL_STORE_UNWRITABLE'), ...fields },
        "Cannot write to the SQL store; this process's status report is missing there.",
      );
  }
}
