import { pagesOf, type DeadLetter, type DeadLetterStore } from '@strandline/core';
import { chunksOf, LIST } from '../database/chunks.js';
import { marks } from '../database/insert.js';
import { fromRow, SELECTED } from './letter-rows.js';
import { fencedOwner } from './owner-row.js';
import { integerOf, textOf } from '../database/row.js';
import type { Tables } from './tables.js';
import { hashOf } from '../database/text.js';
import type { Transactions } from '../database/transactions.js';

/** Rows that one query examines. */
const PAGE = 1_000;

/**
 * Deletes handled and discarded dead letters that the log will not redeliver, oldest first. Skipped ones are kept for
 * an operator to review.
 */
export async function prune(
  transactions: Transactions,
  tables: Tables,
  ...[fence, isSettled, limit, recordDiscarded]: Parameters<DeadLetterStore['prune']>
): Promise<number> {
  const ids: string[] = [];
  await findSettled(transactions, tables, fence.pipeline, 'handled', isSettled, limit, ids);
  const handled = ids.length;
  await findSettled(transactions, tables, fence.pipeline, 'discarded', isSettled, limit, ids);
  if (ids.length === 0) return 0;
  if (recordDiscarded !== undefined)
    for await (const letters of discardedAmong(transactions, tables, ids.slice(handled))) {
      const events = letters.map(({ event: { id, key } }) => ({ id, key }));
      if ((await recordDiscarded(events, letters)) === 'fenced') return 0;
    }
  return transactions.run(async (session) => {
    const owner = await fencedOwner(session, tables, fence);
    if (owner === 'fenced') return 0;
    let deleted = 0;
    for (const chunk of chunksOf(ids, LIST)) {
      const { changed } = await session.run(
        `delete from ${tables.letters} where id in (${marks(chunk.length)}) and state in ('handled', 'discarded')`,
        chunk,
      );
      deleted += changed;
    }
    return deleted;
  });
}

async function* discardedAmong(
  transactions: Transactions,
  { letters }: Tables,
  ids: readonly string[],
): AsyncGenerator<DeadLetter[]> {
  const select = (columns: string, some: readonly string[]): ReturnType<Transactions['rows']> =>
    transactions.rows(
      `select ${columns} from ${letters} where id in (${marks(some.length)}) and state = 'discarded'`,
      some,
    );
  for (const chunk of chunksOf(ids, LIST))
    for (const page of pagesOf(await select('id, bytes', chunk), (row) => integerOf(row, 'bytes')))
      yield (
        await select(
          SELECTED,
          page.map((row) => String(row['id'])),
        )
      ).map(fromRow);
}

async function findSettled(
  transactions: Transactions,
  { letters, owners }: Tables,
  pipeline: string,
  state: string,
  isSettled: (position: string) => boolean,
  limit: number,
  ids: string[],
): Promise<void> {
  for (let after = '0'; ids.length < limit;) {
    const rows = await transactions.rows(
      `select id, log_position from ${letters} where pipeline = (select id from ${owners} where pipeline_hash = ?)
        and state = ? and id > ? order by id limit ?`,
      [hashOf(pipeline), state, after, PAGE],
    );
    for (const row of rows) {
      after = String(row['id']);
      if (ids.length < limit && isSettled(textOf(row, 'log_position'))) ids.push(after);
    }
    if (rows.length < PAGE) return;
  }
}
