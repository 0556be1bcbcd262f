import { advise, strandline, type LogState, type OffsetSeed, type Position } from '@strandline/core';
import { isDiscarded, isLogPosition, PipelineError, repairOf } from '@strandline/delivery';
import { planOf } from '../history/spans.js';
import { entriesOf } from '../history/stretches.js';
import { Timeline, type TimelineRequest } from '../history/timeline.js';
import { isUnchecked } from './unchecked-log.js';

/**
 * Throws `PIPELINE_POSITION` for a move of the offset back into a part of the log that may differ from what was delivered.
 *
 * A move back repeats only the log. If a repair has delivered a key's event 2, or a new server's log omits it, the key would get 1
 * again and end there. A replay reads the history too, and knows when it lacks events.
 */
export async function checkRewind(
  request: TimelineRequest,
  state: LogState,
  position: Position,
  checkpoint: OffsetSeed,
): Promise<void> {
  const reached = repairOf(checkpoint.watermark)?.log ?? checkpoint.watermark;
  if (![position, reached].every(isLogPosition)) return;
  const timeline = await Timeline.read(request, state);
  const precedes = (other: Position): boolean => timeline.compare(position, other) < 0;
  const [first, last] = [timeline.steps[0], timeline.steps.at(-1)];
  if (first === undefined || last?.generation !== 0 || !precedes(last.end)) return;
  // The history can be ahead of the checkpoint. A start checks that part of the log, and repeats it anyway.
  if (!(await isDiscarded(request.source, request.opening, checkpoint)) && !precedes(reached)) return;
  const refusal = (problem: string): Error =>
    new PipelineError(
      'PIPELINE_POSITION',
      `The position ${position} lies before ${problem}. Keys could miss events, or end on an old one.`,
      advise`To deliver those events again, run ${strandline('replay', '--from', position)}. Otherwise choose a later position.`,
      { position },
    );
  if (await isUnchecked(timeline, { step: null, after: position, through: last.end }))
    throw refusal("a change of server, and the present server's log may omit events of the former one");
  // The note of a repair outlasts its span, but does not say where in the expired part it was.
  const plans = new Set(timeline.steps.map(({ span }) => planOf(span)));
  const hasExpiredRepair = timeline.notes.gaps.values().some(({ plan }) => plan !== null && !plans.has(plan));
  if (hasExpiredRepair && first.generation === 0 && precedes(first.start))
    throw refusal('the start of the history, and so perhaps before a repair whose rows the log may lack');
  for (const step of timeline.steps) {
    // The rows of a first start have no note of a gap. They precede the whole log that the pipeline has read.
    const isRepair =
      step.generation === 0 && timeline.notes.gaps.get(planOf(step.span) ?? '')?.state === 'compared';
    if (!isRepair || !precedes(step.start)) continue;
    const rows = { step, after: step.span.after, through: step.end };
    for await (const _ of entriesOf(timeline, rows, { content: false }))
      throw refusal(`the repair at ${step.start}, whose rows the log may lack`);
  }
}
