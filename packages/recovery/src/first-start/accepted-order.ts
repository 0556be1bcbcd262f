import { advise, strandline, type IdListStore, type OffsetSeed } from '@strandline/core';
import { PipelineError, type PipelineConfig } from '@strandline/delivery';
import { NAME_THE_ORDER, type RowOrder } from '../coverage/row-order.js';
import { listsOf } from '../history/notes.js';
import { UNKNOWN_ORDER } from '../ledger/records.js';
import { readIfPresent } from '../ledger/starting-line.js';

/*
 * The rows with which a pipeline begins may have no known order. The stop records how many it has found, and in which order they would
 * come. `setup --accept-order` answers that record, so it accepts nothing in advance, and a start that finds more asks again.
 */

interface FoundOrder {
  readonly subject: string;
  /** It has been given all rows. */
  readonly rows: RowOrder;
  readonly order: string;
  /** Where the log begins that follows the rows since the set-up. */
  readonly start?: OffsetSeed | undefined;
}

/** Throws if two rows of one key have no known order, unless an operator has accepted that. */
export async function requireOrder(
  lists: IdListStore | undefined,
  pipeline: string,
  { subject, rows: { problem, unknown }, order, start }: FoundOrder,
): Promise<void> {
  if (problem === null) return;
  const ledger = lists && (await readIfPresent(lists, pipeline));
  const shown = ledger?.get(UNKNOWN_ORDER);
  if (shown?.isAccepted === true && shown.order === order && unknown <= shown.rows) return;
  await ledger?.set(UNKNOWN_ORDER, { order, rows: unknown, start: start ?? shown?.start, isAccepted: false });
  throw new PipelineError(
    'PIPELINE_ORDER_UNKNOWN',
    `${subject} cannot be delivered in a known order. ${problem} Rows that may be out of order: ${String(unknown)}.`,
    ledger === undefined
      ? `${NAME_THE_ORDER} To accept the order of ${order}, name all of those columns there.`
      : advise`${NAME_THE_ORDER} To accept the order of ${order}, run ${strandline('setup', '--accept-order', '--pipeline', pipeline)}, and start the pipeline again.`,
  );
}

/** `setup --accept-order`. False if no stop has shown any rows. */
export async function acceptShownOrder(config: PipelineConfig): Promise<boolean> {
  const lists = listsOf(config);
  const ledger = lists && (await readIfPresent(lists, config.name));
  const shown = ledger?.get(UNKNOWN_ORDER) ?? null;
  if (shown !== null) await ledger?.set(UNKNOWN_ORDER, { ...shown, isAccepted: true });
  return shown !== null;
}
