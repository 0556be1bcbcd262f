import { isUndeliverable, type OffsetChange, type OutboxEvent, type PositionRange } from '@strandline/core';
import { AlreadySettled, type Compare } from '@strandline/delivery';
import { furthestSpan } from '../history/spans.js';
import { eventsUntil } from '../repair/unread-ids.js';
import type { VerifyContext } from './context.js';

/*
 * The offset is saved more often than the history, so after a crash it has a few settled events that the history lacks.
 * A repair goes by the history, and delivers those events again if the log no longer has them. The later events of
 * their keys must then be repeated too.
 *
 * Suppose that a key's events 1 and 2 were settled just before the crash, and the binlog now begins between the two.
 * The repair repeats event 1. If event 2 stayed settled, the key would see 1, 2, 1.
 */

/**
 * The settled ranges that the offset may keep. They are cut off before the first event that the offset has as settled
 * and the history does not.
 *
 * @param checked on a new server, the offset of the checkpoint. Only its ranges were checked for events that have
 *   shifted into them.
 */
export async function recordedRanges(
  context: VerifyContext,
  resume: OffsetChange,
  checked: OffsetChange | null,
): Promise<readonly PositionRange[]> {
  const { config, source, history, outbox, pipeline, signal, log } = context;
  const { identity, watermark, completed } = resume;
  if (completed.length === 0) return [];
  const spans = (await history.state(pipeline))?.spans ?? [];
  const pending = new Set(await history.pendingIds(pipeline));
  await using reader = await source.reader({ pipeline, signal, log, from: { after: watermark, identity } });
  const compare: Compare = (a, b) => reader.compare(a, b);
  const recordedTo = furthestSpan(spans, compare)?.through ?? watermark;
  const settled = new AlreadySettled(resume, compare);
  const trusted = checked && new AlreadySettled(checked, compare);
  const isUnrecorded = (event: OutboxEvent): boolean =>
    // An event that an operator has skipped is never recorded, and no repair repeats it.
    !(isUndeliverable(event) && config.onUndeliverable === 'stop') &&
    (pending.has(event.id) ||
      compare(event.position, recordedTo) > 0 ||
      trusted?.covers(event.position) === false);
  let reached = watermark;
  for await (const events of eventsUntil(reader, await outbox.logEnd(), signal)) {
    for (const event of events) {
      if (settled.lookUp(event.position) === 'settled' && isUnrecorded(event))
        return completed
          .filter(({ first }) => compare(first, reached) <= 0)
          .map((range) => (compare(range.last, reached) > 0 ? { ...range, last: reached } : range));
      if (settled.passed) return completed;
      reached = event.position;
    }
  }
  return completed;
}
