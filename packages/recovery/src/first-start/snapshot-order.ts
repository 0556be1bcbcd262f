import { advise, strandline, type IdListStore, type SnapshotTable } from '@strandline/core';
import { PipelineError } from '@strandline/delivery';
import { NAME_THE_ORDER, RowOrder } from '../coverage/row-order.js';
import { recordedBoundaries } from '../history/boundaries.js';
import { readIfPresent } from '../ledger/starting-line.js';
import { ORDER_ACCEPTED } from '../ledger/records.js';

/** `OpenRequest.checkOrder`. Throws if two rows of one key have no known order, unless an operator has accepted that. */
export async function checkSnapshotOrder(
  tables: readonly SnapshotTable[],
  lists: IdListStore | undefined,
  pipeline: string,
): Promise<void> {
  if (lists !== undefined && (await readIfPresent(lists, pipeline)).has(ORDER_ACCEPTED)) return;
  const recorded = await recordedBoundaries(lists, pipeline);
  const isOneOfSeveral = tables.length > 1;
  const order = new RowOrder(new Map());
  for (const table of tables) {
    const upTo = (await table.boundary(recorded))?.upTo ?? 0n;
    for await (const rows of table.rows()) {
      for (const row of rows) order.add({ ...table, isOneOfSeveral, upTo }, row);
      if (order.problem !== null)
        throw unknownOrder('The start snapshot', order.problem, table.order, lists && pipeline);
      // The rows without a value come first, and the others differ.
      const [last = null] = rows.at(-1)?.values ?? [];
      if (!isOneOfSeveral && !table.canTie && last !== null && BigInt(last) > upTo) break;
    }
  }
}

/** @param pipeline undefined if it has no SQL store for an acceptance */
export function unknownOrder(
  subject: string,
  problem: string,
  order: string,
  pipeline: string | undefined,
): Error {
  return new PipelineError(
    'PIPELINE_ORDER_UNKNOWN',
    `${subject} cannot be delivered in a known order. ${problem}`,
    pipeline === undefined
      ? `${NAME_THE_ORDER} To accept the order of ${order}, name all of those columns there.`
      : advise`${NAME_THE_ORDER} To accept the order of ${order}, run ${strandline('setup', '--accept-order', '--pipeline', pipeline)}, and start the pipeline again.`,
  );
}
