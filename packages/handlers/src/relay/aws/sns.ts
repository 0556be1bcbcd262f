import type { Finding } from '@strandline/core';
import { z } from 'zod';
import { BrokerError } from '../shared/errors.js';
import { fail, pass, unchecked, warn, warnings } from '../shared/findings.js';
import { UNSAFE_QUOTED, UNSAFE_TEXT } from '../shared/message.js';
import { parseOptions } from '../shared/options.js';
import { orderedRelay, type BrokerRelay } from '../shared/relay.js';
import { AWS_CONCURRENCY, BatchingPublisher } from './batching-publisher.js';
import { awsSchema, maxBytesSchema, type AwsRelayOptions } from './options.js';
import { AwsService, type QueueOrTopic } from './service.js';

export interface RelaySnsOptions extends AwsRelayOptions {
  /** The ARN of a FIFO topic, such as `arn:aws:sns:eu-west-1:123456789012:orders.fifo`. */
  readonly topicArn: string;
  /**
   * Percent-encodes double quotes and backslashes in all attributes, because SNS is reported to withhold a message that has one
   * from subscriptions with a filter policy. The attribute `headers` then begins with `%` and must be decoded before it is
   * parsed, and a trace context with those characters is left out. `init` sets it. Default false.
   */
  readonly escapeQuotes?: boolean;
}

interface Attributed {
  readonly Attributes?: Readonly<Record<string, string>>;
}

interface Subscriptions {
  readonly Subscriptions?: readonly { readonly SubscriptionArn?: string; readonly Endpoint?: string }[];
}

export const snsSchema = awsSchema.safeExtend({
  maxBytes: maxBytesSchema.default(256 * 1024),
  topicArn: z
    .string()
    .regex(/^arn:[\w-]+:sns:[\w-]+:\d+:[\w.-]+$/, 'must be like arn:aws:sns:REGION:ACCOUNT:NAME.fifo'),
  escapeQuotes: z.boolean().default(false),
});

/**
 * A handler that publishes each event to an SNS FIFO topic, with its key as the message group, and settles it when SNS has
 * accepted it.
 *
 * @throws BrokerError `BROKER_CONFIG`. The handler rejects with `BROKER_…`.
 */
export function relaySns(options: RelaySnsOptions): BrokerRelay {
  const valid = parseOptions('relaySns', snsSchema, options);
  const { topicArn: TopicArn, escapeQuotes, maxBytes } = valid;
  const [, , , region, , name = ''] = TopicArn.split(':');
  const topic: QueueOrTopic = { service: 'SNS', name, label: `The SNS topic ${name}`, defaults: { region } };
  return orderedRelay(valid, {
    name: 'relaySns',
    concurrency: AWS_CONCURRENCY,
    unsafe: escapeQuotes ? UNSAFE_QUOTED : UNSAFE_TEXT,
    createPublisher: () =>
      new BatchingPublisher(new AwsService(topic, valid), {
        name: 'PublishBatch',
        destination: topic.label,
        maxBytes,
        inputOf: (entries) => ({
          TopicArn,
          PublishBatchRequestEntries: entries.map(({ body, fields }, index) => ({
            Id: String(index),
            Message: body,
            ...fields,
          })),
        }),
      }),
    diagnose: async () => diagnose(new AwsService(topic, valid), topic, TopicArn, escapeQuotes),
  });
}

async function diagnose(
  service: AwsService,
  { name }: QueueOrTopic,
  TopicArn: string,
  escapeQuotes: boolean,
): Promise<readonly Finding[]> {
  const findings: Finding[] = [];
  try {
    const { Attributes = {} } = await service.call<Attributed>('GetTopicAttributes', { TopicArn });
    findings.push(
      pass('destination', `${name} exists; the permission to publish was not tried`),
      Attributes['FifoTopic'] === 'true'
        ? pass('fifo', `${name} is a FIFO topic`)
        : fail('fifo', `${name} is not a FIFO topic`, 'Create it again with the attribute FifoTopic=true.'),
    );
    const subscriptions = await service.call<Subscriptions>('ListSubscriptionsByTopic', { TopicArn });
    const hasArchive = Attributes['ArchivePolicy']?.includes('Retention') === true;
    findings.push(...(await checkSubscriptions(service, name, subscriptions, hasArchive, escapeQuotes)));
  } catch (error) {
    // A role that may only publish is valid.
    if (!(error instanceof BrokerError && error.message.includes('(AuthorizationError'))) throw error;
    const remedy =
      'Allow sns:GetTopicAttributes, ListSubscriptionsByTopic and GetSubscriptionAttributes on the topic.';
    findings.push(
      unchecked(findings.length === 0 ? 'destination' : 'routing', `access to ${name} is denied`, remedy),
    );
  } finally {
    service.close();
  }
  return findings;
}

async function checkSubscriptions(
  service: AwsService,
  name: string,
  { Subscriptions = [] }: Subscriptions,
  hasArchive: boolean,
  escapeQuotes: boolean,
): Promise<Finding[]> {
  const confirmed = Subscriptions.filter(({ SubscriptionArn = '' }) => SubscriptionArn.startsWith('arn:'));
  const remedy = 'Subscribe an SQS FIFO queue, with RawMessageDelivery=true.';
  if (confirmed.length === 0)
    return [
      hasArchive
        ? warn('routing', `${name} has no subscription, so messages reach only its archive`, remedy)
        : fail('routing', `${name} has no subscription, so SNS would accept events and drop them`, remedy),
    ];
  const described: Readonly<Record<string, string>>[] = [];
  for (const { SubscriptionArn, Endpoint = '' } of confirmed) {
    const { Attributes } = await service.call<Attributed>('GetSubscriptionAttributes', { SubscriptionArn });
    described.push({ ...Attributes, Endpoint });
  }
  const those = (attribute: string, test: (value: string) => boolean): string[] =>
    described.flatMap((one) =>
      test(one[attribute] ?? '') ? (one['Endpoint']?.split(':').at(-1) ?? '') : [],
    );
  const isSet = (policy: string): boolean => policy.includes(':');
  return [
    ...warnings('routing', `subscriptions of ${name}: ${String(confirmed.length)}`, [
      [
        those('RawMessageDelivery', (value) => value !== 'true'),
        'subscribers that get the body and headers inside an SNS envelope',
        remedy,
      ],
      escapeQuotes
        ? [
            those('FilterPolicy', (policy) => /\\["\\]/.test(policy)),
            'subscribers whose filter policy has a quote or backslash, which no attribute has with escapeQuotes',
            'In a policy on attributes, write %22 for a double quote and %5C for a backslash.',
          ]
        : [
            those('FilterPolicy', isSet),
            'subscribers with a filter policy, from which SNS may withhold events that have headers or a quote in their key',
            'Have consumers decode the attribute headers if it begins with %, and then set escapeQuotes: true.',
          ],
    ]),
    ...warnings('order', 'every subscriber is a FIFO queue', [
      [those('Endpoint', (arn) => !arn.endsWith('.fifo')), 'subscribers that are not FIFO queues', remedy],
      [
        those('RedrivePolicy', isSet),
        'subscribers with a dead-letter queue, whose messages are passed by later ones of their key',
        'Watch that queue, and replay the keys of its messages.',
      ],
    ]),
  ];
}
