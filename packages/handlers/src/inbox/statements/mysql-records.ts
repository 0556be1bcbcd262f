import { errnoOf } from '@strandline/sql';
import { NONE_FOUND, without, type Found, type InboxRecords } from '../common/database.js';
import { rolledBackError } from '../common/errors.js';
import { halfAppliedError, inProgressDigestOf, selectMarks } from './mysql-marks.js';
import { literal } from './mysql-send.js';
import { rangesOf, type StoredRecord } from '../common/origins.js';
import type { Sql } from '../common/sql.js';

const DUPLICATE = 1062;
const SEVERAL_ROWS = 1242;
/** Rows in one statement: at most 750 kB, well below any default `max_allowed_packet`. */
const ROWS = 5_000;
/** Ranges in one query. With too many for its memory limit, the optimizer reads the whole table. */
const RANGES = 1_000;

/** A transaction on the inbox table. */
export interface RecordSession {
  /** Quoted. */
  readonly table: string;
  readonly sql: Sql;
  /** Like `sql`, for a statement without rows. */
  readonly send: (text: string) => Promise<unknown>;
  /** The statement that rolls back, so that the next one is in a new transaction. */
  readonly restart: string;
  /** An expression for the time of the records. */
  readonly now: string;
  /** Whether the records are inserted together with their marks. */
  readonly marksAtOnce: boolean;
}

/**
 * Inserts the records, which begins the transaction. Usually all are new, and that takes one statement. `INSERT IGNORE`
 * would hide other errors, and would not say which rows it skipped.
 *
 * After a duplicate the whole transaction is rolled back and begun again without the existing records. Rolling back the
 * statement alone leaves gap locks where its rows were, and concurrent batches would deadlock on those.
 *
 * @returns what existed of `records`
 * @throws `INBOX_ENDED` if one of them has a mark
 */
export async function insertRecords(
  session: RecordSession,
  records: InboxRecords,
  also?: InboxRecords,
): Promise<Found> {
  let missing = also === undefined ? [records] : [also, records];
  let found = NONE_FOUND;
  const witnesses = { inbox: records.inbox, digests: records.witnesses ?? [] };
  for (;;) {
    try {
      for (const each of missing) {
        const isOwn = each === missing.at(-1);
        // A rebuild's live record may itself be a lost witness, so its insert checks them too.
        const required = each.inbox === witnesses.inbox ? witnesses.digests : [];
        await insert(session, each, session.marksAtOnce && isOwn, required);
      }
      return found;
    } catch (error) {
      if (errnoOf(error) === SEVERAL_ROWS) {
        await session.send(session.restart);
        const lacking = without(witnesses.digests, await selectExisting(session, witnesses));
        if (lacking.length === 0) throw error;
        return { ...NONE_FOUND, existing: records.digests, lacking };
      }
      if (errnoOf(error) !== DUPLICATE) throw error;
      const before = countOf(missing);
      await session.send(session.restart);
      missing = await withoutExisting(session, missing);
      const existing = without(records.digests, missing.at(-1)?.digests ?? []);
      await refuseMarked(session, { inbox: records.inbox, digests: existing });
      const related = await selectRelated(session, records.inbox, existing);
      const existingAlso = without(also?.digests ?? [], missing[0]?.digests ?? []);
      found = { existing, existingAlso, related, lacking: [] };
      // The effect must not inherit the snapshot of these reads, nor their locks under SERIALIZABLE.
      await session.send(session.restart);
      if (countOf(missing) === before) throw error;
    }
  }
}

/** The session with the `lead` of these records. */
export function withLead(session: RecordSession, { lead = 0 }: InboxRecords): RecordSession {
  return lead === 0
    ? session
    : { ...session, now: `${session.now} + INTERVAL ${String(lead * 1_000)} MICROSECOND` };
}

/** As `InboxConnection.unrecord`. Not every library returns the number of deleted rows, so they are counted first. */
export async function deleteRecords(session: RecordSession, records: InboxRecords): Promise<void> {
  const { inbox, digests } = records;
  const { table, send } = session;
  if ((await selectExisting(session, records)).length < digests.length) throw rolledBackError();
  // A join reads each row by its key. For a list, the server may scan the table, and wait for other transactions' records.
  const list = digests.map((digest) => `SELECT x'${digest}' AS digest`).join(' UNION ALL ');
  await send(`DELETE ${table} FROM (${list}) AS listed STRAIGHT_JOIN ${table} FORCE INDEX (PRIMARY)
    ON inbox = ${literal(inbox)} AND event = listed.digest`);
}

/** The first record of each statement that has inserted these. Each has a mark of its own. */
export function firstsOf({ digests }: InboxRecords): string[] {
  return [...chunksOf(digests)].flatMap((chunk) => chunk.slice(0, 1));
}

/**
 * The digests of `records` that this transaction can see.
 * @param condition further SQL for the WHERE clause
 */
export async function selectExisting(
  { sql, table }: RecordSession,
  { inbox, digests }: InboxRecords,
  condition = '',
): Promise<string[]> {
  const existing: string[] = [];
  for (const chunk of chunksOf(digests)) {
    const rows = await sql(`SELECT LOWER(HEX(event)) AS digest FROM ${table}
      WHERE inbox = ${literal(inbox)} AND event IN (x'${chunk.join("',x'")}') ${condition}`);
    existing.push(...rows.flat());
  }
  return existing;
}

/** @throws `INBOX_ENDED` if one of the records was committed with its mark */
export async function refuseMarked(
  session: RecordSession,
  records: InboxRecords,
  cause?: unknown,
): Promise<void> {
  const { sql, table } = session;
  for (const at of await selectMarks(sql, table, records.inbox))
    if ((await selectExisting(session, records, `AND recorded_at = '${at}'`)).length > 0)
      throw halfAppliedError(table, records.inbox, at, cause);
}

/** The records that share an id with these. */
export async function selectRelated(
  { sql, table }: Pick<RecordSession, 'sql' | 'table'>,
  inbox: string,
  digests: readonly string[],
): Promise<StoredRecord[]> {
  const related: StoredRecord[] = [];
  const ranges = rangesOf(digests).map(([low, high]) => `event BETWEEN x'${low}' AND x'${high}'`);
  for (const chunk of chunksOf(ranges, RANGES)) {
    const rows =
      await sql(`SELECT LOWER(HEX(event)) AS digest, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', recorded_at) DIV 1000 AS ms
        FROM ${table} FORCE INDEX (PRIMARY) WHERE inbox = ${literal(inbox)} AND (${chunk.join(' OR ')})`);
    for (const [digest = '', at] of rows) related.push({ digest, recordedAt: Number(at) });
  }
  return related;
}

async function insert(
  { send, table, now }: RecordSession,
  { inbox, digests }: InboxRecords,
  isMarked: boolean,
  witnesses: readonly string[],
): Promise<void> {
  const before = `(${literal(inbox)},x'`;
  const after = `',${now})`;
  for (const chunk of chunksOf(digests)) {
    const name = chunk[0] === digests[0] ? nameIfWitnessed(table, inbox, witnesses) : literal(inbox);
    const head = `INSERT INTO ${table} (inbox, event, recorded_at) VALUES (${name},x'`;
    const rows = isMarked ? [...chunk, inProgressDigestOf(chunk[0] ?? '')] : chunk;
    // Joined as a whole, because concatenation would copy the text once more.
    const pieces = rows.map(
      (digest, index) => (index === 0 ? head : '') + digest + (index === rows.length - 1 ? after : ''),
    );
    await send(pieces.join(`${after},${before}`));
  }
}

/**
 * An expression for the name, which fails with `SEVERAL_ROWS` if a witness is lacking. A null would be only a warning without strict
 * mode. Each witness has a subquery of its own, because a list could be read as a range, which would lock the records of others.
 */
function nameIfWitnessed(table: string, inbox: string, witnesses: readonly string[]): string {
  const name = literal(inbox);
  if (witnesses.length === 0) return name;
  const isLacking = witnesses.map(
    (digest) =>
      `NOT EXISTS (SELECT 1 FROM ${table} AS witness WHERE witness.inbox = ${name} AND witness.event = x'${digest}')`,
  );
  return `(SELECT ${name} UNION ALL SELECT ${name} FROM DUAL WHERE ${isLacking.join(' OR ')})`;
}

async function withoutExisting(
  session: RecordSession,
  all: readonly InboxRecords[],
): Promise<InboxRecords[]> {
  const missing: InboxRecords[] = [];
  for (const records of all) {
    const existing = await selectExisting(session, records);
    missing.push({ inbox: records.inbox, digests: without(records.digests, existing) });
  }
  return missing;
}

function* chunksOf(items: readonly string[], size = ROWS): Generator<readonly string[]> {
  for (let from = 0; from < items.length; from += size) yield items.slice(from, from + size);
}

function countOf(all: readonly InboxRecords[]): number {
  return all.reduce((sum, { digests }) => sum + digests.length, 0);
}
