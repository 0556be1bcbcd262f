import type { Finding } from '@strandline/core';
import { z } from 'zod';
import { BrokerError } from '../shared/errors.js';
import { fail, pass, unchecked, warn } from '../shared/findings.js';
import { UNSAFE_TEXT } from '../shared/message.js';
import { parseOptions } from '../shared/options.js';
import { orderedRelay, type BrokerRelay } from '../shared/relay.js';
import { AWS_CONCURRENCY, BatchingPublisher } from './batching-publisher.js';
import { awsSchema, type AwsRelayOptions } from './options.js';
import { AwsService, type Destination } from './service.js';

export interface RelaySnsOptions extends AwsRelayOptions {
  /** The ARN of a FIFO topic, such as `arn:aws:sns:eu-west-1:123456789012:orders.fifo`. */
  readonly topicArn: string;
}

interface Attributed {
  readonly Attributes?: Readonly<Record<string, string>>;
}

interface Subscriptions {
  readonly Subscriptions?: readonly { readonly SubscriptionArn?: string; readonly Endpoint?: string }[];
}

const schema = awsSchema.safeExtend({
  topicArn: z
    .string()
    .regex(/^arn:[\w-]+:sns:[\w-]+:\d+:[\w.-]+$/, 'must be like arn:aws:sns:REGION:ACCOUNT:NAME.fifo'),
});

/**
 * A handler that publishes each event to an SNS FIFO topic, with its key as the message group, and settles it when SNS has
 * accepted it.
 *
 * @throws BrokerError `BROKER_CONFIG`. The handler rejects with `BROKER_…`.
 */
export function relaySns(options: RelaySnsOptions): BrokerRelay {
  const valid = parseOptions('relaySns', schema, options);
  const { topicArn: TopicArn, maxBytes = 256 * 1024 } = valid;
  const [, , , region, , name = ''] = TopicArn.split(':');
  const topic: Destination = { service: 'SNS', name, label: `The SNS topic ${name}`, defaults: { region } };
  return orderedRelay(valid, {
    concurrency: AWS_CONCURRENCY,
    unsafe: UNSAFE_TEXT,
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
    diagnose: async () => diagnose(new AwsService(topic, valid), topic, TopicArn),
  });
}

async function diagnose(
  service: AwsService,
  { name }: Destination,
  TopicArn: string,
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
    findings.push(...(await checkSubscriptions(service, name, subscriptions, hasArchive)));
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
): Promise<Finding[]> {
  const confirmed = Subscriptions.filter(({ SubscriptionArn = '' }) => SubscriptionArn.startsWith('arn:'));
  const remedy = 'Subscribe an SQS FIFO queue, with RawMessageDelivery=true.';
  if (confirmed.length === 0)
    return [
      hasArchive
        ? warn('routing', `${name} has no subscription, so messages reach only its archive`, remedy)
        : fail('routing', `${name} has no subscription, so SNS would accept events and drop them`, remedy),
    ];
  const standard = confirmed.filter(({ Endpoint = '' }) => !Endpoint.endsWith('.fifo')).length;
  let wrapped = 0;
  for (const { SubscriptionArn } of confirmed) {
    const { Attributes } = await service.call<Attributed>('GetSubscriptionAttributes', { SubscriptionArn });
    if (Attributes?.['RawMessageDelivery'] !== 'true') wrapped += 1;
  }
  return [
    wrapped === 0
      ? pass('routing', `subscriptions of ${name}: ${String(confirmed.length)}`)
      : warn(
          'routing',
          `subscriptions that get the body and headers inside an SNS envelope: ${String(wrapped)}`,
          remedy,
        ),
    standard === 0
      ? pass('order', 'every subscriber is a FIFO queue')
      : warn('order', `subscribers that are not FIFO queues: ${String(standard)}`, remedy),
  ];
}
