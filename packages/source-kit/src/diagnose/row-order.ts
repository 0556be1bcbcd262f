import { advise, fail, pass, strandline, type Verdict } from '@strandline/core';
import { COUNTER } from '@strandline/outbox/internal/ddl';
import { listTables } from '../options/outbox-set.js';
import { NO_ORDER } from '../table/known-order.js';

export const ORDER_WHY =
  "onGap: 'repair' reads the missed rows from the table. Without a known order, it stops at two rows of one key and waits for an operator.";

/** A name for a counter that none of the columns has. */
export function counterName(columns: readonly { readonly name: string }[]): string {
  const taken = new Set(columns.map(({ name }) => name.toLowerCase()));
  let name = COUNTER;
  while (taken.has(name)) name = `strandline_${name}`;
  return name;
}

/**
 * @param unordered the names of the tables without a known order
 * @param statements lines that give each of them a counter
 */
export function orderVerdict(unordered: readonly string[], statements: readonly string[]): Verdict {
  if (unordered.length === 0) return pass("the order of a key's rows is known");
  return fail(
    `no known order for the rows of ${listTables(unordered)}. ${NO_ORDER}`,
    advise`Add a counter, and then run ${strandline('setup')}.
${statements.join('\n')}
Or, if the application gives a column ascending values while it holds the key's lock, add this to the outbox in the config:
snapshotOrder: ['<column>']
Or remove onGap: 'repair', so that every gap waits for an operator.`,
  );
}
