import type { NewDeadLetter, ParkedStrand, Strand } from '@strandline/core';
import type { SessionContext } from '../engine/session-context.js';
import type { Tasks } from '../support/promises.js';
import { problemWarning } from '../support/warnings.js';
import { emit } from '../telemetry/channels.js';
import { RELEASED, type StoredKeys } from './stored-keys.js';
import { WRITE_CHUNK, type DeadLetterTable } from './table.js';

/** Keys that are written concurrently. The store merges their writes. */
const CONCURRENCY = 1_000;
/** The longest time, in milliseconds, for which a busy key's events collect. */
const COLLECT = 100;

interface FollowerWriterParts {
  readonly keys: StoredKeys;
  readonly table: DeadLetterTable;
  readonly writes: Tasks;
}

/** Stores the events that arrive for parked keys, in order. An event is settled only once it is stored. */
export class FollowerWriter {
  readonly #context: SessionContext;
  readonly #table: DeadLetterTable;
  readonly #writes: Tasks;
  readonly #keys: StoredKeys;
  readonly #full = new Set<string>();
  readonly #collecting: ParkedStrand[] = [];
  #timer: NodeJS.Timeout | undefined;
  #stopped = false;
  #storing = 0;

  constructor(context: SessionContext, { keys, table, writes }: FollowerWriterParts) {
    this.#context = context;
    this.#table = table;
    this.#writes = writes;
    this.#keys = keys;
  }

  /** Parked keys for which the table has no capacity. */
  get fullKeys(): readonly string[] {
    return [...this.#full].sort();
  }

  /** Starts every write that may start now. */
  pump(): void {
    if (this.#collecting.length > 0 && this.#isWindowTight()) this.#endCollecting();
    while (this.#storing < CONCURRENCY) {
      const strand = this.#context.executor.parked.take(WRITE_CHUNK);
      if (strand === null) return;
      this.#storing += 1;
      this.#writes.add(this.#store(strand));
    }
  }

  /** From now on, events are stored without delay. */
  stopCollecting(): void {
    this.#stopped = true;
    if (this.#collecting.length === 0) return;
    this.#endCollecting();
    this.pump();
  }

  /** Resumes the suspended writes of a key. */
  resume(key: string): void {
    this.#context.executor.parked.resume(key);
    this.pump();
  }

  /** Tries again to store the events that the table had no capacity for. The releaser does so for the keys that it has. */
  resumeFull(): void {
    for (const key of this.#full) if (this.#keys.get(key)?.state.is !== 'delivering') this.resume(key);
  }

  /** Parks a key that has not failed: its further events are stored, and handled from the table. */
  overflow(key: string): void {
    const { executor, log } = this.#context;
    if (executor.parked.has(key)) return;
    executor.parked.divert(key);
    this.#beginOverflow(key);
    log.warn(
      { key },
      'a key has filled its share of the window; its further events ' +
        'overflow to the dead-letter table and are handled from there',
    );
    this.pump();
  }

  /** Like `overflow`, and also moves the key's queued events. Its head, and the rest of a batch in flight, stay live. */
  overflowQueued(strand: Strand): void {
    const { parked, groups } = this.#context.executor;
    parked.divertQueued(strand);
    this.#beginOverflow(strand.key);
    this.#keys.get(strand.key)?.noteHead(strand.head.event, groups);
  }

  unparked(key: string): void {
    this.#full.delete(key);
  }

  #beginOverflow(key: string): void {
    const { labels } = this.#context;
    this.#keys.set(key, RELEASED).isOverflow = true;
    emit('strandline:key:parked', () => ({ ...labels, key }));
  }

  /** A key whose events arrived during its write would otherwise keep the table busy with a few rows at a time. */
  #collectIfBusy(strand: ParkedStrand): void {
    const queued = strand.length - strand.storing;
    if (queued === 0 || queued >= WRITE_CHUNK || this.#stopped) return;
    strand.collecting = true;
    this.#collecting.push(strand);
    this.#timer ??= setTimeout(
      () => {
        this.#endCollecting();
        this.pump();
      },
      Math.min(COLLECT, this.#context.config.commitInterval),
    );
  }

  #endCollecting(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const strand of this.#collecting.splice(0)) this.#context.executor.parked.collected(strand);
  }

  #isWindowTight(): boolean {
    const { window } = this.#context.config;
    const { unsettled, bytes } = this.#context.executor.progress;
    return 2 * unsettled >= window.events || 2 * bytes >= window.bytes;
  }

  async #store(strand: ParkedStrand): Promise<void> {
    const { executor, log } = this.#context;
    const { key, storing } = strand;
    const stored = this.#keys.get(key);
    const reason = stored?.isOverflow === true ? 'overflow' : 'behind';
    const letters = strand
      .first(storing)
      .map(({ event }): NewDeadLetter => ({ event, reason, failure: null }));
    const result = await this.#table.park(key, letters, 'behind');
    this.#storing -= 1;
    if (result === 'stored') {
      if (stored !== undefined) stored.letters += storing;
      this.#full.delete(key);
      this.#table.reportStored(
        key,
        reason,
        letters.map(({ event }) => event),
      );
      this.#collectIfBusy(strand);
      executor.parked.stored(strand);
    } else if (result === 'full' && !executor.parked.retrySmaller(strand) && !this.#full.has(key)) {
      this.#full.add(key);
      log.error(
        { key, position: strand.oldest?.position, ...problemWarning('DEAD_LETTERS_FULL') },
        'the dead-letter table is full or rejected the next event of a parked key, which now holds back ' +
          'the offset; other keys continue',
      );
    }
    this.#context.advance();
  }
}
