import type { ShortError } from './short-error.js';

/** The last error of a waiting dead letter. */
export interface DeadLetterFailure {
  /** The dead letter's number. */
  readonly id: string;
  readonly key: string;
  readonly eventId: string;
  readonly error: ShortError;
}

/** A dead letter that is not handled. A `released` one is on its way to the handler, and `skipped` includes discarded. */
export interface DeadLetterOutcome {
  readonly key: string;
  /** The id of its event. */
  readonly id: string;
  readonly outcome: 'parked' | 'released' | 'skipped';
}

/** Queries over all of a pipeline's dead letters that read no payloads. */
export interface DeadLetterOverview {
  /** The number of keys that wait for an operator or a scheduled retry. Released keys do not count. */
  parkedKeys(pipeline: string): Promise<number>;
  /** Waiting dead letters that have failed, by number. The end is an empty page. */
  failures(pipeline: string, after: string | null): Promise<readonly DeadLetterFailure[]>;
  /** The key of a dead letter that begins with `prefix` and satisfies `matches`; null if there is none. */
  findKey(pipeline: string, prefix: string, matches: (key: string) => boolean): Promise<string | null>;
}
