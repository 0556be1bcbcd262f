import { SQS } from '@aws-sdk/client-sqs';
import { apply } from './effect.mjs';

const sqs = new SQS({ requestHandler: { socketTimeout: 30_000 } });
const QueueUrl = process.env.SQS_QUEUE_URL;
for (;;) {
  const { Messages = [] } = await sqs.receiveMessage({
    QueueUrl,
    MaxNumberOfMessages: 1,
    WaitTimeSeconds: 20,
    MessageAttributeNames: ['All'],
  });
  if (Messages.length === 0) continue;
  const [{ MessageAttributes, Body, ReceiptHandle }] = Messages;
  const headers = Object.entries(MessageAttributes).map(([name, value]) => [name, value.StringValue]);
  try {
    await apply(Object.fromEntries(headers), Body);
    await sqs.deleteMessage({ QueueUrl, ReceiptHandle });
  } catch (error) {
    console.error(error.message); // Its key waits until it returns, at the visibility timeout.
  }
}
