import type {
  CheckpointStore,
  DeadLetterFence,
  OperationCheckpoints,
  StoredCheckpoint,
  StoredOwner,
} from '@strandline/core';
import type { Value } from '../database/dialect.js';
import { LettersError } from '../database/errors.js';
import { existingTables } from '../database/migrate.js';
import { DEAD_LETTER_GROUP } from './migrations.js';
import { progressOf } from './owner-progress.js';
import type { OwnerWrites } from './owner-writes.js';
import type { Links } from '../database/links.js';
import { integerOf, textOf } from '../database/row.js';
import type { Tables } from './tables.js';
import { hashOf } from '../database/text.js';
import type { Transactions } from '../database/transactions.js';

/** The checkpoints in the owners' rows. The columns that it reads exist in every version of the table. */
export class SqlCheckpoints implements CheckpointStore, OperationCheckpoints {
  readonly #transactions: Transactions;
  readonly #tables: Tables;
  readonly #writes: OwnerWrites;
  readonly #links: Links;
  /** Null before the first call, and after an error, when the table may be gone. */
  #hasTable: boolean | null = null;

  constructor(transactions: Transactions, tables: Tables, writes: OwnerWrites, links: Links) {
    this.#links = links;
    this.#transactions = transactions;
    this.#tables = tables;
    this.#writes = writes;
  }

  /** A session begins with this call, and must not resume from a former primary's checkpoint. */
  async load(pipeline: string, operation?: AbortSignal | 'any server'): Promise<StoredOwner | null> {
    if (operation !== 'any server') await this.#links.check(operation);
    return (await this.#select('where pipeline_hash = ?', [hashOf(pipeline)]))[0] ?? null;
  }

  list(): Promise<readonly StoredOwner[]> {
    return this.#select('', []);
  }

  async server(operation?: AbortSignal | null): Promise<string> {
    await this.#links.check(operation ?? undefined);
    const [row] = await this.#transactions.rows(`select ${this.#tables.dialect.server} as server`, []);
    return String(row?.['server']);
  }

  async instance(): Promise<string | null> {
    const [row] = await this.#transactions
      .rows(this.#tables.dialect.selectInstance, [])
      .catch((error: unknown) => {
        // A server that is only compatible with MySQL may refuse the query.
        if (error instanceof LettersError && error.code !== 'LETTERS_UNAVAILABLE') return [];
        throw error;
      });
    return row === undefined ? null : String(row['instance']);
  }

  async refuseHidden(): Promise<void> {
    const { owners, dialect } = this.#tables;
    await this.#transactions.rows(`select 1 from ${owners} where 1 = 0`, []).catch((error: unknown) => {
      if (!(error instanceof LettersError) || error.code !== 'LETTERS_SCHEMA') throw error;
      if (dialect.errorKind(error.cause) === 'privilege') throw error;
    });
  }

  save(fence: DeadLetterFence, checkpoint: StoredCheckpoint): Promise<'stored' | 'fenced'> {
    return this.#writes.checkpoint(fence, checkpoint);
  }

  async #select(condition: string, values: readonly Value[]): Promise<StoredOwner[]> {
    if (this.#hasTable !== true) {
      // The first call begins a transaction, so that a read-only server is refused. Later ones save its two round trips.
      const existing = await this.#transactions[this.#hasTable === null ? 'run' : 'read']((session) =>
        existingTables(session, this.#tables, DEAD_LETTER_GROUP),
      );
      this.#hasTable = existing.some(({ name }) => name === 'letter_owners');
      if (!this.#hasTable) return [];
    }
    this.#hasTable = null;
    const rows = await this.#transactions.rows(
      `select pipeline_name, epoch, watermark from ${this.#tables.owners} ${condition}`,
      values,
    );
    this.#hasTable = true;
    return rows.map((row) => ({
      pipeline: textOf(row, 'pipeline_name'),
      epoch: integerOf(row, 'epoch'),
      checkpoint: progressOf(row).checkpoint,
    }));
  }
}
