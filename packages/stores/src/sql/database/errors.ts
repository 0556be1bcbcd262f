import { RUN_SETUP, StrandlineError, type ErrorDetails, type RemedyLike } from '@strandline/core';
import { BLOCKED_REMEDY, connectionLimitRemedy } from '@strandline/sql';

/** The error codes of the SQL store. */
export type LettersErrorCode =
  /** An option of `deadLetters()`, the credentials or the database name are wrong. Correct them. Transient while credentials may rotate. */
  | 'LETTERS_CONFIG'
  /** The database is unreachable, locked or cannot write. Check it. Calls are atomic and are retried; keys that need it wait. */
  | 'LETTERS_UNAVAILABLE'
  /**
   * The tables are missing, inaccessible or of another version. Restore a lost table. Otherwise run `strandline setup`, or for a store
   * in `deadLetters` what `strandline migrate` prints.
   */
  | 'LETTERS_SCHEMA'
  /**
   * The database rejected a statement, usually for its size. Transient for an unknown error code. Raise its limits, such as
   * `max_allowed_packet`, or check its log.
   */
  | 'LETTERS_REFUSED'
  /**
   * A stored dead letter is damaged. A retry reads its event from the outbox again. If the key itself is damaged, run the statement
   * that the error prints.
   */
  | 'LETTERS_DAMAGED'
  /** The call came after `close()`, or was interrupted by it. Create a new store. */
  | 'LETTERS_CLOSED';

/** An error from the dead-letter store. Neither it nor its `cause` contains credentials or payloads. */
export class LettersError extends StrandlineError<LettersErrorCode> {
  override readonly name = 'LettersError';

  constructor(code: LettersErrorCode, problem: string, remedy: RemedyLike, details: ErrorDetails = {}) {
    super(code, problem, remedy, { transient: code === 'LETTERS_UNAVAILABLE', ...details });
  }
}

/** The message without its remedy. */
export function problemOf({ message, remedy }: LettersError): string {
  return message.slice(0, message.length - remedy.length).trim();
}

/**
 * The remedy for missing tables or grants. `setup` repairs the store of a config without `deadLetters`. Any other may be in a database that it never sees.
 */
export function setUpOr(
  { createsSchema }: { readonly createsSchema?: boolean },
  byHand: RemedyLike,
): RemedyLike {
  return createsSchema === true ? RUN_SETUP : byHand;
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

/** @param replicaSchema see `Links` */
export function notPrimary(
  name: string,
  problem: string,
  replicaSchema?: string,
  cause?: unknown,
): LettersError {
  const orReplica =
    replicaSchema === undefined
      ? ''
      : ` To read from a replica, name the SQL store on the primary: add deadLetters, with the options { mysql: { url }, schema: '${replicaSchema}' }.`;
  return new LettersError(
    'LETTERS_UNAVAILABLE',
    `The dead-letter table at ${name} is unavailable: ${problem}.`,
    `Check that the address leads to a writable primary.${orReplica} ${RETRIES}`,
    cause === undefined ? {} : { cause },
  );
}

/** Follows the statement that a table is missing. The store does not know whether the pipeline has an offset. */
export const PERHAPS_DROPPED =
  "If the pipeline has run, a schema tool may have dropped the store's tables (docs/guides/schema-tools.md), and with them its dead letters, parked events and history.";
