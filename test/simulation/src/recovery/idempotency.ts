import type { HandlerContext, OutboxEvent } from '@strandline/core';
import { exempt } from '../exemptions.js';
import type { Row } from './database.js';
import { isDamaged } from './events.js';
import { nameOf, PIPELINE } from './oracle.js';
import type { World } from './world.js';

/** One insert under one idempotency key. */
interface Use {
  readonly row: Row;
  /** The entries that the history would have of its deliveries. */
  readonly entries: Set<string>;
  /** The sessions that have read it from the log. */
  readonly sessions: Set<string>;
  /** A session that knows the history has given it. */
  isChecked: boolean;
}

/**
 * The rules for idempotency keys, in live calls and replays alike:
 *
 * - No two inserts have one key, unless nothing had recorded the first when the second was read.
 * - An insert has one key, and one whose id no other has had has the plain key.
 * - The pipeline stops only at an id that has had another insert, and never at a row whose key it has settled on.
 */
export class IdempotencyKeys {
  /** The pipeline has taken a late commit for a reuse, and the operator has agreed that the ids have started over. */
  hasMistakenLateId = false;
  readonly #world: World;
  readonly #uses = new Map<string, Use[]>();
  #hasStopped = false;
  /** The same, unless a restore has taken the stop back. */
  #knowsOfReuse = false;
  /** Every entry that the store's history has had, and the key of each row. A restore takes both back. */
  #recorded = new Set<string>();
  #keys = new Map<Row, { readonly key: string; readonly use: Use }>();

  constructor(world: World) {
    this.#world = world;
  }

  /** The history was written. */
  written(): void {
    for (const entry of this.#world.store.history.all(PIPELINE)) this.#recorded.add(entryName(entry));
  }

  backUp(): () => void {
    const [recorded, keys, knowsOfReuse] = [new Set(this.#recorded), new Map(this.#keys), this.#knowsOfReuse];
    return () => {
      [this.#recorded, this.#keys, this.#knowsOfReuse] = [recorded, keys, knowsOfReuse];
    };
  }

  /** @param session null for one that may know nothing of the present history */
  given(row: Row, event: OutboxEvent, { idempotencyKey: key }: HandlerContext, session: string | null): void {
    const { oracle, rows, faults } = this.#world;
    // A row of a gap has no record, and so passes for the correction of an undeliverable one with its id and type.
    const isMistaken = rows.some(
      (other) =>
        other !== row &&
        other.id === row.id &&
        isDamaged(other) &&
        other.transaction === event.transaction.id,
    );
    if (exempt('unrecordedInsert', isMistaken && (faults.hasLostLog || faults.wasOffsetSet))) return;
    // A repair can read a text that is restored before the history has it.
    const mayBeReformatted = this.#world.wereTextsRestored && event.transaction.id !== row.transaction;
    const isChanged = key.includes(':') && !rows.some((other) => other.id === row.id && other !== row);
    if (isChanged && !exempt('unacceptedReformat', mayBeReformatted))
      // The answer that the ids have started over also covers those without a record.
      if (!this.#mayLookNew(row) && !exempt('unrecordedId', this.#hasStopped && this.#mayLackRecords))
        oracle.broken('a key changes although no id is reused', `${nameOf(row)} has ${key}`);
    const uses = this.#uses.get(key) ?? [];
    this.#uses.set(key, uses);
    let use = uses.find((one) => one.row === row);
    if (use === undefined) {
      for (const other of uses) {
        // The row was reported as lost, so its id never came again for the pipeline, and the other's record has expired.
        const isUnseen = oracle.excuses.has(row) && !this.#knowsOfReuse && this.#isForgotten(other.row);
        const isStored = (!isUnseen && this.#isRecorded(other)) || this.#world.letterOf(other.row) !== null;
        // A process of 0.7.0 gives the plain key even to an id that was accepted as reused, so the changelog forbids it then.
        const isByOldProcess =
          !other.isChecked && (this.#hasStopped || other.row.n > row.n) && this.#world.wasHistoryOff;
        const isKnown =
          session !== null &&
          !isByOldProcess &&
          !this.#isRecordedAfter(other, event) &&
          (isStored || other.sessions.has(session));
        // The other row is of a gap, and has passed for the correction of this one.
        const isOfGap =
          other.row.n > row.n && other.entries.values().every((name) => name.startsWith(`${row.id} 0 `));
        if (!exempt('unrecordedInsert', !isKnown || (isOfGap && row.wasReadKeyless === true)))
          oracle.broken('two inserts have one idempotency key', `${nameOf(other.row)} and ${nameOf(row)}`);
      }
      use = { row, entries: new Set(), sessions: new Set(), isChecked: false };
      uses.push(use);
    }
    const before = this.#keys.get(row);
    if (session !== null && before !== undefined && before.key !== key && this.#isRecorded(before.use))
      if (!this.#mayLookNew(row))
        oracle.broken('a redelivery has another idempotency key', `${nameOf(row)}: ${before.key}, ${key}`);
    use.entries.add(entryName(event));
    if (session === null) return;
    use.isChecked = true;
    if (event.transaction.id === row.transaction && this.#world.letterOf(row) === null)
      use.sessions.add(session);
    this.#keys.set(row, { key, use });
  }

  /** The pipeline has stopped with this message. */
  stopped(message: string): void {
    const { oracle, rows } = this.#world;
    const id = /The id (\S+) of/.exec(message)?.[1];
    const ofId = rows.filter((row) => row.id === id);
    const isSettledOn = (row: Row): boolean => {
      const use = this.#keys.get(row)?.use;
      return use !== undefined && this.#isRecorded(use);
    };
    // A late commit with a very low id cannot be told from a counter that has started over.
    const isFarBelow = ofId.length === 1 && ofId.every((row) => this.#isLate(row)) && this.#mayLackRecords;
    this.#hasStopped = this.#knowsOfReuse = true;
    this.hasMistakenLateId ||= isFarBelow;
    if (exempt('unrecordedId', isFarBelow)) return;
    // Nothing is left by which a new server's log could be checked for a forgotten event.
    const isShifted = this.#world.scenario.faults.some(({ kind }) => kind === 'shift positions');
    if (exempt('vagueRecord', isShifted && ofId.length === 1 && ofId.every((row) => this.#isForgotten(row))))
      return;
    const mayBeListed = ofId.length === 1 && ofId.every((row) => this.#mayBeListedEarly(row));
    if (exempt('unnoticedRestore', mayBeListed)) return;
    if (ofId.length < 2 || ofId.every(isSettledOn))
      if (!exempt('unacceptedReformat', this.#world.wereTextsRestored || this.#world.hasUnaccepted))
        oracle.broken('a redelivery stops the pipeline', message);
  }

  #mayLookNew(row: Row): boolean {
    const world = this.#world;
    // The entry that a repair has made of a reformatted text may have expired.
    const wasOfRepair = [...this.#recorded].some((name) => name.startsWith(`${row.id} 0 `));
    return (
      exempt(
        'unacceptedReformat',
        world.wereTakenForNew || row.n < world.reformattedBelow || (world.wereTextsRestored && wasOfRepair),
      ) ||
      exempt('undeletedRow', world.mayBeForgotten(row)) ||
      exempt('unnoticedRestore', this.#mayBeListedEarly(row)) ||
      exempt('vagueRecord', this.#hasVagueRecord(row))
    );
  }

  /** An expiry that a restore overtakes lists ids of which the history then has no record. */
  #mayBeListedEarly(row: Row): boolean {
    return this.#world.storeRestores > 0 && this.#world.mayHaveExpired(row);
  }

  /** Ids have come again, or seemed to, and the row was recorded without its key, or has been forgotten. */
  #hasVagueRecord(row: Row): boolean {
    const world = this.#world;
    const isExpired = world.scenario.setup.expires && (!world.isRecorded(row) || world.faults.wasOffsetSet);
    const isVague = row.wasReadKeyless === true || (isExpired && (isDamaged(row) || !world.isInTable(row)));
    // A repair takes a row for a new one if it is reformatted while the repair runs.
    const isSuspected = world.wasWarnedOfReuse || (world.wereTextsRestored && world.faults.hasLostLog);
    return isVague && (isSuspected || world.rows.some((one) => world.hasOldId(one)));
  }

  #isForgotten(row: Row): boolean {
    const world = this.#world;
    return world.scenario.setup.expires && !world.isRecorded(row) && !world.isInTable(row);
  }

  /** A restore during a start can make the history look as if it had been off. */
  get #mayLackRecords(): boolean {
    return this.#world.wasHistoryOff || this.#world.storeRestores > 0;
  }

  /** A higher id has committed before it. */
  #isLate({ n, id }: Row): boolean {
    return this.#world.rows.slice(0, n).some((row) => Number(row.id) > Number(id));
  }

  /** A dead letter gets its key when it is read. A move back or a repair can bring the other row into the history only after that. */
  #isRecordedAfter(other: Use, event: OutboxEvent): boolean {
    const first = this.#recorded
      .values()
      .find((name) => name === entryName(event) || other.entries.has(name));
    return (
      first === entryName(event) &&
      (this.#isRecorded(other) || this.#world.letterOf(other.row) === 'repaired')
    );
  }

  #isRecorded({ entries }: Use): boolean {
    return !entries.isDisjointFrom(this.#recorded);
  }
}

function entryName({ id, transaction }: Pick<OutboxEvent, 'id' | 'transaction'>): string {
  return `${id} ${transaction.id} ${transaction.commitTime}`;
}
