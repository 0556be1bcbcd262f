import { crc32 } from 'node:zlib';
import {
  recordedTimeOf,
  UNDELIVERABLE_CHECKSUM,
  type DeadLetter,
  type DiscardedEvent,
  type HistoryEntry,
  type HistoryStore,
  type Transaction,
} from '@strandline/core';
import { checksumOf } from '../support/fingerprint.js';
import { isLogPosition, recordedPosition, repairOf } from '../support/position.js';

/*
 * The history marks a discarded event by its id and key. After a failover has lost that event, a new row can have both. So the
 * event gets further marks, whose keys spell out its traits: that it has any, its commit time, its checksum, and its place in a repair.
 * A mark of 0.4.0 has no traits.
 *
 * An event is a dead letter's if it has that commit time. A row that was read from the table has no true commit time, so if either
 * was, the checksum counts too.
 */

/** An event, with as much as is known of it. */
type Candidate = Partial<Pick<HistoryEntry, 'position' | 'transaction' | 'checksum'>>;

const HAS_TRAITS = 'traits';

export function discardMarksOf(
  { id, key }: DiscardedEvent,
  letter: DeadLetter | undefined,
): DiscardedEvent[] {
  const traits = letter === undefined ? [] : [...traitsOfLetter(letter), HAS_TRAITS];
  const exact = letter === undefined ? [] : [insertMarkOf({ id, key }, letter.event.transaction)];
  return [...exact, ...traits.map((trait) => traitMarkOf({ id, key }, trait)), { id, key }];
}

/** The mark that tells apart the inserts of a reused id, which can share every trait. Releases up to 0.7.0 wrote none. */
export function insertMarkOf(event: DiscardedEvent, transaction: Transaction): DiscardedEvent {
  const time = Date.parse(recordedTimeOf(transaction));
  return traitMarkOf(event, `in ${transaction.id} ${String(transaction.ordinal)} ${String(time)}`);
}

/**
 * Those of the events that were or may have been discarded, each with whether that is certain. It takes one query unless some id and
 * key is marked.
 */
export async function discardedAmong<Event extends DiscardedEvent & Candidate>(
  store: Pick<HistoryStore, 'discarded'>,
  pipeline: string,
  events: readonly Event[],
): Promise<ReadonlyMap<Event, boolean>> {
  const marked = events.length === 0 ? [] : await store.discarded(pipeline, events);
  const asked = marked.flatMap((event) =>
    [HAS_TRAITS, ...traitsOf(event)].map((trait) => ({ ...traitMarkOf(event, trait), event, trait })),
  );
  const stored = new Map(marked.map((event): [Event, string[]] => [event, []]));
  for (const { event, trait } of asked.length === 0 ? [] : await store.discarded(pipeline, asked))
    stored.get(event)?.push(trait);
  const found = new Map<Event, boolean>();
  for (const [event, traits] of stored) {
    const isCertain = traits.some((trait) => trait !== HAS_TRAITS);
    if (isCertain || traits.length === 0 || traitsOf(event).length === 0) found.set(event, isCertain);
  }
  return found;
}

/** Whether an event with the dead letter's id may be the letter's own. */
export function mayBeEventOf(letter: DeadLetter, event: Candidate): boolean {
  const [stored, traits] = [traitsOfLetter(letter), traitsOf(event)];
  // A repair makes no second entry for a corrected row, whose dead letter then shares no trait with the first.
  const mayBeCorrected = letter.event.transaction.id === '0' && event.checksum === UNDELIVERABLE_CHECKSUM;
  return mayBeCorrected || traits.length === 0 || traits.some((trait) => stored.includes(trait));
}

function traitsOfLetter({ event, reason }: DeadLetter): string[] {
  const checksum = reason === 'undeliverable' ? UNDELIVERABLE_CHECKSUM : checksumOf(event);
  const origin = isLogPosition(event.position) ? 'log' : 'table';
  return [
    ...timesOf(event.transaction),
    `${origin} ${String(checksum)}`,
    ...placeInRepair(event.position, event.transaction),
  ];
}

function traitsOf({ position, transaction, checksum }: Candidate): string[] {
  if (position === undefined || transaction === undefined || checksum === undefined) return [];
  const origins = isLogPosition(position) ? ['table'] : ['table', 'log'];
  return [
    ...timesOf(transaction),
    ...placeInRepair(position, transaction),
    ...origins.map((origin) => `${origin} ${String(checksum)}`),
  ];
}

/** Each session of a repair reads its rows anew, so time and content can differ. A dead letter that it has only moved has another ordinal. */
function placeInRepair(position: string, { id, ordinal }: Transaction): string[] {
  const repair = repairOf(recordedPosition(position));
  return id === '0' && repair?.row === ordinal ? [`row ${String(ordinal)} of ${repair.plan}`] : [];
}

/** A letter or a mark may have either time of a binlog's transaction. */
function timesOf({ commitTime, statementTime }: Transaction): string[] {
  const times = statementTime === undefined ? [commitTime] : [commitTime, statementTime];
  return times.map((time) => `at ${String(Date.parse(time))}`);
}

function traitMarkOf({ id, key }: DiscardedEvent, trait: string): DiscardedEvent {
  return { id, key: `strandline:${String(crc32(key))} ${trait}` };
}
