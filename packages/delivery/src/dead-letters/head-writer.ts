import {
  invariant,
  isUndeliverable,
  type DeadLetterResult,
  type NewDeadLetter,
  type Strand,
} from '@strandline/core';
import type { HaltedKeys } from '../engine/halted-keys.js';
import type { SessionContext } from '../engine/session-context.js';
import { errorFields } from '../support/error-fields.js';
import type { Tasks } from '../support/promises.js';
import { problemWarning } from '../support/warnings.js';
import { emit } from '../telemetry/channels.js';
import type { CatchUp } from './catch-up.js';
import { isCrash } from './crash-detector.js';
import { failureOf, lastFailureOf, scheduleRetry } from './failure.js';
import type { ReleasedKeys } from './released-keys.js';
import { saveAttempts, type SavedAttempts } from './saved-attempts.js';
import { PARKED, RELEASED, type StoredKey, type StoredKeys } from './stored-keys.js';
import { WRITE_CHUNK, type DeadLetterTable } from './table.js';

const OUTCOMES = {
  parked: 'the key is parked, and its later events wait in the dead-letter table',
  skipped: 'the event is skipped and kept in the dead-letter table',
};

interface HeadWriterParts {
  readonly table: DeadLetterTable;
  readonly catchUp: CatchUp;
  readonly keys: StoredKeys;
  readonly released: ReleasedKeys;
  readonly halted: HaltedKeys;
  readonly writes: Tasks;
  readonly backOff: (strand: Strand, dueAt: number) => void;
}

/** Null when the session ended before the table answered. */
type Written = Promise<DeadLetterResult | null>;

/** Stores the head of a strand that is out of retries or that an operator gives up. The strand waits until it is stored. */
export class HeadWriter {
  readonly #context: SessionContext;
  readonly #parts: HeadWriterParts;

  constructor(context: SessionContext, parts: HeadWriterParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Applies `onFailure`. */
  exhausted(strand: Strand, error: unknown): void {
    const { event } = strand.head;
    if (isUndeliverable(event)) {
      void this.#store(strand, { event, reason: 'undeliverable', failure: null }, 'park', () => {
        this.#halt(
          strand,
          error,
          'an event is undeliverable, and the dead-letter table is full or rejected it',
        );
      });
      return;
    }
    const { onFailure } = this.#context.config;
    if (onFailure === 'halt') {
      this.#halt(strand, error);
      return;
    }
    const reason = isCrash(error) ? 'crash' : 'failed';
    const letter: NewDeadLetter = { event, reason, failure: failureOf(strand, error) };
    void this.#store(strand, letter, onFailure, () => {
      this.#halt(
        strand,
        error,
        'handler failed permanently, and the dead-letter table is full or rejected the event',
      );
    });
  }

  /** An operator parks or skips the head of a strand that is not running. If the table is full, the strand waits as before. */
  giveUp(strand: Strand, how: 'park' | 'skip'): Written {
    const { failures, strands } = this.#context.executor;
    const wasHalted = strand.state === 'halted';
    if (wasHalted) this.restore(strand);
    failures.giveUp(strand);
    const failure = lastFailureOf(strand);
    return this.#store(strand, { event: strand.head.event, reason: 'operator', failure }, how, () => {
      if (this.restore(strand) && !wasHalted) strands.requeue(strand);
      else failures.halt(strand);
    });
  }

  /**
   * Moves a strand that waits to the table with its head, to be released at once. If the table has no room for the head, the
   * strand waits as before.
   */
  overflow(strand: Strand, refused: () => void): void {
    const { failures, strands, holds } = this.#context.executor;
    const failure = lastFailureOf(strand);
    const attempts = saveAttempts(this.#context, strand, true);
    failures.giveUp(strand);
    const letter: NewDeadLetter = { event: strand.head.event, reason: 'overflow', failure };
    void this.#finish(this.#park(strand, letter, attempts), () => {
      this.restore(strand);
      strand.attempts = attempts.calls;
      if (attempts.dueAt > performance.now() && !holds.has(strand.key))
        this.#parts.backOff(strand, attempts.dueAt);
      else strands.requeue(strand);
      refused();
    });
  }

  /**
   * Undoes an unfinished attempt to park the strand. False when some of its live events are already in the table: it can
   * then only be parked, or they would be handled twice.
   */
  restore(strand: Strand): boolean {
    const { keys } = this.#parts;
    const stored = keys.get(strand.key);
    if (stored?.state.is !== 'parking') return true;
    const { before, isPartlyStored } = stored.state;
    if (isPartlyStored) return false;
    if (before === 'live') {
      this.#context.executor.parked.restoreFollowers(strand);
      keys.delete(stored);
    } else keys.set(strand.key, { is: before });
    return true;
  }

  #store(strand: Strand, letter: NewDeadLetter, how: 'park' | 'skip', whenFull: () => void): Written {
    return this.#finish(how === 'park' ? this.#park(strand, letter) : this.#skip(strand, letter), whenFull);
  }

  #finish(written: Written, whenFull: () => void): Written {
    const done = written.then((result) => {
      if (result === 'full') whenFull();
      this.#context.advance();
      return result;
    });
    this.#parts.writes.add(done);
    return done;
  }

  async #skip(strand: Strand, letter: NewDeadLetter): Written {
    const result = await this.#parts.table.skip(letter);
    if (result !== 'stored') return result;
    this.#report(strand, letter, 'skipped');
    this.#context.executor.failures.skip(strand);
    return result;
  }

  /** @param attempts the saved attempts of a head that overflows */
  async #park(strand: Strand, letter: NewDeadLetter, attempts: SavedAttempts | null = null): Written {
    const { config, executor, labels } = this.#context;
    const { catchUp, keys, released } = this.#parts;
    const { key } = strand;
    // All events before the dead letters of an earlier session must be here, to be stored in front of them.
    if (catchUp.isAhead(key) && !(await catchUp.untilReached(key))) return null;
    const wasParked = keys.get(key)?.state.is === 'parked';
    const stored = this.#begin(key);
    stored.noteHead(strand.head.event, executor.groups);
    const hasFailed = letter.reason === 'failed' || letter.reason === 'crash';
    const retryAt = hasFailed ? scheduleRetry(config, stored, strand.lastError) : null;
    if (hasFailed) released.retryAfterOutage(strand, strand.lastError);
    const isOverflow = letter.reason === 'overflow' && !wasParked;
    stored.isOverflow ||= isOverflow;
    const result = await (executor.parked.has(key)
      ? this.#parkInFront(stored, strand, letter, retryAt)
      : this.#parkFirst(stored, strand, letter, retryAt));
    if (result !== 'stored') return result;
    keys.set(key, isOverflow ? RELEASED : PARKED);
    stored.isOverflow = isOverflow;
    stored.attempts = isOverflow ? attempts : null;
    emit('strandline:key:parked', () => ({ ...labels, key }));
    return result;
  }

  #begin(key: string, isPartlyStored = false): StoredKey {
    const { keys } = this.#parts;
    const state = keys.get(key)?.state;
    if (state?.is === 'parking')
      return keys.set(key, { ...state, isPartlyStored: state.isPartlyStored || isPartlyStored });
    const before = state?.is ?? 'live';
    invariant(
      before === 'live' || before === 'parked' || before === 'released',
      () => `the key ${JSON.stringify(key)} has live events while it is ${before}`,
    );
    return keys.set(key, { is: 'parking', before, isPartlyStored });
  }

  /** The head becomes the key's first dead letter. */
  async #parkFirst(
    stored: StoredKey,
    strand: Strand,
    letter: NewDeadLetter,
    retryAt: string | null,
  ): Written {
    const { parked, failures } = this.#context.executor;
    parked.divertFollowers(strand);
    const result = await this.#parts.table.park(strand.key, [letter], 'behind', retryAt);
    if (result !== 'stored') return result;
    this.#report(strand, letter, 'parked');
    stored.letters += 1;
    failures.skip(strand);
    parked.resume(strand.key);
    return result;
  }

  /**
   * The table has later events of the key, so all its live events go in front of them, last chunk first. A crash in between
   * leaves a suffix stored, and the log delivers the rest again.
   *
   * A strand that only overflows must be able to run if a chunk is refused. So each stored chunk leaves it at once.
   */
  async #parkInFront(
    stored: StoredKey,
    strand: Strand,
    letter: NewDeadLetter,
    retryAt: string | null,
  ): Written {
    const { table } = this.#parts;
    const { failures, progress } = this.#context.executor;
    const reason = letter.reason === 'overflow' ? 'overflow' : 'behind';
    const behind = strand.events().slice(1);
    const live = [letter, ...behind.map((event): NewDeadLetter => ({ event, reason, failure: null }))];
    const count = (from: number): void => {
      stored.letters += strand.length - from;
      table.reportStored(strand.key, reason, strand.events().slice(Math.max(1, from)));
    };
    for (let end = live.length; end > 0; end -= WRITE_CHUNK) {
      const start = Math.max(0, end - WRITE_CHUNK);
      const result = await table.park(strand.key, live.slice(start, end), 'front', retryAt);
      if (result !== 'stored') return result;
      if (reason === 'overflow' && start > 0) {
        count(start);
        for (const entry of strand.cut(start)) progress.settle(entry);
      } else this.#begin(strand.key, true);
    }
    this.#report(strand, letter, 'parked');
    count(0);
    failures.skipAll(strand);
    return 'stored';
  }

  #report(strand: Strand, { event, reason }: NewDeadLetter, outcome: keyof typeof OUTCOMES): void {
    const { happenings, log } = this.#context;
    const { key, position, id } = event;
    const fields = { key, position, id, attempt: strand.attempt };
    const text = OUTCOMES[outcome];
    this.#parts.table.reportStored(key, outcome === 'skipped' ? outcome : reason, [event]);
    if (reason === 'overflow') return;
    if (reason === 'operator') this.#context.stories?.acted(event, outcome === 'parked' ? 'park' : 'skip');
    if (reason === 'operator') log.warn(fields, `operator command: ${text}`);
    else if (reason !== 'undeliverable')
      log.error(
        {
          ...fields,
          ...(outcome === 'parked' && problemWarning('KEYS_PARKED')),
          err: errorFields(strand.lastError),
        },
        `handler failed permanently: ${text}`,
      );
    happenings.addHead(strand, outcome);
  }

  #halt(strand: Strand, error: unknown, problem?: string): void {
    this.#context.happenings.addHead(strand, 'halted');
    this.#parts.halted.halt(strand, error, problem, () => {
      if (this.restore(strand)) this.#parts.halted.retry(strand);
      else if (this.#context.executor.failures.giveUp(strand)) this.exhausted(strand, error);
    });
  }
}
