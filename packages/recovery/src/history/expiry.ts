import {
  compareIdentities,
  type ExpiredSegment,
  type OutboxReader,
  type RememberedId,
} from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { areOfSeveralRows, errorFields, type SessionContext } from '@strandline/delivery';
import { erasedRecords } from './erasure-marks.js';
import { Erasures } from './erasures.js';
import { isUnexpired } from './expired-keys.js';
import { ExpiredKeysWriter } from './expired-keys-writer.js';
import { isVoid } from './generations.js';
import { HistoryNotes, listsOf } from './notes.js';
import type { OwnedHistory } from './owned-history.js';
import { pinHeldKeys } from './pin.js';
import { expiredRecordOf } from './row-matcher.js';
import { entriesOfSegment, furthestSpan, isCut, isLogSpan } from './spans.js';

/** Milliseconds between rounds, unless the retention is short. */
const INTERVAL = 60_000;
/** Remembered ids that are checked at once, and at least in each round. */
const SWEEP_PAGE = 2_000;

type ExpiryContext = Pick<SessionContext, 'config' | 'stream' | 'log'>;

/**
 * Deletes entries that are past the retention. The id of a row that is still in the outbox is remembered until the row
 * is gone, so that pruning and `verify` can distinguish a row that was read long ago from one that was never read. The keys of
 * the deleted entries are listed for good, so that a replay can tell which keys have lost none.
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
        // A failover may have lost that pin, and earlier releases did not take it.
        await pinHeldKeys(config);
        // Sweeping twice as many ids as were added keeps those of deleted rows from piling up.
        await this.#sweep(2 * (await this.#expire()));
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

  /** Returns how many ids it has remembered. */
  async #expire(): Promise<number> {
    const { store, fence } = this.#owned;
    let remembered = 0;
    while (!this.#isStopped()) {
      const segment = await store.expired(fence.pipeline);
      if (segment !== null || this.#isListDue) await this.#keys?.update(segment);
      this.#isListDue = segment !== null;
      if (segment === null) break;
      const ids = new Set(await this.#committedIds(segment));
      const existing = await this.#existing([...ids]);
      const found = new Set(existing);
      if (await this.#losesEvents(segment, ids, found)) {
        if (await this.#haveReturned([...ids].filter((id) => !found.has(id)))) continue;
        await this.#noteDeletion();
      }
      // After a repair, or an offset that was moved back, the span that ends the log is not the newest.
      const open = furthestSpan(this.#owned.spans, (a, b) => this.#context.stream.compare(a, b));
      if ((await store.expire(fence, segment, existing, open?.id)) === 'fenced') break;
      remembered += existing.length;
    }
    return remembered;
  }

  /** Whether an event that was not erased leaves no trace, because its row is gone, or another event is remembered under its id. */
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
    // The record that gets remembered counts even if it is erased, because it displaces the others.
    const latest = new Map(all.slice(0, segment.ids.length).map((record) => [record.id, record]));
    const rivals = records.filter((record) => !erased.has(record) || latest.get(record.id) === record);
    // The notes are read only if two records differ.
    return hasReusedId(rivals) && hasReusedId(rivals, (await this.#notes()).keysChangedAt);
  }

  /** A failover between two queries can undo an erasure, so that its rows were missing at the first and its marks at the second. */
  async #haveReturned(gone: readonly string[]): Promise<boolean> {
    if (gone.length === 0 || this.#owned.store.markErased === undefined) return false;
    return (await this.#existing(gone)).length > 0;
  }

  /** Whether these remembered ids, whose rows are gone, are all those of erased events. */
  async #wereErased(gone: readonly string[]): Promise<boolean> {
    const { store, fence } = this.#owned;
    const marked = [...new Set((await store.erased(fence.pipeline, gone)).map(({ id }) => id))];
    if (marked.length === 0) return false;
    const known = await store.lookUp(fence.pipeline, marked, { entries: true });
    const records = marked.map((id) => expiredRecordOf(id, known.get(id)));
    return areErased(gone, records, await this.#erased(records, gone));
  }

  /** Also notes which erased rows are gone. An administrator may have deleted them, long after the command. */
  async #erased(
    records: readonly RememberedId[],
    gone: readonly string[],
  ): Promise<ReadonlySet<RememberedId>> {
    const [{ store, fence }, { config, stream }] = [this.#owned, this.#context];
    const erased = await erasedRecords(store, fence.pipeline, records);
    if (erased.size > 0) await new Erasures(config, stream.identity).rowsAreGone(gone);
    return erased;
  }

  /** Without the ids of commits that a failover has lost. Nobody has deleted their rows, and new rows may have taken the ids. */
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
        if (!(await this.#wereErased(gone))) {
          if (await this.#haveReturned(gone)) continue;
          await this.#noteDeletion();
        }
        await store.forget(fence, gone);
      }
      this.#sweptTo = ids[SWEEP_PAGE - 1] ?? null;
      if (this.#sweptTo === null) return;
    }
  }

  /** Converts what an earlier release stored, until a time. Saving the offset waits for at most one step, and gets half of the time. */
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

  /** Call it before the ids are dropped. From then on, the table and the history together no longer have every event. */
  async #noteDeletion(): Promise<void> {
    // Not remembered in memory: a restore of the store may have taken the note.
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

/** An id is remembered once, so an earlier row that had it would leave no trace. Unknown counts as one row. */
function hasReusedId(records: readonly RememberedId[], keysChangedAt = ''): boolean {
  const byId = new Map<string, RememberedId[]>();
  for (const record of records) byId.set(record.id, [...(byId.get(record.id) ?? []), record]);
  return [...byId.values()].some((ofId) => ofId.length > 1 && areOfSeveralRows(ofId, { keysChangedAt }));
}
