import {
  codeOf,
  POSTGRES_INSTANCE,
  OWN_SCHEMA,
  postgresLiteral,
  quoteName,
  quoteTable,
} from '@strandline/sql';
import { withDeadline } from '@strandline/core/timing';
import {
  ignore,
  NONE_FOUND,
  sideTimedOut,
  without,
  type Found,
  type InboxRecords,
  type StatementLimit,
} from '../common/database.js';
import { unwrapped } from '../common/driver-errors.js';
import { ormCommitError, rolledBackError } from '../common/errors.js';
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
import {
  deleteRecords,
  insertStatement,
  postgresNow,
  selectRelated,
} from '../statements/postgres-records.js';
import { POSTGRES_TABLE } from '../statements/postgres-table.js';
import type { Sql } from '../common/sql.js';

const NO_TRANSACTION = '25P01';
const DISCONNECT = 'SELECT pg_catalog.pg_terminate_backend(pg_catalog.pg_backend_pid()) AS ended';
/** Leaves a failed transaction. The new one keeps a pooler from passing the connection on, and the effect from committing. */
const RESTART = 'ROLLBACK AND CHAIN';

/** Milliseconds for which the next event's records may keep a commit's answer waiting for a lock. */
const CHAINED_LOCK_TIMEOUT = 50;
/** A witness is lacking if its insert succeeds. Not every library returns rows for several statements, so that must fail. */
const UNLESS_NEW =
  "ON CONFLICT (inbox, event) DO NOTHING RETURNING pg_catalog.current_setting('the inbox lacks an earlier record')";
/** The backends whose transaction has had no statement but the ORM's own beginning. */
const JUST_BEGUN = `SELECT pid::text AS pid FROM pg_catalog.pg_stat_activity
  WHERE state = 'idle in transaction' AND query ~* '^(begin|set transaction isolation level [a-z ]+)$'`;
/** Milliseconds for which the trial of a chain holds one connection and waits for another. */
const TRIAL_WAIT = 1_000;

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
  chainsRecords: true,

  // A wrapper around the driver may follow each BEGIN with a SET LOCAL. Only another connection can see that.
  async tryChain({ sql }, other) {
    const begun = await withDeadline(TRIAL_WAIT, other(JUST_BEGUN), sideTimedOut);
    if (!begun.flat().includes(String(await sql('SELECT pg_catalog.pg_backend_pid()::text AS pid'))))
      return false;
    await sql('COMMIT; BEGIN');
    return isInPostgresTransaction(sql);
  },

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

/** What the statement with the records tells. It holds for the further transactions of a chain too, because they have the same backend. */
interface Backend {
  readonly server: string | null;
  readonly pid: string;
  /** The start of that transaction, in Unix seconds. */
  readonly since: string;
  readonly isolation: string;
  readonly lockTimeout: string;
}

/**
 * Three statements beside the effect's own: the guard, the records with the server's name, and the guard again. The first two may be
 * joined. In a chain, the third is sent together with the commit and the next transaction's first two.
 */
class PostgresSession implements OrmSession {
  /** pg resets nothing by itself. */
  readonly mayChain = true;
  readonly #sql: BoundSql;
  readonly #joined: BoundSql | undefined;
  readonly #table: string;
  /** Known once the records are inserted, and in a chain from the start. */
  #backend: Backend | null = null;
  /** When the records and the guard were found to be there, on the monotonic clock. */
  #recordedAt: number | null = null;

  constructor(sql: BoundSql, joined: BoundSql | undefined, table: string) {
    this.#sql = sql;
    this.#joined = joined;
    this.#table = table;
  }

  get server(): string | null {
    return this.#backend?.server ?? null;
  }

  async record(records: InboxRecords, also?: InboxRecords): Promise<Found> {
    if (this.#recordedAt !== null) return NONE_FOUND;
    // A chain's empty transaction may be older than the key's previous one, and `now()` must not go back.
    const opening = this.#backend === null ? OPEN_GUARD : `${restart(this.#backend)}; ${OPEN_GUARD}`;
    const insert = `INSERT INTO ${this.#table} (inbox, event, recorded_at)
      SELECT $1::text, decode(digest, 'hex'), ${postgresNow(records.lead)} FROM unnest(string_to_array($2::text, ',')) AS digest
      ON CONFLICT (inbox, event) DO NOTHING RETURNING encode(event, 'hex') AS digest`;
    const insertedAlso =
      also &&
      (await this.#after(
        opening,
        `WITH inserted AS (${insert}) SELECT digest FROM inserted`,
        also.inbox,
        also.digests.join(),
      ));
    const existingAlso = without(also?.digests ?? [], insertedAlso?.flat() ?? []);
    // A witness is lacking if its insert succeeds.
    const { witnesses = [] } = records;
    const select = `WITH inserted AS (${insert})
      SELECT string_agg(digest, ',') AS digests, ${POSTGRES_INSTANCE} AS server, pg_backend_pid()::text AS pid,
        extract(epoch FROM now())::text AS since, current_setting('transaction_isolation') AS isolation,
        current_setting('lock_timeout') AS patience FROM inserted`;
    const values = [records.inbox, [...witnesses, ...records.digests].join()];
    const [[inserted = '', server = null, pid = '', since = '', isolation = '', lockTimeout = ''] = []] =
      await (also ? this.#sql(select, ...values) : this.#after(opening, select, ...values));
    this.#backend = { server, pid, since, isolation, lockTimeout };
    this.#recordedAt = performance.now();
    const added = inserted.split(',');
    const existing = without(records.digests, added);
    return {
      lacking: witnesses.filter((digest) => added.includes(digest)),
      existing,
      existingAlso,
      related: await selectRelated(this.#sql, this.#table, records, existing),
    };
  }

  async #after(opening: string, text: string, ...values: readonly string[]): Promise<string[][]> {
    if (this.#joined !== undefined) return this.#joined(`${opening}; ${text}`, ...values);
    await this.#sql(opening);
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
    if (this.#recordedAt === null) return;
    await this.#sql(CLOSE_GUARD).catch((error: unknown) => {
      throw commitFailure(error);
    });
  }

  async chain(next: InboxRecords | null): Promise<OrmSession | Error> {
    const backend = this.#backend;
    if (backend === null) throw rolledBackError();
    this.#recordedAt = null;
    try {
      await this.#sql(
        [CLOSE_GUARD, restart(backend), ...(next ? this.#insertNew(next, backend) : [])].join('; '),
      );
    } catch (error) {
      const failure = this.commitFailure(error);
      if (next !== null && failure === error) return failure as Error;
      throw failure;
    }
    const session = new PostgresSession(this.#sql, this.#joined, this.#table);
    session.#backend = backend;
    session.#recordedAt = next && performance.now();
    return session;
  }

  /** The statements fail unless every record is new and every witness is there. */
  #insertNew(records: InboxRecords, { lockTimeout }: Backend): string[] {
    const { inbox, witnesses: digests = [] } = records;
    return [
      `SET LOCAL lock_timeout = ${String(CHAINED_LOCK_TIMEOUT)}`,
      ...(digests.length === 0 ? [] : [`${insertStatement(this.#table, { inbox, digests })} ${UNLESS_NEW}`]),
      insertStatement(this.#table, records),
      `SET LOCAL lock_timeout = ${postgresLiteral(lockTimeout)}`,
      OPEN_GUARD,
    ];
  }

  commitFailure(error: unknown): unknown {
    return commitFailure(unwrapped(error), ormCommitError);
  }

  async beforeRollback(): Promise<boolean> {
    if (this.#recordedAt === null) return false;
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

  /** Behind a pooler, the backend may be another client's by now. Its transaction would then have begun after our records. */
  async interrupt(other: Sql, what: 'statement' | 'connection'): Promise<void> {
    if (this.#backend === null || this.#recordedAt === null) return;
    const { pid, since } = this.#backend;
    const age = ((performance.now() - this.#recordedAt) / 1_000).toFixed(6);
    await other(`SELECT pg_catalog.pg_${what === 'statement' ? 'cancel' : 'terminate'}_backend(pid) AS ended FROM pg_stat_activity
      WHERE pid = ${postgresLiteral(pid)} AND extract(epoch FROM xact_start)
        BETWEEN ${postgresLiteral(since)} AND extract(epoch FROM statement_timestamp()) - ${age}`);
  }
}

/** COMMIT AND CHAIN would keep the transaction writable after `default_transaction_read_only` was set, as in a switchover. */
function restart({ isolation }: Backend): string {
  return `COMMIT; BEGIN ISOLATION LEVEL ${isolation}`;
}
