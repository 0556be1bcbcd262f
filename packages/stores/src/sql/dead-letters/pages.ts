import { PAGE_BYTES, pagesOf, type DeadLetter, type DeadLetterFence } from '@strandline/core';
import type { Statement, Row } from '../database/dialect.js';
import { asUndeliverable } from './damaged.js';
import { firstLetters } from './first-letters.js';
import { marks } from '../database/insert.js';
import { fromRow, SELECTED, SELECTED_WITHOUT_CONTENT } from './letter-rows.js';
import { integerOf, textOf } from '../database/row.js';
import type { Tables } from './tables.js';
import { hashOf, toStored } from '../database/text.js';
import type { Transactions } from '../database/transactions.js';

/** Dead letters that the keys of one batch share. */
const BATCH_LETTERS = 4_000;

/** A request for the next waiting dead letters of a key. */
export interface KeyPage {
  readonly key: string;
  readonly limit: number;
  readonly hasRoom: ((bytes: number) => boolean) | undefined;
}

/**
 * The dead letters that a query finds, up to a page's bytes. Their sizes are known before they are read.
 *
 * @param find selects `id` and `bytes`, in the order that is wanted
 */
export async function readPage(
  transactions: Transactions,
  tables: Tables,
  find: Statement,
  hasContent: boolean,
): Promise<DeadLetter[]> {
  const ids = idsWithin(await transactions.rows(find.sql, find.values), hasContent ? PAGE_BYTES : Infinity);
  const byId = await readLetters(transactions, tables, ids, { sql: '', values: [] }, hasContent);
  return ids.flatMap<Row>((id) => byId.get(id) ?? []).map(fromRow);
}

/** The next waiting dead letters of several keys, which share one page but get at least one each. A former owner gets none. */
export async function readWaiting(
  transactions: Transactions,
  tables: Tables,
  { pipeline, epoch }: DeadLetterFence,
  requests: readonly KeyPage[],
  hasContent: boolean,
): Promise<DeadLetter[][]> {
  const share = Math.ceil(BATCH_LETTERS / requests.length);
  const lookups = requests.map(({ key, limit }) => ({
    hash: hashOf(pipeline, key),
    limit: Math.min(limit, share),
  }));
  const rowsOf = await firstLetters(
    (sql, values) => transactions.rows(sql, values),
    tables,
    'bytes',
    lookups,
  );
  const idsOf = rowsOf.map((rows, at) =>
    idsWithin(rows, PAGE_BYTES / requests.length, requests[at]?.hasRoom),
  );
  const byId = await readLetters(
    transactions,
    tables,
    idsOf.flat(),
    {
      sql: `and state = 'waiting' and exists (select 1 from ${tables.owners} where pipeline_hash = ? and epoch <= ?)`,
      values: [hashOf(pipeline), epoch],
    },
    hasContent,
  );
  return requests.map(({ key }, at) =>
    (idsOf[at] ?? []).flatMap<Row>((id) => byId.get(id) ?? []).map((row) => letterOfKey(row, key)),
  );
}

/** The row was found by the key's hash. If it has another key, its other texts cannot be trusted either. */
function letterOfKey(row: Row, key: string): DeadLetter {
  if (textOf(row, 'event_key') === key) return fromRow(row);
  return asUndeliverable(fromRow({ ...row, event_key: toStored(key), extra_columns: '{}' }), 'event_key');
}

/** The first row is always included, unless the caller has no room. */
function idsWithin(rows: readonly Row[], maxBytes: number, hasRoom?: KeyPage['hasRoom']): string[] {
  const [page = []] = pagesOf(rows, (row) => integerOf(row, 'bytes'), maxBytes);
  const bytes = page.reduce((sum, row) => sum + integerOf(row, 'bytes'), 0);
  return hasRoom?.(bytes) === false ? [] : page.map((row) => String(row['id']));
}

async function readLetters(
  transactions: Transactions,
  { letters }: Tables,
  ids: readonly string[],
  condition: Statement,
  hasContent: boolean,
): Promise<Map<string, Row>> {
  if (ids.length === 0) return new Map();
  const rows = await transactions.rows(
    `select ${hasContent ? SELECTED : SELECTED_WITHOUT_CONTENT} from ${letters} where id in (${marks(ids.length)}) ${condition.sql}`,
    [...ids, ...condition.values],
  );
  return new Map(rows.map((row) => [String(row['id']), row]));
}
