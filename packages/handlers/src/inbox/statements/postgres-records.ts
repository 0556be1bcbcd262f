import { codeOf, POSTGRES_INSTANCE, postgresLiteral } from '@strandline/sql';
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

const SELECT_SERVER = `SELECT ${POSTGRES_INSTANCE} AS server;`;

type Result = QueryResult<{ digest: string; server?: string }>;

export interface Inserted extends Omit<Found, 'related'> {
  /** The server that the connection led to when it was last asked. */
  readonly server: string | null;
}

/** The server of each connection. A pooler may have moved it since, and the witnesses show whether that has lost anything. */
export const knownServers = new WeakMap<object, string | null>();

/**
 * Begins a transaction, inserts the records and opens the guard in one round trip. The values are literals, because a
 * message with parameters holds only one statement. No session state is used, so a transaction pooler works.
 *
 * ON CONFLICT makes an insert up to twice as expensive. A transaction therefore assumes that its records are new, and starts over if
 * that is wrong. It does not assume it soon after a duplicate, or after the start, when events from before a crash may be repeated.
 *
 * A witness is inserted too, and is lacking if that succeeds. Under SERIALIZABLE, a query for it would lock a page of the index, and
 * make concurrent transactions fail.
 */
export class PostgresRecords {
  readonly #table: string;
  readonly #namesServer: boolean;
  #newInARow = 0;

  constructor(table: string, namesServer: boolean) {
    this.#namesServer = namesServer;
    this.#table = table;
  }

  async insert(tx: PoolClient, records: InboxRecords, also?: InboxRecords): Promise<Inserted> {
    const { inbox, digests, witnesses = [] } = records;
    const mustAsk = this.#namesServer && !knownServers.has(tx);
    const before =
      (mustAsk ? SELECT_SERVER : '') +
      (witnesses.length === 0
        ? ''
        : `${insertStatement(this.#table, { inbox, digests: witnesses })} ${SKIP_EXISTING};`) +
      (also === undefined ? '' : `${insertStatement(this.#table, also)} ${SKIP_EXISTING};`);
    const statements = before + insertStatement(this.#table, records);
    const allNew =
      this.#newInARow < EXPECT_DUPLICATES_FOR ? null : await beginUnlessDuplicate(tx, statements);
    const results = allNew ?? (await begin(tx, `${statements} ${SKIP_EXISTING}`));
    const existing = allNew === null ? existingOf(records, results.at(-2)) : [];
    this.#newInARow = existing.length > 0 ? 0 : this.#newInARow + digests.length;
    if (mustAsk) knownServers.set(tx, results[1]?.rows[0]?.server ?? null);
    return {
      existing,
      existingAlso: existingOf(also, results.at(-3)),
      lacking: witnesses.length === 0 ? [] : digestsIn(results[mustAsk ? 2 : 1]),
      server: knownServers.get(tx) ?? null,
    };
  }
}

/** Its values are literals. */
export function insertStatement(table: string, { inbox, digests, lead }: InboxRecords): string {
  const insert = `INSERT INTO ${table} (inbox, event, recorded_at)`;
  const rowOf = (event: string): string => `${postgresLiteral(inbox)}, ${event}, ${postgresNow(lead)}`;
  if (digests.length <= ONE_EVENT)
    return `${insert} VALUES (${digests.map((digest) => rowOf(bytesOf(digest))).join('), (')})`;
  const offsets = `generate_series(1, ${String(digests.length * DIGEST_BYTES)}, ${String(DIGEST_BYTES)})`;
  return `${insert} SELECT ${rowOf(`substr(${bytesOf(digests.join(''))}, ${offsets}, ${String(DIGEST_BYTES)})`)}`;
}

/** @param lead as in `InboxRecords` */
export function postgresNow(lead = 0): string {
  return `statement_timestamp()${lead === 0 ? '' : ` + interval '${String(lead)} ms'`}`;
}

/** Null if a record exists. The transaction is then rolled back. */
async function beginUnlessDuplicate(tx: PoolClient, statements: string): Promise<Result[] | null> {
  try {
    return await begin(tx, statements);
  } catch (error) {
    if (codeOf(error) !== UNIQUE_VIOLATION) throw error;
  }
  await tx.query('ROLLBACK');
  return null;
}

function digestsIn(inserted: Result | undefined): string[] {
  return inserted?.rows.map(({ digest }) => digest) ?? [];
}

function existingOf(records: InboxRecords | undefined, inserted: Result | undefined): readonly string[] {
  return records === undefined ? [] : without(records.digests, digestsIn(inserted));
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
  { inbox, digests }: InboxRecords,
  existing: readonly string[],
): Promise<StoredRecord[]> {
  if (existing.length === 0) return [];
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
