import { hostname } from 'node:os';
import type { OperationsContext } from './context.js';

/**
 * Processes cannot reach each other, so a request to an owner and its reply are entries in the instance register.
 *
 * @param state the kind of message, which is no state of a pipeline
 * @param lifetime in milliseconds
 */
export function publish(
  { name, offsets }: OperationsContext,
  id: string,
  state: string,
  details: object,
  lifetime: number,
): Promise<void> {
  const now = new Date().toISOString();
  const sender = { host: hostname(), pid: process.pid, epoch: null, startedAt: now, reportedAt: now };
  return offsets.instances.report(name, { id, state, ...sender, details }, lifetime);
}
