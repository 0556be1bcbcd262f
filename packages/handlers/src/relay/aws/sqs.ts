import type { Finding } from '@strandline/core';
import { BrokerError } from '../shared/errors.js';
import { fail, pass, unchecked, warn } from '../shared/findings.js';
import { UNSAFE_TEXT } from '../shared/message.js';
import { httpUrl, parseOptions } from '../shared/options.js';
import { orderedRelay, type BrokerRelay } from '../shared/relay.js';
import { AWS_CONCURRENCY, BatchingPublisher } from './batching-publisher.js';
import { awsSchema, maxBytesSchema, type AwsRelayOptions } from './options.js';
import { AwsService, type QueueOrTopic } from './service.js';

export interface RelaySqsOptions extends AwsRelayOptions {
  /** The URL of a FIFO queue, such as `https://sqs.eu-west-1.amazonaws.com/123456789012/orders.fifo`. */
  readonly queueUrl: string;
}

export const sqsSchema = awsSchema.safeExtend({
  maxBytes: maxBytesSchema.default(1024 * 1024),
  queueUrl: httpUrl,
});

/**
 * A handler that sends each event to an SQS FIFO queue, with its key as the message group, and settles it when SQS has
 * accepted it.
 *
 * @throws BrokerError `BROKER_CONFIG`. The handler rejects with `BROKER_…`.
 */
export function relaySqs(options: RelaySqsOptions): BrokerRelay {
  const valid = parseOptions('relaySqs', sqsSchema, options);
  const { queueUrl: QueueUrl, maxBytes } = valid;
  const queue = queueAt(new URL(QueueUrl));
  return orderedRelay(valid, {
    name: 'relaySqs',
    concurrency: AWS_CONCURRENCY,
    unsafe: UNSAFE_TEXT,
    createPublisher: () =>
      new BatchingPublisher(new AwsService(queue, valid), {
        name: 'SendMessageBatch',
        destination: queue.label,
        maxBytes,
        inputOf: (entries) => ({
          QueueUrl,
          Entries: entries.map(({ body, fields }, index) => ({
            Id: String(index),
            MessageBody: body,
            ...fields,
          })),
        }),
      }),
    diagnose: async () => diagnose(new AwsService(queue, valid), queue, QueueUrl),
  });
}

function queueAt({ hostname, origin, pathname }: URL): QueueOrTopic {
  const name = pathname.split('/').findLast((part) => part !== '') ?? '';
  const region = /(?:^|\.)([a-z]{2,4}(?:-[a-z]+)+-\d+)\./.exec(hostname)?.[1];
  // The SDK chooses among the public endpoints itself, and follows AWS_ENDPOINT_URL and AWS_USE_FIPS_ENDPOINT.
  const endpoint = /^sqs\.[\w-]+\.amazonaws\.com(\.cn)?$/.test(hostname) ? undefined : origin;
  return { service: 'SQS', name, label: `The SQS queue ${name}`, defaults: { region, endpoint } };
}

async function diagnose(
  service: AwsService,
  { name }: QueueOrTopic,
  QueueUrl: string,
): Promise<readonly Finding[]> {
  try {
    const { Attributes = {} } = await service.call<{ Attributes?: Record<string, string> }>(
      'GetQueueAttributes',
      {
        QueueUrl,
        AttributeNames: ['All'],
      },
    );
    return [
      pass('destination', `${name} exists; the permission to send was not tried`),
      Attributes['FifoQueue'] === 'true'
        ? pass('fifo', `${name} is a FIFO queue`)
        : fail('fifo', `${name} is not a FIFO queue`, 'Create it again with the attribute FifoQueue=true.'),
      Attributes['RedrivePolicy'] === undefined
        ? pass('order', `${name} has no dead-letter queue`)
        : warn(
            'order',
            `${name} has a dead-letter queue: once a message has moved there, later ones of its key pass it`,
            'Remove the RedrivePolicy, unless consumers can accept that.',
          ),
    ];
  } catch (error) {
    // A role that may only send is valid.
    if (!(error instanceof BrokerError && error.message.includes('(AccessDenied'))) throw error;
    return [
      unchecked(
        'destination',
        `access to the attributes of ${name} is denied`,
        'Allow sqs:GetQueueAttributes on the queue.',
      ),
    ];
  } finally {
    service.close();
  }
}
