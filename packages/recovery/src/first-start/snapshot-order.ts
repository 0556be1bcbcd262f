import type { LogReaderRequest, SnapshotTable } from '@strandline/core';
import type { PipelineConfig } from '@strandline/delivery';
import { RowOrder } from '../coverage/row-order.js';
import { recordedBoundaries } from '../history/boundaries.js';
import { listsOf } from '../history/notes.js';
import { isLogSpan } from '../history/spans.js';
import { findRefutedOrder } from '../verify/refuted-order.js';
import { requireOrder } from './accepted-order.js';

/** `OpenRequest.checkOrder`. Throws if two rows of one key have no known order, unless an operator has accepted that. */
export async function checkSnapshotOrder(
  tables: readonly SnapshotTable[],
  config: PipelineConfig,
  opening: Omit<LogReaderRequest, 'from'>,
): Promise<void> {
  const [lists, { pipeline }] = [listsOf(config), opening];
  const recorded = await recordedBoundaries(lists, pipeline);
  const isOneOfSeveral = tables.length > 1;
  // After a reset of the offset, the history can contradict the order.
  const hasHistory = lists && (await config.history?.store.state(pipeline))?.spans.some(isLogSpan);
  const order = new RowOrder(new Map(), hasHistory ? await findRefutedOrder(config, opening) : null);
  for (const table of tables) {
    const upTo = (await table.boundary(recorded))?.upTo ?? 0n;
    for await (const rows of table.rows()) {
      for (const row of rows) order.add({ ...table, isOneOfSeveral, upTo }, row);
      // The rows without a value come first, and the others differ.
      const [last = null] = rows.at(-1)?.values ?? [];
      const differ = !isOneOfSeveral && !table.canTie && order.refutation === null;
      if (differ && last !== null && BigInt(last) > upTo) break;
    }
  }
  const columns = [...new Set(tables.map((table) => table.order))].join(', or of ');
  await requireOrder(lists, pipeline, { subject: 'The start snapshot', rows: order, order: columns });
}
