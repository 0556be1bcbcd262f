import type { DeadLetter } from '@strandline/core';
import type { SessionContext } from '../engine/session-context.js';
import { errorFields } from '../support/error-fields.js';
import type { Attempts, Exhausted } from './attempts.js';
import type { FollowerWriter } from './follower-writer.js';
import type { HandledBuffer } from './handled-buffer.js';
import type { FailedCall } from './letter-caller.js';
import { newRound, type RetryRounds } from './retry-rounds.js';
import type { Schedule } from './schedule.js';
import type { DeadLetterTable } from './table.js';

interface RedeliveryParts {
  readonly table: DeadLetterTable;
  readonly followers: FollowerWriter;
  readonly attempts: Attempts;
  readonly rounds: RetryRounds;
  readonly schedule: Schedule;
}

/** What the caller provides for one key. */
export interface KeyRelease {
  readonly handled: HandledBuffer;
  /** Called for each dead letter that is handled or skipped. */
  readonly done: (letter: DeadLetter) => void;
  /** Whether other released keys wait. */
  readonly isCrowded: () => boolean;
}

export type PageOutcome = 'done' | 'parked' | 'backoff' | 'stopped';

/** Delivers a page of one key's dead letters in order, and applies the failure policy to one that runs out of retries. */
export class Redelivery {
  readonly #context: SessionContext;
  readonly #parts: RedeliveryParts;

  constructor(context: SessionContext, parts: RedeliveryParts) {
    this.#context = context;
    this.#parts = parts;
  }

  async run(page: readonly DeadLetter[], release: KeyRelease): Promise<PageOutcome> {
    const { attempts, rounds } = this.#parts;
    /** Up to this index, dead letters are from a batch that failed, and run one by one. */
    let narrowed = 0;
    let index = 0;
    /** The call in which the handler has reported the failure of the dead letter at `index`. */
    let reported: FailedCall | undefined;
    for (let first = page[index]; first !== undefined; first = page[index]) {
      const isAlone = index < narrowed || reported !== undefined;
      const round = rounds.resume(first) ?? newRound(first, isAlone ? 1 : this.#batchAt(page, index));
      const letters = [first, ...page.slice(index + 1, index + round.size)] as const;
      const outcome = await attempts.run(letters, round, release.isCrowded, reported);
      reported = undefined;
      if (outcome === 'stopped' || outcome === 'backoff') {
        if (round.calls > 0 || outcome === 'backoff') rounds.suspend(first.event.key, round);
        return outcome;
      }
      if (outcome !== 'handled' && 'index' in outcome) {
        this.#handled(letters.slice(0, outcome.index), release);
        index += outcome.index;
        reported = outcome;
        continue;
      }
      if (outcome !== 'handled' && letters.length > 1) {
        narrowed = index + letters.length;
        continue;
      }
      if (outcome === 'handled') this.#handled(letters, release);
      else if (!(await this.#giveUp(first, outcome, release))) return 'parked';
      index += letters.length;
    }
    return 'done';
  }

  /** Only events that overflowed untried are batched, as they would have been had they stayed live. */
  #batchAt(page: readonly DeadLetter[], index: number): number {
    const { batch } = this.#context.config;
    const candidates = page.slice(index, index + (batch?.max ?? 1));
    let bytesLeft = batch?.across === undefined ? Infinity : batch.maxBytes;
    const end = candidates.findIndex(({ event, reason, failure }) => {
      bytesLeft -= event.bytes;
      return reason !== 'overflow' || failure !== null || bytesLeft < 0;
    });
    return end < 0 ? candidates.length : Math.max(1, end);
  }

  #handled(letters: readonly DeadLetter[], { handled, done }: KeyRelease): void {
    this.#context.counters.lettersHandled += letters.length;
    for (const letter of letters) {
      this.#parts.schedule.succeeded(letter.event.key);
      handled.add(letter);
      done(letter);
    }
  }

  /** Returns true if the dead letter was skipped and its key may go on. */
  async #giveUp(letter: DeadLetter, { error, failure }: Exhausted, release: KeyRelease): Promise<boolean> {
    const { config, log } = this.#context;
    const { table, followers, schedule } = this.#parts;
    const { key, position, id } = letter.event;
    const fields = { key, position, id, attempt: failure.attempts, err: errorFields(error) };
    if (!(await release.handled.flush())) return false;
    if (config.onFailure === 'skip' && config.recovery.isolates && letter.reason === 'overflow') {
      const result = await table.write(async (store, fence) => store.skipFailed?.(fence, letter, failure));
      if (result !== 'stored') return false;
      release.done(letter);
      log.error(fields, 'handler failed permanently: the event is skipped and kept in the dead-letter table');
      return true;
    }
    const retryAt = schedule.failed(key, error);
    await table.write((store, fence) => store.failed(fence, letter, failure, retryAt));
    followers.headParked(key);
    log.error(
      { ...fields, retryAt },
      'a retried dead letter failed permanently; its key is parked again at the same event',
    );
    return false;
  }
}
