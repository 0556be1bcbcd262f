/**
 * The error codes of this package. All except `OUTBOX_NOT_PARTITIONED` are thrown before any statement is sent, so the
 * application's transaction is unaffected. Database errors pass through unchanged, so existing retry logic still works.
 *
 * - `OUTBOX_CONFIG`: invalid options, or an executor that does not support the operation.
 * - `OUTBOX_EVENT`: the event's id, type, headers or columns are invalid.
 * - `OUTBOX_KEY`: the key is missing, too long, or would not be read back unchanged.
 * - `OUTBOX_PAYLOAD`: part of the payload would be lost or changed in JSON.
 * - `OUTBOX_PAYLOAD_TOO_LARGE`: the payload exceeds `limits.payload`.
 * - `OUTBOX_NOT_PARTITIONED`: the table is missing or not partitioned.
 */
export type OutboxErrorCode =
  | 'OUTBOX_CONFIG'
  | 'OUTBOX_EVENT'
  | 'OUTBOX_KEY'
  | 'OUTBOX_PAYLOAD'
  | 'OUTBOX_PAYLOAD_TOO_LARGE'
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
