import {
  databaseOf,
  identityKey,
  isSameCommitTime,
  parseIdentity,
  type DeadLetter,
  type HistoryEntry,
  type HistorySpan,
  type OutboxEvent,
  type Position,
} from '@strandline/core';
import {
  discardedAmong,
  erasedKeyOf,
  errorFields,
  mayBeEventOf,
  pages,
  type DeadLetterClient,
  type HistoryConfig,
  type OperationsContext,
} from '@strandline/delivery';
import { entryOfStored, erasedDeliveries, isLogSpan } from '@strandline/recovery';
import { inspect } from '../locate.js';
import type { MissingContent, RecordedContent } from '../recorded-content.js';
import { commitTimeOf, inOrder, outcomeOf, type EventOutcome, type Letter } from './event-outcome.js';

export interface EventDescription {
  readonly id: string;
  readonly position: Position;
  /** By the source's clock. */
  readonly committedAt: string;
  /** The row was read from the table, by a start snapshot or a repair. `committedAt` is then when it was read. */
  readonly fromTable?: true;
  readonly transaction: string;
  /** With `describe`: its type and, with the option `groups`, its group. If they are unknown, `row` says why. */
  readonly type?: string | null;
  readonly group?: string;
  readonly row?: MissingContent;
}

/** One event as one pipeline has recorded it. */
export interface KeyRecord {
  readonly entry: HistoryEntry;
  readonly event: EventDescription;
  readonly outcome: EventOutcome;
}

/** Texts that are equal for pipelines that read one log, and for those that read the same tables of it. */
export interface OutboxName {
  readonly log: string;
  readonly tables: string;
  /** The ids of some events begin with their table. */
  readonly hasOutboxes: boolean;
}

/** Reads from the SQL store what has become of some events in one pipeline. */
export class KeyReader {
  readonly #context: OperationsContext;
  readonly #config: HistoryConfig;
  readonly #deadLetters: DeadLetterClient | null;
  readonly #content: RecordedContent;

  constructor(
    context: OperationsContext,
    config: HistoryConfig,
    deadLetters: DeadLetterClient | null,
    content: RecordedContent,
  ) {
    this.#context = context;
    this.#config = config;
    this.#deadLetters = deadLetters;
    this.#content = content;
  }

  /** The newest events of the key, oldest first. */
  async ofKey(
    key: string,
    limit: number,
    describe: boolean,
  ): Promise<{ readonly records: readonly KeyRecord[]; readonly more: boolean }> {
    let found: KeyRecord[] = [];
    const names = await this.#context.runner.storedNames();
    for (const name of names) {
      const entries = await this.#config.store.newest(name, key, limit + 1, erasedKeyOf(key));
      // A dead letter does not say which partition would have its entry.
      const isWhole = entries.length <= limit && names.length === 1;
      if (entries.length > 0 || isWhole)
        found = found.concat(await this.#read(name, key, entries, { describe, isWhole }));
    }
    return { records: found.slice(0, limit).reverse(), more: found.length > limit };
  }

  /**
   * Takes entries of another pipeline that reads the same tables, and returns this pipeline's records of those events, whichever key it
   * gives them. An event is `unread` if it lies beyond the history, and is left out if it precedes the history or has expired.
   */
  async among(wanted: readonly HistoryEntry[]): Promise<ReadonlyMap<HistoryEntry, KeyRecord | 'unread'>> {
    const found = new Map<HistoryEntry, KeyRecord | 'unread'>();
    const unknown = new Set(wanted);
    const ids = wanted.map(({ id }) => id);
    for (const name of await this.#context.runner.storedNames()) {
      const recorded = await this.#config.store.lookUp(name, ids, { entries: true });
      const own = new Map<HistoryEntry, HistoryEntry>();
      for (const other of wanted) {
        const entry = (recorded.get(other.id)?.entries ?? [])
          .map((one): HistoryEntry => ({ id: other.id, table: other.table, content: null, ...one }))
          .findLast((one) => isSameCommitTime(commitTimeOf(one), commitTimeOf(other)));
        if (entry !== undefined) own.set(entry, other);
        if (entry !== undefined) unknown.delete(other);
      }
      for (const [key, entries] of Map.groupBy(own.keys(), (entry) => entry.key))
        for (const record of await this.#read(name, key, entries.reverse(), {
          describe: false,
          isWhole: false,
        }))
          found.set(own.get(record.entry) ?? record.entry, record);
    }
    for (const entry of await this.#beyondHistory([...unknown])) found.set(entry, 'unread');
    return found;
  }

  /** Null if the pipeline has recorded nothing. */
  async outbox(): Promise<OutboxName | null> {
    const identity = (await this.spans()).at(-1)?.identity;
    if (identity === undefined) return null;
    // MySQL's identity does not tell two servers apart.
    const log = `${databaseOf(this.#context.source)?.address ?? ''} ${identityKey(identity, 'log', 'topic')}`;
    return {
      log,
      tables: `${log} ${identityKey(identity, 'table', 'outboxes')}`,
      hasOutboxes: parseIdentity(identity).outboxes !== undefined,
    };
  }

  /** Each of the key's dead letters, with those of the entries that may be its event. */
  async *lettersOf(
    key: string,
    entries: readonly HistoryEntry[],
  ): AsyncGenerator<readonly [DeadLetter, readonly HistoryEntry[]]> {
    const byId = Map.groupBy(entries, ({ id }) => id);
    for await (const page of pages((after) => this.#deadLetters?.list({ key }, { after, limit: 1_000 })))
      for (const letter of page)
        yield [letter, byId.get(letter.event.id)?.filter((entry) => mayBeEventOf(letter, entry)) ?? []];
  }

  /**
   * Reads in the order in which an event moves: from pending to the dead-letter table, and from there to a mark or a story.
   *
   * @param recorded newest first, as the result
   * @param isWhole these are all the entries of the key. Dead letters that have outlived their entries are then added, as the oldest.
   */
  async #read(
    name: string,
    key: string,
    recorded: readonly HistoryEntry[],
    { describe, isWhole }: { readonly describe: boolean; readonly isWhole: boolean },
  ): Promise<KeyRecord[]> {
    const { store, retention } = this.#config;
    const pending = new Set(recorded.length === 0 ? [] : await store.pendingIds(name));
    const letters = new Map<HistoryEntry, Letter & Pick<DeadLetter, 'place'>>();
    const described = new Map<HistoryEntry, Partial<EventDescription>>();
    const expired: HistoryEntry[] = [];
    for await (const [{ event, ...letter }, own] of this.lettersOf(key, recorded)) {
      const isOld = own.length === 0 && isWhole && Date.parse(letter.parkedAt) < Date.now() - retention;
      const added = isOld && letter.state !== 'handled' ? [entryOfStored(event, false)] : [];
      expired.push(...added);
      // An entry that may be the letter's is not listed as delivered.
      for (const entry of [...own, ...added]) {
        letters.set(entry, letter);
        if (describe) described.set(entry, this.#describe(event));
      }
    }
    const placeOf = (entry: HistoryEntry): number => letters.get(entry)?.place ?? 0;
    const entries = [...recorded, ...expired.sort((a, b) => placeOf(b) - placeOf(a))];
    if (entries.length === 0) return [];
    const [waiting] = letters.size === 0 ? [] : ((await this.#deadLetters?.waitingKeys([key])) ?? []);
    // Unknown counts as discarded, so that the list claims no delivery that it cannot show.
    const discarded = await discardedAmong(store, name, entries);
    const erased = await erasedDeliveries(store, name, entries);
    const outcomes = await store.outcomes?.(name, [...new Set(entries.map(({ id }) => id))]);
    // An entry that has expired since it was read has taken its marks and its outcome with it.
    const isKept = (entry: HistoryEntry): boolean =>
      letters.has(entry) ||
      outcomes?.get(entry.id)?.entries.some(({ position }) => position === entry.position) !== false;
    const unknown = describe ? entries.filter((entry) => !described.has(entry)) : [];
    for await (const [entry, event] of this.#content.of(name, unknown))
      described.set(entry, this.#describe(event));
    const records = entries.filter(isKept).map((entry) => ({
      entry,
      event: {
        id: entry.id,
        position: entry.position,
        committedAt: entry.transaction.commitTime,
        ...(commitTimeOf(entry) === null && { fromTable: true as const }),
        transaction: entry.transaction.id,
        ...described.get(entry),
      },
      outcome: outcomeOf({
        entry,
        isPending: pending.has(entry.id),
        letter: letters.get(entry),
        // Without a row, the key's dead letters have just been delivered.
        isReleased: waiting === undefined || Date.parse(waiting.releaseAt ?? '') <= Date.now(),
        isDiscarded: discarded.has(entry),
        erased: erased.get(entry),
        recorded: outcomes?.get(entry.id),
      }),
    }));
    return inOrder(records.reverse()).reverse();
  }

  async #beyondHistory(entries: readonly HistoryEntry[]): Promise<readonly HistoryEntry[]> {
    const spans = (await this.spans()).filter(isLogSpan);
    // An older event can have a position of another log.
    const since = Date.parse(spans.at(-1)?.since ?? '') || 0;
    const recent = entries.filter((entry) => (commitTimeOf(entry) ?? -1) >= since);
    if (spans.length === 0 || recent.length === 0) return [];
    try {
      const log = await inspect(this.#context);
      return recent.filter(({ position }) =>
        spans.every(({ through }) => log.compare(position, through) > 0),
      );
    } catch (error) {
      // The other states are still of use while the source is down.
      this.#context.log.warn({ err: errorFields(error) }, 'cannot tell which events are still to be read');
      return [];
    }
  }

  /** Those of the present log, in all partitions. */
  async spans(): Promise<readonly HistorySpan[]> {
    const names = await this.#context.runner.storedNames();
    const states = await Promise.all(names.map((name) => this.#config.store.state(name)));
    return states.flatMap((state) => state?.spans ?? []).filter(({ obsolete }) => !obsolete);
  }

  #describe(event: OutboxEvent | MissingContent): Partial<EventDescription> {
    if (typeof event === 'string') return { row: event };
    const group = this.#deadLetters?.groupOf?.(event);
    return { type: event.type, ...(group !== undefined && { group }) };
  }
}
