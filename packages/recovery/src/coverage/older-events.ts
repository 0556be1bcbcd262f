import type { Position } from '@strandline/core';
import { UNKNOWN_KEY, type CompleteOutbox } from '@strandline/delivery';
import { expiredAmong } from '../history/expired-keys.js';
import { listsOf } from '../history/notes.js';
import type { Timeline } from '../history/timeline.js';
import type { Omission } from './coverage.js';
import {
  beganLate,
  entriesUpTo,
  hasLostRows,
  stateOfOlderRows,
  stateOfUntrackedRows,
} from './deleted-rows.js';
import { erasedSince } from './erased-keys.js';
import { mayHaveHadRows } from './first-rows.js';
import { stateOf } from './gaps.js';
import { findMissedRows } from './missed-rows.js';
import { findOlderRows, type FoundRows } from './older-rows.js';
import { mayHaveChangedServer } from './unchecked-log.js';

export interface OlderRange {
  /** The start of the range. The history supplies the events after this position. */
  readonly after: Position;
  /** False if the range is meant to begin with the pipeline's first event, and the history begins later. */
  readonly isOrigin: boolean;
  /** Null if the table may not be looked at. */
  readonly outbox: CompleteOutbox | null;
  /** Whether older events are replayed from the table. If not, a key that has an older event is incomplete. */
  readonly fromTable: boolean;
  readonly isStrict: boolean;
  /** An operator has accepted the order of the table's rows, even where it is unknown. */
  readonly acceptOrder: boolean | undefined;
  /** Judges each of these keys separately. Without them, the range is judged as a whole. */
  readonly keys: ReadonlySet<string> | undefined;
  /**
   * If the history was turned on late, the table must still have the rows of the events that were recorded up to this
   * position. Default: `after`.
   */
  readonly keptUntil?: Position;
}

export interface OlderEvents {
  /** Null if the table did not have to be searched. The caller closes its join. */
  readonly rows: FoundRows | null;
  /** The omissions of one of the given keys or, if no keys were given, of the whole range. */
  omissionsOf(key?: string): readonly Omission[];
}

/**
 * Judges the events that precede a range in the history: whether there are any, whether the table has them all, and
 * whether their order is known.
 *
 * A rebuild needs each key's whole sequence, but history entries expire. Suppose that event 1 of key A has expired, and
 * all events of key B are still in the history. The list of expired keys has only A, so B is complete whatever became
 * of the table. For A, the table must supply event 1. If the row of any expired event has been deleted, A counts as
 * incomplete, because nothing shows which key that row had.
 */
export async function judgeOlderEvents(timeline: Timeline, range: OlderRange): Promise<OlderEvents> {
  const { isOrigin, outbox, fromTable, isStrict, keys } = range;
  const listed = isOrigin ? new Set<string>() : await expiredKeys(timeline, range);
  const erased = await erasedSince(
    timeline,
    range.after,
    isOrigin || !isStrict ? [] : (keys ?? []),
    listed !== null,
  );
  const expired =
    erased.size > 0 && erased.size === keys?.size
      ? new Set<string>()
      : listed && new Set([...listed].filter((key) => !erased.has(key)));
  const mayHaveExpired = (key: string | undefined): boolean =>
    key === undefined ? expired === null : (expired?.has(key) ?? !erased.has(key));
  const isTableAsked = expired === null || expired.size > 0;
  const { notes, steps } = timeline;
  const hasGaps = notes.gaps.size > 0 || notes.hasDoubts || steps.some(({ followsGap }) => followsGap);
  const mayHaveMissed = timeline.notes.hadTableMark && mayHaveChangedServer(timeline);
  const isSearched = fromTable
    ? !isStrict || isTableAsked || hasGaps || mayHaveMissed || (await mayHaveHadRows(timeline))
    : !isOrigin && (expired === null ? !hasLostRows(timeline.notes) : hasGaps);
  const search = outbox && isSearched ? { ...range, outbox } : null;
  const rows = search && (await findOlderRows(timeline, search));
  try {
    // Deleted rows are looked for after the search. In the other order, a row that is deleted in between would go
    // unnoticed.
    const lost = isTableAsked ? await lostEvents(timeline, range, rows) : null;
    const missed = search && rows && fromTable ? await findMissedRows(timeline, search, rows) : null;
    const omissionsOf = (key?: string): readonly Omission[] => {
      const isLeftOut =
        !fromTable && key !== undefined && (expired?.has(key) === true || rows?.ofKeys.has(key) === true);
      const problem = range.acceptOrder === true ? null : (rows?.orderProblem(key) ?? null);
      const id = missed?.get(keys && key);
      const cause = mayHaveExpired(key) ? lost : null;
      if (isLeftOut && cause !== 'rows deleted') return [{ cause: outbox ? 'rows left out' : 'left out' }];
      return [
        ...(cause === null ? [] : [{ cause }]),
        ...(id === undefined ? [] : [{ cause: 'row missed', id } as const]),
        ...(problem === null
          ? []
          : [{ cause: 'order unknown', problem, order: outbox?.order ?? '' } as const]),
      ];
    };
    return { rows, omissionsOf };
  } catch (error) {
    await rows?.join.close();
    throw error;
  }
}

/**
 * The given keys that have a recorded event before the range. Null if that is unknown, or if some events were never
 * recorded.
 */
async function expiredKeys(timeline: Timeline, { after, keys }: OlderRange): Promise<Set<string> | null> {
  const { request, notes, steps } = timeline;
  const lists = listsOf(request);
  if (keys === undefined || lists === undefined || beganLate(timeline)) return null;
  if (notes.hasUncomparedGap || notes.hasDoubts) return null;
  if (steps.some((step) => step.followsGap && stateOf(timeline, step) !== 'repaired')) return null;
  // Entries that are past the retention precede the range, although they may not be deleted yet. They are read before
  // the list of expired keys, because expiry moves keys from the entries to that list.
  const early = new Set<string>();
  const isRemapped = notes.keysChangedAt !== '';
  for await (const entries of entriesUpTo(
    timeline,
    after,
    isRemapped ? undefined : new Set([...keys, UNKNOWN_KEY]),
  ))
    for (const { key, transaction } of entries) {
      if (key === UNKNOWN_KEY || transaction.commitTime < notes.keysChangedAt) return null;
      if (keys.has(key)) early.add(key);
    }
  const listed = await expiredAmong({ lists, store: request.history.store, pipeline: request.name }, keys);
  return listed && new Set([...early, ...listed]);
}

/** Null if the table has every event that precedes the range. */
async function lostEvents(
  timeline: Timeline,
  { outbox, after, keptUntil = after, fromTable, isStrict }: OlderRange,
  rows: FoundRows | null,
): Promise<'left out' | 'rows deleted' | 'rows unknown' | 'rows untracked' | null> {
  if (outbox === null) return 'left out';
  if (rows?.deleted !== undefined || hasLostRows(timeline.notes)) return 'rows deleted';
  // The list of expired keys has already shown which keys lack events. Their rows are not replayed, so they need no
  // check.
  if (rows === null && !fromTable) return null;
  const isLate = beganLate(timeline);
  // The ids of a gap that no repair has compared are unknown, so its rows cannot be looked up. All recorded rows are
  // checked instead, as evidence of whether the table keeps its rows.
  const hasGap = timeline.notes.hasUncomparedGap;
  const state = await stateOfOlderRows(
    timeline,
    outbox,
    hasGap ? timeline.state.head : isLate ? keptUntil : after,
  );
  if (state === 'deleted') return 'rows deleted';
  if (state === 'changed' || (hasGap && state === 'unseen')) return 'rows unknown';
  if (!isLate) return null;
  const untracked = await stateOfUntrackedRows(timeline, outbox);
  if (untracked === null) return 'rows unknown';
  return untracked === 'kept' || (untracked === 'presumed' && !isStrict) ? null : 'rows untracked';
}
