import type { PoolConnection, RowDataPacket } from 'mysql2/promise';
import { errnoOf } from '@strandline/sql';
import { without, type Records } from './database.js';
import { driverOf, send } from './mysql-send.js';

const DUPLICATE = 1062;
/** Rows in one statement: at most 750 kB, well below any default `max_allowed_packet`. */
const ROWS = 5_000;

/**
 * Inserts the records, which begins the transaction. Usually all are new, and that takes one statement. `INSERT IGNORE`
 * would hide other errors, and would not say which rows it skipped.
 *
 * After a duplicate the whole transaction is rolled back and begun again without the existing records. Rolling back the
 * statement alone leaves gap locks where its rows were, and concurrent batches would deadlock on those.
 *
 * @returns the digests of `records` that already existed
 */
export async function insertRecords(
  tx: PoolConnection,
  table: string,
  records: Records,
  also?: Records,
): Promise<readonly string[]> {
  let missing = also === undefined ? [records] : [also, records];
  for (;;) {
    try {
      for (const each of missing) await insert(tx, table, each);
      const inserted = missing.at(-1)?.digests ?? [];
      return inserted.length === records.digests.length ? [] : without(records.digests, inserted);
    } catch (error) {
      if (errnoOf(error) !== DUPLICATE) throw error;
      if (also === undefined && records.digests.length === 1) return records.digests;
      const before = countOf(missing);
      missing = await withoutExisting(tx, table, missing);
      if (countOf(missing) === before) throw error;
    }
  }
}

/** The digests of `records` that this transaction can see. */
export async function selectExisting(tx: PoolConnection, table: string, records: Records): Promise<string[]> {
  const existing: string[] = [];
  for (const chunk of chunksOf(records.digests)) {
    const [rows] = await tx.query<RowDataPacket[][]>({
      sql: `SELECT LOWER(HEX(event)) FROM ${table}
        WHERE inbox = ${tx.escape(records.inbox)} AND event IN (x'${chunk.join("',x'")}')`,
      rowsAsArray: true,
    });
    existing.push(...rows.map(String));
  }
  return existing;
}

async function insert(tx: PoolConnection, table: string, { inbox, digests }: Records): Promise<void> {
  const before = `(${tx.escape(inbox)},x'`;
  const after = "',UTC_TIMESTAMP(6))";
  for (const chunk of chunksOf(digests)) {
    const head = `INSERT INTO ${table} (inbox, event, recorded_at) VALUES ${before}`;
    // Joined as a whole, because concatenation would copy the text once more.
    const pieces = chunk.map(
      (digest, index) => (index === 0 ? head : '') + digest + (index === chunk.length - 1 ? after : ''),
    );
    await send(driverOf(tx), pieces.join(`${after},${before}`));
  }
}

async function withoutExisting(
  tx: PoolConnection,
  table: string,
  all: readonly Records[],
): Promise<Records[]> {
  await tx.query('ROLLBACK');
  const missing: Records[] = [];
  for (const records of all) {
    const existing = await selectExisting(tx, table, records);
    missing.push({ inbox: records.inbox, digests: without(records.digests, existing) });
  }
  // The effect must not inherit the snapshot of this read, nor its locks under SERIALIZABLE.
  await tx.query('ROLLBACK');
  return missing;
}

function* chunksOf(digests: readonly string[]): Generator<readonly string[]> {
  for (let from = 0; from < digests.length; from += ROWS) yield digests.slice(from, from + ROWS);
}

function countOf(all: readonly Records[]): number {
  return all.reduce((sum, { digests }) => sum + digests.length, 0);
}
