import { postgresLiteral } from '@strandline/sql-kit';
import type { PoolClient, QueryResult } from 'pg';
import { errorField, without, type Records } from './database.js';

const UNIQUE_VIOLATION = '23505';
const SKIP_EXISTING = 'ON CONFLICT (inbox, event) DO NOTHING';

type Inserted = QueryResult<{ digest: string }>;

/**
 * Begins a transaction, inserts the records and sets the savepoint in one round trip. The values are literals, because a
 * message with parameters holds only one statement. No session state is used, so a transaction pooler works.
 *
 * ON CONFLICT makes a bulk insert up to twice as expensive, and duplicates are rare. A batch therefore tries a plain INSERT,
 * unless the previous batch had duplicates or it is the first one, which may repeat events from before a crash.
 */
export class PostgresRecords {
  readonly #table: string;
  #expectsDuplicates = true;

  constructor(table: string) {
    this.#table = table;
  }

  /** @returns the digests of `records` that already existed */
  async insert(tx: PoolClient, records: Records, also?: Records): Promise<readonly string[]> {
    const { digests } = records;
    const first = also === undefined ? '' : `${this.#statement(also)} ${SKIP_EXISTING};`;
    const insert = first + this.#statement(records);
    if (digests.length === 1)
      return (await begin(tx, `${insert} ${SKIP_EXISTING}`))?.rowCount === 1 ? [] : digests;
    if (!this.#expectsDuplicates && (await beginUnlessDuplicate(tx, insert))) return [];
    const result = await begin(tx, `${insert} ${SKIP_EXISTING} RETURNING encode(event, 'hex') AS digest`);
    const existing = without(digests, result?.rows.map(({ digest }) => digest) ?? []);
    this.#expectsDuplicates = existing.length > 0;
    return existing;
  }

  #statement({ inbox, digests }: Records): string {
    const into = `INSERT INTO ${this.#table} (inbox, event, recorded_at)`;
    const name = postgresLiteral(inbox);
    const list = `'${digests.join(',')}'`;
    return digests.length === 1
      ? `${into} VALUES (${name}, decode(${list}, 'hex'), statement_timestamp())`
      : `${into} SELECT ${name}, decode(digest, 'hex'), statement_timestamp() FROM unnest(string_to_array(${list}, ',')) AS digest`;
  }
}

/** @returns the result of the last statement in `inserts` */
async function begin(tx: PoolClient, inserts: string): Promise<Inserted | undefined> {
  // pg returns one result for each statement, which its types do not say.
  const results = (await tx.query(`BEGIN; ${inserts}; SAVEPOINT strandline_inbox`)) as unknown as Inserted[];
  return results.at(-2);
}

async function beginUnlessDuplicate(tx: PoolClient, inserts: string): Promise<boolean> {
  try {
    await begin(tx, inserts);
    return true;
  } catch (error) {
    if (errorField(error, 'code') !== UNIQUE_VIOLATION) throw error;
    await tx.query('ROLLBACK');
    return false;
  }
}
