import type { DeadLetter, Failure, Position, Strand } from '@strandline/core';

/** One pass of a key's first dead letters through the retry policy. Times are on the monotonic clock. */
export interface Round {
  /** Of the first dead letter. */
  readonly position: Position;
  /** Dead letters in each call: more than one for a batch. */
  readonly size: number;
  /** Calls that have failed, and how many of them count against the policy. */
  calls: number;
  spent: number;
  failingSince: number;
  dueAt: number;
  /** Includes the failures of earlier rounds. */
  failure: Failure | null;
}

export function newRound({ event, failure }: DeadLetter, size: number): Round {
  return { position: event.position, size, calls: 0, spent: 0, failingSince: NaN, dueAt: 0, failure };
}

/**
 * The rounds of keys that wait out a backoff in the table, so that they take no memory for events and hold up no other
 * key. Like the attempts of a live event, a round starts again after a restart.
 */
export class RetryRounds {
  readonly #rounds = new Map<string, Round>();

  suspend(key: string, round: Round): void {
    this.#rounds.set(key, round);
  }

  /** Carries over the attempts of a live head that overflows. */
  adopt(strand: Strand, failure: Failure | null, spent: number): void {
    const { key, attempt: calls, firstFailedAt: failingSince } = strand;
    const { position } = strand.head.event;
    const dueAt = Number.isNaN(strand.dueAt) ? 0 : strand.dueAt;
    this.suspend(key, { position, size: 1, calls, spent, failingSince, dueAt, failure });
  }

  /** Null if the key has no round, or an operator has removed its dead letter meanwhile. */
  resume({ event }: DeadLetter): Round | null {
    const round = this.#rounds.get(event.key);
    this.#rounds.delete(event.key);
    return round?.position === event.position ? round : null;
  }

  isInBackoff(key: string): boolean {
    return (this.#rounds.get(key)?.dueAt ?? 0) > performance.now();
  }

  forget(key: string): void {
    this.#rounds.delete(key);
  }
}
