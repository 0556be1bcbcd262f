import { hasSpelling, isUndeliverable, type IdChecksum } from '@strandline/core';
import { matchByContent, inLog, loadProgress, rowPages, ROWS_PER_QUERY } from '@strandline/delivery';
import { recordedRows } from '../history/recorded-rows.js';
import { entryOf, pairOf } from '../history/entries.js';
import { entriesOf } from '../history/stretches.js';
import { Timeline } from '../history/timeline.js';
import { eventsUntil } from '../repair/unread-ids.js';
import { isUnproven } from './change-of-server.js';
import { loadBaseline, loadOffset, unavailable, type VerifyContext } from './context.js';
import { readRemainingLog } from './remaining-log.js';
import type { Reformatted } from './report.js';
import { unfinishedRepair } from './unfinished-repair.js';

/*
 * Where no spelling of a row has its recorded checksum, the row was reformatted, updated, or is a new one with the same id. The
 * operator rules out an update. Only the log can rule out a new row: it has every insert, so a row is the recorded one if the log
 * since then was read without a gap, and has no other insert of its id.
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
  // A repair and the log come first, because their events move to the history.
  const counts = {
    accepted: 0,
    refused: (await countUnrecordedInRepair(context)) + (await countChangedInLog(context)),
  };
  const timeline = await readTimeline(context);
  const changed: (IdChecksum & { readonly recorded: number | null })[] = [];
  const flush = async (): Promise<void> => {
    // In this order: a row that was read is in the log, or else in the history by the time that the offset has passed it.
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
  for await (const [page, isUnbroken] of recordsOf(context, timeline))
    for await (const [{ id, checksum }, row] of recordedRows(context, page)) {
      signal.throwIfAborted();
      // Unknown has no checksum to replace.
      if (row === null || checksum === null || matchByContent({ checksum }, row) !== 'other') continue;
      // Only JSON has spellings. An application may have emptied the payloads of old rows.
      if (isUnbroken && !isUndeliverable(row) && hasSpelling(row.payloadText, () => true))
        changed.push({ id, recorded: checksum, checksum: pairOf(checksum, row) });
      else counts.refused += 1;
      if (changed.length >= BATCH) await flush();
    }
  await flush();
  return counts;
}

/** The owner may have read these rows before the change, and then records them with their earlier text. */
async function countUnrecordedInRepair(context: VerifyContext): Promise<number> {
  let count = 0;
  for await (const ids of unfinishedRepair(context, await loadOffset(context))) {
    const recorded = await context.history.lookUp(context.pipeline, ids);
    count += ids.filter((id) => (recorded.get(id)?.spans.length ?? 0) === 0).length;
  }
  return count;
}

/** Such events will be recorded with their earlier text, and can be accepted only then. */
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
          // Unknown counts as unchanged.
          if (row !== null && matchByContent({ checksum }, row) === 'other') count += 1;
        }
  } catch (error) {
    // A running owner has released the log, or there is a gap, which `unreadAmong` reports.
    if (recovery.gapOf(error) === null) throw error;
  }
  return count;
}

/** All recorded checksums in pages, and whether the log since a page was read without a gap. A repair does not make up for one. */
async function* recordsOf(
  context: VerifyContext,
  timeline: Timeline,
): AsyncGenerator<readonly [readonly Recorded[], boolean]> {
  const { steps, notes } = timeline;
  const lastBreak = steps.findLastIndex(
    ({ followsGap, isTable }, index) => followsGap || (isTable && index > 0),
  );
  for (const [index, step] of steps.entries()) {
    const stretch = { step, after: step.isTable ? step.span.after : step.start, through: step.end };
    for await (const page of entriesOf(timeline, stretch, { content: false }))
      yield [page, index >= lastBreak];
  }
  // These have no position, so they may precede any gap that there has been.
  const isWhole = lastBreak < 0 && notes.gaps.size === 0 && !notes.hasDoubts && !notes.hasMoved;
  for await (const page of context.history.rememberedChecksums(context.pipeline)) yield [page, isWhole];
  for (const { sample = {} } of await loadBaseline(context)) {
    const known = await context.history.lookUp(context.pipeline, Object.keys(sample));
    yield [
      Object.entries(sample).flatMap(([id, checksum]) => (known.has(id) ? [] : { id, checksum })),
      isWhole,
    ];
  }
}

/** Those of the ids that the log has after the saved offset. Throws unless the timeline and that log join without a gap. */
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
