import type { InstanceReport, InstanceStore, RenewingInstanceStore } from '@strandline/core';
import { REPORT_FORMAT } from './former-controls.js';
import { aged, changeOf } from './report-changes.js';

/**
 * Milliseconds after a write in which a report that differs only in its progress is not written. An owner reports once a second, and
 * each write adds to the database's log, so a busy owner writes only every second report. Any other change is written at once.
 */
const PROGRESS_DELAY = 1_500;
/** Milliseconds for which a written report is remembered. Some are left to expire. */
const REMEMBERED = 300_000;

/** Instance reports in the SQL store, with as few writes as keep them current. */
export class SqlInstances implements InstanceStore {
  readonly #store: RenewingInstanceStore;
  readonly #open: () => Promise<void>;
  /** By id, the last report that the SQL store is known to have, and when it was written. */
  readonly #written = new Map<string, { readonly report: InstanceReport; readonly at: number }>();

  /** @param open creates the tables, or throws the reason why they cannot be written */
  constructor(store: RenewingInstanceStore, open: () => Promise<void>) {
    this.#store = store;
    this.#open = open;
  }

  async leave(pipeline: string, id: string): Promise<void> {
    this.#written.delete(id);
    await this.#store.leave(pipeline, id);
  }

  async list(pipeline: string): Promise<readonly InstanceReport[]> {
    return (await this.#store.list(pipeline)).map(({ format: _format, ...report }) => aged(report));
  }

  async report(pipeline: string, given: InstanceReport, ttl: number): Promise<void> {
    await this.#open();
    const [store, report] = [this.#store, { ...given, format: REPORT_FORMAT }];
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
}
