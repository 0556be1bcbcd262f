import { invariant } from '@strandline/core';
import { BATCH_OVERHEAD, encodeBatch, type Compression } from '../wire/record-batch.js';
import { RECORD_OVERHEAD, type EncodedRecord } from '../wire/record.js';
import type { Submission } from './submission.js';
import type { BatchOutcome } from './verdict.js';

/** The producer id and epoch under which a partition's batches are sent. */
export interface ProducerIdAndEpoch {
  readonly producerId: bigint;
  readonly epoch: number;
}

export interface BatchLimits {
  readonly events: number;
  readonly bytes: number;
}

/** As a literal, V8 could allocate it in the old generation, where it would retain its handler call until a full collection. */
class Item {
  constructor(
    readonly record: EncodedRecord,
    readonly submission: Submission,
  ) {}
}

/** Records that are sent together. The bytes do not change until the batch's outcome is known. */
interface Batch {
  readonly items: readonly Item[];
  readonly bytes: Buffer;
  attempts: number;
}

/** Creates the error for rejected records from the broker's error code. */
type RejectionError = (code: string, what: 'too-large' | 'invalid' | 'refused') => Error;

/** Sequence numbers are signed 32-bit integers. */
const SEQUENCES = 2 ** 31;

/**
 * The pending records of one partition, in order. At most one batch is sealed at a time, and it is resent unchanged until
 * its outcome is known. The next batch is sealed only when every earlier record is written or certainly not written, so
 * records are never skipped or reordered.
 *
 *     nothing sealed ── seal ──► sealed ── sent ──► in flight
 *          ▲                       ▲ ▲                 │
 *          │                       │ └─ unknown ───────┤  the same bytes
 *          │                       └─ out of sequence ─┤  the same records, in a new epoch
 *          └─ written, or certainly not ───────────────┘
 *
 * A new epoch makes the broker refuse late copies of batches from the previous one.
 */
export class PartitionQueue {
  readonly topic: string;
  readonly partition: number;
  /** Null while the partition has no leader. */
  leader: number | null;
  /** When the partition first went missing from the metadata, in monotonic milliseconds. Null while it is present. */
  missingSince: number | null = null;
  readonly #limits: BatchLimits;
  readonly #compression: Compression;
  #idAndEpoch: ProducerIdAndEpoch | null = null;
  #outdated: ProducerIdAndEpoch | null = null;
  #sequence = 0;
  #items: Item[] = [];
  #sealed: Batch | null = null;
  #isInFlight = false;
  /** Set after a batch was split: the current limit of records per batch, and how many of its records remain. */
  #split: { limit: number; left: number } | null = null;
  #failedAttempts = 0;

  constructor(
    at: { readonly topic: string; readonly partition: number; readonly leader: number | null },
    limits: BatchLimits,
    compression: Compression,
  ) {
    this.topic = at.topic;
    this.partition = at.partition;
    this.leader = at.leader;
    this.#limits = limits;
    this.#compression = compression;
  }

  /** No batch can be sealed while this is null. */
  get idAndEpoch(): ProducerIdAndEpoch | null {
    return this.#idAndEpoch;
  }

  /** The producer id and epoch that this partition may no longer use. It needs a later epoch or another producer id. */
  get outdated(): ProducerIdAndEpoch | null {
    return this.#outdated;
  }

  get isInFlight(): boolean {
    return this.#isInFlight;
  }

  /** Consecutive attempts that made no progress. */
  get failedAttempts(): number {
    return this.#failedAttempts;
  }

  /** The number of records not yet written. */
  get length(): number {
    return this.#items.length + (this.#sealed?.items.length ?? 0);
  }

  get oldest(): Submission | null {
    for (const submission of this.#waiting()) return submission;
    return null;
  }

  /**
   * Fails the submissions whose signal has aborted, among those that began in sweep `newest` or earlier. Signals are
   * polled because creating and listening to one per event would cost more than publishing the event.
   */
  sweep(newest: number, errorOf: (reason: unknown) => unknown = (reason) => reason): void {
    for (const submission of this.#waiting()) {
      if (submission.since > newest) return;
      const { signal } = submission.context;
      if (signal.aborted) submission.fail(errorOf(signal.reason));
    }
  }

  add(submission: Submission, records: readonly EncodedRecord[]): void {
    for (const record of records) this.#items.push(new Item(record, submission));
  }

  dropEnded(): void {
    this.#items = this.#items.filter(({ submission }) => !submission.hasEnded);
    if (this.#isInFlight) return;
    if (this.#sealed?.items.every(({ submission }) => submission.hasEnded) === true) this.#abandon();
  }

  /** Starts at sequence 0 under an epoch that this partition has not used yet. */
  identify(idAndEpoch: ProducerIdAndEpoch): void {
    this.#idAndEpoch = idAndEpoch;
    this.#outdated = null;
    this.#sequence = 0;
  }

  /** Returns the batch to send next, or null if there is none. */
  seal(): Buffer | null {
    invariant(!this.#isInFlight, 'A partition has one batch in flight.');
    if (this.#failedAttempts > 0) this.dropEnded();
    this.#sealed ??= this.#next();
    return this.#sealed?.bytes ?? null;
  }

  sent(): void {
    invariant(this.#sealed !== null && !this.#isInFlight, 'A batch is sealed before it is sent.');
    this.#sealed.attempts += 1;
    this.#isInFlight = true;
  }

  /** Records that the batch in flight got no response, or one that leaves its outcome unknown. */
  settleUnknown(): void {
    invariant(this.#isInFlight, 'A batch is sent before it is settled.');
    this.#isInFlight = false;
    this.#failedAttempts += 1;
  }

  /** Applies the broker's verdict to the batch in flight. */
  settle(verdict: BatchOutcome, reason: RejectionError): void {
    if (verdict.kind === 'retry' || verdict.kind === 'moved') {
      this.settleUnknown();
      return;
    }
    const batch = this.#sealed;
    invariant(batch !== null && this.#isInFlight, 'A batch is sent before it is settled.');
    this.#isInFlight = false;
    this.#failedAttempts = verdict.kind === 'out-of-sequence' ? this.#failedAttempts + 1 : 0;
    this.#sealed = null;
    switch (verdict.kind) {
      case 'written':
        this.#sequence = (this.#sequence + batch.items.length) % SEQUENCES;
        this.#taken(batch.items.length);
        this.#widen();
        for (const { submission } of batch.items) submission.written();
        return;
      case 'out-of-sequence':
        this.#newEpoch();
        this.#items.unshift(...batch.items);
        return;
      case 'refused':
        this.#notWritten(batch);
        for (const { submission } of batch.items) submission.fail(reason(verdict.code, 'refused'));
        return;
      case 'too-large':
      case 'invalid':
        this.#notWritten(batch);
        this.#failInvalid(batch, verdict.kind === 'invalid' ? verdict.recordIndexes : [], () =>
          reason(verdict.code, verdict.kind),
        );
    }
  }

  /** Fails all submissions because the partition no longer exists. The sequence state is kept in case it reappears. */
  failAll(error: Error): void {
    for (const { submission } of [...(this.#sealed?.items ?? []), ...this.#items]) submission.fail(error);
    this.dropEnded();
  }

  /** Counts the lack of a leader as a failed attempt, so that the backoff grows. */
  waitForLeader(): void {
    this.#failedAttempts += 1;
  }

  /** Oldest first. */
  *#waiting(): Generator<Submission> {
    for (const { submission } of this.#sealed?.items ?? []) if (!submission.hasEnded) yield submission;
    for (const { submission } of this.#items) if (!submission.hasEnded) yield submission;
  }

  #next(): Batch | null {
    if (this.#idAndEpoch === null) return null;
    const limit = this.#split?.limit ?? this.#limits.events;
    const items: Item[] = [];
    let bytes = BATCH_OVERHEAD;
    let scanned = 0;
    for (const item of this.#items) {
      if (!item.submission.hasEnded) {
        const size = item.record.size + RECORD_OVERHEAD;
        if (items.length >= limit || (items.length > 0 && bytes + size > this.#limits.bytes)) break;
        items.push(item);
        bytes += size;
      }
      scanned += 1;
    }
    this.#items = scanned === this.#items.length ? [] : this.#items.slice(scanned);
    this.#taken(scanned - items.length);
    if (items.length === 0) return null;
    const idempotence = { ...this.#idAndEpoch, sequence: this.#sequence };
    const records = items.map(({ record }) => record);
    return { items, bytes: encodeBatch(records, idempotence, this.#compression), attempts: 0 };
  }

  /** Fails the offending records and requeues the rest. If the broker named none of several, the batch is bisected. */
  #failInvalid(batch: Batch, recordIndexes: readonly number[], error: () => Error): void {
    const { items } = batch;
    const invalid = items.length === 1 ? items : items.filter((_, index) => recordIndexes.includes(index));
    for (const { submission } of invalid) submission.fail(error());
    this.#items.unshift(...items.filter((item) => !invalid.includes(item)));
    if (invalid.length > 0) {
      this.#taken(invalid.length);
      this.#widen();
    } else {
      const left = Math.max(this.#split?.left ?? 0, items.length);
      this.#split = { limit: Math.ceil(items.length / 2), left };
    }
  }

  /**
   * Doubles the limit again, so that one bad record does not make the rest of a large batch go one record at a time.
   */
  #widen(): void {
    if (this.#split !== null) this.#split.limit *= 2;
  }

  #taken(records: number): void {
    if (this.#split === null) return;
    this.#split.left -= records;
    if (this.#split.left <= 0) this.#split = null;
  }

  /**
   * If a rejected batch was sent more than once, an earlier copy may still be in transit. A new epoch fences that copy.
   */
  #notWritten(batch: Batch): void {
    if (batch.attempts > 1) this.#newEpoch();
  }

  /** Drops the sealed batch after all its submissions have ended. It may or may not have been written. */
  #abandon(): void {
    const attempts = this.#sealed?.attempts ?? 0;
    this.#sealed = null;
    this.#failedAttempts = 0;
    if (attempts > 0) this.#newEpoch();
  }

  #newEpoch(): void {
    invariant(this.#idAndEpoch !== null, 'A batch that was sent had an epoch.');
    this.#sequence = 0;
    this.#outdated = this.#idAndEpoch;
    this.#idAndEpoch = null;
  }
}
