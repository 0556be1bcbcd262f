import { setTimeout as sleep } from 'node:timers/promises';
import { backoff, type Logger } from '@strandline/core';
import { TransactionWait, type AwaitedTransaction } from './open-transaction.js';

/** Milliseconds after which a wait is reported, and the most between two polls. */
const REPORT_AFTER = 2_000;
const LONGEST_DELAY = 200;

export interface Waiter {
  readonly log: Logger;
  readonly signal: AbortSignal;
}

/**
 * A commit is in the log before a query can see its rows: usually for microseconds, but with synchronous replication until a replica
 * has answered. If the log were read from a position after that commit, and the table scanned meanwhile, its rows would be in neither.
 * This polls until they are visible, and rejects once the signal aborts.
 *
 * @param awaited describes what is still invisible
 */
export async function untilVisible(
  { log, signal }: Waiter,
  isVisible: () => Promise<boolean>,
  awaited: () => Promise<AwaitedTransaction>,
): Promise<void> {
  const wait = new TransactionWait(log, {}, 'waiting until the table shows every commit that is in the log');
  try {
    for (let round = 0, began = performance.now(); !(await isVisible()); round += 1) {
      if (performance.now() - began >= REPORT_AFTER) wait.report(await awaited());
      await sleep(backoff(1, LONGEST_DELAY, round), undefined, { signal });
    }
  } finally {
    wait.end();
  }
}
