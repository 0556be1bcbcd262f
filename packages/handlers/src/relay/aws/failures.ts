import {
  BrokerError,
  BrokerRefusedError,
  OutageError,
  reasonOf,
  tooLarge,
  unavailable,
} from '../shared/errors.js';

/** The service has limited the rate of requests, which is no fault of an event. */
export class ThrottledError extends OutageError {}

/** A failed entry of a batch request, which the service reports under HTTP status 200. */
export interface FailedEntry {
  readonly Id?: string | undefined;
  readonly Code?: string | undefined;
  readonly Message?: string | undefined;
  readonly SenderFault?: boolean | undefined;
}

/** Classifies the failure of a whole request. */
export function requestError(destination: string, operation: string, error: unknown): Error {
  if (!(error instanceof Error)) return unavailable(destination, reasonOf(error));
  if (error.name === 'CredentialsProviderError' || error.message === 'Region is missing')
    return new BrokerError(
      'BROKER_PRIVILEGE',
      `The AWS SDK found no ${error.name === 'Error' ? 'region' : 'credentials'}.`,
      'Set AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or run with a role or profile.',
    );
  const { httpStatusCode: status = 0 } =
    (error as { $metadata?: { httpStatusCode?: number } }).$metadata ?? {};
  // Only these statuses say that nothing was stored.
  if (status < 400 || (status >= 500 && !THROTTLED.test(error.name)))
    return unavailable(destination, status === 0 ? reasonOf(error) : `HTTP ${String(status)}`);
  const code = status === 413 ? 'RequestTooLong' : status === 429 ? 'Throttled' : error.name;
  return (
    knownError(destination, operation, code, error.message) ??
    new BrokerError('BROKER_REJECTED', `${destination} rejected the request (${code}).`, LOOK_UP)
  );
}

/** Classifies the failure of one entry. */
export function entryError(destination: string, operation: string, failed: FailedEntry): Error {
  const { Code: code = 'no code', Message: text = '', SenderFault: isSenderFault = false } = failed;
  const Rejection = isSenderFault ? BrokerRefusedError : OutageError;
  return (
    knownError(destination, operation, code, text) ??
    new Rejection('BROKER_REJECTED', `${destination} rejected the message (${code}).`, LOOK_UP)
  );
}

const THROTTLED = /Throttl|LimitExceeded|TooManyRequests|SlowDown/i;
const LOOK_UP = "Look up that code in the service's API reference, and correct the cause.";

/** The service's text is not passed on, because it can quote the message. */
function knownError(destination: string, operation: string, code: string, text: string): Error | null {
  if (THROTTLED.test(code))
    return new ThrottledError(
      'BROKER_REJECTED',
      `${destination} throttles requests (${code}).`,
      'Delivery continues at a lower rate. For a higher one, enable high throughput for FIFO.',
    );
  if (code.includes('OverLimit'))
    return new OutageError(
      'BROKER_REJECTED',
      `${destination} is full (${code}).`,
      'Let consumers delete messages, or ask AWS for a higher quota. Delivery resumes by itself.',
    );
  if (/Denied|Authoriz|Token|Signature|Security|^KMS/i.test(code))
    return new BrokerError(
      'BROKER_PRIVILEGE',
      `${destination} refused ${operation} (${code}).`,
      'Check the credentials, and that their policy allows this action and the use of the KMS key, if there is one.',
    );
  if (/DoesNotExist|NonExistent|NotFound/.test(code))
    return new BrokerError(
      'BROKER_UNROUTABLE',
      `${destination} does not exist (${code}).`,
      'Create it, or correct its address and region.',
    );
  if (code.includes('TooLong') || /too ?long|must be shorter/i.test(text))
    return tooLarge(`the size limit of ${destination.replace('The', 'the')}`, 'Raise its MaximumMessageSize');
  return null;
}
