import { CLOCK_TOLERANCE, eventsIn, type OutboxEvent } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import {
  isRetryable,
  NOT_CALLED,
  repairOf,
  type AnyHandler,
  type IdCheck,
  type IdVerdict,
  type PipelineConfig,
} from '@strandline/delivery';
import { entryOf, entryOfStored } from '../history/entries.js';
import { ExpiredIds, type SeenIds } from '../history/seen-ids.js';
import { INSERTS, REUSE, REUSED_UP_TO, type Insert, type Reuse } from '../ledger/records.js';
import { IdRuns, integerOf, type IntegerId } from '../support/id-runs.js';
import {
  earlierInserts,
  isOtherThanForgotten,
  onlyServer,
  replacedAmong,
  serverIn,
  storedInserts,
  type Records,
} from './earlier-inserts.js';
import {
  hasKeyOf,
  insertBefore,
  insertOf,
  isAlike,
  isFromTable,
  isSameRecord,
  nameOf,
  reuseOf,
  sameInsert,
  timeOf,
  type Circumstances,
} from './inserts.js';
import { idsReused } from './stops.js';
import { addUnrecorded, hasUnrecordedPast } from './unrecorded-ids.js';

/** Milliseconds for which a call waits after the SQL store has failed. */
const RETRY_DELAY = 100;
/** The records that are written at once. */
const WRITES = 16;

/** An event whose id may have been used. */
interface Suspect {
  /** Infinity if the id is no integer, as is `highest`. */
  readonly id: IntegerId;
  /** The session has read the id before. */
  readonly wasRead: boolean;
  /** The table's highest id when the event was read. */
  readonly highest: IntegerId;
}

export interface ReuseCheckParts extends Records {
  readonly config: Pick<PipelineConfig, 'filter' | 'source'>;
  readonly seen: SeenIds;
  /** Only in a replay, which stores nothing. True for an event that the pipeline has checked. */
  readonly isChecked?: (event: OutboxEvent) => boolean;
  /** A shortcut for `isChecked`, which may say false although it is true of each event of the batch. */
  readonly areChecked?: (events: readonly OutboxEvent[]) => boolean;
  /** True for any other event that the pipeline will never read, and so never ask about. */
  readonly isPassed?: (event: OutboxEvent) => boolean;
  /** Only in a replay. Told of a row that differs from the recorded event, which the replay therefore lacks. */
  readonly onChanged?: () => void;
}

/**
 * Keeps two inserts from reaching the handler under one idempotency key.
 *
 * Suppose that the events 1 to 100 were delivered, and the table was truncated. The next row has the id 1, which is not above the
 * highest id, so it is looked up. The history has another transaction for it. The pipeline therefore stores a `REUSE`, and stops.
 *
 * The operator answers that the row is new. That covers one more insert of each id up to 100. Before such an event is admitted, it
 * gets its `reuse`, and all inserts of its id are stored in `INSERTS`. A redelivery, a dead letter or a replay finds its own insert
 * there, and so has the same key. A second truncation stops the pipeline again, because the id 1 has used up the answer.
 *
 * A repair's row that differs from all inserts of its id needs no answer, because the operator has confirmed its delivery.
 * Nor does one that a replay reads from the table. If it was only updated, its new key merely repeats it.
 */
export class ReuseCheck implements IdCheck {
  readonly #parts: ReuseCheckParts;
  readonly #rules: Circumstances;
  /** By table, an id above which none has `INSERTS`. */
  readonly #reusedUpTo: Map<string, IntegerId>;
  /** The events that have their `reuse`, or need none. */
  readonly #resolved = new WeakSet<OutboxEvent>();
  /** The latest batch, of which some events may wait for the window. */
  #batch: readonly OutboxEvent[] = [];
  #suspects: Map<OutboxEvent, Suspect> | null = null;
  /** Whether an id may have been used although nothing shows it. It is found out at the first look-up. */
  #mayHaveForgotten: boolean | undefined;
  /** The latest transaction's ids that are no integers. It can move a row that it has inserted. */
  #transaction = { id: '', ids: new Set<string>() };

  constructor(parts: ReuseCheckParts) {
    const { notes, stream, config } = parts;
    this.#parts = parts;
    this.#rules = { ...notes.mappingChanges(config.source.keyMapping), server: serverIn(stream) };
    const tables = notes.all.get(REUSED_UP_TO) ?? [];
    this.#reusedUpTo = new Map(tables.map(([table, id]) => [table, integerOf(id) ?? Infinity]));
  }

  mayBeReused(events: readonly OutboxEvent[]): boolean {
    const { seen, isChecked, areChecked } = this.#parts;
    this.#batch = events;
    this.#suspects = null;
    let mayMove: boolean | undefined;
    for (const event of areChecked?.(events) === true ? [] : events) {
      const id = integerOf(event.id, event.table);
      if (id === null && (!(mayMove ??= this.#rowsMayMove) || isFromTable(event))) continue;
      if (isChecked?.(event) === true) continue;
      if (id === null) {
        (this.#suspects ??= new Map()).set(event, this.#unordered(event));
        continue;
      }
      // A replay records nothing. Its memory has only integers, in which 01 is 1, and a row is not told from its insert in the log.
      const isAmbiguous = isChecked !== undefined && (isFromTable(event) || /(?:^|:)0\d+$/.test(event.id));
      const answer = isAmbiguous ? 'unknown' : seen.add(event.table, id);
      if (answer === 'new') continue;
      const suspect = { id, wasRead: answer === 'again', highest: seen.highest(event.table) };
      (this.#suspects ??= new Map()).set(event, suspect);
    }
    return this.#suspects !== null || (isChecked !== undefined && events.some(this.#isUnresolved));
  }

  async check(): Promise<ReadonlyMap<OutboxEvent, IdVerdict>> {
    const [{ config, isChecked }, suspects] = [
      this.#parts,
      this.#suspects ?? new Map<OutboxEvent, Suspect>(),
    ];
    const verdicts = new Map<OutboxEvent, IdVerdict>();
    if (isChecked !== undefined) {
      const checked = this.#batch.filter((event) => this.#isUnresolved(event) && isChecked(event));
      for (const event of await this.#resolve(checked)) verdicts.set(event, 'moved');
    }
    if (suspects.size === 0) return verdicts;
    const { notes, seen, lists, pipeline } = this.#parts;
    this.#mayHaveForgotten ??=
      hasUnrecordedPast(notes) ||
      (notes.hasDeletedRows && (!seen.isComplete || (await new ExpiredIds(lists, pipeline).isFull())));
    const earlier = await earlierInserts(this.#parts, [...suspects.keys()]);
    if (!seen.isComplete) await addUnrecorded(this.#parts, seen, [...suspects.keys()], earlier);
    const ids = new Set([...suspects.keys()].map(({ id }) => id));
    const repeated = new Set([...suspects].flatMap(([{ id }, { wasRead }]) => (wasRead ? id : [])));
    const changed = new Map<string, readonly Insert[]>();
    for (const event of this.#batch) {
      const inserts = ids.has(event.id) ? earlier.get(nameOf(event)) : undefined;
      if (inserts === undefined) continue;
      // A filtered event does not use its key, so a later one of this batch may have it.
      if (repeated.has(event.id) && config.filter?.rejects(event) === true) continue;
      const suspect = suspects.get(event);
      const own = insertOf(entryOf(event, false), this.#rules.server);
      const insert = suspect === undefined ? own : this.#judge(event, own, suspect, inserts);
      if (typeof insert === 'function') {
        verdicts.set(event, insert);
        continue;
      }
      this.#give(event, insert);
      if (insert.isMoved === true) verdicts.set(event, 'moved');
      // A row of the table can fit an insert that was made for it just now, and is not stored yet.
      if (!inserts.includes(insert)) inserts.push(insert);
      else if (!isFromTable(event)) continue;
      if (insert.reuse === undefined && insert.isMoved !== true) continue;
      changed.set(nameOf(event), [...inserts]);
      if (isChecked !== undefined) continue;
      await this.#raiseBound(event.table, suspect);
      // The earlier row was deleted. Expiry may not notice that, since the id still has a row.
      const hasReplaced = insert.by !== undefined && !isFromTable(event) && inserts.at(-2)?.isGone !== true;
      if (hasReplaced) await notes.setDeletedRows();
    }
    if (isChecked === undefined) await this.#store([...changed]);
    return verdicts;
  }

  /**
   * Judges a dead letter as if it were read now, and throws the stop if another insert has its idempotency key. Its own insert is
   * stored, because the history may lack it. Of an undeliverable row, only that record keeps the type once the entry has expired.
   */
  async checkLetter(event: OutboxEvent, isUndeliverable: boolean): Promise<void> {
    const known = (await earlierInserts(this.#parts, [event])).get(nameOf(event)) ?? [];
    const isOwn = ({ transaction }: Insert): boolean => isSameRecord(transaction, event.transaction);
    const entry = entryOfStored(event, isUndeliverable);
    const { server = onlyServer(this.#parts), isGone } = known.find(isOwn) ?? {};
    const own = { ...insertOf(entry, server), ...(isGone && { isGone }) };
    const others = known.filter((one) => !isOwn(one));
    // A row may have been updated before it was read from the table, so only its key can show that it is another one.
    const mayBeOwnRow = (one: Insert): boolean =>
      (isFromTable(event) || (isFromTable(one) && timeOf(one) >= timeOf(event))) &&
      (isUndeliverable || hasKeyOf(one, event, this.#rules));
    const rivals = others.filter((one) => one.reuse === undefined && !mayBeOwnRow(one));
    const highest = this.#parts.seen.highest(event.table);
    const suspect = { id: integerOf(event.id, event.table) ?? Infinity, wasRead: false, highest };
    const judged = rivals.length === 0 ? own : this.#judge(event, own, suspect, rivals);
    if (typeof judged === 'function') throw await judged();
    const insert = others.includes(judged) ? own : judged;
    if (insert.reuse !== undefined) await this.#raiseBound(event.table, suspect);
    await this.#store([[nameOf(event), [...others, insert].sort((a, b) => timeOf(a) - timeOf(b))]]);
  }

  /** A dead letter has not passed `check` in this session. */
  prepare(input: Parameters<AnyHandler>[0]): Promise<typeof NOT_CALLED> | undefined {
    if (this.#reusedUpTo.size === 0 || !eventsIn(input).some(this.#isUnresolved)) return undefined;
    return this.#resolve(eventsIn(input).filter(this.#isUnresolved))
      .catch((error: unknown) => {
        if (!isRetryable(error)) throw error;
        return pause(RETRY_DELAY);
      })
      .then(() => NOT_CALLED);
  }

  replacedAmong(events: readonly OutboxEvent[]): Promise<readonly OutboxEvent[]> {
    return this.#reusedUpTo.size === 0 ? Promise.resolve([]) : replacedAmong(this.#parts, events);
  }

  lookAhead(): (event: OutboxEvent) => boolean {
    const ahead = new Map<string, IdRuns>();
    return ({ id: text, table, position }) => {
      const id = integerOf(text, table);
      if (id === null) return !this.#rowsMayMove;
      if (!ahead.has(table)) ahead.set(table, new IdRuns());
      if (!this.#parts.seen.mayHave(table, id)) return ahead.get(table)?.add(id) === true;
      const waiting = this.#batch.find((one) => one.id === text && one.position === position);
      return waiting !== undefined && this.#suspects?.has(waiting) !== true;
    };
  }

  /** An id that is no integer comes again only when its row moves. No bound shows that it is new, so each one is looked up then. */
  get #rowsMayMove(): boolean {
    return this.#parts.stream.identity['rowsMayMove'] !== undefined;
  }

  #unordered({ id, transaction }: OutboxEvent): Suspect {
    if (this.#transaction.id !== transaction.id) this.#transaction = { id: transaction.id, ids: new Set() };
    const wasRead = this.#transaction.ids.has(id);
    this.#transaction.ids.add(id);
    return { id: Infinity, wasRead, highest: Infinity };
  }

  /** The event's insert, which is `own` or a changed copy unless it is among the earlier ones. Otherwise the stop. */
  #judge(event: OutboxEvent, own: Insert, suspect: Suspect, inserts: Insert[]): Insert | Stop {
    const { notes, isChecked, isPassed } = this.#parts;
    const answered = notes.all.each(REUSE).filter(([, { table, answer }]) => table === event.table && answer);
    const asNew = answered.findLast(
      ([name, reuse]) => coversAsNew(reuse, event, suspect.id) && !inserts.some(({ by }) => by === name),
    );
    // The history may have forgotten the earlier event. A replay does not record the one that it has read itself.
    if (
      inserts.length === 0 &&
      asNew !== undefined &&
      asNew[1].upTo !== null &&
      this.#mayHaveForgotten === true
    )
      inserts.push({ ...insertBefore(asNew[1].committedAt - 2 * CLOCK_TOLERANCE), isGone: true });
    if (inserts.length === 0 && suspect.wasRead && isChecked !== undefined) inserts.push(insertBefore(0));
    const last = inserts.at(-1);
    if (last === undefined) return own;
    // A replay has taken the first event with this id for the forgotten one.
    const isTaken = (one: Insert): boolean =>
      isChecked !== undefined && suspect.wasRead && one.checksum === null;
    const possible = inserts.filter((one) => !isTaken(one) && !isOtherThanForgotten(this.#parts, event, one));
    const same = sameInsert(possible, event, this.#rules, suspect.wasRead);
    if (same !== undefined)
      return isSameRecord(same.transaction, own.transaction) ? same : { ...own, reuse: same.reuse };
    const reuse = reuseOf(event, own, inserts);
    if (isFromTable(event) && repairOf(event.position) === null && last.isGone !== true)
      this.#parts.onChanged?.();
    if (isFromTable(event) && (repairOf(event.position) !== null || isChecked !== undefined))
      return { ...own, reuse, by: asNew?.[0] };
    if (isPassed?.(event) === true) return { ...own, reuse };
    const likeness = this.#likeness(last, event);
    const ownAnswer = notes.all.get(REUSE, reuse)?.answer?.is;
    const isMoved = answered.some(([, one]) => coversAsMoved(one, event, likeness));
    if (ownAnswer === 'moved' || (isMoved && ownAnswer === undefined))
      return { ...own, reuse: last.reuse, isMoved: true };
    if (ownAnswer === 'new' || asNew !== undefined)
      return { ...own, reuse, by: ownAnswer === 'new' ? reuse : asNew?.[0] };
    const highest = this.#highest(event, suspect);
    const upTo = highest === Infinity ? null : String(highest);
    const stop = { table: event.table, id: event.id, upTo, committedAt: timeOf(event), likeness };
    return () => this.#stop(reuse, stop);
  }

  /** The look-up may have found the highest id of earlier sessions. */
  #highest({ table }: OutboxEvent, { id, highest }: Suspect): IntegerId {
    return highest === Infinity && id !== Infinity ? this.#parts.seen.highest(table) : highest;
  }

  #likeness(last: Insert, event: OutboxEvent): Reuse['likeness'] {
    if (isFromTable(event) || last.isGone === true) return 'none';
    if (isAlike(last, event, this.#rules)) return 'content';
    return hasKeyOf(last, event, this.#rules) ? 'key' : 'none';
  }

  async #stop(name: string, reuse: Reuse): Promise<Error> {
    const { notes, pipeline, isChecked } = this.#parts;
    if (isChecked !== undefined)
      return idsReused(
        reuse,
        pipeline,
        'Start the pipeline, which asks about this row. When you have answered, run the same command again.',
      );
    const list = notes.all.list(REUSE, name);
    // A process that is restarted again and again must not undo the operator's answer.
    const stored = await list.readNote();
    if (stored === null) await list.writeNote(reuse);
    return idsReused(stored ?? reuse, pipeline);
  }

  /** It precedes the records, so that no reader overlooks one. */
  async #raiseBound(table: string, suspect: Suspect | undefined): Promise<void> {
    if (suspect === undefined || suspect.id <= (this.#reusedUpTo.get(table) ?? -Infinity)) return;
    const bounds = new Map(this.#reusedUpTo).set(table, suspect.highest);
    await this.#parts.notes.all.set(
      REUSED_UP_TO,
      [...bounds].map(([name, id]) => [name, String(id)] as const),
    );
    this.#reusedUpTo.set(table, suspect.highest);
  }

  async #store(records: readonly (readonly [string, readonly Insert[]])[]): Promise<void> {
    const { all } = this.#parts.notes;
    for (let from = 0; from < records.length; from += WRITES) {
      const some = records.slice(from, from + WRITES);
      await Promise.all(some.map(([name, inserts]) => all.list(INSERTS, name).replacePage(0, [inserts])));
    }
  }

  readonly #isUnresolved = (event: OutboxEvent): boolean => {
    const upTo = this.#reusedUpTo.get(event.table);
    return (
      upTo !== undefined &&
      (integerOf(event.id, event.table) ?? Infinity) <= upTo &&
      !this.#resolved.has(event)
    );
  };

  /** Gives events that were checked earlier their `reuse`, and returns those that are moved rows. */
  async #resolve(events: readonly OutboxEvent[]): Promise<readonly OutboxEvent[]> {
    const stored = await storedInserts(this.#parts, events);
    return events.filter((event) => {
      const inserts = stored.get(nameOf(event)) ?? [];
      // A row that equals no insert was updated.
      const latest = (): Insert | undefined => inserts.findLast((one) => timeOf(one) <= timeOf(event));
      const same = sameInsert(inserts, event, this.#rules);
      this.#give(event, same ?? (isFromTable(event) ? latest() : undefined));
      return same?.isMoved === true;
    });
  }

  #give(event: OutboxEvent, insert: Insert | undefined): void {
    if (insert?.reuse !== undefined) Object.assign(event, { reuse: insert.reuse });
    if (this.#reusedUpTo.size > 0 || insert?.reuse !== undefined) this.#resolved.add(event);
  }
}

type Stop = Exclude<IdVerdict, 'moved'>;

/** Ids commit out of order, so one below that of the stop is covered too, if it had committed when the operator answered. */
function coversAsNew({ id: first, upTo, answer }: Reuse, event: OutboxEvent, id: IntegerId): boolean {
  if (answer?.is !== 'new' || id > (integerOf(upTo ?? '') ?? Infinity)) return false;
  return id >= (integerOf(first, event.table) ?? NaN) || timeOf(event) <= answer.at;
}

function coversAsMoved(
  { answer, likeness: shown }: Reuse,
  event: OutboxEvent,
  own: Reuse['likeness'],
): boolean {
  return answer?.is === 'moved' && timeOf(event) <= answer.at && (own === 'content' || own === shown);
}
