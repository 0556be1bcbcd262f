import {
  partOf,
  StrandlineError,
  type Membership,
  type OffsetStore,
  type PartitionedSource,
  type SourceStream,
} from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { kafka, type KafkaOptions } from '@strandline/kafka/source';
import { TestLog } from '@strandline/test-kit';

const PIPELINE = 'orders';

/** Processes that share the partitions of a topic, and what must not happen to them. */
export class KafkaProcesses implements AsyncDisposable {
  /** By partition: where it runs. */
  readonly running = new Map<number, KafkaProcess>();
  /** Partitions that ran in two processes at once. */
  readonly clashes: string[] = [];
  readonly store = memoryOffsets();
  readonly #options: KafkaOptions;
  readonly #started: KafkaProcess[] = [];

  /** @param options of all of them */
  constructor(options: KafkaOptions) {
    this.#options = options;
  }

  async start(name: string, options: Partial<KafkaOptions> = {}): Promise<KafkaProcess> {
    const process = new KafkaProcess(name, this, { ...this.#options, ...options });
    this.#started.push(process);
    await process.join();
    return process;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#started.map((process) => process.leave()));
    // With the store, which is the same of all.
    await Promise.all(this.#started.map(({ offsets }) => offsets.close()));
  }
}

interface Term {
  readonly abort: AbortController;
  readonly opened: Promise<SourceStream | null>;
}

/** One of them. It opens each partition that it is given, and handles nothing. */
export class KafkaProcess {
  readonly log = new TestLog();
  readonly offsets: OffsetStore;
  readonly failures: unknown[] = [];
  /** Partitions that were wanted back, in turn. */
  readonly revoked: number[] = [];
  /** Partitions that it has opened, in turn. */
  readonly opened: number[] = [];
  /** Partitions that it has lost, in turn. */
  readonly lost: number[] = [];
  /** What must end before a partition is given back. */
  drain: (partition: number) => Promise<void> = () => Promise.resolve();
  readonly name: string;
  readonly #all: KafkaProcesses;
  readonly #source: PartitionedSource;
  readonly #abort = new AbortController();
  #membership: Membership | undefined;
  /** Partitions that are open, or being opened. */
  readonly #terms = new Map<number, Term>();

  constructor(name: string, all: KafkaProcesses, options: KafkaOptions) {
    this.name = name;
    this.#all = all;
    this.#source = kafka(options);
    this.offsets = this.#source.offsets(all.store);
  }

  /** What runs here, sorted. */
  get partitions(): readonly number[] {
    return [...this.#all.running]
      .filter(([, process]) => process === this)
      .map(([partition]) => partition)
      .toSorted((a, b) => a - b);
  }

  async join(): Promise<void> {
    this.#membership = await this.#source.join({
      pipeline: PIPELINE,
      signal: this.#abort.signal,
      log: this.log,
      assigned: (partition) => {
        const abort = new AbortController();
        this.#terms.set(partition, { abort, opened: this.#open(partition, abort.signal) });
      },
      revoked: async (partition) => {
        this.revoked.push(partition);
        await this.drain(partition);
        await this.#close(partition);
      },
      failed: (error) => {
        this.failures.push(error);
      },
    });
  }

  /** Saves that nothing more is settled of a partition, as its owner. */
  async save(partition: number): Promise<unknown> {
    const part = partOf(PIPELINE, partition);
    const offset = await this.offsets.load(part);
    if (offset === null) throw new Error('It was never opened.');
    return this.offsets.commit(part, { ...offset, revision: offset.revision + 1 });
  }

  async leave(): Promise<void> {
    await this.#membership?.leave();
    this.#abort.abort();
    await Promise.all([...this.#terms.keys()].map((partition) => this.#close(partition)));
  }

  async #open(partition: number, signal: AbortSignal): Promise<SourceStream | null> {
    const stream = await this.#opened(partition, signal);
    if (stream === null || stream.lost.aborted) return stream;
    const other = this.#all.running.get(partition);
    if (other !== undefined) this.#all.clashes.push(`${String(partition)} in ${other.name} and ${this.name}`);
    this.#all.running.set(partition, this);
    this.opened.push(partition);
    stream.lost.addEventListener('abort', () => {
      this.lost.push(partition);
      void this.#close(partition);
    });
    return stream;
  }

  /** Null when it never was. */
  async #opened(partition: number, signal: AbortSignal): Promise<SourceStream | null> {
    const part = partOf(PIPELINE, partition);
    for (;;) {
      try {
        return await this.#source.partition(partition).open({
          pipeline: PIPELINE,
          load: () => this.offsets.load(part),
          claim: (seed) => this.offsets.claim(part, seed),
          standby: () => undefined,
          signal,
          log: this.log,
        });
      } catch (error) {
        if (signal.aborted) return null;
        if (error instanceof StrandlineError && error.transient) continue;
        this.failures.push(error);
        return null;
      }
    }
  }

  async #close(partition: number): Promise<void> {
    if (this.#all.running.get(partition) === this) this.#all.running.delete(partition);
    const term = this.#terms.get(partition);
    if (term === undefined) return;
    this.#terms.delete(partition);
    term.abort.abort();
    const stream = await term.opened;
    // It may have come to run meanwhile.
    if (this.#all.running.get(partition) === this) this.#all.running.delete(partition);
    await stream?.close();
  }
}
