import { setTimeout as sleep } from 'node:timers/promises';
import type { AdminSession, Writes } from '../databases/admin-session.js';
import { median } from '../report/statistics.js';

/** Milliseconds between two counts of the connections. */
const SAMPLE_INTERVAL = 100;

export interface Load extends Writes {
  /** The highest count, including the benchmark's own. */
  readonly connections: number;
  /** The median count. */
  readonly usualConnections: number;
}

/** The load on the whole server while `work` runs. */
export async function loadDuring(admin: AdminSession, work: () => Promise<unknown>): Promise<Load> {
  const before = await admin.writes();
  const done = work().then(() => true);
  // A failure during a count is thrown by the next race.
  done.catch(() => undefined);
  const counts = [await admin.connections()];
  while (!(await Promise.race([done, sleep(SAMPLE_INTERVAL, false)]))) counts.push(await admin.connections());
  const after = await admin.writes();
  return {
    transactions: after.transactions - before.transactions,
    logBytes: after.logBytes - before.logBytes,
    connections: Math.max(...counts),
    usualConnections: median(counts),
  };
}
