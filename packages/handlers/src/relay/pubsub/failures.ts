import { BrokerError, BrokerRefusedError, OutageError, reasonOf, unavailable } from '../shared/errors.js';
import { requestTooLarge } from './entry.js';

/** The gRPC statuses of cloud.google.com/pubsub/docs/reference/error-codes */
const STATUSES: Readonly<Record<string, string>> = {
  1: 'CANCELLED',
  2: 'UNKNOWN',
  3: 'INVALID_ARGUMENT',
  4: 'DEADLINE_EXCEEDED',
  5: 'NOT_FOUND',
  7: 'PERMISSION_DENIED',
  8: 'RESOURCE_EXHAUSTED',
  9: 'FAILED_PRECONDITION',
  13: 'INTERNAL',
  14: 'UNAVAILABLE',
  16: 'UNAUTHENTICATED',
};

/** Classifies the failure of a request. The service's text is not passed on, because it can quote the message. */
export function pubsubError(broker: string, error: unknown): Error {
  const { code, message = '' } = (error ?? {}) as { code?: unknown; message?: string };
  // A revoked key fails when the client asks for a token, under the status of that request.
  const status = /invalid_(grant|client)/.test(message) ? 'UNAUTHENTICATED' : STATUSES[String(code)];
  if (
    /payload size exceeds|(request|message)_size is too large|larger than max|exceeds maximum size/i.test(
      message,
    )
  )
    return requestTooLarge();
  switch (status ?? '') {
    case 'NOT_FOUND':
      return new BrokerError(
        'BROKER_UNROUTABLE',
        `${broker} does not exist.`,
        'Create it, or correct the option topic.',
      );
    case 'PERMISSION_DENIED':
    case 'UNAUTHENTICATED':
      return new BrokerError(
        'BROKER_PRIVILEGE',
        `${broker} refused the request (${String(status)}).`,
        'Check the credentials, and grant their account roles/pubsub.publisher on the topic.',
      );
    case 'RESOURCE_EXHAUSTED':
      return new OutageError(
        'BROKER_REJECTED',
        `${broker} throttles requests (RESOURCE_EXHAUSTED).`,
        "Delivery continues at a lower rate. For a higher one, raise the project's quota. One key is limited to 1 MB a second.",
      );
    case 'FAILED_PRECONDITION':
      return new OutageError(
        'BROKER_REJECTED',
        `${broker} takes no messages (FAILED_PRECONDITION).`,
        "Check its encryption key, and that its storage policy allows the endpoint's region. Delivery resumes by itself.",
      );
    case 'INVALID_ARGUMENT':
      return new BrokerRefusedError(
        'BROKER_REJECTED',
        `${broker} rejected the message (INVALID_ARGUMENT).`,
        "Check the payload against the topic's schema, and that no header's name begins with goog. Then retry the event, or skip it.",
      );
    default:
      return unavailable(broker, status ?? reasonOf(error));
  }
}

export function noCredentials(error: unknown): BrokerError {
  return new BrokerError(
    'BROKER_PRIVILEGE',
    `The Pub/Sub client could not load its credentials or settings (${reasonOf(error)}).`,
    'Run with a service account, or set GOOGLE_APPLICATION_CREDENTIALS to its key file. For the emulator, set PUBSUB_EMULATOR_HOST.',
  );
}
