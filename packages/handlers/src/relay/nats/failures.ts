import { BrokerError, OutageError, reasonOf, tooLarge, unavailable } from '../shared/errors.js';

/** JetStream's error codes for a message above the stream's `max_msg_size`, and for headers above 64 KiB. */
const [LARGE_MESSAGE, LARGE_HEADERS] = [10_054, 10_097];

/** Classifies an error of the client. It goes by names, because the classes belong to the user's copy of the library. */
export function natsError(broker: string, thrown: unknown): Error {
  const chain = chainOf(thrown);
  const named = (pattern: RegExp): Error | undefined => chain.find(({ name }) => pattern.test(name));
  if (chain.some(({ message }) => message.includes('max_payload')))
    return tooLarge(`the max_payload of ${broker}`, 'Raise it');
  if (named(/^(Authorization|PermissionViolation|UserAuthenticationExpired)Error$/))
    return new BrokerError(
      'BROKER_PRIVILEGE',
      `${broker} refused the login or the subject.`,
      'Check the credentials, and allow the user to publish to the subject and to subscribe to _INBOX.>.',
    );
  if (hasNoResponders(thrown)) return noLeaderOrStream(broker);
  const refusal = named(/^JetStreamApiError$/);
  if (refusal === undefined) return unavailable(broker, reasonOf(thrown));
  if ('code' in refusal && refusal.code === LARGE_HEADERS)
    return tooLarge('the 64 KiB that NATS allows for headers', 'Leave some out with the option headers');
  if ('code' in refusal && refusal.code === LARGE_MESSAGE)
    return tooLarge("the stream's max_msg_size", "Raise the stream's limit");
  // The store's own limit has the code of a full stream. Some versions misspell its text.
  if (/message too? large/i.test(refusal.message))
    return tooLarge(`the size that ${broker} can store`, 'Have your handler deliver it in another way');
  // The relay sets no expectations, so no other refusal depends on the message.
  return refusalOf(broker, refusal.message);
}

function refusalOf(broker: string, description: string): BrokerError {
  if (/exceeded|insufficient (\w+ )?resources|no space/i.test(description))
    return new OutageError(
      'BROKER_REJECTED',
      `The stream or the storage of ${broker} is full (${description}).`,
      'Let consumers catch up, or raise the limit of the stream, account or server. Delivery resumes by itself.',
    );
  const state = /too many requests/i.test(description)
    ? 'throttles messages'
    : /unavailable|offline|leader/i.test(description)
      ? 'has no leader for the stream'
      : 'rejected the message';
  return new OutageError(
    'BROKER_REJECTED',
    `${broker} ${state} (${description}).`,
    "Check the stream and the servers' logs. Delivery resumes by itself.",
  );
}

export function isOutOfBytes(thrown: unknown): boolean {
  return chainOf(thrown).some(({ message }) => message.includes('maximum bytes exceeded'));
}

/** Whether nobody listens on the subject. The server then answers at once. */
export function hasNoResponders(thrown: unknown): boolean {
  return chainOf(thrown).some(({ name }) => name.startsWith('NoResponders'));
}

export function noStream(broker: string): BrokerError {
  return new BrokerError(
    'BROKER_UNROUTABLE',
    `No stream of ${broker} captures the subject.`,
    'Create a stream with that subject on a server with JetStream, or correct the option subject.',
  );
}

export function noLeader(broker: string, stream: string): BrokerError {
  return new OutageError(
    'BROKER_UNAVAILABLE',
    `The stream ${stream} of ${broker} has no leader.`,
    'Start a majority of its replicas. Delivery resumes by itself.',
  );
}

/** Nobody listens on the subject, and JetStream does not say why. */
export function noLeaderOrStream(broker: string): BrokerError {
  return new OutageError(
    'BROKER_UNROUTABLE',
    `The stream has no leader, JetStream is off, or no stream of ${broker} captures the subject.`,
    "Check that a majority of the servers runs, that their disks are not full, and the stream's subjects.",
  );
}

function chainOf(thrown: unknown): Error[] {
  const chain: Error[] = [];
  for (let error = thrown; error instanceof Error && chain.length < 5; error = error.cause) chain.push(error);
  return chain;
}
