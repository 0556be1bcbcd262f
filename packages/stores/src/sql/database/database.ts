import type { Finding, MigrationReport } from '@strandline/core';
import { MysqlEndpoint } from '@strandline/sql';
import type { Dialect } from './dialect.js';
import { GroupAccess, type FeatureGroup } from './group-access.js';
import { Links } from './links.js';
import { migrate, pendingMigrations } from './migrate.js';
import { Mysql } from './mysql.js';
import type { ValidOptions } from './options.js';
import { pipelineRows } from './pipeline-rows.js';
import { Postgres } from './postgres.js';
import type { BaseGroup, Namespace } from './table-group.js';
import { Transactions } from './transactions.js';

/** The database of a SQL store: its connections and its groups of tables. Nothing connects before its first use. */
export class Database {
  readonly namespace: Namespace;
  /** The calls of the base group, in which the other groups queue by default. */
  readonly transactions: Transactions;
  readonly links: Links;
  readonly #options: ValidOptions;
  readonly #base: BaseGroup;
  readonly #groups: readonly FeatureGroup[];
  readonly #used = new Map<FeatureGroup, GroupAccess>();

  /** @param groups every other group that may hold rows, whether or not this process uses it */
  constructor(options: ValidOptions, base: BaseGroup, groups: readonly FeatureGroup[] = []) {
    this.#options = options;
    this.#base = base;
    this.#groups = groups;
    const dialect = dialectOf(options);
    const { schema, prefix, createsSchema = false } = options;
    this.namespace = { name: dialect.name, schema, prefix, dialect, createsSchema };
    this.links = new Links(dialect, options, base.ddl(this.namespace));
    this.transactions = new Transactions(this.links);
  }

  /** Declares that a group is used, so that `migrate` and `diagnose` cover it. */
  use(group: FeatureGroup): GroupAccess {
    const access = this.#used.get(group) ?? new GroupAccess(group, this.namespace, this.transactions);
    this.#used.set(group, access);
    return access;
  }

  /** A group whose calls do not queue behind those of others, without declaring that it is used. */
  open(group: FeatureGroup, pool: 'shared' | 'fixed' = 'shared'): GroupAccess {
    return new GroupAccess(group, this.namespace, new Transactions(this.links, this.links[pool]));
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
    await this.links.close();
    if (this.#options.endpoint instanceof MysqlEndpoint) await this.#options.endpoint.killed();
  }
}

function dialectOf({ endpoint, ...timeouts }: ValidOptions): Dialect {
  return endpoint instanceof MysqlEndpoint ? new Mysql(endpoint, timeouts) : new Postgres(endpoint, timeouts);
}
