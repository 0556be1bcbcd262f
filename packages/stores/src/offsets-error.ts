import {
  advise,
  strandline,
  StrandlineError,
  type ErrorDetails,
  type Remedy,
  type RemedyLike,
} from '@strandline/core';

/** The error codes of the offset stores. The first two are transient. */
export type OffsetsErrorCode =
  /**
   * The store is unreachable, out of space or short of replicas, or its directory cannot be written. Fix the store. A running
   * pipeline retries, and pauses after one window of events.
   */
  | 'OFFSETS_UNAVAILABLE'
  /** The Redis server is a replica. The store reconnects; if it persists, connect to the primary or use Sentinel. */
  | 'OFFSETS_READONLY'
  /** Redis rejected the login or a command. Check the credentials and the ACL. */
  | 'OFFSETS_AUTH'
  /** A key or file is damaged, belongs to another program, or is from a newer release. Follow the message. */
  | 'OFFSETS_CORRUPT'
  /** An option or the pipeline's name is invalid, or the server is not of the configured kind. Correct what the message names. */
  | 'OFFSETS_CONFIG'
  /** The call came after `close()`, or was interrupted by it. Create a new store. */
  | 'OFFSETS_CLOSED';

const transientCodes: ReadonlySet<OffsetsErrorCode> = new Set(['OFFSETS_UNAVAILABLE', 'OFFSETS_READONLY']);

/** An error from an offset store. Neither it nor its `cause` contains credentials. */
export class OffsetsError extends StrandlineError<OffsetsErrorCode> {
  override readonly name = 'OffsetsError';

  constructor(code: OffsetsErrorCode, problem: string, remedy: RemedyLike, details: ErrorDetails = {}) {
    super(code, problem, remedy, { transient: transientCodes.has(code), ...details });
  }
}

/**
 * Throws `OFFSETS_CONFIG` for a name that cannot be stored. A lone surrogate becomes U+FFFD in UTF-8, so two such names
 * could share a key or directory.
 */
export function checkName(pipeline: string): void {
  const isValid = pipeline !== '' && !/\p{Surrogate}/u.test(pipeline);
  if (isValid) return;
  const problem = pipeline === '' ? 'is empty' : 'is not valid Unicode';
  throw new OffsetsError(
    'OFFSETS_CONFIG',
    `The pipeline's name ${problem}.`,
    'Give the pipeline another name.',
  );
}

/** What follows the deletion of a damaged offset. Only the operator knows up to where the events were handled. */
export const AFTER_DELETING: Remedy = advise`A pipeline with a SQL store then continues from its checkpoint. For any other, set the offset to a point in the range that ${strandline('offsets', 'show')} prints.`;
