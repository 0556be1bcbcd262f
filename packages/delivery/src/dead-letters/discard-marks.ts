import { crc32 } from 'node:zlib';
import {
  UNDELIVERABLE_CHECKSUM,
  type DeadLetter,
  type DiscardedEvent,
  type HistoryEntry,
  type HistoryStore,
} from '@strandline/core';
import { checksumOf } from '../support/checksum.js';
import { isLogPosition, recordedPosition, repairOf } from '../support/position.js';

/*
 * The history marks a discarded event by its id and key. After a failover has lost that event, a new row can have both. So the
 * event gets further marks, whose keys spell out its traits: that it has any, its commit time, its checksum, and its place in a repair.
 *
 * An event is the discarded one if it has that commit time. A row that was read from the table has no true commit time, so if
 * either was, the checksum counts too. A mark without traits, as 0.4.0 wrote it, fits every event with its id and key.
 */

/** An event, with as much as is known of it. */
type Candidate = DiscardedEvent & Partial<Pick<HistoryEntry, 'position' | 'transaction' | 'checksum'>>;

const HAS_TRAITS = 'traits';

export function discardMarksOf(
  { id, key }: DiscardedEvent,
  letter: DeadLetter | undefined,
): DiscardedEvent[] {
  const traits = letter === undefined ? [] : traitsOfLetter(letter);
  return [...traits.map((trait) => markOf({ id, key }, trait)), { id, key }];
}

/** Those of the events that were discarded. It takes one query unless some id and key is marked. */
export async function discardedAmong<Event extends Candidate>(
  store: Pick<HistoryStore, 'discarded'>,
  pipeline: string,
  events: readonly Event[],
): Promise<Event[]> {
  const marked = events.length === 0 ? [] : await store.discarded(pipeline, events);
  const having = async (traits: (event: Event) => string[]): Promise<ReadonlySet<Event>> => {
    const asked = marked.flatMap((event) => traits(event).map((one) => ({ ...markOf(event, one), event })));
    return new Set(
      (asked.length === 0 ? [] : await store.discarded(pipeline, asked)).map(({ event }) => event),
    );
  };
  const described = await having(() => [HAS_TRAITS]);
  const matching = await having(traitsOf);
  return marked.filter((event) => matching.has(event) || !described.has(event));
}

/** Returns a test that is false for another event with the letter's id. */
export function mayBeOf(letter: DeadLetter): (event: Candidate) => boolean {
  const [{ id }, traits] = [letter.event, traitsOfLetter(letter)];
  // A repair makes no second entry for a corrected row, whose dead letter then shares no trait with the first.
  const isRepaired = letter.event.transaction.id === '0';
  return (event) =>
    event.id === id &&
    ((isRepaired && event.checksum === UNDELIVERABLE_CHECKSUM) ||
      traitsOf(event).some((one) => traits.includes(one)));
}

function traitsOfLetter({ event, reason }: DeadLetter): string[] {
  const checksum = reason === 'undeliverable' ? UNDELIVERABLE_CHECKSUM : checksumOf(event);
  const origin = isLogPosition(event.position) ? 'log' : 'table';
  return [
    timeOf(event.transaction),
    `${origin} ${String(checksum)}`,
    ...placeInRepair(event.position, event.transaction),
    HAS_TRAITS,
  ];
}

function traitsOf({ position, transaction, checksum }: Candidate): string[] {
  if (position === undefined || transaction === undefined || checksum === undefined) return [HAS_TRAITS];
  const origins = isLogPosition(position) ? ['table'] : ['table', 'log'];
  return [
    timeOf(transaction),
    ...placeInRepair(position, transaction),
    ...origins.map((origin) => `${origin} ${String(checksum)}`),
  ];
}

/** Each session of a repair reads its rows anew, so time and content can differ. A dead letter that it has only moved has another ordinal. */
function placeInRepair(position: string, { id, ordinal }: HistoryEntry['transaction']): string[] {
  const repair = repairOf(recordedPosition(position));
  return id === '0' && repair?.row === ordinal ? [`row ${String(ordinal)} of ${repair.plan}`] : [];
}

function timeOf({ commitTime }: HistoryEntry['transaction']): string {
  return `at ${String(Date.parse(commitTime))}`;
}

function markOf({ id, key }: DiscardedEvent, trait: string): DiscardedEvent {
  return { id, key: `strandline:${String(crc32(key))} ${trait}` };
}
