/** The checks of the broker relays, each with its condition for a pass. They publish nothing. */
export type BrokerCheckName =
  /** The client library is installed. Only a failure is reported. */
  | 'broker-client'
  /** The broker answers and accepts the login. For SQS and SNS, only a failure is reported. */
  | 'broker-reachable'
  /** Traffic to RabbitMQ or NATS is encrypted, or stays on this host. */
  | 'broker-encrypted'
  /** The queue, topic or exchange exists, or one stream captures subjects of the template. */
  | 'broker-destination'
  /** The SQS queue or SNS topic is FIFO. */
  | 'broker-fifo'
  /**
   * The exchange has a binding, the topic subscriptions with raw delivery, and the stream no interest retention. RabbitMQ
   * needs `managementUrl`.
   */
  | 'broker-routing'
  /** RabbitMQ's queues are durable, or the stream has file storage and three replicas. */
  | 'broker-durable'
  /**
   * RabbitMQ's queues have a single active consumer, the SQS queue has no dead-letter queue, or the topic's subscribers are
   * FIFO queues.
   */
  | 'broker-consumer-order';
