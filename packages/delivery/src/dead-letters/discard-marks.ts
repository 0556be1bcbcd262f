import { crc32 } from 'node:zlib';
import type { DeadLetter, DiscardedEvent, HistoryStore } from '@strandline/core';
import {
  matchByTraits,
  traitsOf,
  traitsOfLetter,
  type Candidate,
  type RowMatch,
} from '../support/row-match.js';

/*
 * The history marks a discarded event by its id and key. After a failover has lost that event, a new row can have both. So the
 * event gets further marks, whose keys spell out its traits: that it has any, its commit time, its checksum, and its place in a repair.
 * A mark of 0.4.0 has no traits.
 */

const HAS_TRAITS = 'traits';

export function discardMarksOf(
  { id, key }: DiscardedEvent,
  letter: DeadLetter | undefined,
): DiscardedEvent[] {
  const traits = letter === undefined ? [] : [...traitsOfLetter(letter), HAS_TRAITS];
  return [...traits.map((trait) => traitMarkOf({ id, key }, trait)), { id, key }];
}

/** Those of the events that were or may have been discarded. It takes one query unless some id and key is marked. */
export async function discardedAmong<Event extends DiscardedEvent & Candidate>(
  store: Pick<HistoryStore, 'discarded'>,
  pipeline: string,
  events: readonly Event[],
): Promise<ReadonlyMap<Event, RowMatch>> {
  const marked = events.length === 0 ? [] : await store.discarded(pipeline, events);
  const asked = marked.flatMap((event) =>
    [HAS_TRAITS, ...traitsOf(event)].map((trait) => ({ ...traitMarkOf(event, trait), event, trait })),
  );
  const stored = new Map(marked.map((event): [Event, string[]] => [event, []]));
  for (const { event, trait } of asked.length === 0 ? [] : await store.discarded(pipeline, asked))
    stored.get(event)?.push(trait);
  const verdicts = [...stored].map(([event, traits]) => [event, matchByTraits(traits, event)] as const);
  return new Map(verdicts.filter(([, verdict]) => verdict !== 'other'));
}

function traitMarkOf({ id, key }: DiscardedEvent, trait: string): DiscardedEvent {
  return { id, key: `strandline:${String(crc32(key))} ${trait}` };
}
