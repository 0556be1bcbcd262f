import { codeOf, isRelayed, POSTGRES_RECOVERY, POSTGRES_INSTANCE, postgresLiteral } from '@strandline/sql';
import type { PoolClient, QueryResult } from 'pg';
import { without, type Found, type InboxRecords } from '../common/database.js';
import { rolledBackError } from '../common/errors.js';
import { rangesOf, type StoredRecord } from '../common/origins.js';
import { HAS_GUARD, OPEN_GUARD } from '../common/postgres-guard.js';
import type { Sql } from '../common/sql.js';

const DIGEST_BYTES = 32;
/** The most records of one event. */
const ONE_EVENT = 2;
const UNIQUE_VIOLATION = '23505';
const SKIP_EXISTING = "ON CONFLICT (inbox, event) DO NOTHING RETURNING encode(event, 'hex') AS digest";
/** Transactions expect duplicates until this many records in a row have been new. */
const EXPECT_DUPLICATES_FOR = 100;

/** With the end of its last recovery, this identifies the server. A promoted standby has its own. */
const START_TIME = 'pg_catalog.pg_postmaster_start_time()';
const SELECT_SERVER = `SELECT ${POSTGRES_INSTANCE} AS server, pg_catalog.pg_backend_pid()::text AS pid;`;

type Result = QueryResult<{ digest: string; server?: string; pid?: string }>;

export interface Inserted extends Pick<Found, 'existing' | 'existingAlso'> {
  /** The server of the transaction. */
  readonly server: string | null;
}

/**
 * Begins a transaction, inserts the records and opens the guard in one round trip. The values are literals, because a
 * message with parameters holds only one statement. No session state is used, so a transaction pooler works.
 *
 * ON CONFLICT makes an insert up to twice as expensive, and a query for the server costs as much as inserting one record.
 * A transaction therefore assumes that its records are new and that the server is the previous one, and starts over if
 * either is wrong. It assumes nothing soon after a duplicate, or after the start, when events from before a crash may be
 * repeated.
 *
 * Even testing that assumption adds a sixth to the server's work for a single event. A direct connection cannot change its
 * server, so it is asked only once.
 */
export class PostgresRecords {
  readonly #table: string;
  readonly #selectServer: string;
  /** The server of each direct connection. Null for a connection through a pooler. */
  readonly #directServers = new WeakMap<PoolClient, string | null>();
  #server: string | null = null;
  #newInARow = 0;

  constructor(table: string, namesServer: boolean) {
    this.#selectServer = namesServer ? SELECT_SERVER : '';
    this.#table = table;
  }

  insert(tx: PoolClient, records: InboxRecords, also?: InboxRecords): Promise<Inserted> {
    // A batch shares the test among its events, and gains less from knowing the connection than it would pay to ask.
    const mustAsk =
      this.#selectServer !== '' && records.digests.length <= ONE_EVENT && !this.#directServers.has(tx);
    return mustAsk || this.#newInARow < EXPECT_DUPLICATES_FOR
      ? this.#insertMissing(tx, records, also)
      : this.#insertAll(tx, records, also);
  }

  async #insertAll(tx: PoolClient, records: InboxRecords, also: InboxRecords | undefined): Promise<Inserted> {
    const direct = this.#directServers.get(tx) ?? null;
    const server = direct ?? this.#server;
    try {
      const results = await begin(
        tx,
        this.#also(also) + this.#statement(records, direct === null ? server : null),
      );
      if (results.at(-2)?.rowCount === records.digests.length)
        return { existing: [], existingAlso: existingOf(also, results.at(-3)), server };
    } catch (error) {
      if (codeOf(error) !== UNIQUE_VIOLATION) throw error;
    }
    await tx.query('ROLLBACK');
    return this.#insertMissing(tx, records, also);
  }

  async #insertMissing(
    tx: PoolClient,
    records: InboxRecords,
    also: InboxRecords | undefined,
  ): Promise<Inserted> {
    const { digests } = records;
    const results = await begin(
      tx,
      `${this.#selectServer}${this.#also(also)}${this.#statement(records)} ${SKIP_EXISTING}`,
    );
    const existing = existingOf(records, results.at(-2));
    this.#newInARow = existing.length > 0 ? 0 : this.#newInARow + digests.length;
    const { server = null, pid } = results[1]?.rows[0] ?? {};
    this.#server = server;
    this.#directServers.set(tx, isRelayed(tx, Number(pid)) ? null : server);
    return { existing, existingAlso: existingOf(also, results.at(-3)), server };
  }

  #also(also: InboxRecords | undefined): string {
    return also === undefined ? '' : `${this.#statement(also)} ${SKIP_EXISTING};`;
  }

  /** @param server if given, any other server inserts nothing */
  #statement({ inbox, digests }: InboxRecords, server: string | null = null): string {
    const insert = `INSERT INTO ${this.#table} (inbox, event, recorded_at)`;
    const rowOf = (event: string): string => `${postgresLiteral(inbox)}, ${event}, statement_timestamp()`;
    if (server === null && digests.length <= ONE_EVENT)
      return `${insert} VALUES (${digests.map((digest) => rowOf(bytesOf(digest))).join('), (')})`;
    const bytes = bytesOf(digests.join(''));
    const offsets = `generate_series(1, ${String(digests.length * DIGEST_BYTES)}, ${String(DIGEST_BYTES)})`;
    const each = digests.length === 1 ? bytes : `substr(${bytes}, ${offsets}, ${String(DIGEST_BYTES)})`;
    return `${insert} SELECT ${rowOf(each)}${server === null ? '' : ` WHERE ${isOn(server)}`}`;
  }
}

function existingOf(records: InboxRecords | undefined, inserted: Result | undefined): readonly string[] {
  return records === undefined
    ? []
    : without(records.digests, inserted?.rows.map(({ digest }) => digest) ?? []);
}

/** As `InboxConnection.unrecord`. If an effect has ended the transaction, rows with these digests are another process's. */
export async function deleteRecords(
  sql: Sql,
  table: string,
  { inbox, digests }: InboxRecords,
): Promise<void> {
  // OFFSET as in `selectRelated`.
  const [[count] = []] =
    await sql(`WITH deleted AS (DELETE FROM ${table} WHERE ${HAS_GUARD} AND (tableoid, ctid) IN (
      SELECT found.* FROM unnest('{${digests.join()}}'::text[]) AS digest, LATERAL (SELECT tableoid, ctid FROM ${table}
        WHERE inbox = ${postgresLiteral(inbox)} AND event = decode(digest, 'hex') OFFSET 0) AS found) RETURNING 1)
    SELECT count(*)::text AS n FROM deleted`);
  if (Number(count) !== digests.length) throw rolledBackError();
}

/** The records that share an id with the existing ones, without those that this transaction has inserted. */
export async function selectRelated(
  sql: Sql,
  table: string,
  { inbox, digests, hasOrigins }: InboxRecords,
  existing: readonly string[],
): Promise<StoredRecord[]> {
  if (hasOrigins !== true || existing.length === 0) return [];
  const ranges = rangesOf(existing);
  const [lows, highs] = [ranges.map(([low]) => low).join(), ranges.map(([, high]) => high).join()];
  // OFFSET keeps the subquery apart, so that each range is read by the primary key whatever the statistics say.
  const rows = await sql(
    `SELECT encode(event, 'hex') AS digest, extract(epoch FROM recorded_at)::text AS at
      FROM unnest('{${lows}}'::text[], '{${highs}}'::text[]) AS bounds (low, high), LATERAL (SELECT event, recorded_at FROM ${table}
        WHERE inbox = ${postgresLiteral(inbox)} AND event BETWEEN decode(low, 'hex') AND decode(high, 'hex') OFFSET 0) AS found`,
  );
  const inserted = new Set(without(digests, existing));
  return rows.flatMap(([digest = '', at]) =>
    inserted.has(digest) ? [] : { digest, recordedAt: Number(at) * 1_000 },
  );
}

function bytesOf(hex: string): string {
  return `E'\\\\x${hex}'::bytea`;
}

/** Compares the parts of the server's name, because formatting it would add a quarter to the cost of a transaction. */
function isOn(server: string): string {
  const [start = '', recovery] = server.split(' ');
  const hasStart = `${START_TIME} = ${postgresLiteral(start)}`;
  return recovery === undefined
    ? hasStart
    : `${hasStart} AND ${POSTGRES_RECOVERY} = ${postgresLiteral(recovery)}`;
}

/** pg returns one result for each statement, which its types do not say. */
function begin(tx: PoolClient, statements: string): Promise<Result[]> {
  return send(tx, `BEGIN; ${statements}; ${OPEN_GUARD}`) as Promise<Result[]>;
}

/**
 * pg's own promise keeps the text until V8's next full collection, so this passes a callback. A wrapper that the
 * application has put on the client may not expect one.
 */
function send(tx: PoolClient, text: string): Promise<unknown> {
  if (Object.hasOwn(tx, 'query')) return tx.query(text);
  return new Promise((resolve, reject) => {
    tx.query(text, (error: Error | null | undefined, results) => {
      if (error) reject(error);
      else resolve(results);
    });
  });
}
