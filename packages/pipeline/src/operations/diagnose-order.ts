import { advise, fail, strandline, type LogReaderRequest, type Verdict } from '@strandline/core';
import type { PipelineConfig } from '@strandline/delivery';
import { addCounter } from '@strandline/outbox/internal/ddl';
import { findRefutedOrder, listsOf, ORDER_EVIDENCE } from '@strandline/recovery';

/** The table may have a column `seq` already. */
const NEW_COUNTER = 'strandline_seq';

/** Fails if the history contradicts the order on which an automatic repair relies. The source checks that there is one. */
export async function checkRecordedOrder(
  config: PipelineConfig,
  request: Pick<LogReaderRequest, 'signal' | 'log'>,
): Promise<Verdict | null> {
  if (config.onGap !== 'repair' || listsOf(config) === undefined) return null;
  const refutation = await findRefutedOrder(config, request);
  if (refutation === null) return null;
  const { problem, table, column, counter } = refutation;
  const ways = [
    `If two transactions can write one key at once, insert the event after locking the business row. The check passes once the newest ${String(ORDER_EVIDENCE.entries)} events agree with ${column}.`,
    ...(column === counter ? [] : ['Or remove snapshotOrder, so that the order is that of a counter.']),
    "Or, if the application gives another column ascending values while it holds the key's lock, add this to the outbox in the config:",
    "snapshotOrder: ['<column>']",
    // MySQL allows only one auto-increment column.
    ...(column === counter && config.source.name === 'postgres' ? secondCounter(table) : []),
    "Or remove onGap: 'repair', so that every gap waits for an operator.",
  ];
  return fail(`no known order. ${problem}`, advise`${ways.join('\n')}\nThen run ${strandline('setup')}.`);
}

/** @param table with its schema */
function secondCounter(table: string): string[] {
  const dot = table.indexOf('.');
  const name = { schema: table.slice(0, dot), name: table.slice(dot + 1) };
  return [
    `If the application takes its values in blocks, the table's owner can add such a column, ${NEW_COUNTER}:`,
    `${addCounter('postgres', name, { column: NEW_COUNTER }).join('; ')};`,
  ];
}
