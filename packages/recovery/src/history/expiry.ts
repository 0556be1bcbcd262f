import {
  compareIdentities,
  type ExpiredSegment,
  type OutboxReader,
  type RememberedId,
} from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { errorFields, fingerprintOf, type SessionContext } from '@strandline/delivery';
import { expiredRecordOf, withoutReformatted } from './entries.js';
import { byId, erasedRecords } from './erasure-marks.js';
import { Erasures } from './erasures.js';
import { isUnexpired } from './expired-keys.js';
import { ExpiredKeysWriter } from './expired-keys-writer.js';
import { isVoid } from './generations.js';
import { expireLateEvents } from './late-keys.js';
import { HistoryNotes, listsOf } from './notes.js';
import type { OwnedHistory } from './owned-history.js';
import { pinHeldKeys } from './pin.js';
import { ExpiredIds } from './seen-ids.js';
import { entriesOfSegment, furthestSpan, isCut, isLogSpan } from './spans.js';

/** Milliseconds between rounds, unless the retention is short. */
const INTERVAL = 60_000;
/** Milliseconds between removals of the lists of late events, each of which covers a day. */
const LATE_INTERVAL = 3_600_000;
/** The remembered ids that one query checks. Each round checks at least one such page. */
const SWEEP_PAGE = 2_000;

type ExpiryContext = Pick<SessionContext, 'config' | 'stream' | 'log'>;

/**
 * Deletes the entries that are past the retention, and keeps two facts about them.
 *
 * Suppose that the entry of event 7, of the key a, expires while row 7 is still in the outbox. Without any record,
 * pruning and `verify` would take row 7 for a row that was never read. So the id 7 is remembered until its row is gone.
 * Each round also sweeps the remembered ids, and forgets those without a row.
 *
 * The key a is added to a permanent list (`expired-keys.ts`), so that a replay can tell which keys have lost no entry.
 */
export class Expiry {
  readonly #context: ExpiryContext;
  readonly #owned: OwnedHistory;
  /** Undefined for a source without a table. */
  readonly #keys: ExpiredKeysWriter | undefined;
  readonly #signal: AbortSignal;
  /** Opened only in rounds that need it. */
  #outbox: OutboxReader | null = null;
  /** Where the sweep of remembered ids continues. */
  #sweptTo: string | null = null;
  /** Whether the list of keys may lag behind the spans. An earlier release may have expired entries before this session. */
  #isListDue: boolean;
  #isConverting = false;
  /** Not in the first round, in which the start has more urgent queries. */
  #lateDueAt = Date.now() + INTERVAL;

  constructor(context: ExpiryContext, owned: OwnedHistory, signal: AbortSignal) {
    this.#signal = signal;
    this.#context = context;
    this.#owned = owned;
    const lists = listsOf(context.config);
    this.#keys =
      lists &&
      new ExpiredKeysWriter({
        ...owned.fence,
        lists,
        store: owned.store,
        compare: (a, b) => context.stream.compare(a, b),
        outbox: () => this.#openOutbox(),
        signal,
      });
    this.#isListDue = !isUnexpired(owned.spans);
  }

  #isStopped(): boolean {
    return this.#signal.aborted;
  }

  async run(): Promise<void> {
    const { config, log } = this.#context;
    const interval = Math.min(INTERVAL, (config.history?.retention ?? Infinity) / 4);
    while (!this.#isStopped()) {
      try {
        // Restore the pin for the keys that replays hold. A failover may have lost it.
        await pinHeldKeys(config);
        // Sweeping twice as many ids as were added keeps those of deleted rows from piling up.
        await this.#sweep(2 * (await this.#expire()));
        await this.#expireLate();
        await this.#compact(performance.now() + interval);
      } catch (error) {
        if (!this.#isStopped())
          log.warn({ err: errorFields(error) }, 'cannot delete expired history; will retry');
      }
      await this.#outbox?.close();
      this.#outbox = null;
      await pause(interval, this.#signal);
    }
  }

  async #expireLate(): Promise<void> {
    const { config } = this.#context;
    const lists = listsOf(config);
    if (lists === undefined || config.history === undefined || Date.now() < this.#lateDueAt) return;
    await expireLateEvents(lists, config.name, config.history.retention);
    this.#lateDueAt = Date.now() + LATE_INTERVAL;
  }

  /** Returns how many ids it has remembered. */
  async #expire(): Promise<number> {
    const { store, fence } = this.#owned;
    let remembered = 0;
    while (!this.#isStopped()) {
      const segment = await store.expired(fence.pipeline);
      if (segment !== null || this.#isListDue) await this.#keys?.update(segment);
      this.#isListDue = segment !== null;
      if (segment === null || this.#isBeingRepeated(segment)) break;
      const ids = new Set(await this.#committedIds(segment));
      const existing = await this.#existing([...ids]);
      const found = new Set(existing);
      const losesEvents = await this.#losesEvents(segment, ids, found);
      if (losesEvents) {
        if (await this.#haveReturned([...ids].filter((id) => !found.has(id)))) continue;
        await this.#noteDeletion();
      }
      const [lists, span] = [
        listsOf(this.#context.config),
        this.#owned.spans.find(({ id }) => id === segment.span),
      ];
      if (lists !== undefined) await new ExpiredIds(lists, fence.pipeline).add(segment, span?.identity ?? {});
      // After a repair, or an offset that was moved back, the span that ends the log is not the newest.
      const open = furthestSpan(this.#owned.spans, (a, b) => this.#context.stream.compare(a, b));
      if ((await store.expire(fence, segment, existing, open?.id)) === 'fenced') break;
      if (losesEvents) await this.#noteDeletion();
      remembered += existing.length;
    }
    return remembered;
  }

  /**
   * Whether the offset has gone back, and some of the segment's events have yet to settle again. If the log is lost now, a repair
   * finds them by their entries. Without those it would repeat a key's earlier events and leave out the later ones.
   */
  #isBeingRepeated({ span: id, last, ids }: ExpiredSegment): boolean {
    const [owned, { readThrough, spans }] = [this.#owned, this.#owned];
    const span = spans.find((one) => one.id === id);
    if (readThrough === null || span === undefined || span.obsolete || !isLogSpan(span) || isCut(span))
      return false;
    return this.#context.stream.compare(last, readThrough) > 0 || ids.some((one) => owned.lacksMark(one));
  }

  /**
   * Whether deleting the segment would leave no trace of one of its events. That happens if the event's row is gone, or
   * if another event is remembered under the same id. Erased events do not count.
   */
  async #losesEvents(
    segment: ExpiredSegment,
    ids: ReadonlySet<string>,
    existing: ReadonlySet<string>,
  ): Promise<boolean> {
    const all = segment.checksums ?? [];
    const records = all.filter(({ id }) => ids.has(id));
    if (existing.size === ids.size && !hasReusedId(records)) return false;
    const gone = [...ids].filter((id) => !existing.has(id));
    const erased = await this.#erased(records, gone);
    if (!areErased(gone, records, erased)) return true;
    // Only the latest record of an id is remembered. It displaces the others even if it is erased, so it stays in the
    // comparison.
    const latest = new Map(all.slice(0, segment.ids.length).map((record) => [record.id, record]));
    const rivals = records.filter((record) => !erased.has(record) || latest.get(record.id) === record);
    // The notes are read only if two records differ.
    if (!hasReusedId(rivals)) return false;
    const { store, fence } = this.#owned;
    const accepted = await store.accepted(fence.pipeline, [...ids]);
    // A repair may have recorded a row again after it was reformatted.
    const distinct = [...byId(rivals)].flatMap(([id, ofId]) => withoutReformatted(ofId, accepted.get(id)));
    return hasReusedId(distinct, (await this.#notes()).keysChangedAt);
  }

  /**
   * Whether a row that was just found missing exists again. A failover can undo an erasure between two queries: the
   * first finds the rows deleted, and the second finds no erasure marks. The rows would then be taken for lost.
   */
  async #haveReturned(gone: readonly string[]): Promise<boolean> {
    if (gone.length === 0 || this.#owned.store.markErased === undefined) return false;
    return (await this.#existing(gone)).length > 0;
  }

  /** Takes remembered ids whose rows are gone, and returns whether all of them belong to erased events. */
  async #wereErased(gone: readonly string[]): Promise<boolean> {
    const { store, fence } = this.#owned;
    const marked = [...new Set((await store.erased(fence.pipeline, gone)).map(({ id }) => id))];
    if (marked.length === 0) return false;
    const known = await store.lookUp(fence.pipeline, marked, { entries: true });
    const records = marked.map((id) => expiredRecordOf(id, known.get(id)));
    return areErased(gone, records, await this.#erased(records, gone));
  }

  /**
   * Returns the records of erased events, and notes in their marks which rows are gone. An administrator may have
   * deleted them, long after the command.
   */
  async #erased(
    records: readonly RememberedId[],
    gone: readonly string[],
  ): Promise<ReadonlySet<RememberedId>> {
    const [{ store, fence }, { config, stream }] = [this.#owned, this.#context];
    const erased = await erasedRecords(store, fence.pipeline, records);
    if (erased.size > 0) await new Erasures(config, stream.identity).rowsAreGone(gone);
    return erased;
  }

  /**
   * The segment's ids, except those of commits that a failover has lost. The rows of such commits are missing although
   * nobody has deleted them, and new rows may have taken their ids.
   */
  async #committedIds(segment: ExpiredSegment): Promise<readonly string[]> {
    const [{ store, fence, spans }, { stream }] = [this.#owned, this.#context];
    const span = spans.find(({ id }) => id === segment.span);
    // The positions of another kind of database cannot be compared.
    if (
      span === undefined ||
      !isLogSpan(span) ||
      compareIdentities(span.identity, stream.identity, 'source') !== 'same'
    )
      return segment.ids;
    if (isVoid(span, spans)) return [];
    const entries = isCut(span) ? await entriesOfSegment(store, fence.pipeline, segment) : null;
    const kept = entries?.filter(({ position }) => stream.compare(position, span.through) <= 0);
    return kept?.map(({ id }) => id) ?? segment.ids;
  }

  async #sweep(atLeast: number): Promise<void> {
    const { store, fence } = this.#owned;
    for (let swept = 0; swept <= atLeast && !this.#isStopped(); swept += SWEEP_PAGE) {
      const ids = await store.remembered(fence.pipeline, this.#sweptTo, SWEEP_PAGE);
      const existing = new Set(await this.#existing(ids));
      const gone = ids.filter((id) => !existing.has(id));
      if (gone.length > 0) {
        const losesEvents = !(await this.#wereErased(gone));
        if (losesEvents) {
          if (await this.#haveReturned(gone)) continue;
          await this.#noteDeletion();
        }
        await store.forget(fence, gone);
        if (losesEvents) await this.#noteDeletion();
      }
      this.#sweptTo = ids[SWEEP_PAGE - 1] ?? null;
      if (this.#sweptTo === null) return;
    }
  }

  /**
   * Converts the history that an earlier release stored, in steps, until the deadline. A step can delay the saving of
   * the offset, so each is followed by a pause of the same length.
   */
  async #compact(until: number): Promise<void> {
    const { store, fence } = this.#owned;
    for (let began = performance.now(); !this.#isStopped(); began = performance.now()) {
      const isConverting = await store.compact(fence);
      if (isConverting !== this.#isConverting)
        this.#context.log.info(
          {},
          `${isConverting ? 'converting' : 'converted'} the history of an earlier release`,
        );
      this.#isConverting = isConverting;
      if (!isConverting || began >= until) return;
      await pause(performance.now() - began, this.#signal);
    }
  }

  /**
   * Call it before the ids are dropped. From then on, the table and the history together no longer have every event. Call it
   * afterwards too, because a restore between the two writes undoes only the first.
   */
  async #noteDeletion(): Promise<void> {
    // The note is read each time, because a restore of the store may have removed it.
    await (await this.#notes()).setDeletedRows();
  }

  #notes(): Promise<HistoryNotes> {
    const { config } = this.#context;
    return HistoryNotes.read(listsOf(config), config.name);
  }

  async #existing(ids: readonly string[]): Promise<readonly string[]> {
    return ids.length === 0 ? [] : ((await (await this.#openOutbox())?.existing(ids)) ?? []);
  }

  async #openOutbox(): Promise<OutboxReader | null> {
    const { config, log } = this.#context;
    this.#outbox ??= await config.source.outbox({
      pipeline: config.name,
      signal: this.#signal,
      log,
    });
    return this.#outbox;
  }
}

/** Whether each id has records, and only erased ones. */
function areErased(
  ids: readonly string[],
  records: readonly RememberedId[],
  erased: ReadonlySet<RememberedId>,
): boolean {
  const whole = new Set([...erased].map(({ id }) => id));
  for (const record of records) if (!erased.has(record)) whole.delete(record.id);
  return ids.every((id) => whole.has(id));
}

/**
 * Whether two different rows have had the same id. Only one record is remembered for an id, so the earlier row would
 * leave no trace. Records that cannot be told apart count as one row.
 */
function hasReusedId(records: readonly RememberedId[], keysChangedAt = ''): boolean {
  return [...byId(records).values()].some((ofId) => {
    const prints = ofId.length > 1 ? ofId.map((record) => fingerprintOf(record, { keysChangedAt })) : [];
    return (['key', 'content'] as const).some(
      (part) => new Set(prints.flatMap((one) => one[part] ?? [])).size > 1,
    );
  });
}
