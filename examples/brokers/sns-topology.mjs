import { SNS } from '@aws-sdk/client-sns';
import { QueueUrl, sqs } from './sqs-topology.mjs';

const sns = new SNS({});
const { TopicArn } = await sns.createTopic({ Name: 'orders.fifo', Attributes: { FifoTopic: 'true' } });
const { Attributes } = await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ['QueueArn'] });
const statement = {
  Effect: 'Allow',
  Principal: { Service: 'sns.amazonaws.com' },
  Action: 'sqs:SendMessage',
  Resource: Attributes.QueueArn,
  Condition: { ArnEquals: { 'aws:SourceArn': TopicArn } },
};
const Policy = JSON.stringify({ Version: '2012-10-17', Statement: [statement] });
await sqs.setQueueAttributes({ QueueUrl, Attributes: { Policy } });
await sns.subscribe({
  TopicArn,
  Protocol: 'sqs',
  Endpoint: Attributes.QueueArn,
  Attributes: { RawMessageDelivery: 'true' },
});
console.log(`SNS_TOPIC_ARN=${TopicArn}`);
