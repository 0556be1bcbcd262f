import { warning } from '@strandline/core';

/** @param view where the server lists its transactions */
export function openTransaction(view: string): ReturnType<typeof warning> {
  return warning(
    /** A warning: the pipeline waits for an open transaction, and continues when that ends. If it stays open, end it. */
    'PIPELINE_OPEN_TRANSACTION',
    `If this lasts, find the transaction in ${view}, and commit it or end its session.`,
  );
}
