import { crc32 } from 'node:zlib';
import {
  recordOf,
  restoreEvent,
  type DeadLetter,
  type NewDeadLetter,
  type OutboxEvent,
  type Position,
  type SourceStream,
} from '@strandline/core';
import { isLogPosition, precedesLog, repairOf } from '../support/position.js';
import type { Records } from '../support/progress.js';

type Log = Pick<SourceStream, 'compare'>;

/** A dead letter whose event the log may deliver again. */
interface Stored extends Pick<DeadLetter, 'id' | 'place' | 'state'> {
  readonly ordinal: number;
  readonly position: Position;
  readonly checksum: number;
  isRead: boolean;
  /** The dead letter of an earlier event has a later place. */
  isDisplaced?: boolean;
}

/** The dead letters of events that are stored again, and which of them give up their old places. */
interface Displaced {
  readonly ids: readonly string[];
  readonly removed: readonly DeadLetter[];
}

/**
 * Matches the log with the dead letters that lie ahead of the watermark, where the table's own check for repetitions is not enough.
 *
 * - After a change of `outboxes`, an event is read again with another position and ordinal, because both count a transaction's
 *   outbox rows. Its table, id and transaction stay the same.
 * - After the offset was moved back over skipped or repaired events, a parked key gets events that are older than some of its dead
 *   letters. Those dead letters need new places behind them. One that stands in front of a repaired row or of a lost commit also
 *   keeps its old place, because that row may be the newer one, and would pass it.
 * - A repair that resumes at a checkpoint has lost its settled ranges, and so stores older rows behind its own dead letters.
 */
export class RenumberedDeadLetters {
  readonly #log: Log;
  /** By `rowOf`, in the order of their ordinals. A transaction can insert one id several times. */
  readonly #letters = new Map<string, Stored[]>();
  /** The transaction id of each dead letter's position. */
  readonly #transactions = new Map<Position, string>();
  readonly #ordinals = new WeakMap<OutboxEvent, number>();
  readonly #matches = new WeakMap<OutboxEvent, Stored>();
  /** For each key with waiting dead letters, the highest place of an event that the log has passed. */
  readonly #places = new Map<string, number>();
  /** For each key, the highest place of a waiting dead letter that may be older or newer than the events ahead. */
  readonly #unordered = new Map<string, number>();
  /** The keys for which this session has stored an event behind all others. */
  readonly #extended = new Set<string>();
  /** The last dead letter's position and, once the log has passed that, a position between transactions after it. */
  #end: Position | null = null;
  /** The transaction that is being read. */
  #reading: string | null = null;

  private constructor(log: Log) {
    this.#log = log;
  }

  /**
   * Keeps the dead letters that lie ahead of the watermark, in whatever state.
   *
   * @param plan the repair that is under way. A start from a history has no settled ranges to lose, and is not named here.
   */
  static async load(
    pages: AsyncIterable<readonly DeadLetter[]>,
    log: Log,
    watermark: Position,
    plan?: string,
  ): Promise<RenumberedDeadLetters> {
    const letters = new RenumberedDeadLetters(log);
    for await (const page of pages)
      for (const letter of page) {
        const { key, position, transaction } = letter.event;
        const repair = repairOf(position);
        const isOfPlan = repair !== null && repair.plan === plan;
        const isAhead = (isLogPosition(position) || isOfPlan) && log.compare(position, watermark) > 0;
        // A dead letter that a repair has only moved to one of its positions has another ordinal, unless by chance. It stays where it is,
        // so those in front of it must stay too.
        const isMoved = isAhead && repair !== null && repair.row !== transaction.ordinal;
        if (isAhead && !isMoved) letters.#add(letter);
        if (letter.state !== 'waiting') continue;
        const isUnordered = isMoved || precedesLog(position) || isRepairAhead(position, watermark, log);
        // A corrected row moves to the end of its key as an overflow, and newer corrected rows may follow it there.
        if (isUnordered || (!isAhead && letter.reason === 'overflow'))
          raise(letters.#unordered, key, letter.place);
        raise(letters.#places, key, isAhead || isUnordered ? -Infinity : letter.place);
      }
    return letters;
  }

  /** Whether a start at this watermark would read any of their events. */
  isAheadOf(watermark: Position): boolean {
    return this.#letters.size > 0 || (this.#end !== null && this.#log.compare(watermark, this.#end) < 0);
  }

  /**
   * The record to save with an offset, so that the next start loads them too. It is always set, because a source
   * may keep the previous value of an omitted field.
   */
  recordsAt(watermark: Position): Records {
    return { isRenumbered: this.isAheadOf(watermark) };
  }

  /**
   * Call it for each event of the log, in order. Returns the position of the event's dead letter, or null if it has
   * none.
   * @param isParked whether its key is parked. An event of a live key may be an earlier row with the same id, so its
   * content must match too.
   */
  read(event: OutboxEvent, isParked: boolean): Position | null {
    if (this.#letters.size === 0) return null;
    const { id, ordinal } = event.transaction;
    this.#reading = id;
    const sameRow = this.#letters.get(rowOf(event));
    const last = sameRow?.at(-1);
    if (sameRow === undefined || last === undefined) return null;
    const checksum = checksumOf(event);
    const letter = sameRow.find((one) => !one.isRead && (isParked || one.checksum === checksum));
    if (letter !== undefined) {
      letter.isRead = true;
      this.#ordinals.set(event, letter.ordinal);
      this.#matches.set(event, letter);
      if (letter.state === 'waiting')
        letter.isDisplaced = raise(this.#places, event.key, letter.place) > letter.place;
      return letter.position;
    }
    // Assign an unused ordinal, or the table would mistake this event for the dead letter that has the same one.
    const free = Math.max(ordinal, last.ordinal + 1);
    sameRow.push({ ...last, ordinal: free, position: event.position, checksum, isRead: true });
    this.#ordinals.set(event, free);
    return null;
  }

  /** The log has been read up to a position between transactions. */
  passed(position: Position): void {
    this.#reading = null;
    if (this.#letters.size === 0 || this.#log.compare(position, this.#end ?? position) < 0) return;
    this.#letters.clear();
    this.#transactions.clear();
    this.#end = position;
  }

  /** Whether a dead letter's position lies in the transaction that is being read, where it cannot be compared with the log's. */
  isBeingRead(position: Position): boolean {
    return this.#transactions.get(position) === this.#reading;
  }

  /** The dead letter with the ordinal under which the table knows it, so that it is not stored twice. */
  asStored(letter: NewDeadLetter): NewDeadLetter {
    const { event } = letter;
    const ordinal = this.#ordinals.get(event);
    if (ordinal === undefined) return letter;
    return {
      ...letter,
      event: restoreEvent({ ...recordOf(event), transaction: { ...event.transaction, ordinal } }),
    };
  }

  /**
   * Call it with the events that are about to be stored behind a key's dead letters, in order. Returns those of their own dead
   * letters that must be stored again, because they would otherwise only stand in front of an older event.
   */
  displacedBy(key: string, letters: readonly NewDeadLetter[]): Displaced | null {
    if (!this.#places.has(key)) return null;
    const displaced = letters.flatMap((letter) => {
      const stored = this.#matches.get(letter.event);
      // The table stores a handled one anew, and leaves a skipped or discarded one as it is.
      if (stored === undefined || stored.state === 'handled' || stored.isDisplaced === true)
        this.#extended.add(key);
      if (stored?.state !== 'waiting' || !this.#extended.has(key)) return [];
      return {
        ...this.asStored(letter),
        id: stored.id,
        place: stored.place,
        state: stored.state,
        parkedAt: '',
      };
    });
    if (displaced.length === 0) return null;
    const unordered = this.#unordered.get(key) ?? -Infinity;
    return {
      ids: displaced.map(({ id }) => id),
      removed: displaced.filter(({ place }) => place > unordered),
    };
  }

  #add({ event, id, place, state }: DeadLetter): void {
    const { position, transaction } = event;
    const row = rowOf(event);
    const { ordinal } = transaction;
    const letter = { id, place, state, ordinal, position, checksum: checksumOf(event), isRead: false };
    this.#letters.set(
      row,
      [...(this.#letters.get(row) ?? []), letter].sort((a, b) => a.ordinal - b.ordinal),
    );
    if (isLogPosition(position)) this.#transactions.set(position, transaction.id);
    if (this.#end === null || this.#log.compare(position, this.#end) > 0) this.#end = position;
  }
}

/** Returns the key's highest place so far. */
function raise(places: Map<string, number>, key: string, place: number): number {
  const highest = Math.max(place, places.get(key) ?? place);
  places.set(key, highest);
  return highest;
}

/** Whether it is a row of a repair that took place further on in the log. */
export function isRepairAhead(position: Position, watermark: Position, log: Log): boolean {
  const repair = repairOf(position);
  return repair !== null && log.compare(repair.log, repairOf(watermark)?.log ?? watermark) > 0;
}

export function rowOf({ transaction, table, key, id }: OutboxEvent): string {
  return JSON.stringify([transaction.id, table, key, id]);
}

function checksumOf({ type, payloadText }: OutboxEvent): number {
  return crc32(payloadText ?? '', crc32(type ?? ''));
}
