import { PermanentError, StrandlineError } from '@strandline/core';

/**
 * The error codes of the broker relays. No message contains a payload, a header value or a credential. A client's error is
 * never kept as a `cause`, because it may contain the request.
 *
 * - `BROKER_CONFIG`: an option is invalid, or names a queue or topic that is not FIFO.
 * - `BROKER_CLIENT`: the broker's client library is not installed.
 * - `BROKER_UNAVAILABLE`: the connection failed or the broker did not answer, so the message may have been stored.
 * - `BROKER_PRIVILEGE`: the broker refused the login or the operation.
 * - `BROKER_UNROUTABLE`: no queue, topic, exchange, binding or stream takes the message.
 * - `BROKER_REJECTED`: the broker did not accept the message.
 * - `BROKER_MESSAGE`: the options give no valid subject, routing key or headers for the event.
 * - `BROKER_TOO_LARGE`: the message exceeds a size limit.
 */
export type BrokerErrorCode =
  | 'BROKER_CONFIG'
  | 'BROKER_CLIENT'
  | 'BROKER_UNAVAILABLE'
  | 'BROKER_PRIVILEGE'
  | 'BROKER_UNROUTABLE'
  | 'BROKER_REJECTED'
  | 'BROKER_MESSAGE'
  | 'BROKER_TOO_LARGE';

/** A failure to publish that a retry may fix, an invalid option, or a missing client library. */
export class BrokerError extends StrandlineError<BrokerErrorCode> {
  override readonly name = 'BrokerError';

  constructor(code: BrokerErrorCode, problem: string, remedy: string) {
    super(code, problem, remedy, { transient: code !== 'BROKER_CONFIG' && code !== 'BROKER_CLIENT' });
  }
}

/** A permanent failure to publish: the failure policy applies at once. */
export class BrokerRefusedError extends PermanentError {
  readonly code: BrokerErrorCode;
  /** What the operator can do about it. */
  readonly remedy: string;

  constructor(code: BrokerErrorCode, problem: string, remedy: string) {
    super(`${problem} ${remedy}`);
    this.code = code;
    this.remedy = remedy;
  }
}

/** @param broker its name and address, without credentials */
export function unavailable(broker: string, reason: string): BrokerError {
  return new BrokerError(
    'BROKER_UNAVAILABLE',
    `${broker} is unavailable (${reason}).`,
    'Check that the broker is running and that this host can reach it. Delivery resumes by itself.',
  );
}

export function timedOut(broker: string, timeout: number): BrokerError {
  return unavailable(broker, `no answer within ${String(timeout)} ms`);
}

export function tooLarge(limit: string, remedy: string): BrokerRefusedError {
  return new BrokerRefusedError(
    'BROKER_TOO_LARGE',
    `The message exceeds ${limit}.`,
    `${remedy} and retry the event, or skip it.`,
  );
}

/** The system's error code, such as `ECONNREFUSED`, or else the class of a client's error. */
export function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return 'unknown error';
  if ('code' in error && typeof error.code === 'string') return error.code;
  return error.cause instanceof Error ? reasonOf(error.cause) : error.name;
}
