import { advise, strandline, type IdChecksum } from '@strandline/core';
import { ROWS_PER_QUERY } from '@strandline/delivery';
import { changedChecksumOf } from '../history/entries.js';
import { Comparison } from './comparison.js';
import { unavailable, type VerifyContext } from './context.js';

/**
 * Stores the operator's answer that the rows which differ from their records are the recorded events.
 *
 * @param shown the number of those rows that the operator has seen
 */
export async function acceptChanged(context: VerifyContext, shown: number): Promise<void> {
  const { history, pipeline } = context;
  if (history.accept === undefined)
    throw unavailable('its history store cannot accept rows', 'Update the store.');
  const comparison = new Comparison(context);
  const rows: IdChecksum[] = [];
  try {
    await comparison.run(undefined);
    for await (const events of comparison.missingEvents())
      for (const row of events)
        if (comparison.isChanged(row.id)) rows.push({ id: row.id, checksum: changedChecksumOf(row) });
  } finally {
    await comparison.close();
  }
  if (rows.length !== shown)
    throw unavailable(
      `the number of changed rows is ${String(rows.length)}, and not ${String(shown)}, so none was accepted`,
      advise`Run ${strandline('verify')}, which lists them.`,
    );
  while (rows.length > 0) await history.accept(pipeline, rows.splice(-ROWS_PER_QUERY));
}
