import type { Position } from '@strandline/core';
import { UNKNOWN_KEY } from '@strandline/delivery';
import { gapName } from '../history/notes.js';
import type { Step } from '../history/sequence.js';
import { planOf } from '../history/spans.js';
import { entriesOf, type Stretch } from '../history/stretches.js';
import type { Timeline } from '../history/timeline.js';

/*
 * A repair is _late_ if it may have delivered rows after newer events of their keys, as an operator can confirm. If event 2 was passed over,
 * the history then has 1, 3, 2. A replay must not pass that off as the key's order: it takes those events from the table, or says so.
 */

/** Those of the keys that have a row in a late repair among the stretches. Without `keys`, it stops at the first. */
export async function lateKeys(
  timeline: Timeline,
  stretches: readonly Stretch[],
  keys: ReadonlySet<string> | undefined,
): Promise<ReadonlySet<string>> {
  const found = new Set<string>();
  // Once the span before a skipped part has expired, a replay reads that part from the log, ahead of the repair's older rows.
  const reread = stretches.flatMap(({ step, after }, index) => {
    const next = stretches[index + 1]?.step;
    if (step !== null || next?.isTable !== false || !timeline.isInLog(after)) return [];
    return timeline.notes.gaps.get(gapName(next.span))?.plan ?? [];
  });
  const late = stretches.filter(
    ({ step }) => step !== null && (isLate(timeline, step) || reread.includes(planOf(step.span) ?? '')),
  );
  for (const stretch of late)
    for await (const page of entriesOf(timeline, stretch, { keys, content: false })) {
      for (const { key } of page) if (key !== UNKNOWN_KEY) found.add(key);
      if (keys === undefined && found.size > 0) return found;
    }
  return found;
}

/** The position of the last row of the last late repair that has one of the keys; null if there is none. */
export async function afterLateRows(
  timeline: Timeline,
  stretches: readonly Stretch[],
  keys: ReadonlySet<string> | undefined,
): Promise<Position | null> {
  for (const stretch of stretches.toReversed()) {
    if (stretch.step === null || (await lateKeys(timeline, [stretch], keys)).size === 0) continue;
    let last = stretch.after;
    for await (const page of entriesOf(timeline, stretch, { content: false }))
      last = page.at(-1)?.position ?? last;
    return timeline.positionIn(stretch.step, last);
  }
  return null;
}

function isLate({ notes: { gaps }, steps }: Timeline, step: Step): boolean {
  const plan = planOf(step.span);
  // The offset has gone back since, into a gap. The events that were read there precede the repair's rows, which can be older.
  const isReread = steps.slice(0, steps.indexOf(step)).some(({ span }) => span.id > step.span.id);
  // Before 0.8.0 the note does not say. Such a repair counts as late if the log was read between its gap and itself.
  const followsItsGap = ({ span, isTable, start }: Step): boolean =>
    !isTable && start !== step.start && span.id < step.span.id && gaps.get(gapName(span))?.plan === plan;
  return plan !== null && (isReread || (gaps.get(plan)?.isLate ?? steps.some(followsItsGap)));
}
