import type { InstanceReport, RenewingInstanceStore } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import type { Row, Value } from '../database/dialect.js';
import type { GroupAccess } from '../database/group-access.js';
import { integerOf } from '../database/row.js';
import { hashOf } from '../database/text.js';
import { NOW } from './clock.js';
import type { Heartbeats } from './heartbeats.js';

/** Milliseconds between writes of an unchanged report. */
const REWRITE_INTERVAL = 60_000;
/** Milliseconds that a reader gives a process without a heartbeat to reconnect, and between its checks. */
const RECONNECT_GRACE = 2_500;
const POLL_INTERVAL = 200;

const ON_CONFLICT = {
  postgres:
    'on conflict (pipeline_hash, instance_hash) do update set expires_at = excluded.expires_at, report = excluded.report',
  mysql: 'on duplicate key update expires_at = values(expires_at), report = values(report)',
};

const OF_INSTANCE = 'pipeline_hash = ? and instance_hash = ?';

/** A report with a lease counts only while its process has a heartbeat. */
interface StoredReport extends InstanceReport {
  readonly lease?: { readonly server: string; readonly writtenAt: number; readonly ttl: number };
}

/** One row for each process. */
export class SqlInstances implements RenewingInstanceStore {
  readonly #access: GroupAccess;
  readonly #heartbeats: Heartbeats;
  readonly #table: string;
  readonly #now: string;
  /** The columns `now`, `server` and `is_primary`. */
  readonly #facts: string;
  /** Killed processes leave rows behind. Each process deletes the expired ones with its first report. */
  readonly #swept = new Set<string>();
  /** By pipeline and lease: since when this reader has found no heartbeat. */
  readonly #silent = new Map<string, ReadonlyMap<string, number>>();

  constructor(access: GroupAccess, heartbeats: Heartbeats) {
    const { kind, server, isPrimary } = access.namespace.dialect;
    this.#access = access;
    this.#heartbeats = heartbeats;
    this.#table = access.table('instances');
    this.#now = NOW[kind];
    this.#facts = `${this.#now} as now, ${server} as server, case when ${isPrimary} then 1 else 0 end as is_primary`;
  }

  async report(pipeline: string, report: StoredReport, ttl: number): Promise<void> {
    await this.#write(
      `insert into ${this.#table} (pipeline_hash, instance_hash, expires_at, report)
        values (?, ?, ${this.#now} + ?, ?) ${ON_CONFLICT[this.#access.namespace.dialect.kind]}`,
      [hashOf(pipeline), hashOf(report.id), Math.ceil(ttl), JSON.stringify(report)],
    );
    if (this.#swept.has(pipeline)) return;
    this.#swept.add(pipeline);
    await this.sweep(pipeline);
  }

  async sweep(pipeline: string): Promise<void> {
    await this.#write(`delete from ${this.#table} where pipeline_hash = ? and expires_at <= ${this.#now}`, [
      hashOf(pipeline),
    ]);
  }

  async renew(pipeline: string, report: InstanceReport, ttl: number): Promise<'kept' | 'written'> {
    const [row = {}] = await this.#access.rows(
      `select ${this.#facts}, coalesce((select expires_at from ${this.#table} where ${OF_INSTANCE}), 0) as expires_at`,
      [hashOf(pipeline), hashOf(report.id)],
    );
    const now = integerOf(row, 'now');
    // On a read-only server the write fails, and so tells the caller.
    if (integerOf(row, 'is_primary') !== 1 || !(await this.#heartbeats.beat(report.id, secondOf(now)))) {
      await this.report(pipeline, report, ttl);
      return 'written';
    }
    if (integerOf(row, 'expires_at') - now > ttl) return 'kept';
    const lease = { server: String(row['server']), writtenAt: now, ttl };
    await this.report(pipeline, { ...report, lease }, REWRITE_INTERVAL + ttl);
    return 'written';
  }

  async leave(pipeline: string, id: string): Promise<void> {
    await this.#write(`delete from ${this.#table} where ${OF_INSTANCE}`, [hashOf(pipeline), hashOf(id)]);
    await this.#heartbeats.end(id);
  }

  /** A lost connection looks like a dead process, so this waits until the process has had time to reconnect. */
  async list(pipeline: string): Promise<readonly InstanceReport[]> {
    for (;;) {
      const rows = await this.#access.rowsIfCreated(
        `select report, expires_at, ${this.#facts} from ${this.#table} where pipeline_hash = ? and expires_at > ${this.#now}`,
        [hashOf(pipeline)],
      );
      const reports: InstanceReport[] = [];
      const silent: Row[] = [];
      for (const row of rows) {
        const found = await this.#read(row);
        if (found === 'silent') silent.push(row);
        else if (found !== 'expired') reports.push(found);
      }
      if (this.#isGraceOver(pipeline, silent)) {
        for (const row of silent) await this.#deleteSilent(pipeline, row);
        return reports;
      }
      await pause(POLL_INTERVAL);
    }
  }

  async #read(row: Row): Promise<InstanceReport | 'silent' | 'expired'> {
    const { lease, ...report } = reportOf(row);
    if (lease === undefined) return report;
    // A replica has the row, but not the locks of its primary.
    if (integerOf(row, 'is_primary') !== 1 && String(row['server']) !== lease.server) return report;
    const now = secondOf(integerOf(row, 'now'));
    const second = await this.#heartbeats.last(report.id, Math.min(now, secondOf(lease.writtenAt)), now);
    if (second === null) return 'silent';
    if ((now - second) * 1_000 > lease.ttl) return 'expired';
    return { ...report, unchangedFor: Math.max(0, second - secondOf(lease.writtenAt)) * 1_000 };
  }

  #isGraceOver(pipeline: string, silent: readonly Row[]): boolean {
    const now = performance.now();
    const known = this.#silent.get(pipeline);
    const leases = silent.map((row) => `${reportOf(row).id} ${String(integerOf(row, 'expires_at'))}`);
    const since = new Map(leases.map((lease) => [lease, known?.get(lease) ?? now]));
    this.#silent.set(pipeline, since);
    return [...since.values()].every((first) => now - first >= RECONNECT_GRACE);
  }

  /** Spares other readers the wait, if this one may write. */
  async #deleteSilent(pipeline: string, row: Row): Promise<void> {
    if (integerOf(row, 'is_primary') !== 1) return;
    await this.#write(`delete from ${this.#table} where ${OF_INSTANCE} and expires_at = ?`, [
      hashOf(pipeline),
      hashOf(reportOf(row).id),
      integerOf(row, 'expires_at'),
    ]).catch(() => undefined);
  }

  /** Like every write of the store, it runs in a read-write transaction, whatever the role's default is. */
  async #write(sql: string, values: readonly Value[]): Promise<void> {
    await this.#access.run((session) => session.run(sql, values));
  }
}

function reportOf(row: Row): StoredReport {
  return JSON.parse(String(row['report'])) as StoredReport;
}

function secondOf(milliseconds: number): number {
  return Math.floor(milliseconds / 1_000);
}
