import type { PoolConnection, RowDataPacket } from 'mysql2/promise';
import { errnoOf } from '@strandline/sql';
import { NONE_FOUND, without, type Found, type Records } from './database.js';
import { driverOf, send } from './mysql-send.js';
import { rangesOf, type StoredRecord } from './origins.js';

const DUPLICATE = 1062;
/** Rows in one statement: at most 750 kB, well below any default `max_allowed_packet`. */
const ROWS = 5_000;
/** Ranges in one query. With too many for its memory limit, the optimizer reads the whole table. */
const RANGES = 1_000;

/**
 * Inserts the records, which begins the transaction. Usually all are new, and that takes one statement. `INSERT IGNORE`
 * would hide other errors, and would not say which rows it skipped.
 *
 * After a duplicate the whole transaction is rolled back and begun again without the existing records. Rolling back the
 * statement alone leaves gap locks where its rows were, and concurrent batches would deadlock on those.
 *
 * @returns what existed of `records`
 */
export async function insertRecords(
  tx: PoolConnection,
  table: string,
  records: Records,
  also?: Records,
): Promise<Found> {
  let missing = also === undefined ? [records] : [also, records];
  let found = NONE_FOUND;
  for (;;) {
    try {
      for (const each of missing) await insert(tx, table, each);
      return found;
    } catch (error) {
      if (errnoOf(error) !== DUPLICATE) throw error;
      if (also === undefined && records.digests.length === 1)
        return { existing: records.digests, related: [] };
      const before = countOf(missing);
      await tx.query('ROLLBACK');
      missing = await withoutExisting(tx, table, missing);
      const existing = without(records.digests, missing.at(-1)?.digests ?? []);
      const related =
        records.hasOrigins === true ? await selectRelated(tx, table, records.inbox, existing) : [];
      found = { existing, related };
      // The effect must not inherit the snapshot of these reads, nor their locks under SERIALIZABLE.
      await tx.query('ROLLBACK');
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

/** The records that share an id with these. */
async function selectRelated(
  tx: PoolConnection,
  table: string,
  inbox: string,
  digests: readonly string[],
): Promise<StoredRecord[]> {
  const related: StoredRecord[] = [];
  const ranges = rangesOf(digests).map(([low, high]) => `event BETWEEN x'${low}' AND x'${high}'`);
  for (const chunk of chunksOf(ranges, RANGES)) {
    const [rows] = await tx.query<RowDataPacket[][]>({
      sql: `SELECT LOWER(HEX(event)), TIMESTAMPDIFF(MICROSECOND, '1970-01-01', recorded_at) DIV 1000
        FROM ${table} FORCE INDEX (PRIMARY) WHERE inbox = ${tx.escape(inbox)} AND (${chunk.join(' OR ')})`,
      rowsAsArray: true,
    });
    for (const [digest = '', at] of rows.map((row) => row.map(String)))
      related.push({ digest, recordedAt: Number(at) });
  }
  return related;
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
  const missing: Records[] = [];
  for (const records of all) {
    const existing = await selectExisting(tx, table, records);
    missing.push({ inbox: records.inbox, digests: without(records.digests, existing) });
  }
  return missing;
}

function* chunksOf(items: readonly string[], size = ROWS): Generator<readonly string[]> {
  for (let from = 0; from < items.length; from += size) yield items.slice(from, from + size);
}

function countOf(all: readonly Records[]): number {
  return all.reduce((sum, { digests }) => sum + digests.length, 0);
}
