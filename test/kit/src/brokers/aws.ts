import { SNS, SNSClient } from '@aws-sdk/client-sns';
import { SQS, SQSClient } from '@aws-sdk/client-sqs';
import { startElasticmq, startMoto, type LocalBroker } from '@strandline/servers';
import { relaySns, relaySqs, type BrokerRelay } from 'strandline';
import { uniqueName } from '../unique-name.js';
import type { Destination, Received, SelectiveDestination, TestBroker } from './test-broker.js';

/** With these the SDK looks nowhere else for credentials or a region. */
export const AWS_LOGIN = {
  region: 'us-east-1',
  credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
};

const ENVIRONMENT = {
  AWS_REGION: AWS_LOGIN.region,
  AWS_ACCESS_KEY_ID: 'test',
  AWS_SECRET_ACCESS_KEY: 'test',
  AWS_EC2_METADATA_DISABLED: 'true',
};

interface BatchEntry {
  readonly Id: string;
  readonly MessageAttributes: Readonly<Record<string, { readonly StringValue: string } | undefined>>;
}

abstract class AwsBroker implements TestBroker {
  abstract readonly factory: 'relaySqs' | 'relaySns';
  abstract readonly tooManyBytes: number;
  readonly deduplicates = true;
  readonly isEmulator = true;
  readonly server: LocalBroker;
  readonly config: typeof AWS_LOGIN & { readonly endpoint: string };
  readonly sqs: SQS;

  protected constructor(server: LocalBroker) {
    this.server = server;
    this.config = { ...AWS_LOGIN, endpoint: server.url };
    this.sqs = new SQS(this.config);
  }

  abstract destination(): Promise<Destination>;

  /** The emulators reject no valid message, so a middleware takes entries out of the request and reports them as failed. */
  async selectiveDestination(): Promise<SelectiveDestination> {
    const destination = await this.destination();
    const isSqs = this.factory === 'relaySqs';
    const field = isSqs ? 'Entries' : 'PublishBatchRequestEntries';
    const client = isSqs ? new SQSClient(this.config) : new SNSClient(this.config);
    const middleware = client.middlewareStack as SQSClient['middlewareStack'];
    let accepts = false;
    middleware.add(
      (next) => async (args) => {
        const entries = Reflect.get(args.input, field) as BatchEntry[];
        const held = entries.filter(
          (entry) => !accepts && entry.MessageAttributes['eventType']?.StringValue === 'held',
        );
        const rest = entries.filter((entry) => !held.includes(entry));
        const result =
          rest.length === 0
            ? { output: { $metadata: {} }, response: {} }
            : await next({ input: { ...args.input, [field]: rest } });
        const Failed = held.map(({ Id }) => ({ Id, Code: 'InternalError', SenderFault: false }));
        return { ...result, output: { ...result.output, Failed } };
      },
      { step: 'initialize', priority: 'high' },
    );
    const { queueUrl = '', topicArn = '' } = destination.options() as Record<string, string>;
    const relay: BrokerRelay = isSqs ? relaySqs({ client, queueUrl }) : relaySns({ client, topicArn });
    return {
      relay,
      receive: () => destination.receive(),
      accept: () => Promise.resolve(void (accepts = true)),
    };
  }

  [Symbol.asyncDispose](): PromiseLike<void> {
    this.sqs.destroy();
    return this.server[Symbol.asyncDispose]();
  }

  protected async createQueue(QueueName: string): Promise<string> {
    return (await this.sqs.createQueue({ QueueName, Attributes: { FifoQueue: 'true' } })).QueueUrl ?? '';
  }

  protected consumer(QueueUrl: string): Destination['receive'] {
    const received: Received[] = [];
    return async () => {
      for (;;) {
        const { Messages = [] } = await this.sqs.receiveMessage({
          QueueUrl,
          MaxNumberOfMessages: 10,
          MessageAttributeNames: ['All'],
          MessageSystemAttributeNames: ['MessageGroupId'],
        });
        if (Messages.length === 0) return received;
        for (const { Body = '', MessageAttributes = {}, Attributes } of Messages) {
          const headers = Object.entries(MessageAttributes).map(
            ([name, { StringValue = '' }]) => [name, StringValue] as const,
          );
          received.push({
            body: Buffer.from(Body),
            headers: Object.fromEntries(headers),
            group: Attributes?.MessageGroupId ?? '',
          });
        }
        const Entries = Messages.map(({ ReceiptHandle }, index) => ({ Id: String(index), ReceiptHandle }));
        await this.sqs.deleteMessageBatch({ QueueUrl, Entries });
      }
    };
  }
}

export class SqsBroker extends AwsBroker {
  readonly factory = 'relaySqs';
  readonly tooManyBytes = 1024 * 1024;

  static async start(options?: Parameters<typeof startElasticmq>[0]): Promise<SqsBroker> {
    return new SqsBroker(await startElasticmq(options));
  }

  async destination(): Promise<Destination> {
    const name = `${uniqueName()}.fifo`;
    const QueueUrl = await this.createQueue(name);
    const at = (url: string): string => new URL(new URL(QueueUrl).pathname, url).href;
    return {
      options: (url = this.server.url) => ({ ...AWS_LOGIN, queueUrl: at(url) }),
      init: (url) => ({ flags: ['--sqs', at(url)], env: { ...ENVIRONMENT, AWS_ENDPOINT_URL: url } }),
      receive: this.consumer(QueueUrl),
      create: async () => {
        await this.createQueue(name);
      },
      remove: async () => {
        await this.sqs.deleteQueue({ QueueUrl });
      },
    };
  }
}

export class SnsBroker extends AwsBroker {
  readonly factory = 'relaySns';
  readonly tooManyBytes = 256 * 1024;
  readonly sns = new SNS(this.config);

  static async start(): Promise<SnsBroker> {
    return new SnsBroker(await startMoto());
  }

  async createTopic(Name: string): Promise<string> {
    return (await this.sns.createTopic({ Name, Attributes: { FifoTopic: 'true' } })).TopicArn ?? '';
  }

  /** A topic with one subscribed queue. */
  async destination(): Promise<Destination> {
    const name = `${uniqueName()}.fifo`;
    const create = async (): Promise<[topic: string, queue: string]> => {
      const [TopicArn, QueueUrl] = await Promise.all([this.createTopic(name), this.createQueue(name)]);
      const Endpoint = TopicArn.replace(':sns:', ':sqs:');
      await this.sns.subscribe({
        TopicArn,
        Protocol: 'sqs',
        Endpoint,
        Attributes: { RawMessageDelivery: 'true' },
      });
      return [TopicArn, QueueUrl];
    };
    const [topicArn, queueUrl] = await create();
    return {
      options: (endpoint = this.server.url) => ({ ...AWS_LOGIN, endpoint, topicArn }),
      init: (url) => ({ flags: ['--sns', topicArn], env: { ...ENVIRONMENT, AWS_ENDPOINT_URL: url } }),
      receive: this.consumer(queueUrl),
      create: async () => {
        await create();
      },
      remove: async () => {
        await this.sns.deleteTopic({ TopicArn: topicArn });
      },
    };
  }

  override [Symbol.asyncDispose](): PromiseLike<void> {
    this.sns.destroy();
    return super[Symbol.asyncDispose]();
  }
}
