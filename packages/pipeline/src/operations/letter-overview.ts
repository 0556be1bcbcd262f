import type { DeadLetter, DeadLetterDesk, LetterFailure, LetterOverview } from '@strandline/core';

const PAGE = 100;

/** The store's own queries or, for a store without them, the same answers from its listing. */
export function overviewOf(client: DeadLetterDesk): LetterOverview {
  return (
    client.overview ?? {
      parkedKeys: async (pipeline) => (await client.counts(pipeline)).keys,
      async failures(pipeline, first) {
        for (let after = first; ;) {
          const page = await client.list(pipeline, { state: 'waiting' }, { after, limit: PAGE });
          const failures = page.flatMap(failureOf);
          if (failures.length > 0 || page.length === 0) return failures;
          after = page.at(-1)?.id ?? null;
        }
      },
      async findKey(pipeline, _prefix, matches) {
        for (let after: string | null = null; ;) {
          const page: readonly DeadLetter[] = await client.list(pipeline, {}, { after, limit: PAGE });
          const found = page.find(({ event }) => matches(event.key));
          if (found !== undefined || page.length === 0) return found?.event.key ?? null;
          after = page.at(-1)?.id ?? null;
        }
      },
    }
  );
}

function failureOf({ id, event, failure }: DeadLetter): LetterFailure[] {
  return failure === null ? [] : [{ id, key: event.key, eventId: event.id, error: failure.error }];
}
