import type { HistoryEntry, LogReaderRequest } from '@strandline/core';
import { differs, type PipelineConfig } from '@strandline/delivery';
import { ORDER_EVIDENCE, RecentEntries, RowOrder, type Refutation } from '../coverage/row-order.js';
import { applyBoundaries } from '../history/boundaries.js';
import { recordedRows } from '../history/recorded-rows.js';
import { entriesOf } from '../history/stretches.js';
import { Timeline } from '../history/timeline.js';
import { openContext } from './context.js';

/** The contradiction that a repair would find between the history and the table's order. Null if there is none. */
export async function findRefutedOrder(
  config: PipelineConfig,
  { signal, log }: Pick<LogReaderRequest, 'signal' | 'log'>,
): Promise<Refutation | null> {
  const context = await openContext(config, signal, log);
  const { source, outbox, lists, pipeline } = context;
  try {
    const opening = { pipeline, signal, log };
    const timeline = await Timeline.read({ ...context.config, opening }, await source.inspect(opening));
    const boundaries = await applyBoundaries(outbox, lists, pipeline);
    const refutationBy = async (entries: readonly HistoryEntry[]): Promise<Refutation | null> => {
      const [recent, order] = [new RecentEntries(), new RowOrder(boundaries)];
      recent.add(entries);
      await order.learn(outbox, recent.entries);
      return order.refutation;
    };
    const newest = await newestEntries(timeline);
    if ((await refutationBy(newest)) === null) return null;
    // A row that has taken a recorded id is no evidence. Only its content shows that, which is too much to read every time.
    const [kept, changes] = [[] as HistoryEntry[], timeline.notes.mappingChanges(source.keyMapping)];
    for await (const [entry, row] of recordedRows(context, newest))
      if (row !== null && !differs(entry, row, changes)) kept.push(entry);
    return await refutationBy(kept);
  } finally {
    await outbox.close();
  }
}

/** In commit order. The history can only be read forwards, so each step is read from ever earlier segments until it has yielded enough. */
async function newestEntries(timeline: Timeline): Promise<readonly HistoryEntry[]> {
  let newest: readonly HistoryEntry[] = [];
  for (const step of timeline.steps.filter(({ isTable }) => !isTable).toReversed()) {
    let through = step.end;
    for (let segments = 1; through !== step.start; segments *= 2) {
      if (newest.length >= ORDER_EVIDENCE.entries) return newest.slice(-ORDER_EVIDENCE.entries);
      const after = await timeline.beforeLastSegments(step, segments);
      const pages = await Array.fromAsync(entriesOf(timeline, { step, after, through }, { content: false }));
      [newest, through] = [[...pages.flat(), ...newest], after];
    }
  }
  return newest.slice(-ORDER_EVIDENCE.entries);
}
