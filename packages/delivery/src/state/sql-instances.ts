import type { InstanceStore, InstanceReport, Logger, RenewingInstanceStore } from '@strandline/core';
import { within } from '@strandline/core/timing';
import { isRetryable } from '../support/errors.js';
import { errorWarning, problemWarning } from '../support/warnings.js';
import { LEFT_OUT, redacted } from './redact.js';
import { aged, changeOf } from './report-changes.js';
import type { StateTables } from './state-tables.js';

/** Marks the details of a report in the offset store as a copy of one in the SQL store. */
const COPY = 'copyOfSqlStore';
/** Milliseconds after which a report goes to the offset store too, well before the previous one expires. */
const SLOW_WRITE = 1_000;
/** Milliseconds after a write in which mere progress is not written. Every second report is then. */
const PROGRESS_DELAY = 1_500;
/** Milliseconds for which a written report is remembered. Some are left to expire. */
const REMEMBERED = 300_000;
/** Consecutive reports that must fail before that is a problem. Fewer may be lost to a reconnect. */
const FAILURES = 3;

type Outcome = 'stored' | 'failed' | 'unused';

/** Whether one of the offset store's reports is from a process that does not use the state tables. */
export function hasOlderProcess(reports: readonly InstanceReport[]): boolean {
  return reports.some(({ details }) => typeof details !== 'object' || details === null || !(COPY in details));
}

/**
 * Instance reports in the SQL store. While an older process runs, the offset store gets a copy without keys and error
 * texts, so that older commands still see every process. It also gets one while the SQL store refuses or delays the report,
 * as a read-only server or a locked table does.
 */
export class MirroredInstances implements InstanceStore {
  readonly #tables: StateTables;
  readonly #offsets: InstanceStore;
  readonly #log: Logger;
  /** Ids of the reports that this process has in the offset store. */
  readonly #inOffsets = new Set<string>();
  /** The writes in progress, by the id of their report. */
  readonly #writing = new Map<string, Promise<Outcome>>();
  /** By id, the last report that the SQL store is known to have, and when it was written. */
  readonly #written = new Map<string, { readonly report: InstanceReport; readonly at: number }>();
  #failures = 0;
  /** The error of the last write that has ended. */
  #error: unknown = null;

  constructor(tables: StateTables, offsets: InstanceStore, log: Logger) {
    this.#tables = tables;
    this.#offsets = offsets;
    this.#log = log;
  }

  /** False while this process's reports do not reach the SQL store. */
  get isWritable(): boolean {
    return this.#failures < FAILURES;
  }

  /** Rejects only if the offset store is unreachable: readiness depends on that store, and not on the SQL store. */
  async report(pipeline: string, report: InstanceReport, ttl: number): Promise<void> {
    const inSql = await this.#reportInSql(pipeline, report, ttl);
    if (inSql === 'stored' && !hasOlderProcess(await this.#offsets.list(pipeline))) {
      if (this.#inOffsets.delete(report.id)) await this.#offsets.leave(pipeline, report.id);
      return;
    }
    const details = { ...(redacted(report.details, () => LEFT_OUT) as object), [COPY]: true };
    this.#inOffsets.add(report.id);
    await this.#offsets.report(pipeline, inSql === 'unused' ? report : { ...report, details }, ttl);
  }

  /**
   * For a process whose `report` still waits for the offset store. Its report in the SQL store must not expire meanwhile, because a
   * rebuild would take the process for dead, and run beside its handlers.
   */
  renew(pipeline: string, report: InstanceReport, ttl: number): void {
    if (!this.#writing.has(report.id)) void this.#reportInSql(pipeline, report, ttl);
  }

  async leave(pipeline: string, id: string): Promise<void> {
    const isCopied = this.#inOffsets.delete(id);
    if (isCopied) await this.#offsets.leave(pipeline, id);
    await this.#writing.get(id);
    this.#written.delete(id);
    const store = await this.#tables.open();
    if (store !== null) await store.instances.leave(pipeline, id);
    else if (!isCopied) await this.#offsets.leave(pipeline, id);
  }

  /** Either store is enough if it shows that the pipeline runs. Otherwise an error must not look like an empty list. */
  async list(pipeline: string): Promise<readonly InstanceReport[]> {
    let own: readonly InstanceReport[];
    try {
      own = (await this.#tables.reports(pipeline)).map(aged);
    } catch (error) {
      const copies = await this.#offsets.list(pipeline);
      if (copies.some(({ state, epoch }) => state === 'running' && epoch !== null)) return copies;
      throw error;
    }
    const others = await this.#offsets.list(pipeline).catch((error: unknown) => {
      if (own.length === 0 || !isRetryable(error)) throw error;
      return [];
    });
    return [...own, ...others.filter(({ id }) => !own.some((report) => report.id === id))];
  }

  /** A write that waits, as for a lock, is not repeated until it has ended. */
  async #reportInSql(pipeline: string, report: InstanceReport, ttl: number): Promise<Outcome> {
    let outcome: Outcome = 'failed';
    if (!this.#writing.has(report.id)) {
      const writing = this.#write(pipeline, report, ttl).finally(() => this.#writing.delete(report.id));
      this.#writing.set(report.id, writing);
      if (await within(SLOW_WRITE, writing)) outcome = await writing;
    }
    this.#count(outcome);
    return outcome;
  }

  async #write(pipeline: string, report: InstanceReport, ttl: number): Promise<Outcome> {
    try {
      const store = await this.#tables.open();
      if (store !== null) await this.#save(store.instances, pipeline, report, ttl);
      this.#error = null;
      return store === null ? 'unused' : 'stored';
    } catch (error) {
      this.#error = error;
      return 'failed';
    }
  }

  async #save(
    store: RenewingInstanceStore,
    pipeline: string,
    report: InstanceReport,
    ttl: number,
  ): Promise<void> {
    const at = performance.now();
    for (const [id, written] of this.#written) if (at - written.at > REMEMBERED) this.#written.delete(id);
    const last = this.#written.get(report.id);
    // A failure must outlast its process, and a renewed report lasts only as long as that process's heartbeat.
    const change = last === undefined || report.state === 'failed' ? 'other' : changeOf(last.report, report);
    if (change === 'progress' && at - (last?.at ?? 0) < PROGRESS_DELAY) return;
    // After a failure it is unknown which report the store has.
    this.#written.delete(report.id);
    // A reader ages a renewed report, which is right only if its time has advanced.
    const isOlder = change === 'none' && report.reportedAt !== last?.report.reportedAt;
    const renewed = isOlder ? await store.renew?.(pipeline, report, ttl) : undefined;
    if (renewed === undefined) await store.report(pipeline, report, ttl);
    this.#written.set(report.id, renewed === 'kept' && last !== undefined ? last : { report, at });
  }

  #count(outcome: Outcome): void {
    const wasWritable = this.isWritable;
    this.#failures = outcome === 'failed' ? this.#failures + 1 : 0;
    if (this.isWritable === wasWritable) return;
    if (this.isWritable) this.#log.info({}, 'The SQL store accepts writes again.');
    else
      this.#log.warn(
        { ...problemWarning('SQL_STORE_UNWRITABLE'), ...(this.#error !== null && errorWarning(this.#error)) },
        'Cannot write to the SQL store; reporting the status of this process in the offset store meanwhile.',
      );
  }
}
