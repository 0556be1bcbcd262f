import { isUndeliverable, type IdChecksum, type OutboxEvent } from '@strandline/core';
import { differs, inLog, loadProgress, rowPages, ROWS_PER_QUERY } from '@strandline/delivery';
import { recordedRows } from '../history/recorded-rows.js';
import { changedChecksumOf, entryOf, pairOf } from '../history/entries.js';
import { gapName, type GapNote } from '../history/notes.js';
import { entriesOf } from '../history/stretches.js';
import { Timeline } from '../history/timeline.js';
import { eventsUntil } from '../repair/unread-ids.js';
import { isUnproven } from './change-of-server.js';
import { loadBaseline, loadOffset, unavailable, type VerifyContext } from './context.js';
import { readRemainingLog } from './remaining-log.js';
import type { Reformatted } from './report.js';
import { unfinishedRepair } from './unfinished-repair.js';

/*
 * A migration can rewrite every payload, as a change from `json` to `jsonb` does when it reorders the fields. Row 7
 * then no longer has the checksum that was recorded for event 7.
 *
 * Such a row was either reformatted, or updated, or is a new row with the same id. By accepting reformatted rows, the
 * operator rules out an update. Only the log can rule out a new row, because it has every insert. So a row is accepted
 * if the log since its event was read without a gap, and has no other insert of its id. A gap does not count if
 * its repair has compared the row with its record. After any other, the operator must have ruled out a new row too, with
 * `--accept-changed`.
 */

/** The rows that wait in memory for one reading of the log. */
const BATCH = 100_000;

interface Recorded {
  readonly id: string;
  readonly checksum: number | null;
}

/** Stores the present checksums of the changed rows whose ids are proven not to be reused. */
export async function acceptReformatted(context: VerifyContext): Promise<Reformatted> {
  const { history, pipeline, signal } = context;
  if (history.accept === undefined)
    throw unavailable('its history store cannot accept reformatted rows', 'Update the store.');
  // An unfinished repair and the unread log are read before the history, because a running owner moves their events
  // into it.
  const counts = {
    accepted: 0,
    refused: (await countUnrecordedInRepair(context)) + (await countChangedInLog(context)),
  };
  const timeline = await readTimeline(context);
  const changed: (IdChecksum & { readonly recorded: number | null })[] = [];
  const flush = async (): Promise<void> => {
    // The log is read before the history. The insert of a row that was read is then either still in the log, or was
    // recorded before the offset passed it.
    const unread = await unreadAmong(context, timeline, new Set(changed.map(({ id }) => id)));
    while (changed.length > 0) {
      const page = changed.splice(-ROWS_PER_QUERY);
      const known = await history.lookUp(pipeline, [...new Set(page.map(({ id }) => id))], { entries: true });
      const proven = page.filter(({ id, recorded }) => {
        const { entries = [], expiredChecksum } = known.get(id) ?? {};
        return (
          !unread.has(id) &&
          (expiredChecksum ?? recorded) === recorded &&
          entries.every((one) => one.checksum === recorded)
        );
      });
      await history.accept?.(pipeline, proven);
      counts.accepted += proven.length;
      counts.refused += page.length - proven.length;
    }
  };
  for await (const [page, isUnbroken] of recordsOf(context, timeline)) {
    const vouched = isUnbroken
      ? undefined
      : await history.accepted(
          pipeline,
          page.map(({ id }) => id),
        );
    for await (const [{ id, checksum }, row] of recordedRows(context, page)) {
      signal.throwIfAborted();
      // A record that cannot be compared with its row has no checksum to replace.
      if (row === null || checksum === null || !differs({ checksum }, row)) continue;
      // Only a JSON payload can have been reformatted. Any other is refused, because an application may have emptied
      // the payloads of old rows.
      if ((isUnbroken || vouched?.get(id) === changedChecksumOf(row)) && isJson(row))
        changed.push({ id, recorded: checksum, checksum: pairOf(checksum, row) });
      else counts.refused += 1;
      if (changed.length >= BATCH) await flush();
    }
  }
  await flush();
  return counts;
}

function isJson(row: OutboxEvent): boolean {
  try {
    JSON.parse(row.payloadText ?? '');
    return !isUndeliverable(row);
  } catch {
    return false;
  }
}

/**
 * Counts the rows of an unfinished repair that are not recorded yet. They cannot be accepted now, because the owner may
 * have read them before the change, and will then record their earlier text.
 */
async function countUnrecordedInRepair(context: VerifyContext): Promise<number> {
  let count = 0;
  for await (const ids of unfinishedRepair(context, await loadOffset(context))) {
    const recorded = await context.history.lookUp(context.pipeline, ids);
    count += ids.filter((id) => (recorded.get(id)?.spans.length ?? 0) === 0).length;
  }
  return count;
}

/**
 * Counts the unread events of the log whose rows have changed. They will be recorded with their earlier text, and can
 * be accepted only after that.
 */
async function countChangedInLog(context: VerifyContext): Promise<number> {
  const { source, outbox, recovery, pipeline, signal, log } = context;
  const { watermark: after, identity } = inLog(await loadOffset(context));
  let count = 0;
  try {
    await using reader = await source.reader({ pipeline, signal, log, from: { after, identity } });
    for await (const events of eventsUntil(reader, await outbox.logEnd(), signal))
      for await (const [rows, from] of rowPages(outbox, events))
        for (const [index, row] of rows.entries()) {
          const checksum = row && entryOf(events[from + index] ?? row, false).checksum;
          // A row that cannot be compared counts as unchanged.
          if (row !== null && differs({ checksum }, row)) count += 1;
        }
  } catch (error) {
    // A running owner has released the log, or there is a gap, which `unreadAmong` reports.
    if (recovery.gapOf(error) === null) throw error;
  }
  return count;
}

/**
 * Yields all recorded checksums in pages. With each page comes whether no id can have been reused unnoticed since its
 * events.
 */
async function* recordsOf(
  context: VerifyContext,
  timeline: Timeline,
): AsyncGenerator<readonly [readonly Recorded[], boolean]> {
  const { steps, notes } = timeline;
  const isChecked = (note?: GapNote): boolean => note?.hasCheckedRows === true && note.doubts.length === 0;
  const lastBreak = steps.findLastIndex(
    ({ span, followsGap, isTable }, index) =>
      (followsGap || (isTable && index > 0)) && !isChecked(notes.gaps.get(gapName(span))),
  );
  for (const [index, step] of steps.entries()) {
    const stretch = { step, after: step.isTable ? step.span.after : step.start, through: step.end };
    for await (const page of entriesOf(timeline, stretch, { content: false }))
      yield [page, index >= lastBreak];
  }
  // Expired ids and the baseline's samples have no position, so they may precede any gap that there has been.
  const isWhole =
    lastBreak < 0 && notes.gaps.values().every(isChecked) && !notes.hasDoubts && !notes.hasMoved;
  for await (const page of context.history.rememberedChecksums(context.pipeline)) yield [page, isWhole];
  for (const { sample = {} } of await loadBaseline(context)) {
    const known = await context.history.lookUp(context.pipeline, Object.keys(sample));
    yield [
      Object.entries(sample).flatMap(([id, checksum]) => (known.has(id) ? [] : { id, checksum })),
      isWhole,
    ];
  }
}

/** The given ids that the log has after the saved offset. Throws unless that log continues the history without a gap. */
async function unreadAmong(
  context: VerifyContext,
  { nextSpan }: Timeline,
  ids: ReadonlySet<string>,
): Promise<ReadonlySet<string>> {
  const unread = new Set<string>();
  const { gap, offset } = await readRemainingLog(context, (found) => {
    for (const id of found) if (ids.has(id)) unread.add(id);
    return Promise.resolve();
  });
  const isJoined =
    gap === null && offset.progress.isCommitted && (await readTimeline(context)).nextSpan === nextSpan;
  if (isJoined && !(await isUnproven(context.recovery, await loadProgress(context.config)))) return unread;
  throw unavailable(
    'its log is lost, or its offset or server has changed, so nothing shows that no id was reused',
    'If the pipeline can start, let it catch up and try again. Otherwise see docs/runbooks/schema-change.md#changing-the-payloads-type.',
  );
}

async function readTimeline({ config, source, pipeline, signal, log }: VerifyContext): Promise<Timeline> {
  const opening = { pipeline, signal, log };
  return Timeline.read({ ...config, opening }, await source.inspect(opening));
}
