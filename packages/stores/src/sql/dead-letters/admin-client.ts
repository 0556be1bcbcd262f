import type {
  DeadLetter,
  DeadLetterStoreClient,
  DeadLetterCounts,
  DeadLetterFilter,
  ResolveCheck,
} from '@strandline/core';
import { updateMatching } from './update-matching.js';
import type { SqlSession } from '../database/dialect.js';
import { eraseById, presentStateOf, resolveById } from './by-id.js';
import { conditionsOf } from './filter.js';
import { chunksOf } from '../database/chunks.js';
import { unpark } from './release.js';
import { AT_ONCE, countDown, KeyRows, releaseKey } from './key-row.js';
import { fromRow, SELECTED } from './letter-rows.js';
import { SqlLetterOverview } from './overview.js';
import { lockOwner, saveCounts, type Owner } from './owner-row.js';
import { readPage } from './pages.js';
import { retry } from './retry.js';
import { integerOf } from '../database/row.js';
import { checkVersion, type Tables } from './tables.js';
import { hashOf } from '../database/text.js';
import type { Transactions } from '../database/transactions.js';

/** Ids are bigints. */
const ID = /^\d{1,18}$/;

const STATES = ['waiting', 'handled', 'skipped', 'discarded'] as const;

/** The operators' client. It takes the same locks in the same order as the owner, and is not fenced. */
export class SqlDeadLetterAdmin implements DeadLetterStoreClient {
  readonly overview: SqlLetterOverview;
  readonly outcomes: SqlLetterOverview['outcomes'];
  readonly #transactions: Transactions;
  readonly #tables: Tables;

  constructor(transactions: Transactions, tables: Tables) {
    this.#transactions = transactions;
    this.#tables = tables;
    this.overview = new SqlLetterOverview(transactions, tables);
    this.outcomes = this.overview.outcomes.bind(this.overview);
  }

  async list(
    pipeline: string,
    filter: DeadLetterFilter,
    { after, limit, content = true }: Parameters<DeadLetterStoreClient['list']>[2],
  ): Promise<readonly DeadLetter[]> {
    const { letters, owners, dialect } = this.#tables;
    const conditions = conditionsOf(pipeline, filter, dialect);
    // The index is in the order of ids only within a state. Across states, a server whose statistics predate a burst of dead
    // letters sorts all of them for each page.
    const branches =
      conditions.sql === ''
        ? STATES.map((state) => conditionsOf(pipeline, { state }, dialect))
        : [conditions];
    const selects = branches.map(
      ({ sql }) => `(select l.id, l.bytes from ${letters} l
        where l.pipeline = (select id from ${owners} where pipeline_hash = ?) and l.id > ?${sql} order by l.id limit ?)`,
    );
    await checkVersion(this.#transactions, this.#tables);
    return readPage(
      this.#transactions,
      this.#tables,
      {
        sql: `select id, bytes from (${selects.join(' union all ')}) found order by id limit ?`,
        values: [
          ...branches.flatMap(({ values }) => [hashOf(pipeline), after ?? '0', ...values, limit]),
          limit,
        ],
      },
      content,
    );
  }

  async show(pipeline: string, id: string): Promise<DeadLetter | null> {
    const { letters, owners } = this.#tables;
    if (!ID.test(id)) return null;
    await checkVersion(this.#transactions, this.#tables);
    const [row] = await this.#transactions.rows(
      `select ${SELECTED} from ${letters}
        where pipeline = (select id from ${owners} where pipeline_hash = ?) and id = ?`,
      [hashOf(pipeline), id],
    );
    return row === undefined ? null : fromRow(row);
  }

  async counts(pipeline: string): Promise<DeadLetterCounts> {
    const { keys, owners } = this.#tables;
    await checkVersion(this.#transactions, this.#tables);
    const [row] = await this.#transactions.rows(
      `select o.held, count(k.key_hash) as parked, coalesce(sum(k.waiting), 0) as waiting
        from ${owners} o left join ${keys} k on k.pipeline = o.id and k.waiting > 0
        where o.pipeline_hash = ? group by o.id, o.held`,
      [hashOf(pipeline)],
    );
    if (row === undefined) return { keys: 0, waiting: 0, skipped: 0 };
    const waiting = integerOf(row, 'waiting');
    return { keys: integerOf(row, 'parked'), waiting, skipped: integerOf(row, 'held') - waiting };
  }

  retry(pipeline: string, filter: DeadLetterFilter): Promise<readonly string[]> {
    return this.#change<readonly string[]>(pipeline, [], (session, owner) =>
      retry(session, this.#tables, owner, filter),
    );
  }

  skipHead(pipeline: string, key: string, letter?: string, check?: ResolveCheck): Promise<DeadLetter | null> {
    const { letters } = this.#tables;
    return this.#change<DeadLetter | null>(pipeline, null, async (session, owner) => {
      const { rows } = await session.run(
        `select ${SELECTED} from ${letters} where key_hash = ? and state = 'waiting'
          order by place limit 1`,
        [hashOf(pipeline, key)],
      );
      const [head] = rows;
      if (head === undefined || (letter !== undefined && String(head['id']) !== letter)) return null;
      if (check?.(await presentStateOf(session, this.#tables, owner, [String(head['id'])])) === false)
        return null;
      await session.run(`update ${letters} set state = 'skipped' where id = ?`, [String(head['id'])]);
      await this.#release(session, owner, key, 1);
      return fromRow({ ...head, state: 'skipped' });
    });
  }

  discard(pipeline: string, key: string): Promise<number> {
    return this.#change(pipeline, 0, async (session, owner) => {
      const discardAll = (state: 'waiting' | 'skipped'): Promise<number> => {
        const conditions = conditionsOf(pipeline, { key, state }, this.#tables.dialect);
        return updateMatching(session, this.#tables, owner.id, conditions, "state = 'discarded'");
      };
      const waiting = await discardAll('waiting');
      const all = waiting + (await discardAll('skipped'));
      await saveCounts(session, this.#tables, { ...owner, held: owner.held - all });
      await this.#release(session, owner, key, waiting);
      return all;
    });
  }

  resolve(
    pipeline: string,
    ids: readonly string[],
    action: 'retry' | 'discard',
    check?: ResolveCheck,
  ): ReturnType<typeof resolveById> {
    const valid = ids.filter((id) => ID.test(id));
    const nothing = { letters: 0, released: [] };
    return this.#change(pipeline, nothing, async (session, owner) =>
      check?.(await presentStateOf(session, this.#tables, owner, valid)) === false
        ? nothing
        : resolveById(session, this.#tables, owner, valid, action),
    );
  }

  erase(pipeline: string, ids: readonly string[]): ReturnType<typeof eraseById> {
    const valid = ids.filter((id) => ID.test(id));
    return this.#change<'erased' | 'released'>(pipeline, 'erased', (session, owner) =>
      eraseById(session, this.#tables, owner, valid),
    );
  }

  emptyKeys(pipeline: string, keys: readonly string[], remove: boolean): Promise<readonly string[]> {
    return this.#change<readonly string[]>(pipeline, [], async (session, owner) => {
      for (const some of remove ? chunksOf(keys) : []) await unpark(session, this.#tables, owner, some);
      const rows = await KeyRows.read(session, this.#tables, owner, keys);
      return keys.filter((key) => rows.get(key)?.waiting === 0);
    });
  }

  close(): Promise<void> {
    return this.#transactions.close();
  }

  /** Lowers the key's count of waiting dead letters, and releases the key. */
  async #release(session: SqlSession, owner: Owner, key: string, fewer: number): Promise<void> {
    await countDown(session, this.#tables, owner, key, fewer);
    await releaseKey(session, this.#tables, owner, key, AT_ONCE);
  }

  /** @param unclaimed the result for a pipeline that has never claimed the tables */
  #change<T>(
    pipeline: string,
    unclaimed: T,
    work: (session: SqlSession, owner: Owner) => Promise<T>,
  ): Promise<T> {
    return this.#transactions.run(async (session) => {
      const owner = await lockOwner(session, this.#tables, pipeline);
      return owner === null ? unclaimed : work(session, owner);
    });
  }
}
