import {
  UNDELIVERABLE_CHECKSUM,
  type DeadLetter,
  type OutboxEvent,
  type Position,
  type PositionRange,
} from '@strandline/core';
import {
  deadLetterPages,
  matchRow,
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

/** Each key's in their order. After a crash or restore, an event can have several. */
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

/** The ids that the comparison has scanned, in the same order. */
type Scan = () => AsyncIterable<readonly string[]>;

interface ParkedKey {
  readonly first: WaitingLetter;
  /** A corrected row that has moved to the key is stored as an overflow, and can be older than the rows in memory. */
  readonly mayBeMoved: boolean;
  /** The ids of its dead letters that precede the log. */
  readonly letters: string[];
  /** Its planned rows that are no dead letters: the number of the last one in the plan, and those of the unsettled ones. */
  lastRow?: number;
  readonly unsettled: Map<string, number>;
  /** The number of the row from which it must count as parked, if rows precede its dead letters. */
  parkedAt?: number;
}

/**
 * Keeps the order of the keys that are parked before the log continues. A repair's rows are stored behind such a key's dead
 * letters, which is right for the rows of the gap itself. Two other kinds of row need more:
 *
 * - Rows that precede the dead letters must run first, as the oldest events of an overflowed key, which had stayed in memory.
 *   A key counts as parked from the position of its first dead letter, so they are given a position after those rows: all
 *   of them, because an operator may skip the first.
 * - Rows that are dead letters already, and that a crash has left without a record. Stored again, they would follow the key's
 *   later dead letters. They count as settled instead, so that the repair only records them. Behind a row that an operator had
 *   skipped they are stored again, or the key would end on that row.
 */
export class ParkedKeys {
  readonly #context: VerifyContext;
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
   */
  static async read(
    context: VerifyContext,
    start: Position,
    missing: AsyncIterable<readonly MissingRow[]>,
  ): Promise<ParkedKeys> {
    const { source, history, pipeline, signal, log } = context;
    const state = await source.inspect({ pipeline, signal, log });
    const waiting = await waitingLetters(context);
    const ofIds = await firstOfEachRow(context, waiting);
    const parked = new ParkedKeys(context, ofIds, new Set(await history.pendingIds(pipeline)));
    const isAhead = ({ event: { position } }: WaitingLetter): boolean =>
      isLogPosition(position) && state.compare(position, start) > 0;
    // A new server's log can omit the event of a dead letter. That then belongs to the repair, whatever its position.
    const omitted = new Set<WaitingLetter>();
    for await (const rows of waiting.some(isAhead) ? missing : []) {
      const letters = rows.flatMap(({ id }) => ofIds.get(id) ?? []).filter(isAhead);
      for (const letter of await inTable(context, letters)) omitted.add(letter);
    }
    for (const letter of waiting) {
      const { key } = letter.event;
      if (isAhead(letter) && !omitted.has(letter)) continue;
      const parkedKey: ParkedKey = parked.#keys.get(key) ?? {
        first: letter,
        mayBeMoved: letter.reason === 'overflow' && !(await isRecordedWithKey(context, letter)),
        letters: [],
        unsettled: new Map(),
      };
      parkedKey.letters.push(letter.id);
      if (omitted.has(letter)) parkedKey.parkedAt = 0;
      parked.#keys.set(key, parkedKey);
    }
    return parked;
  }

  private constructor(
    context: VerifyContext,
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
      if (letter !== undefined && !followsStoredRow) {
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
    // The table would take the new dead letter for a repetition of one that an earlier repair has stored.
    for (const { id, event } of this.#repeated)
      await deadLetters.reposition?.(pipeline, [id], event.position);
    for (const { first, letters, parkedAt: row } of this.#keys.values())
      if (row !== undefined && (await inTable(this.#context, [first])).length > 0)
        await deadLetters.reposition?.(pipeline, letters, repairPosition({ ...plan, row }));
  }

  /**
   * Finds the unsettled rows that precede dead letters which are not in the plan. It asks the table, because the history of a
   * key that has waited until its log expired may have expired too.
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
  const counts = letter === key.first || key.mayBeMoved;
  if (counts && row !== undefined) key.parkedAt = Math.max(key.parkedAt ?? 0, row + 1);
}

/** An entry that a later repair has made of the corrected row does not count. It has another transaction. */
async function isRecordedWithKey(
  { history, pipeline }: VerifyContext,
  { event }: WaitingLetter,
): Promise<boolean> {
  const recorded = await history.lookUp(pipeline, [event.id], { entries: true });
  const row = { key: event.key, transaction: event.transaction };
  // Unknown counts as recorded: a store of an earlier release gives no transactions.
  return (recorded.get(event.id)?.entries ?? []).some(
    ({ key, transaction }) =>
      matchRow({ key, transaction }, row, { sameStrand: true, sameCommit: true }) !== 'other',
  );
}

/** The first dead letter of each id. Where the ids have started over, it is that of the row which has the id now. */
async function firstOfEachRow(
  context: VerifyContext,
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
  context: VerifyContext,
  letters: readonly WaitingLetter[],
): Promise<readonly WaitingLetter[]> {
  const records = letters.map((letter) => ({
    ...letter.event,
    checksum: letter.checksum,
    content: letter.event,
    letter,
  }));
  const found: WaitingLetter[] = [];
  // Unknown counts as the letter's row, which a retry would read too.
  for await (const [record, row] of recordedRows(context, records))
    if (row !== null && matchRow(record, row, { sameStrand: true }) !== 'other') found.push(record.letter);
  return found;
}
