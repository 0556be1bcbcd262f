import {
  isSameTime,
  UNDELIVERABLE_CHECKSUM,
  type DeadLetter,
  type DiscardedEvent,
  type HistoryEntry,
  type OutboxEvent,
  type RecordedId,
} from '@strandline/core';
import {
  discardedAmong,
  discardMarksOf,
  differs,
  insertMarkOf,
  isLogPosition,
  recordedPosition,
  repairOf,
  storedAs,
  UNKNOWN_KEY,
  type PipelineConfig,
} from '@strandline/delivery';
import { entryOf, pairOf } from '../../history/entries.js';
import { listsOf } from '../../history/notes.js';
import { storedInserts } from '../../reuse/earlier-inserts.js';
import { isSameRecord, nameOf as insertsOf } from '../../reuse/inserts.js';
import { isSnapshotRow, SnapshotInserts } from './snapshot-inserts.js';
import { hasPredecessor } from '../reading/unclear-discards.js';

/**
 * Recognizes the events that an operator has discarded, so that a rebuild does not bring them back.
 *
 * A discarded event is first a dead letter in the state `discarded`. The history gets a mark for it before that dead
 * letter is deleted. This class therefore consults both: the stored marks, and the dead letters that were given to
 * `add`.
 *
 * A mark describes the event as it was recorded. If event 2 was discarded and its row was corrected afterwards, the row
 * no longer fits the mark. So the event's entry in the history is compared with the mark too.
 */
export class DiscardedEvents {
  readonly #config: PipelineConfig;
  /** The marks that the history will get for the dead letters that were given to `add`. */
  readonly #coming = new Set<string>();
  /** By `nameOf`, the dead letters whose events the start snapshot has read. */
  readonly #ofSnapshot = new Map<string, HistoryEntry>();
  readonly #inserts = new SnapshotInserts();

  constructor(config: PipelineConfig) {
    this.#config = config;
  }

  add(letter: DeadLetter): void {
    for (const mark of discardMarksOf(letter.event, letter)) this.#coming.add(nameOf(mark));
    if (isSnapshotRow(letter.event)) this.#ofSnapshot.set(nameOf(letter.event), entryOf(letter.event, false));
  }

  /**
   * Returns the events that were not discarded. If it is unclear whether a mark belongs to an event, the event counts
   * as discarded.
   *
   * A rebuild could lose an event that way, so it makes one exception: if an earlier event fits the same mark
   * (`hasPredecessor`), the later event is kept.
   *
   * @param backlog in a rebuild: the events that the live pipeline has yet to deliver
   */
  async without(
    events: readonly OutboxEvent[],
    backlog?: { has(event: OutboxEvent): boolean },
  ): Promise<readonly OutboxEvent[]> {
    const [{ history }, name] = [this.#config, storedAs(this.#config)];
    // A row may have been corrected after it was discarded without a key.
    const asked = events.flatMap((event) =>
      [event.key, UNKNOWN_KEY].map((key) => ({ id: event.id, key, event })),
    );
    const marked = events.length === 0 ? [] : await this.#marked(name, asked);
    if (marked.length === 0) return events;
    const ids = marked.map(({ id }) => id);
    const recorded = await history?.store.lookUp(name, ids, { entries: true });
    const accepted = await history?.store.accepted(name, ids);
    const candidates = marked.flatMap(({ id, key, event }) => {
      const entry = { ...entryOf(event, false), key, event };
      const own = recordsOf(event, recorded?.get(id), accepted?.get(id));
      const records = own.length > 0 ? own : this.#snapshotRowsOf(event, key, recorded?.get(id));
      const stored = recorded?.get(id)?.entries?.find((one) => records.includes(one));
      const isLater =
        backlog !== undefined &&
        hasPredecessor({ id, key }, stored ?? entry, recorded?.get(id), !stored && !backlog.has(event));
      return [entry, ...records].map((record) => ({ ...entry, ...record, key, isLater }));
    });
    const found = await discardedAmong({ discarded: this.#marked }, name, candidates);
    const discarded = new Set(
      [...found].flatMap(([{ event, isLater }, isCertain]) => (!isCertain && isLater ? [] : event)),
    );
    for (const event of await this.#ofOtherInserts([...discarded])) discarded.delete(event);
    return events.filter((event) => !discarded.has(event));
  }

  /** Those of the events whose id is reused, and whose marks were made for another of its inserts. */
  async #ofOtherInserts(events: readonly OutboxEvent[]): Promise<OutboxEvent[]> {
    const [lists, pipeline] = [listsOf(this.#config), storedAs(this.#config)];
    const stored = lists && (await storedInserts({ lists, pipeline }, events));
    const others: OutboxEvent[] = [];
    for (const event of events) {
      const inserts = stored?.get(insertsOf(event)) ?? [];
      const own = inserts.find(({ transaction }) => isSameRecord(transaction, event.transaction));
      if (own === undefined) continue;
      const marks = inserts.map(({ transaction, reuse }) => ({ ...insertMarkOf(event, transaction), reuse }));
      const marked = await this.#marked(pipeline, marks);
      if (marked.length > 0 && marked.every(({ reuse }) => reuse !== own.reuse)) others.push(event);
    }
    return others;
  }

  /**
   * For an insert in the log that the live pipeline never read: the entries under which the start snapshot has read the
   * same row.
   */
  #snapshotRowsOf(
    event: OutboxEvent,
    key: string,
    recorded: RecordedId | undefined,
  ): Partial<HistoryEntry>[] {
    const rows = [this.#ofSnapshot.get(nameOf({ id: event.id, key })) ?? [], recorded?.entries ?? []].flat();
    return rows.filter((row) => row.key === key && this.#inserts.isInsertOf(row, event));
  }

  readonly #marked = async <Mark extends DiscardedEvent>(
    name: string,
    marks: readonly Mark[],
  ): Promise<Mark[]> => {
    const stored = new Set(await this.#config.history?.store.discarded(name, marks));
    return marks.filter(
      (mark) => stored.has(mark) || (this.#coming.size > 0 && this.#coming.has(nameOf(mark))),
    );
  };
}

/**
 * The history's records of an event. A discard mark describes the event as it was recorded, and its row may have been
 * corrected or reformatted since.
 *
 * An event of the log or of a repair is found by its position and time. A row that the replay has read from the table
 * has no recorded position, so it is compared with the latest record of its id.
 */
function recordsOf(
  event: OutboxEvent,
  recorded: RecordedId | undefined,
  accepted: number | null | undefined,
): { readonly checksum?: number }[] {
  const position = recordedPosition(event.position);
  if (isLogPosition(position) || repairOf(position) !== null)
    return (recorded?.entries ?? []).filter(
      (entry) => entry.position === position && isSameTime(entry.transaction, event.transaction),
    );
  const latest = recorded?.entries?.toSorted((a, b) => a.span - b.span).at(-1) ?? {
    checksum: recorded?.expiredChecksum ?? UNDELIVERABLE_CHECKSUM,
  };
  const { checksum } = latest;
  // If the record has no checksum, the row counts as the recorded one, corrected since.
  return !differs({ checksum }, event) || accepted === pairOf(checksum, event) ? [latest] : [];
}

/**
 * Identifies an event by its key and id. Its position cannot serve, because a row that is replayed from the table has a
 * different one.
 */
export function nameOf({ key, id }: Pick<OutboxEvent, 'key' | 'id'>): string {
  return JSON.stringify([key, id]);
}
