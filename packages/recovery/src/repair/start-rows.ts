import { forPipeline, joined, type HistoryEntry, type Logger, type OutboxEvent } from '@strandline/core';
import {
  PipelineError,
  repairPosition,
  type CompleteHistory,
  type CompleteOutbox,
  type RepairPosition,
} from '@strandline/delivery';
import { REFORMATTED, Restorer } from '../history/restore.js';
import { planLost } from './plan.js';
import type { StartPlan } from './start-plan.js';
import { eventsLost } from '../support/events-lost.js';

const ROWS_GONE = 'Outbox rows were deleted or changed before they were delivered. The log has their ids.';

interface StartRows {
  readonly plan: { readonly pipeline: string };
  readonly outbox: CompleteOutbox | null;
  readonly history: CompleteHistory | undefined;
  readonly allowsIncomplete: boolean;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/** The next events of a start from another pipeline's history, with their original transactions. */
export async function readStartPage(
  start: StartPlan,
  at: RepairPosition,
  { plan, outbox, history, allowsIncomplete, signal, log }: StartRows,
): Promise<{ readonly events: readonly OutboxEvent[]; readonly rows: number }> {
  const stored = await start.after(at.row);
  if (stored === null) throw planLost(at);
  const entries = stored.map((entry, index): HistoryEntry => ({
    ...entry,
    position: repairPosition({ ...at, row: at.row + index + 1 }),
  }));
  const source = { outbox: () => Promise.resolve(outbox) };
  const { events, failed, count } = await new Restorer(source, { pipeline: plan.pipeline, signal, log }, '', {
    store: history,
    pipeline: start.note.pipeline,
  }).restorePage(entries);
  for (const { entry, why } of failed) {
    const { id, key } = entry;
    if (!allowsIncomplete)
      throw new PipelineError(
        'PIPELINE_START_FROM',
        `The outbox row ${id} was ${why === 'changed' ? 'changed' : 'deleted'} before this pipeline could deliver it.`,
        joined([
          why === 'changed' ? forPipeline(REFORMATTED, start.note.pipeline) : '',
          'Restore the row. To continue without such events, set startFrom.allowIncomplete: true.',
        ]),
        { key },
      );
    log.error(
      { id, key, ...eventsLost('If the event is needed, write it again.') },
      'a row was deleted or changed before this pipeline could deliver it',
    );
  }
  if (failed.length > 0 && !start.note.omissions.includes(ROWS_GONE))
    await start.update({ omissions: [...start.note.omissions, ROWS_GONE] });
  return { events, rows: count };
}
