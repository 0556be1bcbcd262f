import type {
  DeadLetterStoreClient,
  LogReader,
  LogReaderRequest,
  Offset,
  OutboxEvent,
  Position,
} from '@strandline/core';
import {
  AlreadySettled,
  decodePosition,
  inLog,
  isLogPosition,
  isSameServer,
  loadProgress,
  pages,
  repairOf,
  relationTo,
  storedAs,
  UNKNOWN_KEY,
  type PipelineConfig,
} from '@strandline/delivery';
import { recordedEnd } from '../../history/generations.js';
import { openUpTo } from '../../history/open-log.js';
import { DiscardedEvents, nameOf } from './discarded-events.js';
import { lastLetters } from './last-letters.js';
import type { LiveHold } from '../holds/live-hold.js';
import { readThrough } from '../reading/log-slice.js';
import type { OpenReplayRequest } from '../reading/open-replay.js';
import { plannedIds } from '../reading/planned-rows.js';
import { isReleased } from '../reading/released-log.js';

const PAGE = 1_000;
const ATTEMPTS = 3;
/** With more dead letters than this for each key, they are listed key by key. */
const LETTERS_PER_QUERY = 20;

type Reader = Pick<LogReader, 'compare' | 'identity' | 'start'>;

/**
 * Tells a rebuild, or a replay into an inbox, which events the live pipeline has yet to deliver, and which an operator has discarded. The owner may
 * be another process, so the answers come from the stores.
 *
 * An event is _parked_ if it has a waiting dead letter, and _pending_ if the saved offset does not cover it. With the
 * watermark 10, the settled range 12–13 and a waiting dead letter for 8, event 8 is parked, and 11 and 14 are pending.
 * The rows that an unfinished repair has yet to deliver are pending too.
 */
export class LiveBacklog {
  readonly discarded: DiscardedEvents;
  readonly #config: PipelineConfig;
  readonly #opening: Omit<LogReaderRequest, 'from'>;
  readonly #reader: Reader;
  /** By name, the keys of the dead letters that wait. */
  readonly #waiting = new Map<string, string>();
  /**
   * The names of the waiting dead letters that no handled event of their key follows. Null unless this is a strict
   * rebuild that calls the live handler, because no other handler is told of overtaken events.
   */
  readonly #last: Set<string> | null;
  /** By key, the first answer of `isOvertaken`. */
  readonly #overtaken = new Map<string, boolean>();
  /** The names of the skipped dead letters, in a replay or an unfinished repair, and for each the first answer of `isSkippedBehindPending`. */
  readonly #skipped = new Set<string>();
  readonly #behindPending = new Map<string, boolean>();
  readonly #hold: LiveHold | null;
  readonly #isReplay: boolean;
  /** By name, the positions in the log of events that may be pending, and that the rebuild takes from the table. */
  readonly #positions = new Map<string, Position>();
  /** The ids of the rows that an unfinished repair has yet to deliver, whatever position they have in the replay. */
  #planned: ReadonlySet<string> = new Set();
  #refreshing: Promise<unknown> = Promise.resolve();
  #isUnread: (position: string) => boolean = () => false;
  #isAfterCheckpoint: (position: string) => boolean = () => false;

  constructor({ config, request, signal, log }: OpenReplayRequest, reader: Reader, hold: LiveHold | null) {
    this.#last = request.mode === 'rebuild' && request.isLive && !request.dryRun ? new Set() : null;
    this.#hold = hold;
    this.#isReplay = request.mode === 'replay';
    this.#config = config;
    this.discarded = new DiscardedEvents(config);
    this.#opening = { pipeline: config.name, signal, log };
    this.#reader = reader;
  }

  /** @param keys undefined for all */
  async open(keys: readonly string[] | undefined): Promise<void> {
    const start = decodePosition(this.#reader.start);
    if (start.kind === 'older row' && isLogPosition(start.history)) await this.#locate(start.history, keys);
    await this.refresh(keys);
  }

  /**
   * Reads the stores again for these keys. Reads run one at a time, or a slow one would replace a newer offset with an
   * older one.
   */
  refresh(keys: readonly string[] | undefined): Promise<void> {
    const done = this.#refreshing.then(() => this.#load(keys));
    this.#refreshing = done.catch(() => undefined);
    return done;
  }

  /**
   * Reads the offset before the dead letters. An event that is parked in between then shows as pending, as parked or as
   * both.
   */
  async #load(keys: readonly string[] | undefined): Promise<void> {
    const name = storedAs(this.#config);
    const { offset, saved } = await loadProgress(this.#config);
    const waiting = new Map<string, string>();
    const isInRepair = this.#last !== null && offset !== null && repairOf(offset.watermark) !== null;
    // An operator may retry a skipped dead letter between two of these lists, so a replay asks for the waiting ones twice.
    const further = this.#isReplay
      ? (['skipped', 'waiting'] as const)
      : isInRepair
        ? (['skipped'] as const)
        : [];
    const states = ['waiting', 'discarded', ...further] as const;
    await this.#withClient(async (client) => {
      const isByKey =
        keys !== undefined && (await client.counts(name)).waiting >= keys.length * LETTERS_PER_QUERY;
      for (const filter of isByKey ? [...keys, UNKNOWN_KEY].map((key) => ({ key })) : [{}])
        for (const state of states)
          for await (const page of pages((after) =>
            client.list(name, { ...filter, state }, { after, limit: PAGE, content: state === 'discarded' }),
          ))
            for (const letter of page)
              if (state === 'waiting') waiting.set(nameOf(letter.event), letter.event.key);
              else if (state === 'skipped') this.#skipped.add(nameOf(letter.event));
              else this.discarded.add(letter);
    });
    // The live handler may have handled dead letters of these keys since the last read.
    const read = new Set(keys);
    for (const [letter, key] of this.#waiting) if (read.has(key)) this.#waiting.delete(letter);
    for (const [letter, key] of waiting) this.#waiting.set(letter, key);
    if (offset === null) return;
    this.#planned = await plannedIds(this.#config, offset);
    const fork = await this.#forkOf(offset);
    this.#isUnread = this.#unsettledIn(offset, fork);
    const completed = await this.#recordedPartOf(saved?.completed ?? []);
    this.#isAfterCheckpoint = this.#unsettledIn({ ...offset, completed }, fork);
    // `lastLetters` relies on the history, so use it only if the history has all settled events. An owner that has died
    // may have handled events that it never recorded.
    const settled = this.#hold?.hasCheckpoint === true ? (saved?.completed ?? []) : offset.completed;
    if (this.#last !== null && settled.at(-1)?.last === completed.at(-1)?.last)
      for (const letter of await lastLetters(this.#config, waiting, keys)) this.#last.add(letter);
  }

  /**
   * The part of the settled ranges that the history has recorded. It can be less than all of them: a new owner saves
   * the ranges of a crashed owner before it has read and recorded their events again.
   */
  async #recordedPartOf(ranges: Offset['completed']): Promise<Offset['completed']> {
    const { history, name } = this.#config;
    const end = ranges.length === 0 ? null : recordedEnd((await history?.store.state(name))?.spans ?? []);
    if (end === null || !isLogPosition(end.watermark) || !isSameServer(end.identity, this.#reader.identity))
      return [];
    const isRecorded = (at: Position): boolean =>
      isLogPosition(at) && this.#reader.compare(at, end.watermark) <= 0;
    return ranges
      .filter(({ first }) => isRecorded(first))
      .map(({ first, last }) => ({ first, last: isRecorded(last) ? last : end.watermark }));
  }

  /** Whether the event was settled after the last checkpoint. A repair repeats those, and so does a start on another SQL server. */
  mayRepeat({ position }: OutboxEvent): boolean {
    return this.#isAfterCheckpoint(position);
  }

  /** Whether the event is parked or pending. */
  has(event: OutboxEvent): boolean {
    return this.#isPending(event) || isAmong(this.#waiting, event);
  }

  /**
   * Whether later events of the key may have been handled before this one, as when a skipped event awaits a retry. Call
   * it for parked and pending events, in order. It is never true of a pending event.
   *
   * The answer for a key's first such event is reused for its other parked events. A receiver clears the key at the
   * first overtaken event, so a true after a false would clear an event that the receiver has just applied.
   */
  isOvertaken(event: OutboxEvent): boolean {
    if (this.#last === null) return false;
    const isParked = !this.#isPending(event);
    const ofKey = this.#overtaken.get(event.key) ?? (isParked && !this.#last.has(nameOf(event)));
    this.#overtaken.set(event.key, ofKey);
    return ofKey && isParked;
  }

  isSkipped(event: OutboxEvent): boolean {
    return (
      this.#skipped.size > 0 &&
      (this.#isReplay ? namesOf(event) : [nameOf(event)]).some((name) => this.#skipped.has(name))
    );
  }

  /**
   * Whether a skipped event follows a pending one of its key. Call it in the order of the events, together with
   * `isOvertaken`.
   *
   * A repair counts a dead letter as settled at once, so event 1 can be pending while 2 is skipped. Then 2 must be
   * delivered as new too: as a replay, it would make a receiver clear the key after it has applied 1.
   */
  isSkippedBehindPending(event: OutboxEvent): boolean {
    if (!this.isSkipped(event)) return false;
    const isBehind = this.#behindPending.get(nameOf(event)) ?? this.#overtaken.get(event.key) === false;
    this.#behindPending.set(nameOf(event), isBehind);
    return isBehind;
  }

  /** Whether the live pipeline will still deliver the event, as a parked or as a pending one. Null if it will not. */
  async willDeliver(event: OutboxEvent): Promise<'parked' | 'pending' | null> {
    const outcomes = await this.#withClient(async (client) => client.outcomes?.(this.#config.name, [event]));
    const outcome = outcomes?.find((one) => nameOf(one) === nameOf(event))?.outcome;
    if (outcome === 'parked') return outcome;
    return outcome === 'released' || this.#isPending(event) ? 'pending' : null;
  }

  /**
   * The position at which the log has forked since the offset was saved, or null. After a fork, new events take the
   * positions of the lost ones, so the offset can seem to cover events that were never read.
   */
  async #forkOf(offset: Offset): Promise<Position | null> {
    const { identity } = this.#reader;
    if (isSameServer(offset.identity, identity)) return null;
    const relation = await relationTo(this.#config.source, this.#opening, offset, identity);
    return relation.kind === 'forked' ? relation.at : null;
  }

  #unsettledIn(offset: Offset, fork: Position | null): (position: Position) => boolean {
    const compare = (a: string, b: string): number => this.#reader.compare(a, b);
    const { watermark, completed } = inLog(offset);
    const ranges = completed.filter(({ first }) => isLogPosition(first));
    const settled = new AlreadySettled({ watermark, completed: ranges }, compare);
    const isNew = (position: Position): boolean => fork !== null && compare(position, fork) > 0;
    return (position) =>
      isLogPosition(position) &&
      (isNew(position) || (compare(position, watermark) > 0 && !settled.covers(position)));
  }

  #isPending(event: OutboxEvent): boolean {
    const located =
      this.#positions.size === 0 ? [] : namesOf(event).flatMap((name) => this.#positions.get(name) ?? []);
    return this.#planned.has(event.id) || this.#isUnread(event.position) || located.some(this.#isUnread);
  }

  /**
   * Finds the log positions of pending events that precede the history. An event can be pending for longer than the
   * history keeps its entry. The rebuild then takes it from the table, where it has no position to compare with the
   * offset, but the log still has it.
   */
  async #locate(until: Position, keys: readonly string[] | undefined): Promise<void> {
    const config = this.#config;
    const end = { identity: this.#reader.identity, watermark: until };
    const wanted = keys && new Set([...keys, UNKNOWN_KEY]);
    const hasKey = (key: string): boolean => wanted?.has(key) ?? true;
    for (let attempt = 1; ; attempt += 1) {
      const { offset } = await loadProgress(config);
      if (offset === null) return;
      const { watermark: after, identity } = inLog(offset);
      if (!isLogPosition(after) || this.#reader.compare(after, until) >= 0) return;
      try {
        await using reader = await openUpTo(
          config.source,
          { ...this.#opening, from: { after, identity } },
          end,
        );
        for await (const { events } of readThrough(reader, until, hasKey))
          for (const event of events) this.#positions.set(nameOf(event), event.position);
        return;
      } catch (error) {
        // The owner may have released that part of the log just now.
        if (attempt === ATTEMPTS || !isReleased(error)) throw error;
      }
    }
  }

  async #withClient<T>(work: (client: DeadLetterStoreClient) => Promise<T>): Promise<T | undefined> {
    const client = this.#config.deadLetters?.desk();
    try {
      return client && (await work(client));
    } finally {
      await client?.close();
    }
  }
}

function isAmong(letters: ReadonlyMap<string, string>, event: OutboxEvent): boolean {
  return letters.size > 0 && namesOf(event).some((name) => letters.has(name));
}

/** The live pipeline may have read the row before it was corrected, when it had no key. */
function namesOf(event: OutboxEvent): string[] {
  return [nameOf(event), nameOf({ key: UNKNOWN_KEY, id: event.id })];
}
