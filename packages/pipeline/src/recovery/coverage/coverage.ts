import type { OutboxReader } from '@strandline/core';
import { gapName } from '../../delivery/history/notes.js';
import { ROWS_PER_QUERY } from '../../delivery/history/restore.js';
import { entriesOf, type Stretch } from '../../delivery/history/stretches.js';
import type { Timeline } from '../../delivery/history/timeline.js';
import { PipelineError } from '../../support/errors.js';
import { IdJoin } from '../../support/id-join.js';
import { rowsWithIds } from '../../support/current-rows.js';
import { stretchesOf, type Range } from './divide.js';
import { findOlderRows, stateOfOlderRows } from './older-rows.js';

/** `unknown`: no event is known to be missing, but some may have been lost. */
export type Verdict = 'complete' | 'missing' | 'unknown';

export function verdictOf(isMissing: boolean, doubts: readonly unknown[]): Verdict {
  if (isMissing) return 'missing';
  return doubts.length > 0 ? 'unknown' : 'complete';
}

/** Events that a range lacks, or may lack. The last three concern those that are older than the history. */
export type Omission =
  /** Neither the history nor the log has this stretch, and no repair in the range has made up for it. */
  | { readonly cause: 'gap'; readonly stretch: Stretch }
  /** A repair in the range could not show that the table still had all of its rows. */
  | { readonly cause: 'doubtful repair'; readonly problem: string }
  /** They have expired, or the history was turned on later, and the table was not asked. */
  | { readonly cause: 'left out' }
  /** The table no longer has all of their rows. */
  | { readonly cause: 'rows deleted' }
  /** Nothing shows which rows the table had: the history was turned on later, or some rows may have reused their ids. */
  | { readonly cause: 'rows unknown' };

export interface CoverageRange extends Range {
  /** False if the range is meant to begin with the pipeline's first event, and the history begins later. Default true. */
  readonly isOrigin?: boolean;
  /** The table, if its older rows may be looked at. */
  readonly outbox?: OutboxReader | null | undefined;
  /** Those rows are part of the range. Otherwise a key that has one is incomplete. */
  readonly fromTable?: boolean;
}

export interface Coverage {
  /** The parts of the range, in order. */
  readonly stretches: readonly Stretch[];
  /** They concern every key. Those of older events come first. */
  readonly omissions: readonly Omission[];
  /** For each of the given keys that has rows older than the history: their ids, if they are part of the range. */
  readonly olderRows: ReadonlyMap<string, readonly string[]>;
  /** The answer for one of the given keys or, without a key, for the range. */
  verdict(key?: string): Verdict;
}

/** The ids of older rows are kept in memory. */
const MAX_OLDER_ROWS = 2_000_000;

/**
 * Answers whether the history, the log and the table together have every event of a range. Replays of a range, of keys and of
 * changed keys, `startFrom` and bookmarks all ask here. It judges which events there are, and reads no payload: whether each one
 * can still be restored is found out by `planRoute`.
 *
 * @param keys judges these keys separately. One that began within the history is complete although older events have expired.
 */
export async function coverage(
  timeline: Timeline,
  range: CoverageRange,
  keys?: ReadonlySet<string>,
): Promise<Coverage> {
  const { isOrigin = true, outbox, fromTable = false } = range;
  let older = isOrigin ? null : await olderOmission(timeline, range, keys !== undefined);
  const olderRows = new Map<string, string[]>();
  // The scan is expensive, and of no use once every key is known to be incomplete.
  if (keys !== undefined && outbox && (fromTable || (!isOrigin && older !== 'rows deleted'))) {
    const areAllThere = await listOlderRows(timeline, { ...range, outbox }, keys, olderRows);
    if (!areAllThere) older = 'rows deleted';
  }
  const repeats: Stretch[] = [];
  const stretches = stretchesOf(timeline, range, repeats);
  const omissions: readonly Omission[] = [
    ...(older === null ? [] : [{ cause: older }]),
    ...stretches.flatMap((stretch) => omissionsIn(timeline, stretch)),
    ...(await unrepaired(timeline, repeats)),
  ];
  const isMissing = omissions.some(({ cause }) => cause !== 'rows unknown');
  return {
    stretches,
    omissions,
    olderRows,
    verdict: (key) =>
      verdictOf(isMissing || (!fromTable && key !== undefined && olderRows.has(key)), omissions),
  };
}

function omissionsIn(timeline: Timeline, stretch: Stretch): readonly Omission[] {
  const { step, after } = stretch;
  if (step === null) return timeline.isInLog(after) ? [] : [{ cause: 'gap', stretch }];
  const doubt = step.isTable ? timeline.notes.gaps.get(gapName(step.span))?.doubts[0] : undefined;
  return doubt === undefined ? [] : [{ cause: 'doubtful repair', problem: doubt.problem }];
}

/** The log still has the events whose rows were deleted before a repair, and delivers them if the offset is moved back. */
async function unrepaired(timeline: Timeline, repeats: readonly Stretch[]): Promise<readonly Omission[]> {
  const { history, name } = timeline.request;
  const ofTable = new Set(timeline.steps.flatMap(({ isTable, span }) => (isTable ? span.id : [])));
  for (const stretch of repeats)
    for await (const page of entriesOf(timeline, stretch, { content: false })) {
      const ids = page.map(({ id }) => id);
      const recorded = await history.store.lookUp(name, ids);
      const absent = ids.find((id) => recorded.get(id)?.spans.some((span) => ofTable.has(span)) !== true);
      if (absent !== undefined)
        return [
          {
            cause: 'doubtful repair',
            problem: `The repair did not find the row ${absent}, which the log had.`,
          },
        ];
    }
  return [];
}

/** For a range that should begin before the history does. Null if the table has everything that precedes it. */
async function olderOmission(
  timeline: Timeline,
  { outbox, after }: CoverageRange,
  isByKey: boolean,
): Promise<'left out' | 'rows deleted' | 'rows unknown' | null> {
  if (!outbox) return 'left out';
  const beganLate = timeline.notes.origin === undefined;
  // A key without older rows passes for a new one. If the history began late, any deleted row shows that it need not be.
  // The rows of a gap that no repair has listed were never recorded either, so only other rows show whether the table keeps them.
  const hasGap = [...timeline.notes.gaps.values()].some(({ state }) => state !== 'repaired');
  const checked = (beganLate && isByKey) || hasGap ? timeline.state.head : after;
  const rows = await stateOfOlderRows(timeline, outbox, checked);
  if (rows === 'deleted') return 'rows deleted';
  return beganLate || rows === 'changed' || (hasGap && rows === 'unseen') ? 'rows unknown' : null;
}

/** Adds the keys' older rows to `found`. Returns false if a row was deleted meanwhile, whose key is then unknown. */
async function listOlderRows(
  timeline: Timeline,
  { outbox, after, fromTable }: CoverageRange & { readonly outbox: OutboxReader },
  keys: ReadonlySet<string>,
  found: Map<string, string[]>,
): Promise<boolean> {
  const join = new IdJoin();
  let [areAllThere, count] = [true, 0];
  try {
    await findOlderRows(timeline, outbox, after, join);
    for await (const page of join.unmatched(ROWS_PER_QUERY)) {
      timeline.request.opening.signal.throwIfAborted();
      for (const row of await rowsWithIds(outbox, page)) {
        areAllThere &&= row !== null;
        if (row === null || !keys.has(row.key)) continue;
        const ids = found.get(row.key) ?? [];
        found.set(row.key, ids);
        if (fromTable !== true) continue;
        ids.push(row.id);
        count += 1;
      }
      if (count > MAX_OLDER_ROWS) throw tooManyRows();
    }
    return areAllThere;
  } finally {
    await join.close();
  }
}

function tooManyRows(): Error {
  return new PipelineError(
    'REPLAY_CONFIG',
    `These keys have more than ${String(MAX_OLDER_ROWS)} outbox rows that are older than the history.`,
    'Divide the keys among several files, and start the replay with --restart.',
  );
}
