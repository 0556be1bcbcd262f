import type { OutboxEvent } from '@strandline/core';
import {
  MemoryHistory,
  recorded,
  testDatabase,
  testKafka,
  waitUntil,
  type CommittedOffset,
  type TestDatabase,
  type TestKafka,
} from '@strandline/test-kit';
import {
  deadLetters,
  definePipeline,
  kafka,
  type KafkaOptions,
  type Pipeline,
  type PipelineOptions,
} from 'strandline';
import { Stage } from './stage.js';

type Settings = Partial<Omit<PipelineOptions, 'name' | 'log' | 'handle'>>;
type Common = Pick<PipelineOptions, 'name' | 'source' | 'offsets' | 'deadLetters' | 'log' | 'retry'>;

export const NAME = 'shop';

/** A topic of its own, processes of one pipeline that share it and their stores, and what their handlers have done. */
export class KafkaShop extends Stage<[settings?: Settings]> {
  readonly history = new MemoryHistory();
  /** How many records there are. */
  produced = 0;
  /** What a handler does; by default it ends at once. */
  act: (event: OutboxEvent) => unknown = () => undefined;
  readonly #group: string;

  static async open(partitions: number): Promise<KafkaShop> {
    const server = await testKafka();
    return new KafkaShop(server, await server.topic(partitions), await testDatabase());
  }

  private constructor(
    readonly kafka: TestKafka,
    readonly topic: string,
    private readonly db: TestDatabase,
  ) {
    super(kafka);
    this.#group = kafka.group();
  }

  get source(): KafkaOptions {
    const { brokers } = this.kafka;
    return { brokers, topic: this.topic, group: this.#group, sessionTimeout: 6_000 };
  }

  /** The argument of `deadLetters()`. */
  get store(): { readonly postgres: { readonly url: string } } {
    return { postgres: { url: this.db.url } };
  }

  /** What every process of the pipeline has. */
  get common(): Common {
    return {
      name: NAME,
      source: kafka(this.source),
      ...this.shared,
      deadLetters: deadLetters(this.store),
      retry: { initialDelay: 1, maxDelay: 20 },
    };
  }

  /** A process that is not started. */
  define(settings: Settings = {}): Pipeline {
    const run = this.pipelines.length + 1;
    return this.keep(
      definePipeline({
        ...this.common,
        ...{ commitInterval: 20, parking: { poll: 20 } },
        ...settings,
        handle: (event, { attempt }) =>
          recorded(this.history.record, { run, attempt, events: [event] }, async () => {
            await this.act(event);
          }),
      }),
    );
  }

  async produce(...records: readonly (readonly [partition: number, key: string])[]): Promise<void> {
    const first = this.produced;
    const written = records.map(([partition, key], n) => ({
      ...{ partition, key, value: JSON.stringify({ number: first + n }) },
    }));
    this.produced += records.length;
    await this.kafka.produce(this.topic, written);
  }

  /** Resolves when each of these processes works on so many partitions. */
  async untilHeld(...expected: readonly (readonly [Pipeline, number])[]): Promise<void> {
    const look = (): boolean => expected.every(([pipeline, count]) => held(pipeline).length === count);
    await waitUntil('the partitions are spread', look, { deadlineMs: 40_000 });
  }

  /** What Kafka has of a partition; undefined while it has nothing. */
  async committed(partition: number): Promise<CommittedOffset | undefined> {
    const all = await this.kafka.committed(this.#group, this.topic);
    return all.find((one) => one.partition === partition);
  }

  /**
   * What is wrong with the calls of all processes: no event of a key may start before the one before it has ended, and each
   * comes once, in the order of its offset, since every process gives its partitions back in order.
   */
  faults(): string[] {
    const faults: string[] = [];
    const open = new Map<string, number>();
    const last = new Map<string, number>();
    for (const { what, key, positions, run } of this.history.entries) {
      const [position = ''] = positions;
      const says = (text: string): void => void faults.push(`${key} ${position} in ${String(run)}: ${text}`);
      if (what === 'started') {
        if (open.has(key)) says(`runs in ${String(open.get(key))}, too`);
        open.set(key, run);
        continue;
      }
      open.delete(key);
      if (what === 'failed') continue;
      const offset = offsetOf(position);
      if (offset <= (last.get(key) ?? -1)) says(`comes after ${String(last.get(key))}`);
      last.set(key, offset);
    }
    return faults;
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    this.act = () => undefined;
    await using _ = this.db;
    await super[Symbol.asyncDispose]();
  }
}

/** The partitions that a process works on. */
export function held(pipeline: Pipeline): number[] {
  const all = pipeline.status().partitions ?? [];
  return all.filter(({ state }) => state === 'running').map(({ partition }) => partition);
}

export function offsetOf(position: string): number {
  return Number(position.split(':')[1]);
}
