import {
  codeOf,
  POSTGRES_INSTANCE,
  OWN_SCHEMA,
  postgresLiteral,
  quoteName,
  quoteTable,
} from '@strandline/sql';
import { ignore, without, type Found, type InboxRecords, type StatementLimit } from '../common/database.js';
import { unwrapped } from '../common/driver-errors.js';
import { ormCommitError } from '../common/errors.js';
import type { OrmDialect, OrmSession } from './dialect.js';
import type { Library } from './libraries/orm.js';
import type { BoundSql, OrmTransaction } from './transactions.js';
import {
  CLOSE_GUARD,
  commitFailure,
  isGuardGone,
  isInFailedTransaction,
  isRefusedCommit,
  limitShared,
  OPEN_GUARD,
  TRIP_GUARD,
} from '../common/postgres-guard.js';
import { deleteRecords, postgresNow, selectRelated } from '../statements/postgres-records.js';
import { POSTGRES_TABLE } from '../statements/postgres-table.js';
import type { Sql } from '../common/sql.js';

const NO_TRANSACTION = '25P01';
const DISCONNECT = 'SELECT pg_catalog.pg_terminate_backend(pg_catalog.pg_backend_pid()) AS ended';
/** Leaves a failed transaction. The new one keeps a pooler from passing the connection on, and the effect from committing. */
const RESTART = 'ROLLBACK AND CHAIN';

export function isInPostgresTransaction(sql: Sql): Promise<boolean> {
  return sql('SAVEPOINT strandline_inbox').then(
    () => true,
    (error: unknown) => {
      if (codeOf(error) === NO_TRANSACTION) return false;
      throw error;
    },
  );
}

/** @param trial a transaction of the library, with the savepoint of `isInPostgresTransaction` */
export async function ormPostgres<Tx>(
  trial: OrmTransaction<Tx>,
  { runJoined }: Library<Tx>,
): Promise<OrmDialect> {
  const probe = runJoined && trial.sqlVia(runJoined)("SELECT 'first' AS a; SELECT 'last' AS a");
  const rows = await probe?.catch(() => trial.sql('ROLLBACK TO SAVEPOINT strandline_inbox'));
  const join = rows?.at(-1)?.[0] === 'last' ? runJoined : undefined;
  return {
    ...POSTGRES,
    session: ({ sql, sqlVia }, table) => new PostgresSession(sql, join && sqlVia(join), table),
  };
}

const POSTGRES: Omit<OrmDialect, 'session'> = {
  kind: 'postgres',
  table: POSTGRES_TABLE,

  async schemas(sql, { schema, name }) {
    const target = schema ?? OWN_SCHEMA;
    // The catalog shows a table also to a user who may not use its schema. A pool had the default search path, if the ORM has another.
    // `reset_val` is the path with which the connection began, before anybody set one for a tenant.
    const [[visible = '', targetExists, targetHasTable, user = ''] = []] = await sql(`SELECT
      (SELECT nspname::text FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
        WHERE relname = ${postgresLiteral(name)} AND (pg_table_is_visible(c.oid) OR nspname IN (current_user, 'public')
          OR nspname IN (SELECT btrim(unnest(string_to_array(reset_val, ',')), ' "') FROM pg_settings WHERE name = 'search_path'))
        ORDER BY pg_table_is_visible(c.oid) DESC, nspname = 'public' LIMIT 1) AS visible,
      (to_regnamespace(${postgresLiteral(quoteName(target))}) IS NOT NULL)::text AS target,
      EXISTS (SELECT FROM pg_class WHERE relnamespace = to_regnamespace(${postgresLiteral(quoteName(target))})
        AND relname = ${postgresLiteral(name)})::text AS present,
      quote_ident(current_user) AS login`);
    return {
      visible: visible || null,
      target,
      targetExists: targetExists === 'true',
      targetHasTable: targetHasTable === 'true',
      user,
    };
  },

  move: (from, { schema }) => `ALTER TABLE ${quoteTable(from)} SET SCHEMA ${quoteName(schema ?? '')}`,
};

/** The digests of `records` that are committed. */
export async function selectCommitted(
  sql: BoundSql,
  table: string,
  { inbox, digests }: InboxRecords,
): Promise<string[]> {
  // OFFSET keeps the subquery apart, so that each record is read by the primary key whatever the statistics say.
  const rows = await sql(
    `SELECT digest FROM unnest(string_to_array($2::text, ',')) AS digest
      WHERE EXISTS (SELECT FROM ${table} WHERE inbox = $1::text AND event = decode(digest, 'hex') OFFSET 0)`,
    inbox,
    digests.join(),
  );
  return rows.flat();
}

/** Three statements beside the effect's own: the guard, the records with the server's name, and the guard again. The first two may be joined. */
class PostgresSession implements OrmSession {
  server: string | null = null;
  readonly #sql: BoundSql;
  readonly #joined: BoundSql | undefined;
  readonly #table: string;
  /** The backend and the start of its transaction. Behind a pooler, the backend alone may be another client's by now. */
  #transaction = '';
  #isRecorded = false;

  constructor(sql: BoundSql, joined: BoundSql | undefined, table: string) {
    this.#sql = sql;
    this.#joined = joined;
    this.#table = table;
  }

  async record(records: InboxRecords, also?: InboxRecords): Promise<Found> {
    const insert = `INSERT INTO ${this.#table} (inbox, event, recorded_at)
      SELECT $1::text, decode(digest, 'hex'), ${postgresNow(records.lead)} FROM unnest(string_to_array($2::text, ',')) AS digest
      ON CONFLICT (inbox, event) DO NOTHING RETURNING encode(event, 'hex') AS digest`;
    const insertedAlso =
      also &&
      (await this.#sql(
        `WITH inserted AS (${insert}) SELECT digest FROM inserted`,
        also.inbox,
        also.digests.join(),
      ));
    const existingAlso = without(also?.digests ?? [], insertedAlso?.flat() ?? []);
    // A witness is lacking if its insert succeeds.
    const { witnesses = [] } = records;
    const [[server = null, transaction = '', inserted = ''] = []] = await this.#withGuard(
      `WITH inserted AS (${insert})
      SELECT ${POSTGRES_INSTANCE} AS server, concat_ws(' ', pg_backend_pid(), extract(epoch FROM now())) AS began,
        string_agg(digest, ',') AS digests FROM inserted`,
      records.inbox,
      [...witnesses, ...records.digests].join(),
    );
    this.server = server;
    this.#transaction = transaction;
    this.#isRecorded = true;
    const added = inserted.split(',');
    const existing = without(records.digests, added);
    return {
      lacking: witnesses.filter((digest) => added.includes(digest)),
      existing,
      existingAlso,
      related: await selectRelated(this.#sql, this.#table, records, existing),
    };
  }

  async #withGuard(text: string, ...values: readonly string[]): Promise<string[][]> {
    if (this.#joined !== undefined) return this.#joined(`${OPEN_GUARD}; ${text}`, ...values);
    await this.#sql(OPEN_GUARD);
    return this.#sql(text, ...values);
  }

  limit(longest: number): Promise<StatementLimit> {
    return limitShared(this.#sql, longest);
  }

  unrecord(records: InboxRecords): Promise<void> {
    return deleteRecords(this.#sql, this.#table, records);
  }

  async isNewerThan(time: number): Promise<boolean> {
    const [[age = ''] = []] = await this.#sql(
      'SELECT extract(epoch FROM clock_timestamp() - backend_start)::text AS age FROM pg_stat_activity WHERE pid = pg_backend_pid()',
    );
    // After SET ROLE, a session may not see its own start.
    return age === '' || Number(age) * 1_000 < performance.now() - time;
  }

  async beforeCommit(): Promise<void> {
    await this.#sql(CLOSE_GUARD).catch((error: unknown) => {
      throw commitFailure(error);
    });
  }

  commitFailure(error: unknown): unknown {
    return commitFailure(unwrapped(error), ormCommitError);
  }

  async beforeRollback(): Promise<boolean> {
    if (!this.#isRecorded) return false;
    const error = await this.#sql(TRIP_GUARD).catch((failure: unknown) => failure);
    if (isRefusedCommit(error) || isInFailedTransaction(error)) return false;
    if (isGuardGone(error)) return true;
    throw error;
  }

  async isReadOnly(): Promise<boolean> {
    await this.#sql(RESTART);
    return String(await this.#sql("SELECT current_setting('transaction_read_only') AS setting")) === 'on';
  }

  async disarm(): Promise<void> {
    await this.#sql(RESTART);
    await this.#sql('SET TRANSACTION READ ONLY');
  }

  async disconnect(): Promise<void> {
    const isRefused = (): Promise<boolean> => this.#sql(DISCONNECT).then(() => false, isInFailedTransaction);
    let mustRestart = await isRefused();
    // Both are sent together, so that no statement of the effect comes between them and fails the new transaction.
    while (mustRestart) [, mustRestart] = await Promise.all([this.#sql(RESTART).catch(ignore), isRefused()]);
  }

  async interrupt(other: Sql, what: 'statement' | 'connection'): Promise<void> {
    await other(`SELECT pg_catalog.pg_${what === 'statement' ? 'cancel' : 'terminate'}_backend(pid) AS ended FROM pg_stat_activity
      WHERE concat_ws(' ', pid, extract(epoch FROM xact_start)) = ${postgresLiteral(this.#transaction)}`);
  }
}
