import { isRouteRefusal, type DeadLetter } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import type { SessionContext } from '../engine/session-context.js';
import { errorFields } from '../support/error-fields.js';
import { pages } from '../support/pages.js';
import type { ClaimedTable } from './table.js';
import { needsRow } from './undeliverable-letters.js';

const PAGE = 200;
/** Milliseconds after an error of the store. */
const REPEAT_AFTER = 5_000;

/** A failure that a deploy can mend. */
interface Mendable {
  /** A part of its error code, by which candidates are listed. */
  readonly error: string;
  readonly applies: (first: DeadLetter) => boolean;
}

/** A row lacked a mapped column. The remedy is a new mapping. */
const MISSING_COLUMN: Mendable = { error: '_COLUMN_MISSING', applies: needsRow };

/** In a rolling deploy, a new instance writes a type or a value that the old owner's route does not know. */
const REFUSED_BY_ROUTE: Mendable = { error: 'EVENT_', applies: failedWith(isRouteRefusal) };

/** Likewise, it writes a field that the old owner's schema strips before a webhook or relay. */
const CHANGED_PAYLOAD: Mendable = {
  error: 'EVENT_PAYLOAD_CHANGED',
  applies: failedWith(({ code }) => code === 'EVENT_PAYLOAD_CHANGED'),
};

function failedWith(isMendable: typeof isRouteRefusal): Mendable['applies'] {
  // A dead letter keeps its reason. A later failure shows that the operator has released it since.
  return ({ failure, reason, parkedAt }) =>
    failure !== null &&
    isMendable(failure.error) &&
    (reason !== 'operator' || Date.parse(failure.lastFailedAt) > Date.parse(parkedAt));
}

/** Releases, once, the keys that a new owner finds parked for a failure that its code may have mended. Never rejects. */
export async function retryAtStart(
  { config, log }: SessionContext,
  table: ClaimedTable,
  signal: AbortSignal,
): Promise<void> {
  const kinds = [
    ...(config.onUndeliverable === 'park' ? [MISSING_COLUMN] : []),
    REFUSED_BY_ROUTE,
    CHANGED_PAYLOAD,
  ];
  const unseen = new Set(table.keys.filter(({ state }) => state === 'parked').map(({ key }) => key));
  while (unseen.size > 0 && !signal.aborted) {
    try {
      const keys = await release(table, kinds, unseen, signal);
      if (keys > 0)
        log.info({ keys }, 'retrying the keys that were parked for their type, payload or mapping');
      return;
    } catch (error) {
      log.warn(
        { err: errorFields(error) },
        'cannot retry the keys that a deploy may have mended; trying again',
      );
      await pause(REPEAT_AFTER, signal);
    }
  }
}

/** Takes each key that it has decided out of `unseen`, and returns the number of the released ones. */
async function release(
  { store, fence }: ClaimedTable,
  kinds: readonly Mendable[],
  unseen: Set<string>,
  signal: AbortSignal,
): Promise<number> {
  const client = store.desk();
  let released = 0;
  try {
    for (const { error } of kinds)
      for await (const page of pages((after) =>
        client.list(fence.pipeline, { error, state: 'waiting' }, { after, limit: PAGE, content: false }),
      ))
        for (const { key } of page.map(({ event }) => event)) {
          if (signal.aborted) return released;
          if (!unseen.has(key)) continue;
          const first = await store.first(fence, key);
          if (first !== null && kinds.some(({ applies }) => applies(first)))
            released += (await client.retry(fence.pipeline, { key, state: 'waiting' })).length;
          unseen.delete(key);
        }
    return released;
  } finally {
    await client.close().catch(() => undefined);
  }
}
