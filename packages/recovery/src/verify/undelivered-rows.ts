import { overlay, SILENT_LOG } from '@strandline/delivery';
import type { Undelivered } from '../ledger/records.js';
import { Comparison } from './comparison.js';
import type { Setting } from './horizon.js';

/** The ids that are stored, by which a later look notices a repair. */
const SAMPLE = 100;

/**
 * Asks the comparison of `verify` about rows that the history lacks. Such a row may also wait in the log, or have settled a moment ago,
 * and only that comparison is exact while the pipeline runs. Null if none is missing.
 *
 * @param suspects takes the place of its scan of the table
 */
export async function confirmUndelivered(
  { context, subject }: Setting,
  suspects: () => AsyncIterable<readonly string[]>,
): Promise<Undelivered | null> {
  const outbox = overlay(context.outbox, { scan: suspects });
  const comparison = new Comparison({ ...context, outbox, log: SILENT_LOG });
  try {
    // A gap ends the session, which reports it.
    if ((await comparison.run(undefined)).report.gap !== null) return null;
    const found = { rows: 0, ids: [] as string[], subject };
    for await (const rows of comparison.missing()) {
      found.rows += rows.length;
      found.ids.push(...rows.slice(0, SAMPLE - found.ids.length).map(({ id }) => id));
    }
    return found.rows === 0 ? null : found;
  } finally {
    await comparison.close();
  }
}

/** False once the sampled rows have been delivered or deleted, or the baseline has changed. It reads no other rows. */
export async function isStillUndelivered(
  { context: { history, outbox, pipeline }, subject }: Setting,
  undelivered: Undelivered,
): Promise<boolean> {
  if (undelivered.subject !== subject) return false;
  const recorded = await history.lookUp(pipeline, undelivered.ids);
  const unsettled = undelivered.ids.filter((id) => recorded.get(id)?.pending !== false);
  return (await outbox.existing(unsettled)).length > 0;
}
