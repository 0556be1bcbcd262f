import { hash, randomBytes } from 'node:crypto';
import type { InboxRequest } from '@strandline/core';
import { DEFAULT_KEEP, SHORTEST_KEEP } from './options.js';
import type { Sql } from './sql.js';
import type { Pruning, TableDialect } from './table.js';

/*
 * Records expire, so a replay must know from when on a missing record means that its event was never applied. The answer is in the
 * inbox's own table, so that a restore takes it back together with the records. It takes three kinds of rows:
 *
 *     row          inbox            recorded_at
 *     mark         NAME:expired     events that committed until then may have lost their records
 *     suspension   NAME:replaying   no record is deleted until then; `event` begins with a digest of the replay's name
 *     sentinel     NAME             1970
 *
 * Releases up to 0.7.0 delete without a mark, and one may still be running. But they too delete the oldest records first, and only
 * those that are `keep` older than the record of the call that prunes. With records from Monday 9:00 to Tuesday 9:00, whatever they
 * have deleted is therefore older than Monday 9:00. With records of one morning, it is older than the day before.
 *
 * That estimate would turn against a replay: once it has written today's first records into an empty table, last week's events look
 * expired. So a replay stores the estimate as a mark, and adds the sentinel. The sentinel is the first row that such a release would
 * delete, so the marks are complete for as long as it exists.
 *
 * No row is ever updated, because the inbox's user has no privilege for that.
 */

const MARKS = ':expired';
const SUSPENSIONS = ':replaying';
/** The part of `keep` by which the inbox's clock, which dates the records, may be behind the one that dates the commits. */
const CLOCK_SHARE = 0.1;

type ExpirySettings = Pick<Pruning, 'inbox' | 'keep'> & Pick<InboxRequest, 'hasEarlierRelease'>;

interface Note {
  readonly digest: string;
  /** Unix milliseconds. */
  readonly at: number;
}

/** The values of the column `inbox` in the rows of this inbox. */
export function namesInTable(inbox: string): string[] {
  return [inbox, inbox + MARKS, inbox + SUSPENSIONS, idName(inbox)];
}

/** That of the row which `witness-check.ts` describes. */
export function idName(inbox: string): string {
  return `${inbox}:id`;
}

/** The expiry of one inbox's records. */
export class Expiry {
  readonly #dialect: TableDialect;
  readonly #sql: Sql;
  readonly #table: string;
  readonly #inbox: string;
  readonly #keep: number;
  /** The values of `keep` with which records may have been deleted without a mark. */
  readonly #formerKeeps: readonly number[];

  /** @param table quoted */
  constructor(
    dialect: TableDialect,
    sql: Sql,
    table: string,
    { inbox, keep, hasEarlierRelease = false }: ExpirySettings,
  ) {
    this.#dialect = dialect;
    this.#sql = sql;
    this.#table = table;
    this.#inbox = inbox;
    this.#keep = keep;
    // The option may have been raised since, perhaps for this very replay.
    this.#formerKeeps = [Math.min(keep, DEFAULT_KEEP), ...(hasEarlierRelease ? [SHORTEST_KEEP] : [])];
  }

  /** Deletes the oldest expired records, unless a replay keeps them, and returns their number. */
  async prune(pruning: Pruning): Promise<number> {
    const [dialect, table] = [this.#dialect, this.#table];
    const expired = `${await this.#expiring()} AND recorded_at < ${dialect.cutoff(pruning)}`;
    // Not every library returns the number of deleted rows.
    const [[count, latest] = []] = await this.#sql(
      `SELECT COUNT(*) AS n, ${dialect.milliseconds('MAX(recorded_at)')} AS latest
        FROM (SELECT recorded_at FROM ${table} WHERE ${expired} ORDER BY recorded_at LIMIT ${String(pruning.limit)}) AS expired`,
    );
    if (Number(count) === 0) return 0;
    const suspensions = await this.#notes(SUSPENSIONS);
    if (suspensions.some(({ at }) => at > Date.now())) return 0;
    await this.#remove(SUSPENSIONS, suspensions);
    // The mark comes first, so that no backup and no reader has the deletion without it.
    const end = Number(latest) + 1;
    await this.#mark(end + this.#keep * CLOCK_SHARE);
    await this.#sql(
      dialect.deleteOldest(table, `${expired} AND recorded_at < ${dialect.time(end)}`, pruning),
    );
    return Number(count);
  }

  /**
   * The time until which committed events may have lost their records; null if none has. Call it after reading the records, so that
   * it covers a deletion in between.
   */
  async expiredUntil(): Promise<number | null> {
    const estimate = (await this.#hasSentinel()) ? null : await this.#estimate();
    const times = [
      ...(await this.#notes(MARKS)).map(({ at }) => at),
      ...(estimate === null ? [] : [estimate]),
    ];
    return times.length === 0 ? null : Math.max(...times);
  }

  /** The time of the oldest record; null if there is none. */
  async oldest(): Promise<number | null> {
    return (await this.#span())?.oldest ?? null;
  }

  /** Makes `expiredUntil` independent of the records that are written from now on. */
  async addSentinel(): Promise<void> {
    if (await this.#hasSentinel()) return;
    await this.#mark(await this.#estimate());
    await this.#add('', 0);
    // An earlier release may have deleted records just before the sentinel came.
    await this.#mark(await this.#estimate());
  }

  /** Replaces the replay's suspension. Null ends it. */
  async suspend(replay: string, until: number | null): Promise<void> {
    const prefix = hash('sha256', replay).slice(0, 32);
    const former = (await this.#notes(SUSPENSIONS)).filter(({ digest }) => digest.startsWith(prefix));
    if (until !== null) await this.#add(SUSPENSIONS, until, prefix);
    await this.#remove(SUSPENSIONS, former);
  }

  /** `expiredUntil` for deletions without a mark. They never empty the table. */
  async #estimate(): Promise<number | null> {
    const span = await this.#span();
    if (span === null) return null;
    const { oldest, newest } = span;
    return Math.max(...this.#formerKeeps.map((keep) => Math.min(oldest, newest - keep) + keep * CLOCK_SHARE));
  }

  async #span(): Promise<{ oldest: number; newest: number } | null> {
    const { milliseconds } = this.#dialect;
    const [[oldest = '', newest] = []] = await this.#sql(
      `SELECT ${milliseconds('MIN(recorded_at)')} AS oldest, ${milliseconds('MAX(recorded_at)')} AS newest
        FROM ${this.#table} WHERE ${await this.#expiring()}`,
    );
    return oldest === '' ? null : { oldest: Number(oldest), newest: Number(newest) };
  }

  /** The condition for the records that expire at all. */
  async #expiring(): Promise<string> {
    const { literal, time, spared } = this.#dialect;
    const others = (await spared?.(this.#sql, this.#table, this.#inbox)) ?? [];
    return [`inbox = ${literal(this.#inbox)}`, `recorded_at > ${time(0)}`, ...others].join(' AND ');
  }

  async #hasSentinel(): Promise<boolean> {
    const { literal, time } = this.#dialect;
    const where = `inbox = ${literal(this.#inbox)} AND recorded_at = ${time(0)}`;
    return (await this.#sql(`SELECT 1 AS found FROM ${this.#table} WHERE ${where} LIMIT 1`)).length > 0;
  }

  async #mark(at: number | null): Promise<void> {
    if (at === null) return;
    const former = await this.#notes(MARKS);
    if (former.some((mark) => mark.at >= at)) return;
    await this.#add(MARKS, Math.ceil(at));
    await this.#remove(MARKS, former);
  }

  async #notes(kind: string): Promise<Note[]> {
    const { literal, hex, milliseconds } = this.#dialect;
    const rows = await this.#sql(
      `SELECT ${hex('event')} AS digest, ${milliseconds('recorded_at')} AS ms FROM ${this.#table} WHERE inbox = ${literal(this.#inbox + kind)}`,
    );
    return rows.map(([digest = '', at]) => ({ digest, at: Number(at) }));
  }

  /** The digest ends at random, so that two processes never insert the same row. */
  async #add(kind: string, at: number, prefix = ''): Promise<void> {
    const { literal, bytes, time } = this.#dialect;
    const digest = prefix + randomBytes(32).toString('hex').slice(prefix.length);
    await this.#sql(
      `INSERT INTO ${this.#table} (inbox, event, recorded_at) VALUES (${literal(this.#inbox + kind)}, ${bytes(digest)}, ${time(at)})`,
    );
  }

  /** One at a time, because on MySQL a range would lock the gap into which new records go. */
  async #remove(kind: string, notes: readonly Note[]): Promise<void> {
    const { literal, bytes } = this.#dialect;
    for (const { digest } of notes)
      await this.#sql(
        `DELETE FROM ${this.#table} WHERE inbox = ${literal(this.#inbox + kind)} AND event = ${bytes(digest)}`,
      );
  }
}
