import type { EventRecord } from '../../events/event-record.js';
import type { Transaction } from '../../events/event.js';
import type { Position } from '../../position.js';
import type { SourceIdentity } from '../offsets/source-identity.js';
import type { EventStory, RecordedOutcomes } from './stories.js';

/** Identifies the owner that writes. A write with an older epoch than the claimed one is refused. */
export interface HistoryFence {
  readonly pipeline: string;
  readonly epoch: number;
}

export interface HistorySettings {
  /** Milliseconds for which an entry is kept at least. */
  readonly retention: number;
  /** Whether entries include the content of their events, so that a replay needs no outbox row. */
  readonly payloads: boolean;
}

/** The parts of an event that are otherwise read from its outbox row. */
export type EventContent = Omit<EventRecord, 'id' | 'key' | 'position' | 'table' | 'transaction'>;

/**
 * The checksum of an undeliverable event. Its row may be corrected, so the content of that is not compared. One other event
 * in 2^32 has this checksum too, and is then replayed from its row without the comparison.
 */
export const UNDELIVERABLE_CHECKSUM = 0x756e_6465;

/** One recorded event. */
export interface HistoryEntry {
  readonly id: string;
  readonly key: string;
  readonly position: Position;
  readonly table: string;
  readonly transaction: Transaction;
  /** CRC-32 of the payload text and the type. It reveals a row that was updated, or whose id was reused. */
  readonly checksum: number;
  /** The pipeline's `filter` dropped the event, so no handler got it. Absent otherwise. */
  readonly filtered?: true;
  /** A release up to 0.6.0 recorded the entry. If it is from a binlog, it may have committed after its `commitTime`. See `marksOldTimes`. */
  readonly hasOldTime?: true;
  /** Null unless payloads are kept. */
  readonly content: EventContent | null;
  /**
   * Only in a write to a store that has `outcomes`, which returns them: when the event was handled, in Unix seconds or 0 if that is
   * unknown, and whether a route ignored it.
   */
  readonly handledAt?: number;
  readonly ignored?: boolean;
}

/**
 * A range of the log that is recorded without a gap. A new span begins whenever the pipeline resumes outside the existing
 * ones. Rows read from the table, by a start snapshot or a repair, have spans of their own, whose `after` is a snapshot position.
 */
export interface HistorySpan {
  /** Grows in the order in which spans were begun, which need not be their order in the log. */
  readonly id: number;
  readonly identity: SourceIdentity;
  /** Exclusive. It advances as entries expire. */
  readonly after: Position;
  /** Inclusive. */
  readonly through: Position;
  /** The commit time from which the span is complete. Null if it begins with the pipeline's first event. */
  readonly since: string | null;
  /** The log has changed since, so its positions are meaningless. Its entries still show what was delivered. */
  readonly obsolete: boolean;
}

export interface HistoryState extends HistorySettings {
  /** The epoch of the last owner that recorded. */
  readonly epoch: number;
  /** Grows by one with each `write`, and not with expiry. */
  readonly revision: number;
  /** Ordered by id. */
  readonly spans: readonly HistorySpan[];
}

/** One atomic change by the owner. */
export interface HistoryWrite {
  /** The revision that this change is based on. */
  readonly revision: number;
  /** Spans to create or update. */
  readonly spans: readonly HistorySpan[];
  /** Entries to append, in commit order. `after` is where the span ended before. */
  readonly append: {
    readonly span: number;
    readonly after: Position;
    readonly entries: readonly HistoryEntry[];
    /** The same entries, each built when it is reached. A store that reads these need not hold them all while it waits. */
    readonly lazyEntries?: Iterable<HistoryEntry>;
  } | null;
  /** Ids of recorded events that are not settled yet. */
  readonly pending: readonly string[];
  /** Ids that were pending and are settled now. */
  readonly settled: readonly string[];
  /** As for `addStories`, and only for a store that has it. */
  readonly stories?: readonly EventStory[];
}

/** Consecutive entries of one span. It is the unit of searching and of expiry. */
export interface HistorySegment {
  readonly id: number;
  readonly span: number;
  /** The position before its first entry, and that of its last one. */
  readonly after: Position;
  readonly last: Position;
  /** The latest commit time in this segment or an earlier one of the span. A transaction's `statementTime` may stand in for it. */
  readonly latest: string;
  /** When its last entry was written, in Unix milliseconds. The retention counts from then. */
  readonly writtenAt: number;
}

/** Keeps entries, and the outbox rows that they need, from expiring under a running replay. Times are Unix milliseconds. */
export interface HistoryHold {
  /** At most 36 characters. */
  readonly holder: string;
  /** Segments written at this time or later count as within the retention. */
  readonly cutoff: number;
  /** A time in the past releases the hold. */
  readonly lapsesAt: number;
}

export interface HistoryRead {
  readonly span: number;
  /** Skips the leading segments for which this is true. It must never be true after it was false: the search is binary. */
  readonly skip?: (segment: HistorySegment) => boolean;
  /** Only the entries of this key, found by an index. */
  readonly key?: string | undefined;
  /** The same for up to 1,000 keys, or the store's `maxReadKeys`. A store may ignore it, and yield all entries. */
  readonly keys?: readonly string[] | undefined;
  /** Whether to load `content`. Without it, `content` is always null. */
  readonly content: boolean;
  /** Whether to set `hasOldTime`. Not for a read of keys. */
  readonly marksOldTimes?: boolean;
}

/** Names an event whose dead letter was discarded. The key tells it from most events that reuse its id. */
export type DiscardedEvent = Pick<HistoryEntry, 'id' | 'key'>;

/** Names an event that was erased. Everything but the id serves to tell it from other events with that id. */
export interface ErasureMark {
  readonly id: string;
  /** As in `KeyStamp` and `HistoryEntry`. Null if unknown. */
  readonly keyChecksum: number | null;
  readonly checksum: number | null;
  /** The event has a time in this range of Unix milliseconds, both inclusive. */
  readonly from: number;
  readonly to: number;
  /** Its row may still be in the outbox. */
  readonly hasRow: boolean;
  /** The pipeline is known to have delivered it. No mark of 0.7.0 says so. */
  readonly wasDelivered?: true;
}

/** Names one entry. */
export type EntryPlace = Pick<HistoryEntry, 'id' | 'position'> & { readonly span: number };

export type IdChecksum = Pick<HistoryEntry, 'id' | 'checksum'>;

/** The key of an expired entry, in a few bytes. It tells the entry's row from a new one with the same id, type and payload. */
export interface KeyStamp {
  /** The 32-bit FNV-1a hash of the key's UTF-16 code units; 0 for a key that begins with `unordered:`. */
  readonly keyChecksum: number;
  /** The entry's commit time in Unix milliseconds, which shows under which mapping it was recorded. */
  readonly committedAt: number;
}

/** An id whose row has outlived its entries, with the traits of the latest one. */
export interface RememberedId {
  readonly id: string;
  readonly checksum: number | null;
  /** Absent if a release before 0.6.0 expired the entry. A store may leave it out, and needs none for a UUID. */
  readonly stamp?: KeyStamp | undefined;
}

/** What is known about an event id. */
export interface RecordedId {
  /** Recorded, but not settled when the history was last written. */
  readonly pending: boolean;
  /** An entry within the retention has no content or is of an undeliverable event, so a replay needs the outbox row. */
  readonly needsRow: boolean;
  /** The spans that have an entry for it. Empty once they have expired. */
  readonly spans: readonly number[];
  /** Only on request: those entries, and the checksum of the latest one that has expired, if that is known. */
  readonly entries?: readonly RecordedEntry[];
  readonly expiredChecksum?: number | null;
  /** The stamp of that entry, if it has one. */
  readonly expiredStamp?: KeyStamp | undefined;
}

export interface ExpiredSegment extends HistorySegment {
  readonly ids: readonly string[];
  /** The checksums of its entries, and those that are remembered for the same ids. */
  readonly checksums?: readonly RememberedId[];
}

export type RecordedEntry = Pick<
  HistoryEntry,
  'key' | 'position' | 'filtered' | 'transaction' | 'checksum'
> & { readonly span: number; readonly table?: string };

/**
 * The events that pipelines have read, in commit order. Positions are opaque here: only the caller can compare them.
 * Errors are those of the dead-letter store.
 */
export interface HistoryStore {
  /** The most `keys` that `read` takes, if that is more than 1,000. A rebuild then makes fewer searches. */
  readonly maxReadKeys?: number;
  /** Creates the tables if needed, fences earlier owners and stores the settings. */
  claim(fence: HistoryFence, settings: HistorySettings): Promise<HistoryState | 'fenced'>;
  /** Nothing is written if the revision is not the current one (`changed`), or on another server than the claim (`fenced`). */
  write(fence: HistoryFence, write: HistoryWrite): Promise<'stored' | 'changed' | 'fenced'>;
  /** Null if the pipeline has never recorded. */
  state(pipeline: string): Promise<HistoryState | null>;
  /** Entries of a span in commit order, in pages of bounded size. */
  read(pipeline: string, read: HistoryRead): AsyncIterable<readonly HistoryEntry[]>;
  /**
   * The entries of a key in all spans, most recently recorded first, without content.
   *
   * @param replacement also those of the entries to which `replaceKeys` has given this key. Only a store with that method needs it.
   */
  newest(
    pipeline: string,
    key: string,
    limit: number,
    replacement?: string,
  ): Promise<readonly HistoryEntry[]>;
  /** Looks ids up by an index. Ids that were never recorded are absent from the result. */
  lookUp(
    pipeline: string,
    ids: readonly string[],
    options?: { readonly entries: boolean },
  ): Promise<ReadonlyMap<string, RecordedId>>;
  /** The ids of all settled events, also of expired ones whose rows may still exist, in pages. An id can repeat. */
  settledIds(pipeline: string): AsyncIterable<readonly string[]>;
  /** The ids of recorded events that were not settled when the history was last written. */
  pendingIds(pipeline: string): Promise<readonly string[]>;
  /** The oldest segment that is past the retention, with the ids of its entries. */
  expired(pipeline: string): Promise<ExpiredSegment | null>;
  /**
   * Deletes a segment and moves the start of its span behind it, unless it is not the oldest or a hold has come to cover it.
   *
   * @param remember ids whose rows still exist. Without them, such a row would look as if it had never been read.
   * @param open the span that the owner extends. It stays even when it is empty.
   */
  expire(
    fence: HistoryFence,
    segment: HistorySegment,
    remember: readonly string[],
    open?: number,
  ): Promise<'stored' | 'fenced'>;
  /** Creates, renews or releases a hold, from any process. */
  hold(pipeline: string, hold: HistoryHold): Promise<void>;
  /** The holders of the holds that have not lapsed. Without it, pruning can delete rows that a rebuild takes from the table. */
  holders?(pipeline: string): Promise<readonly string[]>;
  /** Remembered ids, in a stable order. `after` is the last id of the previous page. */
  remembered(pipeline: string, after: string | null, limit: number): Promise<readonly string[]>;
  /** All remembered ids in pages, each with the checksum of its latest expired entry. Null if an earlier release expired it. */
  rememberedChecksums(pipeline: string): AsyncIterable<readonly RememberedId[]>;
  /** Records events whose discarded dead letters are about to be deleted. A mark lasts as long as its entry or remembered id. */
  markDiscarded(fence: HistoryFence, events: readonly DiscardedEvent[]): Promise<'stored' | 'fenced'>;
  /** Those of the events that are marked as discarded. */
  discarded<Event extends DiscardedEvent>(
    pipeline: string,
    events: readonly Event[],
  ): Promise<readonly Event[]>;
  /**
   * Replaces the erasure marks of these ids, from any process. Neither `expire` nor `forget` deletes one. `erase` needs this method and
   * the next two.
   *
   * @param name a pipeline that has recorded, or a name that begins with a slash, whose marks belong to no pipeline
   */
  markErased?(name: string, marks: readonly ErasureMark[]): Promise<void>;
  /** All erasure marks of these ids. */
  erased?(name: string, ids: readonly string[]): Promise<readonly ErasureMark[]>;
  /** Deletes the content of these entries, from any process. */
  removeContent?(pipeline: string, entries: readonly EntryPlace[]): Promise<void>;
  /**
   * Gives these entries other keys, from any process. A new key has the `keyChecksumOf` of the old one. Without this method, `erase`
   * reports that the history still has the keys.
   */
  replaceKeys?(pipeline: string, entries: readonly (EntryPlace & { readonly key: string })[]): Promise<void>;
  /** Stores a checksum for each row that an operator has accepted as reformatted, from any process. It lasts as long as the id is known. */
  accept?(pipeline: string, rows: readonly IdChecksum[]): Promise<void>;
  /** The checksum that was last accepted for each of the ids that has one. */
  accepted?(pipeline: string, ids: readonly string[]): Promise<ReadonlyMap<string, number | null>>;
  /**
   * Adds notes to the stories of their events, in order and from any process. A story is deleted when its event's entry expires, and
   * when that event is marked as erased.
   */
  addStories?(pipeline: string, notes: readonly EventStory[]): Promise<void>;
  /** Replaces the error messages in stories that quote an erased key, from any process. A store with `addStories` needs it. */
  removeQuotes?(pipeline: string, isQuoted: (message: string) => boolean): Promise<void>;
  /** Without this method and `addStories`, `history` shows no times of delivery, no ignored events and no past failures. */
  outcomes?(pipeline: string, ids: readonly string[]): Promise<ReadonlyMap<string, RecordedOutcomes>>;
  /** Deletes remembered ids, once their rows are gone. */
  forget(fence: HistoryFence, ids: readonly string[]): Promise<'stored' | 'fenced'>;
  /** Tidies a small part of the history, which changes no answer. False if nothing of an earlier release was left to convert, or if fenced. */
  compact?(fence: HistoryFence): Promise<boolean>;
}
