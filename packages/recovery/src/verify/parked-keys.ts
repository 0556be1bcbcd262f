import {
  isSameTime,
  keyChecksumOf,
  UNDELIVERABLE_CHECKSUM,
  type DeadLetter,
  type OutboxEvent,
  type Position,
  type PositionRange,
} from '@strandline/core';
import {
  deadLetterPages,
  differs,
  isLogPosition,
  repairPosition,
  type RepairPosition,
} from '@strandline/delivery';
import { recordedRows } from '../history/recorded-rows.js';
import { checksumOf } from '../history/entries.js';
import type { VerifyContext } from './context.js';
import type { MissingRow } from './report.js';

/** The part of a waiting dead letter that a repair needs. */
export interface WaitingLetter extends Pick<DeadLetter, 'id' | 'place' | 'reason'> {
  readonly event: Pick<OutboxEvent, 'id' | 'key' | 'type' | 'position' | 'transaction'>;
  /** As in an entry of the history. */
  readonly checksum: number;
}

/** The waiting dead letters, in order within each key. After a crash or restore, one event can have several. */
export async function waitingLetters({
  deadLetters,
  pipeline,
  signal,
}: VerifyContext): Promise<readonly WaitingLetter[]> {
  const waiting: WaitingLetter[] = [];
  for await (const letters of deadLetterPages(deadLetters, pipeline, signal)) {
    for (const { id, place, reason, event } of letters.filter(({ state }) => state === 'waiting')) {
      const { key, type, position, transaction } = event;
      const checksum = reason === 'undeliverable' ? UNDELIVERABLE_CHECKSUM : checksumOf(event);
      waiting.push({
        id,
        place,
        reason,
        checksum,
        event: { id: event.id, key, type, position, transaction },
      });
    }
  }
  return waiting.sort((a, b) => a.place - b.place);
}

/** A dead letter as the record of its row. */
export function recordOfLetter({ event, checksum }: WaitingLetter): WaitingLetter['event'] & {
  readonly checksum: number;
  readonly content: WaitingLetter['event'];
} {
  return { ...event, checksum, content: event };
}

type Context = VerifyContext & { readonly mayBeReused: (id: string) => boolean };

/** The ids that the comparison has scanned, in the same order. */
type Scan = () => AsyncIterable<readonly string[]>;

interface ParkedKey {
  /**
   * The dead letters that end the key's events in memory. That is the first, unless it may be a corrected row that has moved to
   * this key. Such a row is stored as an overflow, and can be older than those events, so the next dead letter counts too.
   */
  readonly front: Set<WaitingLetter>;
  /** All dead letters so far may have moved. */
  mayBeMoved: boolean;
  /** Its first dead letter has not moved, and is at the very position where the log continues, which a repair orders after its rows. */
  isAtStart: boolean;
  /** The ids of its dead letters that precede the log. */
  readonly letters: string[];
  /** The number in the plan of the key's last row that the repair will deliver or store. */
  lastRow?: number;
  /** The place of its last planned row that is a dead letter already. A move back may have stored that one behind newer ones. */
  lastPlace?: number;
  /** By id, the numbers of the key's planned rows that were read but never settled, and are not dead letters. */
  readonly unsettled: Map<string, number>;
  /** If planned rows precede the key's dead letters: the number of the row from which the key counts as parked. */
  parkedAt?: number;
}

/**
 * Keeps a repair from reordering the events of a parked key.
 *
 * When a repair delivers a row of a parked key, the row is stored behind the key's dead letters. That is right for the
 * rows of the gap, which are newer. Two other kinds of row need more care:
 *
 * - Rows that are older than the dead letters. Suppose that a key's events 1 and 2 were in memory, and 3 and 4 had
 *   overflowed to the dead-letter table, when the log was lost. The plan has 1 and 2, which must run first. A key
 *   counts as parked from the position of its first dead letter, so 3 and 4 get a position after row 2. All of the
 *   key's dead letters get it, because an operator may skip the first.
 * - Rows that are dead letters already. Suppose that 3 and 4 are dead letters, and a crash has left 3 without a history
 *   entry, so that the plan has it. Storing it again would give the key 3, 4, 3. It counts as settled instead, so that
 *   the repair only records it. The exception is a dead letter that follows a row which an operator had skipped: it is
 *   stored again behind that row, or the key would end on the older event.
 */
export class ParkedKeys {
  readonly #context: Context;
  readonly #waiting: ReadonlyMap<string, WaitingLetter>;
  readonly #pending: ReadonlySet<string>;
  readonly #keys = new Map<string, ParkedKey>();
  /** The numbers of the planned rows that are dead letters. */
  readonly #stored: number[] = [];
  /** The dead letters that are stored again, behind an older row. */
  readonly #repeated: WaitingLetter[] = [];
  #rows = 0;

  /**
   * @param start the log continues after this position
   * @param missing the rows of the plan
   * @param mayBeReused false if a row is known to be that of its dead letter, whatever its content is now
   */
  static async read(
    given: VerifyContext,
    start: Position,
    missing: AsyncIterable<readonly MissingRow[]>,
    mayBeReused: Context['mayBeReused'],
  ): Promise<ParkedKeys> {
    const context = { ...given, mayBeReused };
    const { source, history, pipeline, signal, log } = context;
    const state = await source.inspect({ pipeline, signal, log });
    const waiting = await waitingLetters(context);
    const ofIds = await firstOfEachRow(context, waiting);
    const parked = new ParkedKeys(context, ofIds, new Set(await history.pendingIds(pipeline)));
    const isAhead = ({ event: { position } }: WaitingLetter): boolean =>
      isLogPosition(position) && state.compare(position, start) > 0;
    // A dead letter ahead of `start` is normally left to the log. But a new server's log can omit its event, and the
    // dead letter then belongs to the repair, whatever its position.
    const omitted = new Set<WaitingLetter>();
    for await (const rows of waiting.some(isAhead) ? missing : []) {
      const letters = rows.flatMap(({ id }) => ofIds.get(id) ?? []).filter(isAhead);
      for (const letter of await inTable(context, letters)) omitted.add(letter);
    }
    for (const letter of waiting) {
      const { key, position } = letter.event;
      const isLeftToLog = isAhead(letter) && !omitted.has(letter);
      if (isLeftToLog && !parked.#keys.has(key)) continue;
      const parkedKey: ParkedKey = parked.#keys.get(key) ?? {
        front: new Set(),
        mayBeMoved: true,
        isAtStart: false,
        letters: [],
        unsettled: new Map(),
      };
      if (parkedKey.mayBeMoved) parkedKey.front.add(letter);
      parkedKey.mayBeMoved &&= letter.reason === 'overflow' && (await mayHaveMoved(context, letter));
      // It keeps its position, but the rows that precede it must still run before the key counts as parked.
      if (isLeftToLog) continue;
      if (parkedKey.letters.length === 0 && !parkedKey.mayBeMoved)
        parkedKey.isAtStart = isLogPosition(position) && state.compare(position, start) === 0;
      parkedKey.letters.push(letter.id);
      if (omitted.has(letter)) parkedKey.parkedAt = 0;
      parked.#keys.set(key, parkedKey);
    }
    return parked;
  }

  private constructor(
    context: Context,
    waiting: ReadonlyMap<string, WaitingLetter>,
    pending: ReadonlySet<string>,
  ) {
    this.#context = context;
    this.#waiting = waiting;
    this.#pending = pending;
  }

  /** Takes the plan's rows, in order. */
  async add(rows: readonly MissingRow[]): Promise<void> {
    const letters = await inTable(
      this.#context,
      rows.flatMap(({ id }) => this.#waiting.get(id) ?? []),
    );
    for (const { id, key } of rows) {
      this.#rows += 1;
      const parked = key === null ? undefined : this.#keys.get(key);
      const letter = letters.find(({ event }) => event.id === id);
      if (parked === undefined) continue;
      if (letter !== undefined) parkAfter(parked, letter, parked.lastRow);
      const followsStoredRow = (parked.lastRow ?? -1) >= (parked.parkedAt ?? 0);
      if (letter !== undefined && !followsStoredRow && letter.place > (parked.lastPlace ?? -Infinity)) {
        parked.lastPlace = letter.place;
        this.#stored.push(this.#rows);
        continue;
      }
      parked.lastRow = this.#rows;
      if (letter !== undefined) this.#repeated.push(letter);
      else if (this.#pending.has(id)) parked.unsettled.set(id, this.#rows);
    }
  }

  /** The settled ranges with which the repair begins. */
  settled(plan: RepairPosition): readonly PositionRange[] {
    return this.#stored
      .map((row) => repairPosition({ ...plan, row }))
      .map((first) => ({ first, last: first }));
  }

  /** Gives the dead letters of each key a position after the rows that precede them. */
  async place(plan: RepairPosition, scan: Scan): Promise<void> {
    const { deadLetters, pipeline } = this.#context;
    await this.#compareInTable(scan);
    // These rows will be stored again, and the dead-letter table would drop each as a duplicate of one that an earlier
    // repair has stored. Repositioning a dead letter, even to its own position, prevents that.
    for (const { id, event } of this.#repeated)
      await deadLetters.reposition?.(pipeline, [id], event.position);
    // A dead letter whose row is gone is older than the table's rows.
    for (const { front, letters, parkedAt, isAtStart } of this.#keys.values()) {
      const follows = parkedAt !== undefined && (await inTable(this.#context, [...front])).length > 0;
      if (follows || isAtStart)
        await deadLetters.reposition?.(
          pipeline,
          letters,
          repairPosition({ ...plan, row: follows ? parkedAt : 0 }),
        );
    }
  }

  /**
   * Finds the unsettled rows that precede a dead letter which is not in the plan. The order is taken from the outbox
   * table and not from the history, because if a key has waited until its log expired, its entries may have expired
   * too.
   */
  async #compareInTable(scan: Scan): Promise<void> {
    const keyOf = new Map<string, ParkedKey>();
    for (const key of this.#keys.values()) for (const id of key.unsettled.keys()) keyOf.set(id, key);
    if (keyOf.size === 0) return;
    const lastRows = new Map<ParkedKey, number | undefined>();
    for await (const ids of scan()) {
      for (const id of ids) {
        const letter = this.#waiting.get(id);
        const key = letter === undefined ? keyOf.get(id) : this.#keys.get(letter.event.key);
        if (key === undefined) continue;
        if (letter === undefined) lastRows.set(key, key.unsettled.get(id));
        else parkAfter(key, letter, lastRows.get(key));
      }
    }
  }
}

/** Notes that a row of the plan precedes a dead letter of its key. */
function parkAfter(key: ParkedKey, letter: WaitingLetter, row: number | undefined): void {
  if (key.front.has(letter) && row !== undefined) key.parkedAt = Math.max(key.parkedAt ?? 0, row + 1);
}

/**
 * False if the history has recorded the dead letter's event with the same key. An entry that a later repair has made of the corrected
 * row does not count, because it has another transaction. A row that has no record at all was stored just before a crash, and so
 * was not corrected since.
 */
async function mayHaveMoved(
  { history, outbox, pipeline }: VerifyContext,
  { event }: WaitingLetter,
): Promise<boolean> {
  const recorded = (await history.lookUp(pipeline, [event.id], { entries: true })).get(event.id);
  if (recorded === undefined) return (await outbox.existing([event.id])).length === 0;
  const { entries = [], expiredStamp } = recorded;
  if (entries.length === 0) return expiredStamp?.keyChecksum !== keyChecksumOf(event.key);
  return !entries.some(
    ({ key, transaction }) => key === event.key && isSameTime(transaction, event.transaction),
  );
}

/**
 * The first dead letter of each event id. If the ids have started over and several events have the id, it is the dead
 * letter of the row that the table has now.
 */
async function firstOfEachRow(
  context: Context,
  waiting: readonly WaitingLetter[],
): Promise<ReadonlyMap<string, WaitingLetter>> {
  const found = new Map<string, WaitingLetter>();
  for (const letter of waiting) {
    const { id, key } = letter.event;
    const first = found.get(id) ?? letter;
    const isSame = first.event.key === key && first.checksum === letter.checksum;
    found.set(id, isSame ? first : ((await inTable(context, [first, letter]))[0] ?? first));
  }
  return found;
}

/** The dead letters whose rows the table still has. If the ids have started over, a new row can have the id of one. */
async function inTable(
  context: Context,
  letters: readonly WaitingLetter[],
): Promise<readonly WaitingLetter[]> {
  const records = letters.map((letter) => ({ ...recordOfLetter(letter), letter }));
  const found: WaitingLetter[] = [];
  // A corrected row counts as an undeliverable letter's, because a retry would read that row too.
  for await (const [record, row] of recordedRows(context, records))
    if (row?.key === record.key && !(context.mayBeReused(row.id) && differs(record, row)))
      found.push(record.letter);
  return found;
}
