import { parseIdentity, type Position, type SourceIdentity } from '@strandline/core';
import { isLogPosition, isSameLog } from '@strandline/delivery';
import { isUnexpired } from '../history/expired-keys.js';
import { gapName } from '../history/notes.js';
import type { Stretch } from '../history/stretches.js';
import type { Timeline } from '../history/timeline.js';
import { IdJoin } from '../support/id-join.js';
import { readIds } from '../repair/unread-ids.js';
import { beganLate } from './deleted-rows.js';

/*
 * After a change of server, only the log that follows the offset is checked against the table. The part before the
 * offset was read on the former server, and the new server's log can lack some of it. For example, a MariaDB replica
 * logs nothing that it applies while `log_slave_updates` is off. If it has applied event 3 in that state, a replay from
 * its log after a promotion gets only 1, 2 and 4.
 *
 * The history shows which events that part of the log must have. Once its entries have expired, only the remembered ids
 * do.
 */

/** Whether the pipeline may have read the log on another server. Postgres shows a promotion only by its timeline. */
export function mayHaveChangedServer(timeline: Timeline): boolean {
  return (
    formerServers(timeline).length > 0 || (parseIdentity(timeline.state.identity).timeline ?? '1') !== '1'
  );
}

/** Whether a stretch of the log begins before a change of server, and the present server guarantees nothing about that part. */
export async function isUnchecked(timeline: Timeline, { after }: Stretch): Promise<boolean> {
  const { request, notes, state, steps } = timeline;
  const former = formerServers(timeline);
  // Version 0.4.0 and older left no note. If no owner has run on this server yet, none of its log is checked.
  const last = steps.findLast(({ span }) => isSameLog(span.identity, state.identity, 'same'));
  const since = notes.serverSince(state.identity) ?? last?.end ?? state.head;
  if (former.length === 0 || !timeline.isInLog(after)) return false;
  if (isLogPosition(since) && timeline.compare(after, since) >= 0) return false;
  const recovery = await request.source.recovery?.(request.opening);
  for (const identity of former)
    if (notes.hasMoved || (await recovery?.isUnproven({ identity, watermark: state.head })) === true)
      return true;
  return false;
}

/** Whether the log may omit delivered events of a stretch that the history lacks. Reads the log from its start if need be. */
export async function mayOmitEvents(timeline: Timeline, stretch: Stretch): Promise<boolean> {
  if (stretch.step !== null || !(await isUnchecked(timeline, stretch))) return false;
  const { request, notes, state } = timeline;
  // In each of these cases some events have no remembered id, so the log cannot be checked for them.
  const hasForgotten = notes.hasDeletedRows && !isUnexpired(timeline.spans);
  if (notes.hasUncomparedGap || notes.hasDoubts || hasForgotten || beganLate(timeline)) return true;
  // Only a stretch that begins at the start of the log can be checked. Remembered ids have no positions, so they cannot
  // show that a later position means the same place as on the former server.
  if (timeline.compare(stretch.after, state.earliest ?? stretch.after) > 0) return true;
  const { opening, history, name } = request;
  const join = new IdJoin();
  try {
    for await (const page of history.store.rememberedChecksums(name))
      await join.addRows(page.map(({ id }) => id));
    if (join.rows === 0) return false;
    const reader = await timeline.openLog(state.earliest ?? stretch.after);
    // Events after the stretch do not count. An expired event that was at position 20 may lie at 25 in this log. If the
    // replay uses the log up to 20 and the history from there, it gets that event from neither.
    await readIds(reader, stretch.through, (ids) => join.addKnown('delivered', ids), opening.signal, {
      skips: (position) => timeline.compare(position, stretch.through) > 0,
    });
    return (await join.join(opening.signal)).delivered < join.rows;
  } finally {
    await join.close();
  }
}

/**
 * Whether a repair before this position may have rows that committed after it. For example, a new server's log begins at 10 and omits
 * the commit at 30. The repair delivers that row at 10, so a replay from a bookmark at 20 would lack it.
 */
export function mayPrecedeRepairedRows({ steps, notes, compare }: Timeline, after: Position): boolean {
  return steps.some(({ isTable, generation, span, start }) => {
    const reaches = isTable && generation === 0 ? notes.gaps.get(gapName(span))?.reaches : undefined;
    return (
      reaches !== undefined &&
      isLogPosition(after) &&
      compare(start, after) < 0 &&
      compare(after, reaches) < 0
    );
  });
}

function formerServers({ notes, state }: Timeline): readonly SourceIdentity[] {
  return notes.servers.filter((server) => !isSameLog(server, state.identity, 'same'));
}
