/** `@strandline/test-kit/brokers`. It is a separate entry because it loads the clients of four brokers. */
export { AWS_LOGIN, SnsBroker, SqsBroker } from './aws.js';
export { NatsBroker } from './nats.js';
export { RabbitmqBroker } from './rabbitmq.js';
export type { Destination, Received, SelectiveDestination, TestBroker } from './test-broker.js';
export { PubsubBroker } from './pubsub.js';
