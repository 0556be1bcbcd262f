import type {
  DeadLetterFailure,
  DeadLetterOutcome,
  DeadLetterOverview,
  ShortError,
  WaitingKey,
} from '@strandline/core';
import { chunksOf } from '../database/chunks.js';
import type { Row } from '../database/dialect.js';
import { historyOf } from './damaged.js';
import { marks } from '../database/insert.js';
import { integerOf, textOf, textOrNull } from '../database/row.js';
import type { Tables } from './tables.js';
import { hashOf, toStored } from '../database/text.js';
import type { Transactions } from '../database/transactions.js';

/** Page sizes. They are small, because a key can be very long. */
const FAILURES_PAGE = 500;
const KEYS_PAGE = 100;
const EVENTS_PAGE = 1_000;

export class SqlLetterOverview implements DeadLetterOverview {
  readonly #transactions: Transactions;
  readonly #tables: Tables;
  readonly #ofPipeline: string;

  constructor(transactions: Transactions, tables: Tables) {
    this.#transactions = transactions;
    this.#tables = tables;
    this.#ofPipeline = `pipeline = (select id from ${tables.owners} where pipeline_hash = ?)`;
  }

  async parkedKeys(pipeline: string): Promise<number> {
    const [row] = await this.#transactions.rows(
      `select count(*) as n from ${this.#tables.keys}
        where ${this.#ofPipeline} and waiting > 0 and (release_at is null or release_at > ?)`,
      [hashOf(pipeline), new Date().toISOString()],
    );
    return row === undefined ? 0 : integerOf(row, 'n');
  }

  async failures(pipeline: string, after: string | null): Promise<readonly DeadLetterFailure[]> {
    const rows = await this.#transactions.rows(
      `select id, event_key, event_id, error_name, error_code, error_message,
          attempts, first_failed_at, last_failed_at, failure_history from ${this.#tables.letters}
        where ${this.#ofPipeline} and state = 'waiting' and error_name is not null and id > ? order by id limit ?`,
      [hashOf(pipeline), after ?? '0', FAILURES_PAGE],
    );
    return rows.map((row) => ({
      id: String(row['id']),
      key: textOf(row, 'event_key'),
      eventId: textOf(row, 'event_id'),
      error: errorOf(row),
      history: historyOf(row),
    }));
  }

  async waitingKeys(
    pipeline: string,
    only: readonly string[] | null,
    limit: number,
  ): Promise<readonly WaitingKey[]> {
    const { letters, keys } = this.#tables;
    const hashes = only?.map((key) => hashOf(pipeline, key)) ?? [];
    const order = 'order by release_at is null desc, release_at desc, k.key_hash';
    const rows = await this.#transactions.rows(
      `select l.event_key, l.reason, l.error_name, l.error_code, l.error_message, release_at, k.waiting,
          l.id, l.event_id, l.event_type, l.log_position, l.commit_time
        from (select key_hash, release_at, waiting from ${keys} k where ${this.#ofPipeline} and waiting > 0
          ${only === null ? '' : `and key_hash in (${marks(hashes.length)})`} ${order} limit ?) k
        join ${letters} l on l.id =
          (select f.id from ${letters} f where f.key_hash = k.key_hash and f.state = 'waiting' order by f.place limit 1)
        ${order}`,
      [hashOf(pipeline), ...hashes, limit],
    );
    return rows.map((row) => ({
      key: textOf(row, 'event_key'),
      reason: textOf(row, 'reason'),
      error: row['error_name'] === null ? null : errorOf(row),
      releaseAt: textOrNull(row, 'release_at'),
      letters: integerOf(row, 'waiting'),
      first: {
        letter: String(row['id']),
        id: textOf(row, 'event_id'),
        type: textOrNull(row, 'event_type'),
        position: textOf(row, 'log_position'),
        committedAt: textOf(row, 'commit_time'),
      },
    }));
  }

  async outcomes(
    pipeline: string,
    events: readonly Pick<DeadLetterOutcome, 'key' | 'id'>[],
  ): Promise<readonly DeadLetterOutcome[]> {
    const { letters, keys } = this.#tables;
    const found: DeadLetterOutcome[] = [];
    for (const page of chunksOf(events, EVENTS_PAGE)) {
      const hashes = [...new Set(page.map(({ key }) => key))].map((key) => hashOf(pipeline, key));
      const ids = [...new Set(page.map(({ id }) => toStored(id)))];
      const rows = await this.#transactions.rows(
        `select l.event_key, l.event_id,
            case when l.state <> 'waiting' then 'skipped' when k.release_at <= ? then 'released' else 'parked' end as outcome
          from ${letters} l left join ${keys} k on k.pipeline = l.pipeline and k.key_hash = l.key_hash
          where l.key_hash in (${marks(hashes.length)}) and l.state <> 'handled' and l.event_id in (${marks(ids.length)})`,
        [new Date().toISOString(), ...hashes, ...ids],
      );
      for (const row of rows) {
        const outcome = String(row['outcome']) as DeadLetterOutcome['outcome'];
        found.push({ key: textOf(row, 'event_key'), id: textOf(row, 'event_id'), outcome });
      }
    }
    return found;
  }

  async findKey(pipeline: string, prefix: string, matches: (key: string) => boolean): Promise<string | null> {
    const { letters } = this.#tables;
    const candidates = await this.#transactions.rows(
      `select min(id) as one from ${letters} where ${this.#ofPipeline} and position(? in event_key) = 1 group by key_hash`,
      [hashOf(pipeline), toStored(prefix)],
    );
    const ids = candidates.map((row) => String(row['one']));
    for (let start = 0; start < ids.length; start += KEYS_PAGE) {
      const page = ids.slice(start, start + KEYS_PAGE);
      const rows = await this.#transactions.rows(
        `select event_key from ${letters} where id in (${marks(page.length)})`,
        page,
      );
      const found = rows.map((row) => textOf(row, 'event_key')).find(matches);
      if (found !== undefined) return found;
    }
    return null;
  }
}

function errorOf(row: Row): ShortError {
  return {
    name: textOf(row, 'error_name'),
    code: textOrNull(row, 'error_code'),
    message: textOrNull(row, 'error_message') ?? '',
  };
}
