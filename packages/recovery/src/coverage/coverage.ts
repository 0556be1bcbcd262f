import { gapName } from '../history/notes.js';
import type { Stretch } from '../history/stretches.js';
import type { Timeline } from '../history/timeline.js';
import { stretchesOf, type Range } from './divide.js';
import { mayOmitEvents, mayPrecedeRepairedRows } from './unchecked-log.js';

/** `unknown`: no event is known to be missing, but some may have been lost. */
export type CoverageVerdict = 'complete' | 'missing' | 'unknown';

export function verdictOf(isMissing: boolean, doubts: readonly unknown[]): CoverageVerdict {
  if (isMissing) return 'missing';
  return doubts.length > 0 ? 'unknown' : 'complete';
}

/**
 * A reason why a range lacks events, or may lack them. The first five causes concern the range itself. The others
 * concern _older events_: those that precede the history, and that only the outbox table can still supply.
 */
export type Omission =
  /** Neither the history nor the log has this stretch, and no repair in the range has made up for it. */
  | { readonly cause: 'gap'; readonly stretch: Stretch }
  /** A repair in the range could not show that the table still had all of its rows. */
  | { readonly cause: 'doubtful repair'; readonly problem: string }
  /**
   * Only the log has this stretch. Its events were delivered from a former server, and the present server's log may
   * omit some of them.
   */
  | { readonly cause: 'unchecked log' }
  /** A repair just before the range may have rows that committed within it. */
  | { readonly cause: 'earlier repair' }
  /** A repair in the range may have recorded rows after newer events of their keys. */
  | { readonly cause: 'late repair' }
  /** Older events have expired or were never recorded, and the table was not searched for them. */
  | { readonly cause: 'left out' }
  /** A key is known to have older events, which the range leaves out although the table may still have their rows. */
  | { readonly cause: 'rows left out' }
  /** The rows of some older events have been deleted from the table. */
  | { readonly cause: 'rows deleted' }
  /**
   * It is unknown whether the table has all older events: the history was turned on later, or some rows may have reused
   * ids.
   */
  | { readonly cause: 'rows unknown' }
  /** Version 0.2.0 has expired events, and did not note whether their rows were deleted. */
  | { readonly cause: 'rows untracked' }
  /** A row was never delivered, and nothing shows that it is older than the history. */
  | { readonly cause: 'row missed'; readonly id: string }
  /** The table has the older events, but does not show their order. */
  | { readonly cause: 'order unknown'; readonly problem: string; readonly order: string };

/** Whether the omission is only a possibility, and not a known loss. Only a rebuild is refused for such a doubt. */
export function isDoubt({ cause }: Omission): boolean {
  return ['rows unknown', 'rows untracked', 'unchecked log', 'earlier repair', 'late repair'].includes(cause);
}

export interface Coverage {
  /** The parts of the range, in order. */
  readonly stretches: readonly Stretch[];
  /** These omissions apply to every key. */
  readonly omissions: readonly Omission[];
}

/**
 * Finds out whether the history and the log together have every event of a range. Replays of a range, of keys and of
 * changed keys, `startFrom` and bookmarks all use it.
 *
 * For example, the history has the events 1, 2, 5 and 6, and an operator has moved the offset past 3 and 4. A replay of
 * 1 to 6 is complete if the log still has 3 and 4, or if a repair within the range has delivered them. Otherwise the
 * result has a `gap`.
 *
 * No payload is read here: `planRoute` finds out whether each event can still be restored. The events before the range
 * are judged by `judgeOlderEvents`.
 *
 * @param followsTable the events before the range are replayed from the table, which also supplies the rows of an
 *   earlier repair
 */
export async function coverage(timeline: Timeline, range: Range, followsTable = false): Promise<Coverage> {
  const stretches = stretchesOf(timeline, range);
  const omissions = [
    ...stretches.flatMap((stretch) => omissionsIn(timeline, stretch)),
    ...(await uncheckedAmong(timeline, stretches)),
    ...(!followsTable && mayPrecedeRepairedRows(timeline, range.after)
      ? [{ cause: 'earlier repair' } as const]
      : []),
  ];
  return { stretches, omissions };
}

/** One omission if the log may lack delivered events of these stretches, and otherwise none. */
export async function uncheckedAmong(
  timeline: Timeline,
  stretches: readonly Stretch[],
): Promise<readonly Omission[]> {
  for (const stretch of stretches)
    if (await mayOmitEvents(timeline, stretch)) return [{ cause: 'unchecked log' }];
  return [];
}

function omissionsIn(timeline: Timeline, stretch: Stretch): readonly Omission[] {
  const { step, after } = stretch;
  if (step === null) return timeline.isInLog(after) ? [] : [{ cause: 'gap', stretch }];
  const doubt = step.isTable ? timeline.notes.gaps.get(gapName(step.span))?.doubts[0] : undefined;
  return doubt === undefined ? [] : [{ cause: 'doubtful repair', problem: doubt.problem }];
}
