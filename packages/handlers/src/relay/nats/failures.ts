import { BrokerError, reasonOf, tooLarge, unavailable } from '../shared/errors.js';

/** JetStream's error codes for a message above the stream's `max_msg_size`, and for headers above 64 KiB. */
const TOO_LARGE: readonly unknown[] = [10_054, 10_097];

/** Classifies an error of the client. It goes by names, because the classes belong to the user's copy of the library. */
export function natsError(broker: string, thrown: unknown): Error {
  const chain: Error[] = [];
  for (let error = thrown; error instanceof Error && chain.length < 5; error = error.cause) chain.push(error);
  const named = (pattern: RegExp): Error | undefined => chain.find(({ name }) => pattern.test(name));
  if (chain.some(({ message }) => message.includes('max_payload')))
    return tooLarge(`the max_payload of ${broker}`, 'Raise it');
  if (named(/^(Authorization|PermissionViolation|UserAuthenticationExpired)Error$/))
    return new BrokerError(
      'BROKER_PRIVILEGE',
      `${broker} refused the login or the subject.`,
      'Check the credentials, and allow the user to publish to the subject and to subscribe to _INBOX.>.',
    );
  if (named(/^NoResponders/)) return noStream(broker);
  const refusal = named(/^JetStreamApiError$/);
  if (refusal === undefined) return unavailable(broker, reasonOf(thrown));
  if ('code' in refusal && TOO_LARGE.includes(refusal.code))
    return tooLarge("the stream's max_msg_size, or 64 KiB of headers", "Raise the stream's limit");
  return new BrokerError(
    'BROKER_REJECTED',
    `${broker} rejected the message (${refusal.message}).`,
    "Check the stream's limits and the server's storage.",
  );
}

export function noStream(broker: string): BrokerError {
  return new BrokerError(
    'BROKER_UNROUTABLE',
    `No stream of ${broker} captures the subject, or the stream has no leader.`,
    'Create a stream with that subject on a server with JetStream, or correct the option subject.',
  );
}
