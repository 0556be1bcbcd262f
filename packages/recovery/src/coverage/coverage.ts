import { gapName } from '../history/notes.js';
import { entriesOf, type Stretch } from '../history/stretches.js';
import type { Timeline } from '../history/timeline.js';
import { stretchesOf, type Range } from './divide.js';
import { mayOmitEvents, mayPrecedeRepairedRows } from './unchecked-log.js';

/** `unknown`: no event is known to be missing, but some may have been lost. */
export type CoverageVerdict = 'complete' | 'missing' | 'unknown';

export function verdictOf(isMissing: boolean, doubts: readonly unknown[]): CoverageVerdict {
  if (isMissing) return 'missing';
  return doubts.length > 0 ? 'unknown' : 'complete';
}

/** Events that a range lacks, or may lack. All but the first four concern those that are older than the history. */
export type Omission =
  /** Neither the history nor the log has this stretch, and no repair in the range has made up for it. */
  | { readonly cause: 'gap'; readonly stretch: Stretch }
  /** A repair in the range could not show that the table still had all of its rows. */
  | { readonly cause: 'doubtful repair'; readonly problem: string }
  /** Only the log has this stretch. It was delivered from another server, and this one's log may omit some of it. */
  | { readonly cause: 'unchecked log' }
  /** A repair just before the range may have rows that committed within it. */
  | { readonly cause: 'earlier repair' }
  /** They have expired, or the history was turned on later, and the table was not asked. */
  | { readonly cause: 'left out' }
  /** The same for a key that is known to have such events, which the table may still have. */
  | { readonly cause: 'rows left out' }
  /** The table no longer has all of their rows. */
  | { readonly cause: 'rows deleted' }
  /** Nothing shows which rows the table had: the history was turned on later, or some rows may have reused their ids. */
  | { readonly cause: 'rows unknown' }
  /** Version 0.2.0 has expired events, and did not note whether their rows were deleted. */
  | { readonly cause: 'rows untracked' }
  /** A row was never delivered, and nothing shows that it is older than the history. */
  | { readonly cause: 'row missed'; readonly id: string }
  /** The table has them, but not their order. */
  | { readonly cause: 'order unknown'; readonly problem: string };

/** Whether nothing shows that the range is wrong. Only a strict replay is refused for a doubt. */
export function isDoubt({ cause }: Omission): boolean {
  return ['rows unknown', 'rows untracked', 'order unknown', 'unchecked log', 'earlier repair'].includes(
    cause,
  );
}

export interface Coverage {
  /** The parts of the range, in order. */
  readonly stretches: readonly Stretch[];
  /** They concern every key. */
  readonly omissions: readonly Omission[];
}

/**
 * Answers whether the history and the log together have every event of a range. Replays of a range, of keys and of changed keys,
 * `startFrom` and bookmarks all ask here. It judges which events there are, and reads no payload: whether each one can still be
 * restored is found out by `planRoute`. The events before the range are judged by `judgeOlderEvents`.
 *
 * @param followsTable the table serves those, and so also the rows of an earlier repair
 */
export async function coverage(timeline: Timeline, range: Range, followsTable = false): Promise<Coverage> {
  const repeats: Stretch[] = [];
  const stretches = stretchesOf(timeline, range, repeats);
  const omissions = [
    ...stretches.flatMap((stretch) => omissionsIn(timeline, stretch)),
    ...(await unrepaired(timeline, repeats)),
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
