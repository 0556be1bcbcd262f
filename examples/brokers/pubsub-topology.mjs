import { PubSub } from '@google-cloud/pubsub';

const [topic] = await new PubSub().createTopic('orders');
const settings = { enableMessageOrdering: true, expirationPolicy: {} };
const [, created] = await topic.createSubscription('orders', settings);
console.log(`PUBSUB_TOPIC=${created.topic}\nPUBSUB_SUBSCRIPTION=${created.name}`);
