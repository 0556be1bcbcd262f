/*
 * The oracle of the delivery simulation, whose rules also apply to the schedules of bursts, overflow, groups and waits. It checks
 * promises 1 to 6, the operator's holds, and that no event is suspected or blamed after too few crashes.
 *
 * A schedule runs one or two processes against a scripted source, stores and handlers. Its seed selects up to nine faults, followed by
 * a quiet period in which all work must finish:
 *
 * - A process is killed at any step or by a handler, stopped, frozen, disconnected, or given a wrong clock.
 * - The offset store or the dead-letter store is unreachable or slow. A request is lost, applied without a reply, or applied after its
 *   timeout.
 * - A handler fails, fails permanently, or hangs with or without observing its signal.
 * - The operator retries, parks, skips, discards, holds and pauses.
 *
 * One seed in eight uses the default failure policy with outages, poison keys, deferrals and a rate limit. In those schedules the
 * pipeline must recover without an operator. In half of the schedules with dead letters, the store keeps checkpoints and can skip a
 * stored event.
 *
 * A schedule of overflow has about 40 events on three keys, and a window of 4 or 12. Its seed selects `onFailure` and up to twelve
 * faults: crashes, unreachable stores, and an operator who retries, skips or discards dead letters.
 */
import type { Offset, OutboxEvent, Position, StoredCheckpoint } from '@strandline/core';
import type { Machine } from './clock.js';
import { allowFor, exempt } from './exemptions.js';
import { compare, LOG_START, type Log, type Row } from './world/log.js';

/** The observed state of one row. */
interface RowState {
  hasSucceeded: boolean;
  /** The last ownership session in which a live handler call for it succeeded. */
  settledIn: number;
  settledAt: number;
  /** That call was part of a search for an event that crashes the process. */
  wasSuspect: boolean;
  /** Skipped or discarded, so later rows of its key may pass it. */
  isLeftOut: boolean;
  /** In the dead-letter table. */
  letter: 'none' | 'waiting' | 'handled';
  /** A saved offset covers it, and the owner has received the store's reply. */
  isAcknowledged: boolean;
  starts: number;
}

/** A key that an operator holds, or all of them. */
interface Hold {
  readonly since: number;
  /** The processes that must obey it, because they have read or placed it. */
  readonly known: Set<Machine>;
}

/** Milliseconds within which an owner must notice a hold from another process. */
const HOLD_NOTICED_WITHIN = 1_500;
/** The crashes after which events run alone, and after which one of them may be blamed. */
const CRASHES = { search: 3, blame: 5 };
/** The name under which all keys are held. */
export const ALL_KEYS = '*';

/** The progress of one key. */
interface KeyState {
  /** The index, within the key, of the last event handled in the current sequence. */
  last: number;
  /** The ownership session of `last`. A new session may repeat events that were handled before. */
  term: number;
}

/** Counts of activity, by which a test checks that its schedules exercised the pipeline. */
export interface Seen {
  starts: number;
  redelivered: number;
  parked: number;
  terms: number;
  /** Shared transactions, and those of them that were given up because an effect hung. */
  shared: number;
  abandoned: number;
}

/** Handlers that run in one process. */
type Running = Map<string, readonly Row[]>;

/**
 * Observes commits, handler calls, saved offsets and log releases, and records the first broken promise by its number.
 * It never inspects the pipeline.
 */
export class Promises {
  /** The first violation. */
  broken: string | null = null;
  readonly seen: Seen = { starts: 0, redelivered: 0, parked: 0, terms: 0, shared: 0, abandoned: 0 };
  readonly #log: Log;
  readonly #trace: (line: () => string) => void;
  readonly #rows: RowState[] = [];
  readonly #keys = new Map<string, KeyState>();
  readonly #running = new Map<Machine, Running>();
  readonly #holds = new Map<string, Hold>();
  /** The epochs of the sessions that have had a handler to call. No other session can have crashed. */
  readonly #calling = new Set<number>();
  /** The last ownership session that has looked for an event that crashes the process. */
  #searchedIn = 0;
  readonly #now: () => number;
  /** When each process was last frozen, or failed to reach the store of the holds. */
  readonly #cutOffAt = new Map<Machine, number>();
  #owner: Machine | null = null;
  #savedWatermark: Position = LOG_START;
  /** The stored checkpoint, and the one that the saved offset names. */
  #checkpoint: { readonly id: string; readonly watermark: Position } | null = null;
  #named: string | undefined;
  /** The checkpoint before it, if the stored one arrived only after an offset that names it or a later one. A start may have read that. */
  #overtaken: { readonly id: string; readonly watermark: Position } | null = null;
  /** The most saved rows that a resume at an older checkpoint has made unsettled again. */
  #takenBack = 0;
  /** The epoch of the last such resume. */
  #fellBackIn = 0;
  /** The rows that have failed under the present owner. */
  #failed: Row[] = [];

  /** @param trace receives the lines of the trace */
  constructor(log: Log, now: () => number, trace: (line: () => string) => void) {
    this.#log = log;
    this.#now = now;
    this.#trace = trace;
  }

  /** How often handlers of this row were called before. */
  startsOf(row: Row): number {
    return this.#of(row).starts;
  }

  stateOf(row: Row): Readonly<RowState> {
    return this.#of(row);
  }

  /** A process has claimed the offset and received the reply. */
  owns(owner: Machine, offset: Offset): void {
    this.#trace(() => `${owner.name} owns epoch ${String(offset.epoch)} from ${rangesOf(offset)}`);
    this.#owner = owner;
    this.seen.terms += 1;
    this.#failed = [];
    // A new owner reads the existing holds before its first handler call.
    for (const { known } of this.#holds.values()) known.add(owner);
    this.#fallBack(offset);
    // A former owner can finish a call and store a checkpoint after it, if nobody has claimed the SQL store in between.
    for (const row of this.#covered(offset.watermark, [])) {
      const state = this.#keyOf(row.event.key);
      if (this.#of(row).hasSucceeded && row.nth === this.#next(row.event.key, state.last))
        state.last = row.nth;
    }
    this.#require(
      compare(offset.watermark, this.#savedWatermark) >= 0,
      `4: an owner begins at ${offset.watermark}, and ${this.#savedWatermark} was saved`,
    );
  }

  /** An offset whose checkpoint could not be stored does not count: the owner may begin at the last one that was. */
  #fallBack({ watermark, completed, epoch }: Offset): void {
    const stored = this.#overtaken?.watermark === watermark ? this.#overtaken : this.#checkpoint;
    if (stored === null || this.#named === undefined) return;
    if (!allowFor('resumeAtCheckpoint', this.#named !== stored.id)) return;
    if (compare(stored.watermark, this.#savedWatermark) < 0) this.#savedWatermark = stored.watermark;
    const covered = new Set(this.#covered(watermark, completed));
    const takenBack = this.#log.rows.filter((row) => !covered.has(row) && this.#of(row).isAcknowledged);
    for (const row of takenBack) this.#of(row).isAcknowledged = false;
    this.#takenBack = Math.max(this.#takenBack, takenBack.length);
    this.#fellBackIn = epoch;
  }

  /** The offset store has recorded a hold. */
  held(key: string): void {
    this.#trace(() => `held: ${key}`);
    if (!this.#holds.has(key)) this.#holds.set(key, { since: this.#now(), known: new Set() });
  }

  /** Until now, the process could not read the holds. */
  wasCutOff(machine: Machine): void {
    this.#cutOffAt.set(machine, this.#now());
  }

  /** A process has confirmed that it applies the hold. */
  obeys(machine: Machine, key: string): void {
    this.#holds.get(key)?.known.add(machine);
  }

  /** The hold is about to be released, so the key may run from now on. */
  letGo(key: string): void {
    if (this.#holds.delete(key)) this.#trace(() => `released: ${key}`);
  }

  isOwner(machine: Machine): boolean {
    return this.#owner === machine;
  }

  started(machine: Machine, mayNotStart: boolean, rows: readonly Row[]): void {
    const [head] = rows;
    if (head === undefined) {
      this.#require(false, '2: a turn without events');
      return;
    }
    const { key } = head.event;
    this.#trace(() => `${machine.name} starts ${namesOf(rows)}`);
    this.seen.starts += 1;
    this.#require(
      this.#owner === machine && !mayNotStart,
      `2: a handler of key ${key} starts in a process that does not own the log`,
    );
    for (const name of [key, ALL_KEYS]) this.#checkHold(machine, key, this.#holds.get(name));
    const running = this.#runningIn(machine);
    this.#require(!running.has(key), `2: two handlers of key ${key} run at once`);
    running.set(key, rows);
    this.#checkOrder(key, rows);
    for (const row of rows) this.#checkDuplicate(row);
  }

  /**
   * Checks the number of unsettled events against the window. A failed head admits the log up to its key's dead letters: one
   * more window of events that an earlier owner settled but did not save, and the rows that a checkpoint has taken back.
   */
  holds(unsettled: number, limit: number): void {
    if (unsettled <= limit) return;
    const mayCatchUp = exempt('catchUpWindow', this.seen.terms > 1 && this.#hasFailedBeforeLetter());
    const window = mayCatchUp ? 2 * limit + this.#takenBack : limit;
    this.#require(
      unsettled <= window,
      `6: ${String(unsettled)} events are admitted, and ${String(window)} may be`,
    );
  }

  #hasFailedBeforeLetter(): boolean {
    return this.#log.rows.some(
      (row) =>
        this.#of(row).letter !== 'none' &&
        this.#failed.some(({ event, n }) => event.key === row.event.key && n <= row.n),
    );
  }

  /** A call has failed, or hangs until its timeout. */
  failed(machine: Machine, rows: readonly Row[]): void {
    if (this.#owner === machine) this.#failed.push(...rows);
  }

  ended(machine: Machine, rows: readonly Row[], hasSucceeded: boolean, isSuspect: boolean): void {
    const key = rows[0]?.event.key ?? '';
    this.#trace(() => `${machine.name} ${hasSucceeded ? 'is done with' : 'fails with'} ${namesOf(rows)}`);
    this.#runningIn(machine).delete(key);
    if (!hasSucceeded) {
      this.failed(machine, rows);
      return;
    }
    for (const row of rows) {
      const state = this.#of(row);
      state.hasSucceeded = true;
      if (this.#owner !== machine || state.letter !== 'none') continue;
      state.wasSuspect = isSuspect && this.#searchedIn === this.seen.terms;
      state.settledIn = this.seen.terms;
      state.settledAt = this.#now();
    }
    // A call that a former owner finishes does not affect the new owner's sequence.
    if (this.#owner === machine) this.#keyOf(key).last = rows.at(-1)?.nth ?? NaN;
  }

  /** A session is about to call a handler. */
  calls(epoch: number): void {
    this.#calling.add(epoch);
  }

  /** A session looks for an event that ends the process, or blames one. */
  suspects(step: keyof typeof CRASHES): void {
    this.#searchedIn = this.seen.terms;
    const earlier = this.#calling.size - 1;
    if (earlier < CRASHES[step])
      this.broken ??= `too few crashes: a ${step} follows ${String(earlier)} sessions that called handlers`;
  }

  handlersIn(machine: Machine): number {
    return this.#runningIn(machine).size;
  }

  stored(event: OutboxEvent): void {
    const state = this.#of(this.#log.rowOf(event));
    this.seen.parked += 1;
    this.#trace(() => `stored: row ${event.id} of ${event.key}`);
    if (state.letter === 'none' || !state.isAcknowledged) state.letter = 'waiting';
  }

  letterHandled(event: OutboxEvent): void {
    this.#trace(() => `noted as handled: row ${event.id} of ${event.key}`);
    this.#of(this.#log.rowOf(event)).letter = 'handled';
  }

  leftOut(event: OutboxEvent): void {
    this.#trace(() => `left out: row ${event.id} of ${event.key}`);
    this.#of(this.#log.rowOf(event)).isLeftOut = true;
  }

  /** An owner sends an offset to its store. */
  sent(machine: Machine, { watermark, completed }: Offset): void {
    if (this.#owner !== machine) return;
    const covered = new Set(this.#covered(watermark, completed));
    const forgotten = this.#log.rows.find((row) => {
      const { settledIn, settledAt, wasSuspect, isAcknowledged, letter } = this.#of(row);
      // A row can settle between the reading of the watermark and the send, though no time passes.
      const isSettled = (settledIn === this.seen.terms && settledAt < this.#now()) || isAcknowledged;
      return (
        isSettled &&
        !covered.has(row) &&
        !exempt('repeatedSuspect', wasSuspect && !isAcknowledged) &&
        !exempt('repeatedDeadLetter', letter !== 'none')
      );
    });
    this.#require(
      forgotten === undefined,
      `5: row ${String(forgotten?.n)} is settled and left out of the offset`,
    );
  }

  /** The store has saved an offset. */
  saved(offset: Offset): void {
    const { watermark, completed } = offset;
    this.#trace(() => `saved: ${rangesOf(offset)} in epoch ${String(offset.epoch)}`);
    this.#require(
      compare(watermark, this.#savedWatermark) >= 0,
      `4: the saved watermark went back from ${this.#savedWatermark} to ${watermark}`,
    );
    this.#savedWatermark = watermark;
    this.#named = offset.identity['checkpoint'];
    // The first range may begin at or below the watermark, because it is saved as it was loaded.
    let before: Position | null = null;
    for (const { first, last } of completed) {
      this.#require(
        (before === null || compare(before, first) < 0) && compare(first, last) <= 0,
        `4: the range ${first} to ${last} is out of order in the completed set`,
      );
      before = last;
    }
    this.#requireSettled(watermark, completed);
    // A process without the dead-letter table would start from an offset that does not say so.
    const waiting = this.#covered(watermark, completed).find((row) => {
      const { letter, hasSucceeded, isLeftOut } = this.#of(row);
      return letter === 'waiting' && !hasSucceeded && !isLeftOut;
    });
    this.#require(
      waiting === undefined || offset.identity['lettersWait'] === 'yes',
      `2: the offset does not show that row ${String(waiting?.n)} waits in the dead-letter table`,
    );
  }

  /** The dead-letter store has a checkpoint, at which a later owner may resume. */
  checkpointed({ id, watermark }: StoredCheckpoint): void {
    this.#overtaken = this.#named === this.#checkpoint?.id ? null : this.#checkpoint;
    this.#checkpoint = { id, watermark };
    this.#trace(() => `checkpoint: ${watermark}`);
    this.#requireSettled(watermark, []);
  }

  #requireSettled(watermark: Position, completed: Offset['completed']): void {
    for (const row of this.#covered(watermark, completed)) {
      const { hasSucceeded, isLeftOut, letter } = this.#of(row);
      this.#require(
        hasSucceeded || isLeftOut || letter !== 'none',
        `1: row ${String(row.n)} counts as settled and is not: it is lost`,
      );
    }
  }

  /** The owner has received the reply to a save. */
  acknowledged({ watermark, completed, epoch }: Offset): void {
    // A frozen process can get its reply after a later owner has taken that offset back.
    if (epoch < this.#fellBackIn) return;
    for (const row of this.#covered(watermark, completed)) this.#of(row).isAcknowledged = true;
  }

  /** The log is released up to and including a position. */
  released(position: Position): void {
    this.#require(
      compare(position, this.#savedWatermark) <= 0,
      `4: the log is released up to ${position}, beyond what is saved`,
    );
  }

  /** Whether all rows are done, except those of these keys. */
  isDoneBut(keys: ReadonlySet<string>): boolean {
    return this.#waitingBut(keys) === undefined;
  }

  hasSucceeded(row: Row): boolean {
    return this.#of(row).hasSucceeded;
  }

  /** Requires that all rows are done, except those of these keys. */
  nothingWaitsBut(keys: ReadonlySet<string>): void {
    const waiting = this.#waitingBut(keys);
    this.#require(
      waiting === undefined,
      `3: row ${String(waiting?.n)} waits though nothing holds up its key ${String(waiting?.event.key)}`,
    );
  }

  /** After a resume at a checkpoint, settled ranges may remain below the watermark. */
  isAtEnd(offset: Offset | null): boolean {
    const { end } = this.#log;
    return offset?.watermark === end && offset.completed.every(({ last }) => compare(last, end) <= 0);
  }

  /** The faults are over and all work is done. */
  finished(offset: Offset | null): void {
    const lost = this.#log.rows.find(
      (row) => !this.hasSucceeded(row) && !exempt('leftOut', this.#of(row).isLeftOut),
    );
    this.#require(
      lost === undefined,
      `1: row ${String(lost?.n)} of key ${String(lost?.event.key)} never reached its handler`,
    );
    if (this.#log.items.length === 0) return;
    this.#require(
      this.isAtEnd(offset),
      `4: the offset stays at ${String(offset?.watermark)} (completed: ${JSON.stringify(offset?.completed)}) though the log ends at ${this.#log.end}`,
    );
  }

  #checkHold(machine: Machine, key: string, hold: Hold | undefined): void {
    if (hold === undefined) return;
    const isOverdue = (since: number): boolean => this.#now() - since > HOLD_NOTICED_WITHIN;
    const heard =
      isOverdue(hold.since) && !exempt('unreadHold', !isOverdue(this.#cutOffAt.get(machine) ?? -Infinity));
    this.#require(
      !hold.known.has(machine) && !heard,
      `of operators: a handler of key ${key} starts though it is held, and its process knows`,
    );
  }

  #checkOrder(key: string, rows: readonly Row[]): void {
    const state = this.#keyOf(key);
    const [head] = rows;
    if (
      head !== undefined &&
      head.nth <= state.last &&
      exempt('repeatedSuffix', state.term !== this.seen.terms)
    ) {
      // Each new session may repeat a suffix of the handled events once.
      state.last = head.nth - 1;
    }
    state.term = this.seen.terms;
    let { last } = state;
    for (const row of rows) {
      this.#require(row.event.key === key, `2: row ${String(row.n)} in a turn of key ${key}`);
      this.#require(
        row.nth <= last + 1 || exempt('leftOut', row.nth <= this.#next(key, last)),
        `2: row ${String(row.n)} of key ${key} starts before the one before it has settled`,
      );
      this.#require(row.nth > last, `2: row ${String(row.n)} of key ${key} starts again behind later ones`);
      last = row.nth;
    }
  }

  #checkDuplicate(row: Row): void {
    const state = this.#of(row);
    if (state.starts > 0 && state.hasSucceeded) this.seen.redelivered += 1;
    state.starts += 1;
    if (!state.isAcknowledged) return;
    const isOver =
      state.letter === 'handled' ||
      (state.hasSucceeded && !exempt('repeatedDeadLetter', state.letter === 'waiting'));
    this.#require(!isOver, `5: row ${String(row.n)} is delivered again though it was saved as settled`);
  }

  /** The index of the key's first event after `last` that was not skipped or discarded. */
  #next(key: string, last: number): number {
    const rows = this.#log.ofKey(key);
    for (let nth = last + 1; nth < rows.length; nth += 1) {
      const row = rows[nth];
      if (row !== undefined && !this.#of(row).isLeftOut) return nth;
    }
    return Infinity;
  }

  #waitingBut(keys: ReadonlySet<string>): Row | undefined {
    return this.#log.rows.find((row) => {
      const { hasSucceeded, isLeftOut } = this.#of(row);
      return !keys.has(row.event.key) && !hasSucceeded && !isLeftOut;
    });
  }

  #covered(watermark: Position, completed: Offset['completed']): Row[] {
    let range = 0;
    return this.#log.rows.filter(({ event: { position } }) => {
      if (compare(position, watermark) <= 0) return true;
      for (let run = completed[range]; run !== undefined; run = completed[(range += 1)])
        if (compare(position, run.last) <= 0) return compare(run.first, position) <= 0;
      return false;
    });
  }

  #of({ n }: Row): RowState {
    return (this.#rows[n] ??= {
      hasSucceeded: false,
      settledIn: 0,
      settledAt: 0,
      wasSuspect: false,
      isLeftOut: false,
      letter: 'none',
      isAcknowledged: false,
      starts: 0,
    });
  }

  #keyOf(key: string): KeyState {
    const known = this.#keys.get(key);
    if (known !== undefined) return known;
    const state = { last: -1, term: 0 };
    this.#keys.set(key, state);
    return state;
  }

  #runningIn(machine: Machine): Running {
    const known = this.#running.get(machine);
    if (known !== undefined) return known;
    const running: Running = new Map();
    this.#running.set(machine, running);
    return running;
  }

  #require(holds: boolean, problem: string): void {
    if (!holds) this.broken ??= `promise ${problem}`;
  }
}

function namesOf(rows: readonly Row[]): string {
  return rows.map(({ n, event }) => `row ${String(n)} of ${event.key}`).join(', ');
}

function rangesOf({ watermark, completed }: Offset): string {
  return [watermark, ...completed.map(({ first, last }) => `${first}..${last}`)].join(' ');
}
