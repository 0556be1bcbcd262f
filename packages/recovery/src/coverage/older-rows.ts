import {
  isUndeliverable,
  type HistoryEntry,
  type OutboxEvent,
  type Position,
  type Source,
} from '@strandline/core';
import {
  isLogPosition,
  overlay,
  PipelineError,
  ROWS_PER_QUERY,
  type CompleteOutbox,
} from '@strandline/delivery';
import { openUpTo } from '../history/open-log.js';
import { rowsWithIds } from '../history/recorded-rows.js';
import { entriesOf } from '../history/stretches.js';
import { Timeline } from '../history/timeline.js';
import { IdJoin } from '../support/id-join.js';
import { searchRows } from '../support/search-rows.js';
import { readUnreadIds } from '../repair/unread-ids.js';
import { RecentEntries, RowOrder } from './row-order.js';
import { stretchesOf } from './divide.js';
import { excludedIds } from './first-rows.js';
import { Erasures } from '../history/erasures.js';

/*
 * Finds the outbox rows that precede a range, for a replay that reaches back further than the history. No column shows
 * which rows those are, because ids and times need not follow commit order. They are found by elimination: if the table
 * has the rows 1 to 9, the history has 5 to 8 in the range, and 9 waits in the log, then 1 to 4 are the older rows.
 */

/** The limit on the older rows of the given keys, whose ids are kept in memory. */
const MAX_OLDER_ROWS = 2_000_000;

export interface RowSearch {
  readonly outbox: CompleteOutbox;
  readonly after: Position;
  /** Undefined to find the rows of all keys. */
  readonly keys: ReadonlySet<string> | undefined;
  /** The rows are to be replayed. Otherwise it only matters which keys have one. */
  readonly fromTable: boolean;
  /**
   * Leaves out the rows that `outbox.snapshotWhere` has kept from the start snapshot, and checks the rows' order more
   * strictly.
   */
  readonly isStrict: boolean;
}

/** The outbox rows that neither the history nor the unread log has after a position. */
export interface FoundRows {
  /**
   * Its unmatched ids are the older rows of all keys, not only of the given ones, in the order of a repair. The caller
   * closes it.
   */
  readonly join: IdJoin;
  /** Has each of the given keys that has older rows. The lists of ids are filled only with `fromTable`. */
  readonly ofKeys: ReadonlyMap<string, readonly string[]>;
  /** The number of older rows of the given keys, or of all keys if none were given. */
  readonly count: number;
  /** The id of a row that was deleted during the search, so that its key is unknown. */
  readonly deleted: string | undefined;
  readonly undeliverable: string | undefined;
  readonly order: RowOrder;
}

/**
 * Like a repair, the search starts over with another sort column if the history shows that the present one does not
 * follow commit order.
 */
export async function findOlderRows(timeline: Timeline, search: RowSearch): Promise<FoundRows> {
  const { outbox, fromTable } = search;
  const { name: pipeline, history } = timeline.request;
  for (;;) {
    const join = new IdJoin();
    try {
      const order = new RowOrder(
        { outbox, history: history.store, pipeline, isStrict: search.isStrict },
        false,
      );
      const recent = await joinRows(timeline, search, join);
      const found = await readRows(timeline, search, join, order, fromTable ? recent : []);
      if (order.replaceable.length === 0 || outbox.avoid === undefined) return found;
      for (const { table, column } of order.replaceable) await outbox.avoid(table, column);
    } catch (error) {
      await join.close();
      throw error;
    }
    await join.close();
  }
}

/**
 * By key, the reason why the order of its older rows is unknown. A key with a single row has no such problem. If the
 * search has no keys, the one reason for all is under `undefined`.
 */
export async function orderProblems(
  { outbox, keys, isStrict }: RowSearch,
  { order, ofKeys }: FoundRows,
): Promise<ReadonlyMap<string | undefined, string>> {
  const problems = new Map<string | undefined, string>();
  const { problem, columnProblem, hasPair } = order;
  if (problem === null || !hasPair) return problems;
  if (keys === undefined) return problems.set(undefined, problem);
  // A sort column that does not follow commit order affects every key. A tie affects only the key of the tied rows.
  for (const [key, ids] of ofKeys) {
    const pairs = ids.slice(1).map((id, index) => ({ id, previous: ids[index] ?? null }));
    let found = pairs.length === 0 ? null : columnProblem;
    for (let from = 0; found === null && from < pairs.length; from += ROWS_PER_QUERY)
      found = await outbox.orderProblem(pairs.slice(from, from + ROWS_PER_QUERY), isStrict);
    if (found !== null) problems.set(key, found);
  }
  return problems;
}

/**
 * Joins the table's ids with those of the range and of the unread log. Returns the history's newest entries from the
 * log, in commit order.
 */
async function joinRows(
  { request, state, compare }: Timeline,
  { outbox, after, isStrict }: RowSearch,
  join: IdJoin,
): Promise<readonly HistoryEntry[]> {
  const { opening } = request;
  // A held or slow key can keep the offset before the start of the range. The events between the two are in the unread
  // log but not in the range, so they must count as older rows.
  const precedesRange = (position: Position): boolean =>
    isLogPosition(after) && compare(position, after) <= 0;
  const { found } = await searchRows({ outbox, signal: opening.signal }, join, {
    rows: outbox.scan('insertion'),
    log: async (logEnd) => {
      const end = await logEnd();
      const reader: Source['reader'] = (from) =>
        openUpTo(request.source, from, { identity: state.identity, watermark: end });
      const config = { ...request, source: overlay(request.source, { reader }) };
      await readUnreadIds(config, opening, end, (ids) => join.addKnown('pending', ids), {
        skips: precedesRange,
      });
      return end;
    },
    stored: async (until) => {
      const timeline = await Timeline.read(request, state);
      const recent = new RecentEntries();
      for (const stretch of stretchesOf(timeline, { after, until })) {
        for await (const entries of entriesOf(timeline, stretch, { content: false })) {
          await join.addKnown(
            'delivered',
            entries.map(({ id }) => id),
          );
          if (stretch.step?.isTable === false) recent.add(entries);
        }
      }
      if (isStrict)
        for await (const ids of excludedIds(timeline, outbox)) await join.addKnown('preexisting', ids);
      return recent.entries;
    },
  });
  return found;
}

async function readRows(
  { request, state }: Timeline,
  { outbox, keys, fromTable }: RowSearch,
  join: IdJoin,
  order: RowOrder,
  recent: readonly HistoryEntry[],
): Promise<FoundRows> {
  if (recent.length > 0) order.learn(recent, await outbox.orderValues(recent.map(({ id }) => id)));
  const erasures = new Erasures(request, state.identity);
  const ofKeys = new Map<string, string[]>();
  let [deleted, undeliverable]: (string | undefined)[] = [];
  let count = 0;
  for await (const ids of join.unmatched(ROWS_PER_QUERY))
    for await (const [read, from] of rowsWithIds(outbox, ids)) {
      request.opening.signal.throwIfAborted();
      deleted ??= (await erasures.unexplained(ids.filter((_, at) => read[at - from] === null)))[0];
      const rows = await erasures.without(
        read.filter((row): row is OutboxEvent => row !== null && keys?.has(row.key) !== false),
      );
      undeliverable ??= rows.find(isUndeliverable)?.id;
      count += rows.length;
      for (const { id, key } of keys === undefined ? [] : rows) {
        const ofKey = ofKeys.get(key) ?? [];
        ofKeys.set(key, ofKey);
        if (fromTable) ofKey.push(id);
      }
      if (!fromTable) continue;
      if (keys !== undefined && keys.size > 1 && count > MAX_OLDER_ROWS) throw tooManyRows();
      await order.check(rows.filter(({ key, position }) => key !== `unordered:${position}`));
    }
  return { join, ofKeys, count, deleted, undeliverable, order };
}

function tooManyRows(): Error {
  return new PipelineError(
    'REPLAY_CONFIG',
    `These keys have more than ${String(MAX_OLDER_ROWS)} outbox rows that are older than the history.`,
    'Divide the keys among several files, and start the replay with --restart.',
  );
}
