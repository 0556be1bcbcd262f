/**
 * The error codes of this package. All except `OUTBOX_NOT_PARTITIONED` are thrown before any statement is sent, so the
 * application's transaction is unaffected. Database errors pass through unchanged, so existing retry logic still works.
 */
export type OutboxErrorCode =
  /** An option is invalid, or the executor does not support the operation. Correct the argument that the message names. */
  | 'OUTBOX_CONFIG'
  /** A field of the event is invalid, or its headers are too large. Correct the field, or raise `limits.headers`. */
  | 'OUTBOX_EVENT'
  /** The key is missing, too long, or would not be read back unchanged. Pass a key that meets the rule in the message. */
  | 'OUTBOX_KEY'
  /** Part of the payload would be lost or changed in the configured format, or it does not match its schema. Correct the payload or `payloadFormat`. */
  | 'OUTBOX_PAYLOAD'
  /** The payload exceeds `limits.payload`. Store the data elsewhere and send a reference, or raise the limit. */
  | 'OUTBOX_PAYLOAD_TOO_LARGE'
  /**
   * Partition maintenance was called on a table that is not partitioned by day. Create the table with `partitioned: true`, or
   * correct its name.
   */
  | 'OUTBOX_NOT_PARTITIONED';

/** What an error carries beside its message. Never a payload, never a header. */
export interface OutboxErrorDetails {
  readonly cause?: unknown;
  readonly key?: string | undefined;
  /** Bytes. */
  readonly size?: number | undefined;
  /** Bytes. */
  readonly limit?: number | undefined;
}

export class OutboxError extends Error {
  override readonly name = 'OutboxError';
  readonly code: OutboxErrorCode;
  /** How to fix the error. */
  readonly remedy: string;
  readonly key: string | undefined;
  readonly size: number | undefined;
  readonly limit: number | undefined;

  constructor(code: OutboxErrorCode, problem: string, remedy: string, details: OutboxErrorDetails = {}) {
    super(`${problem} ${remedy}`, details.cause === undefined ? undefined : { cause: details.cause });
    this.code = code;
    this.remedy = remedy;
    this.key = details.key;
    this.size = details.size;
    this.limit = details.limit;
  }
}

export function configError(problem: string, remedy = 'Correct the options.'): OutboxError {
  return new OutboxError('OUTBOX_CONFIG', problem, remedy);
}

const LONGEST_KEY_SHOWN = 80;

/** Tells which event a sentence is about. */
export function eventOf(key: string): string {
  const shown = key.length > LONGEST_KEY_SHOWN ? `${key.slice(0, LONGEST_KEY_SHOWN)}…` : key;
  return `the event with key ${JSON.stringify(shown)}`;
}

export function eventError(problem: string, remedy: string, key?: string): OutboxError {
  return new OutboxError('OUTBOX_EVENT', problem, remedy, { key });
}

export function keyError(problem: string, remedy: string): OutboxError {
  return new OutboxError('OUTBOX_KEY', problem, remedy);
}
