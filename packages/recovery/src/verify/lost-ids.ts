import type { OffsetSeed } from '@strandline/core';
import { recordsOf, repairOf } from '@strandline/delivery';
import { idsBeyond } from '../history/seen-ids.js';
import { HistoryNotes, type Doubt } from '../history/notes.js';
import type { VerifyContext } from './context.js';

/**
 * The doubt for ids that were handed over in commits which a failover or restore may have lost together with their records.
 *
 * Suppose that the offset store has seen the id 8, and the history ends at 4. The table's row 5 is then either the event that was
 * delivered, or a new one. Under a new idempotency key the former would be applied twice, and under the usual key the latter is dropped.
 */
export async function lostIdsDoubt(
  { history, recovery, pipeline }: VerifyContext,
  saved: OffsetSeed | null,
): Promise<Doubt | null> {
  if (saved === null) return null;
  const beyond = idsBeyond((await history.state(pipeline))?.spans ?? [], saved.identity);
  if (beyond.length === 0) return null;
  // The spans of an earlier release may not show their highest id. With `outboxes`, an id begins with its table.
  const textsOf = ([table, id]: (typeof beyond)[number]): string[] => [id, `${table}:${id}`];
  const recorded = await history.lookUp(pipeline, beyond.flatMap(textsOf));
  const ranges = beyond.filter((range) => !textsOf(range).some((id) => recorded.has(id)));
  if (ranges.length === 0) return null;
  if (
    (await recovery.relate?.({ ...saved, watermark: repairOf(saved.watermark)?.log ?? saved.watermark }))
      ?.kind === 'same'
  )
    return null;
  const named = ranges.map(([table, id]) => `up to ${id} in ${table}`).join(', ');
  return {
    code: 'reused-ids',
    problem:
      `Ids were handed over ${named}, and the history lacks the last of them. If the database has lost those commits, a new row with such an id has the idempotency key of a lost event, and a receiver that deduplicates drops it. ` +
      'Advance the counter past these ids. If rows have taken them since the loss, give those and all later unhandled rows new ids in the same order before the repair, or check afterwards that your receivers have applied them.',
  };
}

/** A move back to a database that the pipeline had left finds no gap there. The ids of the other one are in the offset that it replaced. */
export async function noteLeftIds(context: VerifyContext): Promise<void> {
  const { offsets, lists, pipeline } = context;
  const left = (await offsets.replaced(pipeline))?.offset ?? null;
  const doubt = await lostIdsDoubt(context, left);
  if (left === null || doubt === null) return;
  const { checkpoint = '' } = recordsOf(left.identity);
  await (await HistoryNotes.read(lists, pipeline)).setDoubt(`lost commits of epoch ${checkpoint}`, doubt);
}
