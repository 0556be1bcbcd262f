import { PermanentError, readThrown, StrandlineError, type ErrorDetails } from '@strandline/core';

/** The error codes of this package. No message contains a payload or a header value. */
export type RelayErrorCode =
  /** An option of `relayKafka()` is invalid. Correct the option that the message names. */
  | 'RELAY_CONFIG'
  /** `topic` gives the event no valid name: 1 to 249 of `a-z A-Z 0-9 . _ -`. Not retried. Correct the option. */
  | 'RELAY_TOPIC'
  /** The `key` or `headers` function returned an invalid value. Not retried. Correct that function. */
  | 'RELAY_RECORD'
  /** The record exceeds a size limit. Not retried. Raise `maxRequestBytes` and the topic's `max.message.bytes`, or write less. */
  | 'RELAY_TOO_LARGE'
  /** The broker rejected the record. Not retried. Check the topic's compaction, timestamp and compression settings. */
  | 'RELAY_REFUSED'
  /** The topic does not exist. Create it; the relay never does. */
  | 'RELAY_TOPIC_MISSING'
  /** The user may not write to the topic. Grant `WRITE` and `DESCRIBE` on it. */
  | 'RELAY_PRIVILEGE'
  /** No broker acknowledged the record within `handlerTimeout`. It spends no attempt. Check the brokers and the partitions. */
  | 'RELAY_UNAVAILABLE';

/** A failure to publish that a retry may fix, or an invalid option. */
export class RelayError extends StrandlineError<RelayErrorCode> {
  override readonly name = 'RelayError';

  constructor(code: RelayErrorCode, problem: string, remedy: string, details: ErrorDetails = {}) {
    super(code, problem, remedy, { transient: code !== 'RELAY_CONFIG', ...details });
  }
}

/** A permanent failure to publish: the failure policy applies at once. */
export class RelayRefusedError extends PermanentError {
  readonly code: RelayErrorCode;
  /** What the operator can do about it. */
  readonly remedy: string;

  constructor(code: RelayErrorCode, problem: string, remedy: string) {
    super(`${problem} ${remedy}`);
    this.code = code;
    this.remedy = remedy;
  }
}

export function configError(problem: string): RelayError {
  return new RelayError('RELAY_CONFIG', problem, 'Correct the options of relayKafka({ … }).');
}

export function topicMissing(topic: string): RelayError {
  return new RelayError(
    'RELAY_TOPIC_MISSING',
    `The topic ${topic} does not exist.`,
    'Create it; the relay does not create topics.',
  );
}

export function notAllowed(topic: string): RelayError {
  return new RelayError(
    'RELAY_PRIVILEGE',
    `This user may not write to the topic ${topic}.`,
    'Grant the user WRITE and DESCRIBE on the topic.',
  );
}

/** What an operator calls the state that a broker's error code reports. */
const CAUSES: readonly (readonly [code: RegExp, cause: string])[] = [
  [/LEADER/, 'a partition has no leader'],
  [/NOT_ENOUGH_REPLICAS/, 'a partition has too few replicas in sync'],
  [/STORAGE/, "a broker's disk is full or has failed"],
  [/THROTTLING/, 'a quota throttles this producer'],
];

/**
 * The error of a call whose signal has aborted. The producer waits only for the brokers, so a call that has run out of time
 * has met an outage, and its event spends no attempt.
 *
 * @param code why the producer waits, if it knows
 */
export function abortError(reason: unknown, code: string | null): unknown {
  if (readThrown(reason).code !== 'HANDLER_TIMEOUT') return reason;
  const cause =
    CAUSES.find(([pattern]) => pattern.test(code ?? ''))?.[1] ?? 'no broker has accepted the record';
  const error = new RelayError(
    'RELAY_UNAVAILABLE',
    `Kafka is unavailable: ${cause} (${code ?? 'no answer within handlerTimeout'}).`,
    "Check the brokers and the topic's partitions. Delivery resumes by itself.",
  );
  return Object.assign(error, { isKnownOutage: true });
}

export function rejectionError(
  topic: string,
  code: string,
  what: 'too-large' | 'invalid' | 'refused',
): Error {
  if (code === 'TOPIC_AUTHORIZATION_FAILED' || code === 'CLUSTER_AUTHORIZATION_FAILED')
    return notAllowed(topic);
  if (what === 'too-large') {
    return new RelayRefusedError(
      'RELAY_TOO_LARGE',
      `The record exceeds the size limit of the topic ${topic} (${code}).`,
      "Raise the topic's max.message.bytes and its consumers' fetch size, or write smaller payloads.",
    );
  }
  return new RelayRefusedError(
    'RELAY_REFUSED',
    `The broker rejected ${what === 'invalid' ? 'this record' : 'records'} for the topic ${topic} (${code}).`,
    "Check the topic's settings: compaction requires a key, message.timestamp.* limits timestamps, and the brokers must support the compression.",
  );
}
