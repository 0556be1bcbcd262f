import {
  advise,
  givingUp,
  question,
  strandline,
  type Offset,
  type Position,
  type ReplacedOffset,
} from '@strandline/core';
import { PipelineError } from '../support/errors.js';
import { isLogPosition } from '../support/position.js';
import { recordsOf } from '../support/progress.js';

/**
 * Refuses to drop an operator's move that 0.7.0 has saved. That release does not raise the epoch above the checkpoint's, as `saveMove`
 * does. A new move in an offset store that was emptied or restored therefore looks like an old one that a restore has brought back.
 *
 * @param saved an offset that is older than the checkpoint
 */
export function refuseEarlierMove(
  saved: Offset | null,
  replaced: ReplacedOffset | null,
  checkpoint: Position,
): void {
  if (replaced === null || !(saved === null ? isEarlierReset(replaced) : isEarlierMove(saved, replaced)))
    return;
  if (saved?.watermark === checkpoint) return;
  throw new PipelineError(
    'PIPELINE_STORE_BEHIND',
    `An earlier release ${saved === null ? 'reset the offset' : `moved the offset to ${saved.watermark}`} at ${replaced.replacedAt}. ` +
      'The offset store has been emptied or restored, so nothing shows whether a start has applied that change.',
    question(
      'Has the pipeline run since then?',
      [
        'it has, or the change is not wanted',
        isLogPosition(checkpoint)
          ? givingUp(
              advise`run ${strandline('offsets', 'set', checkpoint)}, to resume at the checkpoint.`,
              'that change',
            )
          : "delete the pipeline's offset from the offset store, to resume at the checkpoint.",
      ],
      [
        'it has not',
        givingUp(
          advise`run ${saved === null ? strandline('offsets', 'reset') : strandline('offsets', 'set', saved.watermark)}.`,
          'any events that the change skips',
        ),
      ],
    ),
  );
}

/** A claim keeps `savedAt`, and a commit does not. A repair needs no question, because the next start finds its gap again. */
function isEarlierMove(
  { identity, watermark, revision, savedAt }: Offset,
  { replacedAt }: ReplacedOffset,
): boolean {
  const isMove = revision === 0 && savedAt === replacedAt;
  return isMove && isLogPosition(watermark) && recordsOf(identity).movedFrom === undefined;
}

/** `saveMove` first writes a lost offset again, so its reset replaces one, which it marks. */
function isEarlierReset({ offset, resetEpoch }: ReplacedOffset): boolean {
  return resetEpoch !== undefined && recordsOf(offset?.identity ?? {}).movedFrom === undefined;
}
