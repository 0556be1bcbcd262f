import type { FailureHistory } from '../../errors/failure-history.js';
import type { ShortError } from '../../errors/short-error.js';

/** The last error of a waiting dead letter. */
export interface DeadLetterFailure {
  /** The dead letter's number. */
  readonly id: string;
  readonly key: string;
  readonly eventId: string;
  readonly error: ShortError;
  readonly history?: FailureHistory;
}

/** A dead letter that is not handled. A `released` one is on its way to the handler, and `skipped` includes discarded. */
export interface DeadLetterOutcome {
  readonly key: string;
  /** The id of its event. */
  readonly id: string;
  readonly outcome: 'parked' | 'released' | 'skipped';
}

/** A key with waiting dead letters. The reason and the error are those of the first one. */
export interface WaitingKey {
  readonly key: string;
  /** A `DeadLetterReason`. */
  readonly reason: string;
  readonly error: ShortError | null;
  /**
   * When it is or was released, ISO 8601 UTC; null if it waits for an operator. It is the start of 1970 for a key that an operator
   * has released, or that has overflowed.
   */
  readonly releaseAt: string | null;
  /** The number of its waiting dead letters. */
  readonly letters?: number;
  /** The first one's number, and its event. */
  readonly first?: {
    readonly letter: string;
    readonly id: string;
    readonly type: string | null;
    readonly position: string;
    readonly committedAt: string;
  };
}

/** Queries over all of a pipeline's dead letters that read no payloads. */
export interface DeadLetterOverview {
  /** The number of keys that wait for an operator or a scheduled retry. Released keys do not count. */
  parkedKeys(pipeline: string): Promise<number>;
  /** Waiting dead letters that have failed, by number. The end is an empty page. */
  failures(pipeline: string, after: string | null): Promise<readonly DeadLetterFailure[]>;
  /**
   * Up to `limit` keys, those that wait longest first, or only those among `keys`. If absent, the dead letters are listed,
   * which shows no release.
   */
  waitingKeys?(
    pipeline: string,
    keys: readonly string[] | null,
    limit: number,
  ): Promise<readonly WaitingKey[]>;
  /** The key of a dead letter that begins with `prefix` and satisfies `matches`; null if there is none. */
  findKey(pipeline: string, prefix: string, matches: (key: string) => boolean): Promise<string | null>;
}
