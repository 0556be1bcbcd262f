import {
  joinCauses,
  type DeadLetter,
  type DeadLetterFailure,
  type DeadLetterFilter,
  type DeadLetterOutcome,
  type DeadLetterOverview,
  type DeadLetterStoreClient,
  type WaitingKey,
} from '@strandline/core';
import { LISTED_KEYS } from '../status/notable-keys.js';
import type { EventName } from '../support/handled-events.js';
import { pages } from '../support/pages.js';

const PAGE = 100;

/** The store's own queries or, for a store without them, the same answers from its listing. */
export function overviewOf(client: DeadLetterStoreClient): DeadLetterOverview {
  return (
    client.overview ?? {
      parkedKeys: async (pipeline) => (await client.counts(pipeline)).keys,
      async failures(pipeline, first) {
        for await (const page of pages(listing(client, pipeline, { state: 'waiting' }), first)) {
          const failures = page.flatMap(failureOf);
          if (failures.length > 0) return failures;
        }
        return [];
      },
      async findKey(pipeline, _prefix, matches) {
        for await (const page of pages(listing(client, pipeline, {}))) {
          const found = page.find(({ event }) => matches(event.key));
          if (found !== undefined) return found.event.key;
        }
        return null;
      },
    }
  );
}

export async function listedOutcomes(
  client: DeadLetterStoreClient,
  pipeline: string,
  events: readonly EventName[],
): Promise<DeadLetterOutcome[]> {
  const found: DeadLetterOutcome[] = [];
  for (const key of new Set(events.map((event) => event.key))) {
    for await (const page of pages(listing(client, pipeline, { key }))) {
      for (const { event, state, reason } of page) {
        const waiting = reason === 'overflow' ? 'released' : 'parked';
        if (state !== 'handled')
          found.push({ key, id: event.id, outcome: state === 'waiting' ? waiting : 'skipped' });
      }
    }
  }
  return found;
}

export async function listedKeys(
  client: DeadLetterStoreClient,
  pipeline: string,
  keys: readonly string[] | undefined,
): Promise<WaitingKey[]> {
  const first = new Map<string, DeadLetter>();
  for (const filter of keys?.map((key) => ({ key })) ?? [{}])
    for (const letter of await listing(client, pipeline, { ...filter, state: 'waiting' })(null))
      if (letter.place < (first.get(letter.event.key)?.place ?? Infinity))
        first.set(letter.event.key, letter);
  return [...first]
    .slice(0, keys?.length ?? LISTED_KEYS)
    .map(([key, { id, event, reason, failure, parkedAt }]) => ({
      first: {
        letter: id,
        id: event.id,
        type: event.type,
        position: event.position,
        committedAt: event.transaction.commitTime,
      },
      key,
      reason,
      error: failure && { ...failure.error, message: joinCauses(failure.error) },
      releaseAt: reason === 'overflow' ? parkedAt : null,
    }));
}

function listing(
  client: DeadLetterStoreClient,
  pipeline: string,
  filter: DeadLetterFilter,
): (after: string | null) => Promise<readonly DeadLetter[]> {
  return (after) => client.list(pipeline, filter, { after, limit: PAGE, content: false });
}

function failureOf({ id, event, failure }: DeadLetter): DeadLetterFailure[] {
  if (failure === null) return [];
  const { error, history } = failure;
  return [{ id, key: event.key, eventId: event.id, error, history }];
}
