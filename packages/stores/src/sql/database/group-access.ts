import {
  advise,
  fail,
  pass,
  strandline,
  warn,
  type Finding,
  type MigrationReport,
  type Verdict,
} from '@strandline/core';
import { tryCreating } from './attempts.js';
import type { Result, SqlSession, Value } from './dialect.js';
import { LettersError, PERHAPS_DROPPED, problemOf, setUpOr } from './errors.js';
import { migrate, pendingMigrations } from './migrate.js';
import { tableName, type Namespace, type TableGroup } from './table-group.js';
import type { Transactions } from './transactions.js';

/** A group of tables that a pipeline can be configured to use, beside the dead letters. */
export interface FeatureGroup extends TableGroup {
  /** Why the tables are needed, as doctor prints it. */
  readonly why: string;
  /** Whether a pipeline that is configured to use them cannot run without them. */
  readonly isRequired: boolean;
  /** See `MigrationReport.conversion`. It is asked only if the tables exist. */
  conversion?(access: GroupAccess): Promise<string | undefined>;
}

/** One group's tables over one connection. Schema errors name the group. */
export class GroupAccess {
  readonly group: FeatureGroup;
  readonly namespace: Namespace;
  readonly #transactions: Transactions;

  constructor(group: FeatureGroup, namespace: Namespace, transactions: Transactions) {
    this.group = group;
    this.namespace = namespace;
    this.#transactions = transactions;
  }

  table(name: string): string {
    return tableName(this.namespace, name);
  }

  /** Runs `work` in one transaction. */
  run<T>(work: (session: SqlSession) => Promise<T>): Promise<T> {
    return this.#transactions.run(work).catch(this.#rethrow);
  }

  /** Runs one statement outside a transaction. */
  rows(sql: string, values: readonly Value[]): Promise<Result['rows']> {
    return this.#transactions.rows(sql, values).catch(this.#rethrow);
  }

  /** Like `rows`, but there are none until the tables have been created. */
  rowsIfCreated(sql: string, values: readonly Value[]): Promise<Result['rows']> {
    return this.rows(sql, values).catch(async (error: unknown) => {
      const isRefused = error instanceof LettersError && error.code === 'LETTERS_SCHEMA';
      if (isRefused && (await this.migrate({ apply: false })).from === null) return [];
      throw error;
    });
  }

  /** Reports pending migrations and, with `apply`, runs them. Without DDL rights it throws `LETTERS_SCHEMA` with the SQL. */
  migrate({ apply }: { readonly apply: boolean }): Promise<MigrationReport> {
    return (apply ? migrate : pendingMigrations)(this.#transactions, this.namespace, this.group);
  }

  async diagnose(): Promise<Finding> {
    const verdict = await this.#verdict().catch((error: unknown) => {
      if (!(error instanceof LettersError) || error.code !== 'LETTERS_SCHEMA') throw error;
      return fail(problemOf(error), error);
    });
    return { check: `${this.group.name}-tables`, why: this.group.why, ...verdict };
  }

  async #verdict(): Promise<Verdict> {
    const { from, to, sql } = await this.migrate({ apply: false });
    if (sql === '') {
      await this.checkPrivileges();
      const conversion = await this.group.conversion?.(this);
      return conversion === undefined
        ? pass('the tables exist, and this user can use them')
        : warn('the tables have data in the format of an earlier release', conversion);
    }
    if (from !== null)
      return warn(
        `the tables need a migration to version ${String(to)}; the next start applies it if this user can alter them`,
        sql,
      );
    const refusal = await tryCreating(this.#transactions, this.namespace, this.group);
    if (refusal === null) return pass('the tables do not exist yet; the next start creates them');
    return (this.group.isRequired ? fail : warn)(
      `the tables do not exist, and this user cannot create them (${refusal})`,
      setUpOr(this.namespace, sql),
    );
  }

  /** EXPLAIN needs the privileges of its statement, and runs nothing. */
  async checkPrivileges(): Promise<void> {
    for (const { name } of this.group.tables) {
      await this.rows(`explain ${this.namespace.dialect.copyNothing(this.table(name))}`, []);
      await this.rows(`explain delete from ${this.table(name)} where 1 = 0`, []);
    }
  }

  readonly #rethrow = (error: unknown): never => {
    const cause = error instanceof LettersError && error.code === 'LETTERS_SCHEMA' ? error.cause : null;
    if (!(cause instanceof Error)) throw error;
    const tables = this.group.tables.map(({ name }) => this.table(name)).join(', ');
    const isMissing = ['table-missing', 'database-missing'].includes(this.namespace.dialect.errorKind(cause));
    throw new LettersError(
      'LETTERS_SCHEMA',
      `Cannot use the ${this.group.name} tables at ${this.namespace.name} (${cause.message}).${isMissing ? ` ${PERHAPS_DROPPED}` : ''}`,
      setUpOr(
        this.namespace,
        advise`If they are missing, run the SQL that ${strandline('migrate')} prints. Otherwise grant select, insert, update and delete on ${tables}.`,
      ),
      { cause },
    );
  };
}
