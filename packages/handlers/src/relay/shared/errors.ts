import { withDeadline } from '@strandline/core/timing';
import { PermanentError, StrandlineError } from '@strandline/core';

/**
 * The error codes of the broker relays. No message contains a payload, a header value or a credential. A client's error is
 * never kept as a `cause`, because it may contain the request.
 */
export type BrokerErrorCode =
  /** An option of a broker relay is invalid, or the queue or topic is not FIFO. Correct the option that the message names. */
  | 'BROKER_CONFIG'
  /** The broker's client library is not installed. Run the `npm install` command in the message. */
  | 'BROKER_CLIENT'
  /** The connection failed or no acknowledgement came, so the message may have been stored. Delivery resumes when the broker is back. */
  | 'BROKER_UNAVAILABLE'
  /** The broker refused the login or the operation. Correct the credentials, or grant the permission. */
  | 'BROKER_PRIVILEGE'
  /** No queue, topic, exchange, binding or stream takes the message. Create it; the relay never does. */
  | 'BROKER_UNROUTABLE'
  /** The broker did not accept the message. If it is full, throttling or without a leader, no attempt is spent. Remove the cause. */
  | 'BROKER_REJECTED'
  /** The event has no valid subject, routing key or headers. Correct the option, and retry the event. */
  | 'BROKER_MESSAGE'
  /** The message exceeds a size limit. Raise the limit and retry the event, or skip it. */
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

/** The broker is unreachable, full, throttling or without a leader. That is no fault of an event, so it spends no attempt. */
export class OutageError extends BrokerError {
  readonly isKnownOutage = true;
}

/** @param broker its name and address, without credentials */
export function unavailable(broker: string, reason: string): BrokerError {
  return new OutageError(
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

/**
 * Runs an operation for at most `timeout` milliseconds, and then aborts its signal. It does not wait for the operation to
 * react, because a client can be stuck in a step that ignores signals, such as fetching credentials.
 *
 * @throws BrokerError `BROKER_UNAVAILABLE` at the deadline
 */
export function withBrokerDeadline<T>(
  broker: string,
  timeout: number,
  run: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return withDeadline(timeout, run, () => timedOut(broker, timeout));
}
