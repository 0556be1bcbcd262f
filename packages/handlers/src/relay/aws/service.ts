import { Renewal } from '@strandline/core/timing';
import { BrokerError, withBrokerDeadline } from '../shared/errors.js';
import { loadPeer } from '../shared/peers.js';
import { requestError } from './failures.js';
import type { ValidAwsOptions } from './options.js';

/** A queue or a topic. */
export interface QueueOrTopic {
  readonly service: 'SQS' | 'SNS';
  /** Its name, such as `orders.fifo`. */
  readonly name: string;
  /** For messages, such as `The SQS queue orders.fifo`. */
  readonly label: string;
  /** The client options that follow from its URL or ARN. */
  readonly defaults: { readonly region: string | undefined; readonly endpoint?: string | undefined };
}

type Operation = (input: object, options: { abortSignal: AbortSignal }) => Promise<unknown>;
type Client = Readonly<Record<string, Operation | undefined>> & { readonly send: Operation; destroy(): void };
type Sdk = Readonly<Record<string, new (input: object) => unknown>>;

/** Calls the operations of SQS or SNS through the user's client, or through one of its own. */
export class AwsService {
  readonly #destination: QueueOrTopic;
  readonly #options: ValidAwsOptions;
  readonly #client: Client;
  readonly #renewal = new Renewal();
  #sdk: Sdk | null = null;
  #running = 0;

  /** @throws BrokerError `BROKER_CONFIG` for a destination that is not FIFO, `BROKER_CLIENT` */
  constructor(destination: QueueOrTopic, options: ValidAwsOptions) {
    // AWS requires this suffix of FIFO queues and topics, and allows it for no others.
    if (!destination.name.endsWith('.fifo'))
      throw new BrokerError(
        'BROKER_CONFIG',
        `${destination.label} is not FIFO, so it would not keep the order.`,
        `Create ${destination.name}.fifo with the attribute Fifo${destination.service === 'SQS' ? 'Queue' : 'Topic'}=true, and use that.`,
      );
    this.#destination = destination;
    this.#options = options;
    const {
      client,
      credentials,
      region = destination.defaults.region,
      endpoint = destination.defaults.endpoint,
    } = options;
    // The pipeline does the retries.
    const config = { region, endpoint, credentials, maxAttempts: 1, useQueueUrlAsEndpoint: false };
    this.#client = (client ?? this.#create(destination.service, config)) as Client;
    if (!('listQueues' in this.#client || 'listTopics' in this.#client)) this.#load();
  }

  /** @throws BrokerError, or BrokerRefusedError `BROKER_TOO_LARGE` */
  call<Output>(operation: string, input: object): Promise<Output> {
    return withBrokerDeadline(this.#destination.label, this.#options.timeout, async (abortSignal) => {
      if (this.#running === 0 && this.#renewal.take()) this.close();
      this.#running += 1;
      const method = this.#client[operation.charAt(0).toLowerCase() + operation.slice(1)];
      try {
        return (await (method === undefined
          ? this.#client.send(this.#create(`${operation}Command`, input) as object, { abortSignal })
          : method.call(this.#client, input, { abortSignal }))) as Output;
      } catch (error) {
        this.#renewal.failed();
        throw requestError(this.#destination.label, operation, error);
      } finally {
        this.#running -= 1;
      }
    });
  }

  /** Closes the connections of our own client. A later call opens new ones. */
  close(): void {
    if (this.#options.client === undefined) this.#client.destroy();
  }

  #load(): Sdk {
    return (this.#sdk ??= (
      this.#destination.service === 'SQS'
        ? loadPeer('relaySqs', '@aws-sdk/client-sqs')
        : loadPeer('relaySns', '@aws-sdk/client-sns')
    ) as Sdk);
  }

  #create(name: string, input: object): unknown {
    const Class = this.#load()[name];
    if (Class === undefined)
      throw new BrokerError('BROKER_CLIENT', `The AWS SDK has no ${name}.`, 'Install its version 3.');
    return new Class(input);
  }
}
