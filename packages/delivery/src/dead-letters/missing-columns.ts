import type { Logger } from '@strandline/core';
import { errorFields } from '../support/error-fields.js';
import { pages } from '../support/pages.js';
import type { ClaimedTable } from './table.js';
import { needsRow } from './undeliverable-letters.js';

const PAGE = 200;
const MISSING_COLUMN = { error: '_COLUMN_MISSING', state: 'waiting' } as const;

/**
 * Releases the keys whose first dead letter is a row that lacked a mapped column. The remedy for those is a new mapping, which
 * takes a restart. Never rejects: an operator can still retry them.
 */
export async function retryMissingColumns(
  { store, fence }: ClaimedTable,
  log: Logger,
  signal: AbortSignal,
): Promise<void> {
  const client = store.desk();
  const seen = new Set<string>();
  try {
    for await (const page of pages((after) =>
      client.list(fence.pipeline, MISSING_COLUMN, { after, limit: PAGE }),
    )) {
      for (const { event } of page) {
        if (signal.aborted) return;
        if (seen.has(event.key)) continue;
        seen.add(event.key);
        const [first] = await store.read(fence, event.key, 1);
        if (first !== undefined && needsRow(first))
          await client.retry(fence.pipeline, { key: event.key, state: 'waiting' });
      }
    }
  } catch (error) {
    if (!signal.aborted) log.warn({ err: errorFields(error) }, 'cannot retry the rows that lacked a column');
  } finally {
    await client.close().catch(() => undefined);
  }
}
