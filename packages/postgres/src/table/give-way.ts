import { setTimeout as sleep } from 'node:timers/promises';
import { addTallies, NO_ROWS, type RecentPage, type RowTally } from '@strandline/core';
import { postgresErrorKind, postgresLiteral } from '@strandline/sql';
import type pg from 'pg';
import type { TableFacts } from '../catalog/table.js';
import { PostgresSourceError } from '../config/errors.js';
import { pickRows, textRows } from '../connection/connection.js';
import type { RowTerms } from './recent-rows.js';

/*
 * The queries behind `HorizonOutbox.giveWay`. A migration that queues behind a query's lock makes the application's inserts queue too.
 * Ending a long scan whenever that happens could keep it from ever finishing, so no statement here is long.
 *
 * The scan has one snapshot, and reads a few pages of the table in each statement. A rollback to a savepoint then releases the
 * statement's locks, and keeps the snapshot. Within a snapshot a row stays on its page, unless the table is rewritten.
 */

/** Pages in one statement, which takes some milliseconds. A partitioned table divides them among its partitions. */
const STEP = { pages: 128, least: 4 };
/** A statement that waits for a partition holds the lock on its parent meanwhile. */
const LOCK_TIMEOUT = "set local lock_timeout = '20ms'";
/** Milliseconds before another attempt at a lock, and between looks for sessions that wait for the snapshot. */
const PAUSE = 100;

/** Runs a short query, and repeats it for as long as the table is locked. */
export async function whenUnlocked<T>(sql: pg.Client, query: () => Promise<T>): Promise<T> {
  for (;;) {
    await sql.query(`begin read only; ${LOCK_TIMEOUT}`);
    try {
      return await query();
    } catch (error) {
      if (postgresErrorKind(error) !== 'locked') throw error;
    } finally {
      await sql.query('rollback');
    }
    await sleep(PAUSE);
  }
}

interface SteppedScan {
  readonly table: TableFacts;
  /** The quoted id column. */
  readonly id: string;
  /** `from … where …` */
  readonly from: string;
  /** Called in the scan's snapshot. */
  readonly readTerms: () => Promise<RowTerms>;
}

/** Tallies all rows, and lists the id column's text for the recent ones. */
export async function* scanInSteps(
  sql: pg.Client,
  { table, id, from, readTerms }: SteppedScan,
): AsyncGenerator<RecentPage> {
  await sql.query(`begin isolation level repeatable read read only; ${LOCK_TIMEOUT}`);
  const { hash, isRecent } = await readTerms();
  const steps = new Steps(sql, table);
  await sql.query('savepoint step');
  const sizes = await steps.readSizes();
  for (let page = 0, left; (left = sizes.filter((size) => size > page).length) > 0;) {
    const end = page + Math.max(STEP.least, Math.floor(STEP.pages / left));
    const [[rows, sum, recentRows, recentSum, ids] = []] = await steps.run(
      `select count(*), sum(${hash}), count(*) filter (where ${isRecent}), sum(${hash}) filter (where ${isRecent}),
         json_agg(concat(${id})) filter (where ${isRecent})
       ${from} and ctid >= '(${String(page)},0)' and ctid < '(${String(end)},0)'`,
    );
    const recent = tally(recentRows, recentSum);
    yield { ids: [], recent, older: addTallies(tally(rows, sum), recent, -1) };
    if (typeof ids === 'string') yield { ids: JSON.parse(ids) as string[], recent: NO_ROWS, older: NO_ROWS };
    page = end;
  }
  // The table may have been rewritten between two steps.
  await steps.readSizes();
  await sql.query('commit');
}

function tally(rows: string | null | undefined, sum: string | null | undefined): RowTally {
  return { rows: Number(rows), sum: BigInt(sum ?? 0) };
}

/** The statements of one scan, after its savepoint. */
class Steps {
  readonly #sql: pg.Client;
  readonly #table: TableFacts;
  #lookedAt = performance.now();

  constructor(sql: pg.Client, table: TableFacts) {
    this.#sql = sql;
    this.#table = table;
  }

  /** The rollback is part of the same message, so the server releases the locks without waiting for this process. */
  async run(select: string): Promise<(string | null)[][]> {
    for (;;) {
      await this.#endIfAwaited();
      try {
        return (await pickRows(this.#sql, { text: `${select}; rollback to step` }, (cells) => cells)).rows;
      } catch (error) {
        if (postgresErrorKind(error) !== 'locked') throw error;
        await this.#sql.query('rollback to step');
        await sleep(PAUSE);
      }
    }
  }

  /**
   * The pages of each table that has rows. Throws if one was rewritten, dropped or replaced since the snapshot: the catalog's rows are
   * those of the snapshot, and its functions see the present.
   */
  async readSizes(): Promise<number[]> {
    const { oid, sqlName } = this.#table;
    const tables = await this.run(
      `with recursive tree (oid) as (
         select ${String(oid)}::oid union select inhrelid from pg_inherits join tree on inhparent = tree.oid)
       select pg_relation_size(oid) / current_setting('block_size')::int,
         relfilenode = coalesce(pg_relation_filenode(oid), 0) and to_regclass(${postgresLiteral(sqlName)})::oid = ${String(oid)}::oid
       from tree join pg_class using (oid)`,
    );
    if (tables.length === 0 || tables.some(([, isSame]) => isSame !== 't')) throw this.#ended();
    return tables.map(([pages]) => Number(pages));
  }

  /** `CREATE INDEX CONCURRENTLY` waits for every older snapshot. */
  async #endIfAwaited(): Promise<void> {
    if (performance.now() - this.#lookedAt < PAUSE) return;
    const text =
      'select 1 from pg_locks where not granted and pg_backend_pid() = any (pg_blocking_pids(pid))';
    if ((await textRows(this.#sql, { text })).length > 0) throw this.#ended();
    this.#lookedAt = performance.now();
  }

  #ended(): Error {
    return new PostgresSourceError(
      'PG_TABLE_CHANGED',
      `The scan of ${this.#table.name} has given way to a schema change.`,
      'Try again when the schema change has finished.',
      { transient: true },
    );
  }
}
