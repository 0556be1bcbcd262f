import type { Finding, MigrationReport } from '@strandline/core';
import { MysqlEndpoint } from '@strandline/sql';
import { Connection } from './connection.js';
import type { Dialect } from './dialect.js';
import { GroupAccess, type FeatureGroup } from './group-access.js';
import { migrate, pendingMigrations } from './migrate.js';
import { Mysql } from './mysql.js';
import type { ValidOptions } from './options.js';
import { pipelineRows } from './pipeline-rows.js';
import { Postgres } from './postgres.js';
import { PrimaryTracker } from './primary-tracker.js';
import type { BaseGroup, Namespace } from './table-group.js';
import { Transactions } from './transactions.js';

/** The database of a SQL store: its connections and its groups of tables. Nothing connects before its first use. */
export class Database {
  readonly namespace: Namespace;
  /** The connection of the base group, which the other groups share by default. */
  readonly transactions: Transactions;
  readonly primary: PrimaryTracker;
  readonly #options: ValidOptions;
  readonly #base: BaseGroup;
  readonly #groups: readonly FeatureGroup[];
  readonly #used = new Map<FeatureGroup, GroupAccess>();
  readonly #dedicated: Transactions[] = [];

  /** @param groups every other group that may hold rows, whether or not this process uses it */
  constructor(options: ValidOptions, base: BaseGroup, groups: readonly FeatureGroup[] = []) {
    this.#options = options;
    this.#base = base;
    this.#groups = groups;
    const dialect = dialectOf(options);
    this.namespace = { name: dialect.name, schema: options.schema, prefix: options.prefix, dialect };
    this.primary = new PrimaryTracker(dialect, options.statementTimeout);
    this.transactions = this.#connect();
  }

  /**
   * Declares that a group is used, so that `migrate` and `diagnose` cover it. A connection runs one statement at a time:
   * bulk work asks for a `dedicated` one, which is closed with the database.
   */
  use(group: FeatureGroup, connection: 'shared' | 'dedicated' = 'shared'): GroupAccess {
    const shared = this.#used.get(group) ?? new GroupAccess(group, this.namespace, this.transactions);
    this.#used.set(group, shared);
    return connection === 'shared' ? shared : this.open(group);
  }

  /** A group over a dedicated connection, without declaring that it is used. */
  open(group: FeatureGroup): GroupAccess {
    const transactions = this.#connect();
    this.#dedicated.push(transactions);
    return new GroupAccess(group, this.namespace, transactions);
  }

  /** Migrates the base group and every group in use. */
  async migrate({ apply }: { readonly apply: boolean }): Promise<MigrationReport> {
    const report = await (apply ? migrate : pendingMigrations)(this.transactions, this.namespace, this.#base);
    if (this.#used.size === 0) return report;
    const groups = [{ name: this.#base.name, ...report }];
    for (const [group, access] of this.#used) {
      const own = await access.migrate({ apply });
      const conversion = own.from !== null && own.sql === '' ? await group.conversion?.(access) : undefined;
      groups.push({ name: group.name, ...own, ...(conversion !== undefined && { conversion }) });
    }
    const scripts = groups.map(({ sql }) => sql).filter((sql) => sql !== '');
    return { ...report, sql: scripts.join('\n'), groups };
  }

  /** One finding for each group in use. */
  async diagnose(): Promise<readonly Finding[]> {
    const findings: Finding[] = [];
    for (const access of this.#used.values()) findings.push(await access.diagnose());
    return findings;
  }

  async pipelineRows(pipelines: readonly string[], remove: boolean): ReturnType<typeof pipelineRows> {
    return pipelineRows(this.transactions, this.namespace, [this.#base, ...this.#groups], pipelines, remove);
  }

  async close(): Promise<void> {
    const closed = [this.transactions, ...this.#dedicated].map((transactions) => transactions.close());
    this.primary.close();
    await Promise.all(closed);
    if (this.#options.endpoint instanceof MysqlEndpoint) await this.#options.endpoint.killed();
  }

  #connect(): Transactions {
    const { dialect } = this.namespace;
    const connection = new Connection(dialect, this.#options, this.#base.ddl(this.namespace), this.primary);
    return new Transactions(connection, dialect);
  }
}

function dialectOf({ endpoint, ...timeouts }: ValidOptions): Dialect {
  return endpoint instanceof MysqlEndpoint ? new Mysql(endpoint, timeouts) : new Postgres(endpoint, timeouts);
}
