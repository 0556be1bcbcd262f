import { callRecordOf, type HandlerContext } from '@strandline/core';
import type { Database } from './database.js';
import { sameNameError } from './errors.js';

/** The events that one inbox has applied or skipped in a handler call. */
export interface Passed {
  /** Each inbox has its own. */
  readonly database: Pick<Database<unknown>, 'table'>;
  /** The name of their records. */
  readonly inbox: string;
  readonly digests: readonly string[];
  /** For each event that it has skipped, the digest that tells it from other events of its id. */
  readonly skipped: readonly string[];
}

const passedInCalls = new WeakMap<object, Passed[]>();

/**
 * Refuses a second inbox that takes the first one's record for its own. Two inboxes without names are right if each gets other
 * events, as in a `route`, or if their tables differ. So this is known only when both have had one event, in one call.
 *
 * It does not matter which call has written the record. At the retry both skip the event, and it must not settle then.
 *
 * @returns null if nothing has to be awaited
 */
export function refuseSameName(ctx: HandlerContext, own: Passed): Promise<void> | null {
  // A context that a test has built may serve several deliveries.
  const call = callRecordOf(ctx);
  if (call === undefined) return null;
  const earlier = passedInCalls.get(call) ?? [];
  if (earlier.length === 0) passedInCalls.set(call, earlier);
  const suspects = earlier.filter((other) => hasSkippedFor(own, other) || hasSkippedFor(other, own));
  earlier.push(own);
  return suspects.length === 0 ? null : compareTables(own, suspects);
}

function hasSkippedFor({ database, inbox, skipped }: Passed, other: Passed): boolean {
  if (skipped.length === 0 || other.database === database || other.inbox !== inbox) return false;
  const digests = new Set(other.digests);
  return skipped.some((digest) => digests.has(digest));
}

async function compareTables(own: Passed, others: readonly Passed[]): Promise<void> {
  const tablePlaceOf = async ({ database }: Passed): Promise<string> => (await database.table()).place();
  const place = await tablePlaceOf(own);
  for (const other of others) if ((await tablePlaceOf(other)) === place) throw sameNameError(own.inbox);
}
