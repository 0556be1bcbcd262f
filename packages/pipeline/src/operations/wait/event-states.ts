import {
  keyChecksumOf,
  UNDELIVERABLE_CHECKSUM,
  type DeadLetterOutcome,
  type HistorySpan,
  type LogState,
  type OutboxEvent,
  type RecordedEntry,
  type RecordedId,
} from '@strandline/core';
import {
  checksumOf,
  discardedAmong,
  differs,
  fingerprintOf,
  mayBeEventOf,
  isLogPosition,
  pages,
  UNKNOWN_KEY,
  unlessStopped,
  type CompleteHistory,
  type DeadLetterOperations,
  type EventName,
  type OperationsContext,
  type PipelineConfig,
} from '@strandline/delivery';
import {
  erasedDeliveries,
  expiredRecordOf,
  HistoryNotes,
  isCut,
  isVoid,
  listsOf,
  recordedRows,
} from '@strandline/recovery';
import { inspect } from '../locate.js';

export type FinalState = 'delivered' | 'parked' | 'skipped';

type Entry = Omit<RecordedEntry, 'span'> & EventName;

/** Finds out from the SQL store what has become of events. */
export class EventStates {
  readonly #context: OperationsContext;
  readonly #store: CompleteHistory;
  readonly #deadLetters: DeadLetterOperations;
  readonly #config: PipelineConfig;
  /** Only for its order of positions. */
  #log: LogState | undefined;

  constructor(
    context: OperationsContext,
    store: CompleteHistory,
    deadLetters: DeadLetterOperations,
    config: PipelineConfig,
  ) {
    this.#context = context;
    this.#store = store;
    this.#deadLetters = deadLetters;
    this.#config = config;
  }

  /** Leaves out the events that are unknown or still on their way. */
  of<Event extends EventName>(events: readonly Event[]): Promise<ReadonlyMap<Event, FinalState>> {
    return unlessStopped(this.#context, async () => {
      const states = new Map<Event, FinalState>();
      for (const name of await this.#context.runner.storedNames())
        for (const [event, state] of await this.#ofLog(name, events)) states.set(event, state);
      return states;
    });
  }

  /** Reads in the order in which an event moves: from pending to the dead-letter table, and from there to a mark. */
  async #ofLog<Event extends EventName>(
    name: string,
    events: readonly Event[],
  ): Promise<Map<Event, FinalState>> {
    const states = new Map<Event, FinalState>();
    // Before the first start there are no tables.
    const history = await this.#store.state(name);
    if (history === null) return states;
    const known = await this.#store.lookUp(name, [...new Set(events.map(({ id }) => id))], { entries: true });
    const expired: Event[] = [];
    const entries: Entry[] = [];
    for (const event of events) {
      const recorded = known.get(event.id);
      if (recorded === undefined || recorded.pending) continue;
      const entry = await this.#entryOf(event, recorded, history.spans);
      if (entry !== undefined) {
        states.set(event, entry.filtered === true ? 'skipped' : 'delivered');
        entries.push({ ...entry, id: event.id, key: event.key });
      } else if (recorded.spans.length === 0) expired.push(event);
    }
    for await (const [event, row] of this.#rowsOf(expired, known)) {
      states.set(event, this.#config.filter?.rejects(row) === true ? 'skipped' : 'delivered');
      const { id, key, position, transaction } = row;
      for (const checksum of [checksumOf(row), known.get(id)?.expiredChecksum ?? UNDELIVERABLE_CHECKSUM])
        entries.push({ id, key, position, transaction, checksum });
    }

    for (const [event, state] of await this.#erasedAmong(
      name,
      events.filter((one) => !states.has(one)),
      known,
    ))
      states.set(event, state);

    const outcomes = new Map<string, DeadLetterOutcome['outcome']>();
    for (const found of await this.#deadLetters.outcomes(name, withUnknownKey(events)))
      if (
        found.outcome !== 'skipped' ||
        !mayBeReused(known.get(found.id)) ||
        (await this.#isSkipped(found, entries))
      )
        outcomes.set(nameOf(found), found.outcome);
    // An event that may have been discarded counts as skipped, as in `#isSkipped`, because `delivered` is a promise.
    const marked = await discardedAmong(this.#store, name, withUnknownKey(entries));
    const erased = [...(await erasedDeliveries(this.#store, name, entries))];
    for (const event of [
      ...marked.keys(),
      ...erased.flatMap(([one, wasDelivered]) => (wasDelivered ? [] : one)),
    ])
      if (!outcomes.has(nameOf(event))) outcomes.set(nameOf(event), 'skipped');
    for (const event of events) {
      const outcome = outcomes.get(nameOf(event)) ?? outcomes.get(nameOf({ ...event, key: UNKNOWN_KEY }));
      if (outcome === 'released') states.delete(event);
      else if (outcome !== undefined) states.set(event, outcome);
    }
    return states;
  }

  /** Takes events without an entry or a row. One whose id a new row has taken is still on its way. */
  async #erasedAmong<Event extends EventName>(
    name: string,
    events: readonly Event[],
    known: ReadonlyMap<string, RecordedId>,
  ): Promise<readonly (readonly [Event, FinalState])[]> {
    const unlisted = events.filter(
      ({ id }) => known.get(id)?.pending !== true && (known.get(id)?.spans.length ?? 0) === 0,
    );
    const marks =
      unlisted.length === 0
        ? []
        : await this.#store.erased(
            name,
            unlisted.map(({ id }) => id),
          );
    const marksOf = ({ id, key }: Event): typeof marks =>
      marks.filter(
        (mark) => mark.id === id && (mark.keyChecksum ?? keyChecksumOf(key)) === keyChecksumOf(key),
      );
    const marked = unlisted.filter((event) => marksOf(event).length > 0);
    if (marked.length === 0) return [];
    const { name: pipeline, source, signal, log } = this.#context;
    const outbox = await source.outbox({ pipeline, signal, log });
    try {
      const existing = new Set(await outbox?.existing(marked.map(({ id }) => id)));
      return marked
        .filter(({ id }) => !existing.has(id))
        .map((event) => [
          event,
          marksOf(event).some(({ wasDelivered }) => wasDelivered) ? 'delivered' : 'skipped',
        ]);
    } finally {
      await outbox?.close();
    }
  }

  /** False if the skipped dead letters with this id and key are those of lost commits, and the entries are a new row's. */
  async #isSkipped({ id, key }: EventName, entries: readonly Entry[]): Promise<boolean> {
    const own = entries.filter((entry) => entry.id === id && entry.key === key);
    if (own.length === 0) return true;
    let hasOther = false;
    for (const state of ['skipped', 'discarded'] as const)
      for await (const page of pages((after) =>
        this.#deadLetters.list({ key, state }, { after, limit: 1_000 }),
      ))
        for (const letter of page.filter(({ event }) => event.id === id)) {
          if (own.some((entry) => mayBeEventOf(letter, entry))) return true;
          hasOther = true;
        }
    return !hasOther;
  }

  /** Passes over the entries of commits that the database has lost, because new rows get their ids. */
  async #entryOf(
    { key }: EventName,
    { entries = [] }: RecordedId,
    spans: readonly HistorySpan[],
  ): Promise<RecordedEntry | undefined> {
    for (const entry of entries) {
      const span = spans.find(({ id }) => id === entry.span);
      // An entry without a key counts as the event, whose row has got its key since.
      const recordedKey = fingerprintOf(entry).key ?? keyChecksumOf(key);
      if (recordedKey !== keyChecksumOf(key) || span === undefined || isVoid(span, spans)) continue;
      if (!isCut(span) || !isLogPosition(entry.position)) return entry;
      this.#log ??= await inspect(this.#context);
      if (this.#log.compare(entry.position, span.through) <= 0) return entry;
    }
    return undefined;
  }

  /** Only the id and checksums remain of an expired entry, so its row must show the key, and whether it was filtered. */
  async *#rowsOf<Event extends EventName>(
    events: readonly Event[],
    known: ReadonlyMap<string, RecordedId>,
  ): AsyncGenerator<readonly [Event, OutboxEvent]> {
    const { name: pipeline, source, signal, log } = this.#context;
    if (events.length === 0) return;
    const { keysChangedAt } = await HistoryNotes.read(listsOf(this.#config), pipeline);
    const outbox = await source.outbox({ pipeline, signal, log });
    const records = events.map((event) => ({ ...expiredRecordOf(event.id, known.get(event.id)), event }));
    const context = { outbox, history: this.#store, pipeline };
    try {
      for await (const [record, row] of recordedRows(context, records))
        if (row?.key === record.event.key && !differs(record, row, { keysChangedAt }))
          yield [record.event, row];
    } finally {
      await outbox?.close();
    }
  }
}

function mayBeReused(recorded: RecordedId | undefined): boolean {
  return (recorded?.spans.length ?? 0) > 1 || typeof recorded?.expiredChecksum === 'number';
}

/** A row whose key could not be read is stored under a common key, and moves to its own once it is corrected. */
function withUnknownKey<Event extends EventName>(events: readonly Event[]): Event[] {
  return events.flatMap((event) => [{ ...event, key: UNKNOWN_KEY }, event]);
}

function nameOf({ key, id }: EventName): string {
  return JSON.stringify([key, id]);
}
