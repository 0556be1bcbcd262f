import { SQS } from '@aws-sdk/client-sqs';

export const sqs = new SQS({});
export const { QueueUrl } = await sqs.createQueue({
  QueueName: 'orders.fifo',
  // No RedrivePolicy: later messages would pass one that has moved to a dead-letter queue.
  Attributes: { FifoQueue: 'true', MessageRetentionPeriod: '1209600' }, // 14 days, the most
});
console.log(`SQS_QUEUE_URL=${QueueUrl}`);
