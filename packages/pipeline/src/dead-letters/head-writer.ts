import { readThrown, type LetterResult, type NewLetter, type Strand } from '@strandline/core';
import type { HaltedKeys } from '../engine/halted-keys.js';
import type { SessionContext } from '../engine/session-context.js';
import { errorFields } from '../support/error-fields.js';
import { HandlerCrashError } from '../support/errors.js';
import type { Tasks } from '../support/promises.js';
import { emit } from '../telemetry/channels.js';
import type { CatchUp } from './catch-up.js';
import { failureOf, lastFailureOf } from './failure.js';
import type { FollowerWriter } from './follower-writer.js';
import type { ReleasedKeys } from './released-keys.js';
import type { RetryRounds } from './retry-rounds.js';
import type { Schedule } from './schedule.js';
import { WRITE_CHUNK, type DeadLetterTable } from './table.js';

const OUTCOMES = {
  parked: 'the key is parked, and its later events wait in the dead-letter table',
  skipped: 'the event is skipped and kept in the dead-letter table',
};

interface HeadWriterParts {
  readonly table: DeadLetterTable;
  readonly catchUp: CatchUp;
  readonly followers: FollowerWriter;
  readonly released: ReleasedKeys;
  readonly rounds: RetryRounds;
  readonly halted: HaltedKeys;
  readonly schedule: Schedule;
  readonly writes: Tasks;
}

/** Null when the session ended before the table answered. */
type Written = Promise<LetterResult | null>;

/** Stores the head of a strand that is out of retries or that an operator gives up. The strand waits until it is stored. */
export class HeadWriter {
  readonly #context: SessionContext;
  readonly #parts: HeadWriterParts;
  /** How far the parking of a key has come, for `restore` after the table turns out to be full. */
  readonly #begun = new Map<string, 'followers diverted' | 'partly stored'>();

  constructor(context: SessionContext, parts: HeadWriterParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Applies `onFailure`. */
  exhausted(strand: Strand, error: unknown): void {
    const { onFailure } = this.#context.config;
    if (onFailure === 'halt') {
      this.#halt(strand, error);
      return;
    }
    const reason = readThrown(error).isError && error instanceof HandlerCrashError ? 'crash' : 'failed';
    const letter: NewLetter = { event: strand.head.event, reason, failure: failureOf(strand, error) };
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
   * Moves a held or failing strand to the table with its head, to be released at once. The caller keeps it to
   * `WRITE_CHUNK` events, so that it is stored whole or not at all.
   */
  overflow(strand: Strand, refused: () => void): void {
    const { failures, strands } = this.#context.executor;
    const failure = lastFailureOf(strand);
    this.#parts.rounds.adopt(strand, failure, this.#context.gate.spentBy(strand));
    failures.giveUp(strand);
    void this.#store(strand, { event: strand.head.event, reason: 'overflow', failure }, 'park', () => {
      this.#parts.rounds.forget(strand.key);
      this.restore(strand);
      strands.requeue(strand);
      refused();
    });
  }

  /**
   * Undoes an unfinished attempt to park the strand. False when some of its live events are already in the table: it can
   * then only be parked, or they would be handled twice.
   */
  restore(strand: Strand): boolean {
    if (this.#begun.get(strand.key) === 'partly stored') return false;
    if (this.#begun.delete(strand.key)) this.#context.executor.parked.restoreFollowers(strand);
    return true;
  }

  #store(strand: Strand, letter: NewLetter, how: 'park' | 'skip', whenFull: () => void): Written {
    const written = how === 'park' ? this.#park(strand, letter) : this.#skip(strand, letter);
    const done = written.then((result) => {
      if (result === 'full') whenFull();
      this.#context.advance();
      return result;
    });
    this.#parts.writes.add(done);
    return done;
  }

  async #skip(strand: Strand, letter: NewLetter): Written {
    const result = await this.#parts.table.skip(letter);
    if (result !== 'stored') return result;
    this.#report(strand, letter, 'skipped');
    this.#context.executor.failures.skip(strand);
    return result;
  }

  async #park(strand: Strand, letter: NewLetter): Written {
    const { executor, labels } = this.#context;
    const { catchUp, followers, released, schedule } = this.#parts;
    const { key } = strand;
    // All events before the dead letters of an earlier session must be here, to be stored in front of them.
    if (catchUp.isAhead(key) && !(await catchUp.untilReached(key))) return null;
    const hasFailed = letter.reason === 'failed' || letter.reason === 'crash';
    const retryAt = hasFailed ? schedule.failed(key, strand.lastError) : null;
    const result = await (executor.parked.has(key)
      ? this.#parkInFront(strand, letter, retryAt)
      : this.#parkFirst(strand, letter, retryAt));
    if (result !== 'stored') return result;
    this.#begun.delete(key);
    if (letter.reason === 'overflow') followers.headOverflowed(key);
    else followers.headParked(key);
    released.invalidate(key);
    emit('strandline:key:parked', () => ({ ...labels, key }));
    return result;
  }

  /** The head becomes the key's first dead letter. */
  async #parkFirst(strand: Strand, letter: NewLetter, retryAt: string | null): Written {
    const { parked, failures } = this.#context.executor;
    parked.divertFollowers(strand);
    this.#begun.set(strand.key, 'followers diverted');
    const result = await this.#parts.table.park(strand.key, [letter], 'behind', retryAt);
    if (result !== 'stored') return result;
    this.#report(strand, letter, 'parked');
    failures.skip(strand);
    parked.resume(strand.key);
    return result;
  }

  /**
   * The table has later events of the key, so all its live events go in front of them, last chunk first. A crash in between
   * leaves a suffix stored, and the log delivers the rest again.
   */
  async #parkInFront(strand: Strand, letter: NewLetter, retryAt: string | null): Written {
    const { table } = this.#parts;
    const behind = strand.events().slice(1);
    const reason = letter.reason === 'overflow' ? 'overflow' : 'behind';
    const live = [letter, ...behind.map((event): NewLetter => ({ event, reason, failure: null }))];
    for (let end = live.length; end > 0; end -= WRITE_CHUNK) {
      const chunk = live.slice(Math.max(0, end - WRITE_CHUNK), end);
      const result = await table.park(strand.key, chunk, 'front', retryAt);
      if (result !== 'stored') return result;
      this.#begun.set(strand.key, 'partly stored');
    }
    this.#report(strand, letter, 'parked');
    if (behind.length > 0) table.reportStored(strand.key, reason, behind.length);
    this.#context.executor.failures.skipAll(strand);
    return 'stored';
  }

  #report(strand: Strand, { event, reason }: NewLetter, outcome: keyof typeof OUTCOMES): void {
    const { history, log } = this.#context;
    const { key, position, id } = event;
    const fields = { key, position, id, attempt: strand.attempt };
    const text = OUTCOMES[outcome];
    this.#parts.table.reportStored(key, outcome === 'skipped' ? outcome : reason, 1);
    if (reason === 'overflow') return;
    if (reason === 'operator') log.warn(fields, `operator command: ${text}`);
    else log.error({ ...fields, err: errorFields(strand.lastError) }, `handler failed permanently: ${text}`);
    history.addHead(strand, outcome);
  }

  #halt(strand: Strand, error: unknown, problem?: string): void {
    this.#context.history.addHead(strand, 'halted');
    this.#parts.halted.halt(strand, error, problem, () => {
      if (this.restore(strand)) this.#parts.halted.retry(strand);
      else if (this.#context.executor.failures.giveUp(strand)) this.exhausted(strand, error);
    });
  }
}
