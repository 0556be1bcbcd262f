import type { Finding } from '@strandline/core';
import { BrokerError, BrokerRefusedError } from '../shared/errors.js';
import { fail, listed, pass, unchecked, warn, warnings } from '../shared/findings.js';
import type { PubsubConnection, Subscription } from './connection.js';

const GRANT = 'Grant the account roles/pubsub.viewer on the topic and its subscriptions.';
const ORDERED =
  'Create subscriptions with enableMessageOrdering (--enable-message-ordering). It cannot be set later.';

/** Checks the topic and its subscriptions. */
export async function checkTopic(connection: PubsubConnection, topic: string): Promise<Finding[]> {
  try {
    const { retains, names } = await connection.describeTopic();
    const exists = pass('destination', `${topic} exists; the permission to publish was not tried`);
    if (names.length > 0)
      return [exists, ...judgeSubscriptions(names, await connection.subscriptions(names))];
    const found = `${topic} has no subscription, so it drops every message`;
    return [
      exists,
      retains ? warn('routing', `${found} after its retention`, ORDERED) : fail('routing', found, ORDERED),
    ];
  } catch (error) {
    if (error instanceof BrokerRefusedError)
      return [fail('destination', `${topic} is no valid name`, 'Correct the option topic.')];
    // An account that may only publish is valid.
    if (!(error instanceof BrokerError && error.message.includes('(PERMISSION_DENIED)'))) throw error;
    return [unchecked('destination', `access to ${topic} is denied`, GRANT)];
  }
}

function judgeSubscriptions(names: readonly string[], found: readonly (Subscription | null)[]): Finding[] {
  const those = (test: (subscription: Subscription) => unknown): string[] =>
    found.flatMap((one) => (one !== null && Boolean(test(one)) ? (one.name ?? '') : []));
  const unread = [names.filter((_, index) => found[index] === null), 'could not be checked', GRANT] as const;
  const unordered = those((one) => one.enableMessageOrdering !== true);
  return [
    ...warnings('routing', `subscriptions: ${String(names.length)}`, [
      unread,
      [
        those((one) => one.filter),
        'subscriptions that drop what their filter does not match',
        'Make sure that their consumers need no other event of a key.',
      ],
    ]),
    ...warnings('durable', 'no subscription expires', [
      unread,
      [
        those((one) => one.expirationPolicy?.ttl),
        'subscriptions that are deleted, with their messages, after a time without a consumer',
        'Give them an empty expirationPolicy (--expiration-period=never).',
      ],
    ]),
    ...(unordered.length === names.length
      ? [fail('order', `no subscription has message ordering: ${listed(names)}`, ORDERED)]
      : warnings('order', 'every subscription has message ordering, and no dead-letter topic', [
          unread,
          [unordered, 'subscriptions without message ordering', ORDERED],
          [
            those((one) => one.deadLetterPolicy?.deadLetterTopic),
            'later messages pass one that has moved to the dead-letter topic of',
            'Remove the deadLetterPolicy, unless consumers can accept that.',
          ],
        ])),
  ];
}

export function judgeEndpoint({ host }: PubsubConnection): Finding[] {
  if (host !== 'pubsub.googleapis.com') return [];
  return [
    warn(
      'order',
      "the global endpoint can take a key's messages to several regions, which have no common order",
      'Set the option endpoint to one region, such as europe-west1-pubsub.googleapis.com:443, in every process.',
    ),
  ];
}
