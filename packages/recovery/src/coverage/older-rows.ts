import {
  isUndeliverable,
  type HistoryEntry,
  type OutboxEvent,
  type Position,
  type Source,
} from '@strandline/core';
import {
  inLog,
  isLogPosition,
  overlay,
  PipelineError,
  ROWS_PER_QUERY,
  type CompleteOutbox,
} from '@strandline/delivery';
import { applyBoundaries } from '../history/boundaries.js';
import { listsOf } from '../history/notes.js';
import { openUpTo } from '../history/open-log.js';
import { rowsWithIds } from '../history/recorded-rows.js';
import { entriesOf, type Stretch } from '../history/stretches.js';
import { Timeline } from '../history/timeline.js';
import { IdJoin } from '../support/id-join.js';
import { searchRows } from '../support/search-rows.js';
import { readIds, readUnreadIds } from '../repair/unread-ids.js';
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
  /** Leaves out the rows that `outbox.snapshotWhere` has kept from the start snapshot. */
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
  /** The ids of erased events that the scan has still found. Their rows may be deleted at any time. */
  readonly erased: ReadonlySet<string>;
  /** Why the order of a given key's older rows is unknown, or that of any key's if none were given. Null without `fromTable`. */
  orderProblem(key?: string): string | null;
}

export async function findOlderRows(timeline: Timeline, search: RowSearch): Promise<FoundRows> {
  const [{ outbox, fromTable }, { request }, join] = [search, timeline, new IdJoin()];
  try {
    const order = new RowOrder(
      fromTable ? await applyBoundaries(outbox, listsOf(request), request.name) : new Map(),
    );
    const recent = await joinRows(timeline, search, join);
    if (fromTable) await order.learn(outbox, recent);
    return await readRows(timeline, search, join, order);
  } catch (error) {
    await join.close();
    throw error;
  }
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
        if (stretch.step === null) await joinPassed(timeline, stretch, join);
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

/**
 * Adds the ids of a stretch that the history lacks, as far as the offset has passed it. The replay takes those events from the log, and
 * would repeat them if they also counted as older rows.
 */
async function joinPassed(timeline: Timeline, { after, through }: Stretch, join: IdJoin): Promise<void> {
  const { offset, compare, request } = timeline;
  const passed = offset === null ? after : inLog(offset).watermark;
  if (!timeline.isInLog(after) || !isLogPosition(passed) || compare(after, passed) >= 0) return;
  const end = compare(passed, through) < 0 ? passed : through;
  const reader = await timeline.openLog(after, end);
  await readIds(reader, end, (ids) => join.addKnown('pending', ids), request.opening.signal);
}

async function readRows(
  { request, state }: Timeline,
  { outbox, keys, fromTable }: RowSearch,
  join: IdJoin,
  order: RowOrder,
): Promise<FoundRows> {
  const problems = new Map<string, string>();
  const erasures = new Erasures(request, state.identity);
  const ofKeys = new Map<string, string[]>();
  let [deleted, undeliverable]: (string | undefined)[] = [];
  const erased = new Set<string>();
  let count = 0;
  for await (const ids of join.unmatched(ROWS_PER_QUERY))
    for await (const [read, from] of rowsWithIds(outbox, ids)) {
      request.opening.signal.throwIfAborted();
      const gone = new Set(ids.filter((_, at) => read[at - from] === null));
      const unexplained = new Set(await erasures.unexplained([...gone]));
      deleted ??= unexplained.values().next().value;
      for (const id of gone.difference(unexplained)) erased.add(id);
      const wanted = read.filter((row): row is OutboxEvent => row !== null && keys?.has(row.key) !== false);
      for (const { id } of await erasures.among(wanted)) erased.add(id);
      const rows = wanted.filter(({ id }) => !erased.has(id));
      undeliverable ??= rows.find(isUndeliverable)?.id;
      count += rows.length;
      for (const { id, key } of keys === undefined ? [] : rows) {
        const ofKey = ofKeys.get(key) ?? [];
        ofKeys.set(key, ofKey);
        if (fromTable) ofKey.push(id);
      }
      if (!fromTable) continue;
      if (keys !== undefined && keys.size > 1 && count > MAX_OLDER_ROWS) throw tooManyRows();
      for (const [key, problem] of await order.check(outbox, rows))
        if (keys !== undefined) problems.set(key, problem);
    }
  const orderProblem = (key = ''): string | null => {
    if (keys === undefined) return order.problem;
    return problems.get(key) ?? ((ofKeys.get(key)?.length ?? 0) > 1 ? order.commonProblem : null);
  };
  return { join, ofKeys, count, deleted, undeliverable, erased, orderProblem };
}

function tooManyRows(): Error {
  return new PipelineError(
    'REPLAY_CONFIG',
    `These keys have more than ${String(MAX_OLDER_ROWS)} outbox rows that are older than the history.`,
    'Divide the keys among several files, and start the replay with --restart.',
  );
}
