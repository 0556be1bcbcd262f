import { advise, givingUp, question, strandline, type Remedy } from '@strandline/core';
import { KafkaSourceError } from '../errors.js';
import { positionOf } from '../position.js';
import type { Bounds, TopicLog } from './topic-log.js';

/**
 * Returns an error if `next` lies before the start or after the end of the log, and otherwise null.
 *
 * @param next the offset of the first record to read
 * @param isSaved whether every record before it is settled, so that the lost ones can be counted
 */
export async function whyUnreadable(
  log: TopicLog,
  topic: string,
  partition: number,
  next: number,
  isSaved = false,
): Promise<KafkaSourceError | null> {
  const bounds = await log.bounds(partition);
  if (next < bounds.start) return historyGone(topic, partition, next, bounds, isSaved);
  if (next <= bounds.end) return null;
  // A pipeline that read uncommitted records earlier can be beyond the last stable offset.
  const end = await log.written(partition);
  return next > end ? logTruncated(topic, partition, next, { ...bounds, end }) : null;
}

/** Moves only the partitions that have lost records: `earliest` would repeat all records of the others. */
export function continueAt(
  starts: readonly { readonly partition: number; readonly start: number }[],
  lost: number | null,
): Remedy {
  const position = starts.map(({ partition, start }) => positionOf(partition, start - 1)).join(' ');
  return givingUp(
    advise`Raise the topic's retention.ms and retention.bytes, and republish the lost records if you can. Then run ${strandline('offsets', 'set', position)}.`,
    lost ?? 'the deleted records that were not handled',
  );
}

/** Unread records were deleted. */
function historyGone(
  topic: string,
  partition: number,
  next: number,
  { start }: Bounds,
  isSaved: boolean,
): KafkaSourceError {
  return new KafkaSourceError(
    'KAFKA_HISTORY_GONE',
    `The records ${String(next)} to ${String(start - 1)} of partition ${String(partition)} of ${topic} ` +
      `were deleted before they were handled: the partition now begins at ${String(start)}.`,
    continueAt([{ partition, start }], isSaved ? start - next : null),
    { position: positionOf(partition, next - 1) },
  );
}

/** The log ends before the saved offset. Nothing says where it was cut, so only its start is sure to precede the new records. */
function logTruncated(
  topic: string,
  partition: number,
  next: number,
  { start, end }: Bounds,
): KafkaSourceError {
  return new KafkaSourceError(
    'KAFKA_LOG_TRUNCATED',
    `Partition ${String(partition)} of ${topic} ends at ${String(end)}, before the saved offset ${String(next)}.`,
    advise`Acknowledged records were lost, for example in an unclean leader election, and new records may reuse their offsets. Republish the lost records. Then run ${strandline('offsets', 'set', positionOf(partition, start - 1))}, which delivers the whole partition again.`,
    { position: positionOf(partition, next - 1) },
  );
}

/**
 * The leader has lost records that were already read.
 *
 * @param kept the offset up to which the leader can still have them
 * @param read the offset after the last record read
 */
export function logDiverged(topic: string, partition: number, kept: number, read: number): KafkaSourceError {
  const position = positionOf(partition, Math.min(kept, read - 1) - 1);
  return new KafkaSourceError(
    'KAFKA_LOG_TRUNCATED',
    `Partition ${String(partition)} of ${topic} was read up to ${positionOf(partition, read - 1)}, ` +
      `but its leader has lost the records after ${position}.`,
    question(
      `An out-of-sync replica became the leader and reuses these offsets. Republish the lost records. Has the partition's saved watermark reached ${position}?`,
      ['it has', advise`run ${strandline('offsets', 'set', position)}.`],
      // A key that is held or retrying keeps it back, and a move forward would skip its events.
      [
        'it has not',
        advise`set the offset to that watermark, which ${strandline('offsets', 'show')} prints.`,
      ],
    ),
    { position },
  );
}
