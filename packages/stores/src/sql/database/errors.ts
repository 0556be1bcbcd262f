import { StrandlineError, type ErrorDetails } from '@strandline/core';
import { BLOCKED_REMEDY, connectionLimitRemedy } from '@strandline/sql';

/**
 * The error codes of the SQL store.
 *
 * - `LETTERS_CONFIG`: the options, credentials or database name are wrong. It is `transient` while credentials may rotate.
 * - `LETTERS_UNAVAILABLE`: the database is unreachable, timed out or cannot write. Calls are atomic and can be retried.
 * - `LETTERS_SCHEMA`: the tables cannot be created, have another version, or may not be used by this user.
 * - `LETTERS_REFUSED`: the database refuses this call. Unless that is `transient`, it never accepts it, as when it is too large.
 * - `LETTERS_CLOSED`: the call came after `close()`, or was interrupted by it.
 */
export type LettersErrorCode =
  | 'LETTERS_CONFIG'
  | 'LETTERS_UNAVAILABLE'
  | 'LETTERS_SCHEMA'
  | 'LETTERS_REFUSED'
  | 'LETTERS_CLOSED';

/** An error from the dead-letter store. Neither it nor its `cause` contains credentials or payloads. */
export class LettersError extends StrandlineError<LettersErrorCode> {
  override readonly name = 'LettersError';

  constructor(code: LettersErrorCode, problem: string, remedy: string, details: ErrorDetails = {}) {
    super(code, problem, remedy, { transient: code === 'LETTERS_UNAVAILABLE', ...details });
  }
}

/** The message without its remedy. */
export function problemOf({ message, remedy }: LettersError): string {
  return message.slice(0, message.length - remedy.length).trim();
}

export function configError(problem: string): LettersError {
  return new LettersError('LETTERS_CONFIG', problem, 'Correct the options of deadLetters({ … }).');
}

export function closedError(name: string): LettersError {
  return new LettersError(
    'LETTERS_CLOSED',
    `The dead-letter store at ${name} is closed.`,
    'Create a new one with deadLetters({ … }). A closed store cannot be reopened.',
  );
}

const RETRIES = 'A running pipeline retries automatically and loses nothing.';

export function unavailable(name: string, problem: string, cause?: unknown): LettersError {
  return new LettersError(
    'LETTERS_UNAVAILABLE',
    `The dead-letter table at ${name} is unavailable: ${problem}.`,
    `${connectionLimitRemedy(cause) ?? 'Check that the database is running and reachable from this machine.'} ${RETRIES}`,
    cause === undefined ? {} : { cause },
  );
}

/** A statement has waited in vain on an open connection. */
export function blocked(name: string, problem: string, cause?: unknown): LettersError {
  return new LettersError(
    'LETTERS_UNAVAILABLE',
    `The dead-letter table at ${name} is unavailable: ${problem}.`,
    BLOCKED_REMEDY,
    { cause, blocked: true },
  );
}

export function notPrimary(name: string, problem: string, cause?: unknown): LettersError {
  return new LettersError(
    'LETTERS_UNAVAILABLE',
    `The dead-letter table at ${name} is unavailable: ${problem}.`,
    `Check that the address leads to a writable primary. ${RETRIES}`,
    cause === undefined ? {} : { cause },
  );
}
