import type { Finding, MigrationReport } from '@strandline/core';
import { MysqlEndpoint } from '@strandline/sql';
import { Connection } from './connection.js';
import type { Dialect } from './dialect.js';
import { GroupAccess, type FeatureGroup } from './group-access.js';
import { migrate, pendingMigrations } from './migrate.js';
import { Mysql } from './mysql.js';
import type { ValidOptions } from './options.js';
import { pipelineRows } from './pipeline-rows.js';
import { Pool } from './pool.js';
import { Postgres } from './postgres.js';
import { PrimaryTracker } from './primary-tracker.js';
import type { BaseGroup, Namespace } from './table-group.js';
import { Transactions } from './transactions.js';

/** The database of a SQL store: its connections and its groups of tables. Nothing connects before its first use. */
export class Database {
  readonly namespace: Namespace;
  /** The calls of the base group, in which the other groups queue by default. */
  readonly transactions: Transactions;
  readonly primary: PrimaryTracker;
  readonly #options: ValidOptions;
  readonly #base: BaseGroup;
  readonly #groups: readonly FeatureGroup[];
  readonly #used = new Map<FeatureGroup, GroupAccess>();
  readonly #shared: Pool;
  readonly #pools: Pool[] = [];

  /** @param groups every other group that may hold rows, whether or not this process uses it */
  constructor(options: ValidOptions, base: BaseGroup, groups: readonly FeatureGroup[] = []) {
    this.#options = options;
    this.#base = base;
    this.#groups = groups;
    const dialect = dialectOf(options);
    const { schema, prefix, createsSchema = false } = options;
    this.namespace = { name: dialect.name, schema, prefix, dialect, createsSchema };
    this.primary = new PrimaryTracker(dialect, options.statementTimeout);
    this.#shared = this.#newPool();
    this.transactions = new Transactions(this.#shared, dialect);
  }

  /**
   * Declares that a group is used, so that `migrate` and `diagnose` cover it. A group that holds locks in its session
   * asks for a `dedicated` connection, which is closed with the database.
   */
  use(group: FeatureGroup, connection: 'shared' | 'dedicated' = 'shared'): GroupAccess {
    const shared = this.#used.get(group) ?? new GroupAccess(group, this.namespace, this.transactions);
    this.#used.set(group, shared);
    return connection === 'shared' ? shared : this.open(group, this.#newPool());
  }

  /** A group whose calls do not queue behind those of others, without declaring that it is used. */
  open(group: FeatureGroup, pool = this.#shared): GroupAccess {
    return new GroupAccess(group, this.namespace, new Transactions(pool, this.namespace.dialect));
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
    const closed = this.#pools.map((pool) => pool.close());
    this.primary.close();
    await Promise.all(closed);
    if (this.#options.endpoint instanceof MysqlEndpoint) await this.#options.endpoint.killed();
  }

  #newPool(): Pool {
    const { dialect } = this.namespace;
    const ddl = this.#base.ddl(this.namespace);
    const pool = new Pool(() => new Connection(dialect, this.#options, ddl, this.primary));
    this.#pools.push(pool);
    return pool;
  }
}

function dialectOf({ endpoint, ...timeouts }: ValidOptions): Dialect {
  return endpoint instanceof MysqlEndpoint ? new Mysql(endpoint, timeouts) : new Postgres(endpoint, timeouts);
}
