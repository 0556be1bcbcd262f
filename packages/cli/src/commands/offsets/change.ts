import { advise, bytesText, pasteable, SNAPSHOT_PREFIX, strandline } from '@strandline/core';
import type { OffsetMove, Review, OffsetClient } from '@strandline/pipeline';
import { confirm } from '../../command-kit/confirm.js';
import type { PipelineFlags } from '../../command-kit/options.js';
import type { CommandContext } from '../../command-kit/runner.js';
import { written } from '../../output/streams.js';
import { json, printable } from '../../output/text.js';

export type OffsetContext = CommandContext<OffsetClient>;

export interface ChangeOptions extends PipelineFlags {
  readonly yes?: true;
  readonly force?: true;
}

const INBOX = advise`If its handler uses an inbox, that will skip the events it has recorded. To fill an emptied table again, run ${strandline('rebuild')}.`;
const OMITTED = advise`The server has changed, and rows that its log omits may be skipped. ${strandline('verify')} lists them.`;

const LOST_STORE = advise`This gives up the dead letters of the lost SQL store, so a key that was parked continues without its waiting events. A pipeline with an outbox table starts only after ${strandline('verify', '--accept')} has confirmed that, or ${strandline('verify', '--repair')} has delivered the table again.`;

/** Runs an offset change after the user confirms its effect, and prints the result. */
export async function change(
  { pipeline, streams }: OffsetContext,
  { yes, json: asJson }: ChangeOptions,
  work: (review: Review) => Promise<OffsetMove>,
): Promise<void> {
  const move = await work((planned) => confirm(question(pipeline, planned), yes, streams));
  await written(
    streams.stdout,
    asJson === true
      ? json({ pipeline, ...move })
      : `${pipeline}: ${positionText(move.from)} → ${positionText(move.to)}\n${effect(move, pipeline)}\n`,
  );
}

function question(pipeline: string, move: OffsetMove): string {
  return `Move the offset of ${pipeline} from ${positionText(move.from)} to ${positionText(move.to)}? ${effect(move, pipeline)}`;
}

function positionText(position: string | null): string {
  return position === null ? 'no offset' : printable(position);
}

function effect(move: OffsetMove, pipeline: string): string {
  const losses = [
    ...(move.givesUpDeadLetters === true ? [LOST_STORE] : []),
    ...(move.isLogUnchecked === true ? [OMITTED] : []),
  ].map((loss) => pasteable(loss, pipeline).remedy);
  if (move.timeWarning !== undefined) losses.push(move.timeWarning);
  const inLog = move.direction === 'none' && losses.length > 0 ? [] : [effectInLog(move, pipeline)];
  return [...inLog, ...losses].join(' ');
}

function effectInLog({ from, to, direction, bytes }: OffsetMove, pipeline: string): string {
  const log = bytes === null ? '' : ` (${bytesText(bytes)} of log)`;
  if (direction === 'back') return `Events between the two positions will be delivered again${log}.`;
  if (
    direction === 'forward' &&
    from?.startsWith(SNAPSHOT_PREFIX) === true &&
    to?.startsWith(SNAPSHOT_PREFIX) === false
  )
    return 'The unfinished snapshot or repair is given up. Unhandled events up to the new position will be skipped.';
  if (direction === 'forward') return `Unhandled events between the two positions will be skipped${log}.`;
  if (direction === 'none') return 'No events will be redelivered or skipped.';
  if (to === null)
    return `The pipeline will start as if it had never run. ${pasteable(INBOX, pipeline).remedy}`;
  if (from === null) return 'Events after the new position will be delivered.';
  return 'The two positions cannot be compared, so events may be redelivered or skipped.';
}
