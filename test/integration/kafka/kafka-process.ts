import {
  partOf,
  type CommitResult,
  type Logger,
  type Membership,
  type Offset,
  type OffsetStore,
  type OutboxEvent,
  type PartitionedSource,
  type SourceStream,
} from '@strandline/core';
import { TestLog, waitUntil } from '@strandline/test-kit';

export const PIPELINE = 'shop';

interface Part {
  readonly stream: SourceStream;
  offset: Offset;
  readonly over: Promise<void>;
}

export interface KafkaProcessOptions {
  /** Saves what it has read, at once (default). */
  readonly settles?: boolean;
  /** Takes what comes (default), or lets it lie. */
  readonly reads?: boolean;
}

/** One process of a group: it opens what it is given, reads it, saves it, and gives it back. */
export class KafkaProcess implements AsyncDisposable {
  readonly log: Logger & TestLog = new TestLog();
  readonly events: OutboxEvent[] = [];
  readonly doubts: boolean[] = [];
  /** What ended the reading of a partition. */
  readonly failures: unknown[] = [];
  /** Why it is no member any more. */
  ended: unknown = null;
  readonly store: OffsetStore;
  readonly parts = new Map<number, Part>();
  /** In the order in which they came. */
  readonly assigned: number[] = [];
  readonly revoked: number[] = [];
  /** Resolves before a partition is given back. */
  beforeRevoked: () => Promise<void> = () => Promise.resolve();
  readonly #source: PartitionedSource;
  readonly #options: Required<KafkaProcessOptions>;
  readonly #abort = new AbortController();
  readonly #opening = new Map<number, { readonly abort: AbortController; readonly opening: Promise<void> }>();
  #membership: Membership | null = null;

  static async join(
    source: PartitionedSource,
    store: OffsetStore,
    options: KafkaProcessOptions = {},
  ): Promise<KafkaProcess> {
    const process = new KafkaProcess(source, store, options);
    await process.join();
    return process;
  }

  constructor(source: PartitionedSource, store: OffsetStore, options: KafkaProcessOptions = {}) {
    this.#source = source;
    this.store = source.offsets(store);
    this.#options = { settles: true, reads: true, ...options };
  }

  async join(): Promise<void> {
    this.#membership = await this.#source.join({
      ...{ pipeline: PIPELINE, signal: this.#abort.signal, log: this.log },
      assigned: (partition) => {
        this.assigned.push(partition);
        const abort = new AbortController();
        const opening = this.#open(partition, abort.signal).catch((error: unknown) => {
          if (!abort.signal.aborted) this.failures.push(error);
        });
        this.#opening.set(partition, { abort, opening });
      },
      revoked: (partition) => this.#close(partition),
      failed: (error) => {
        this.ended = error;
      },
    });
  }

  get held(): number[] {
    return [...this.parts.keys()].sort((a, b) => a - b);
  }

  get keys(): string[] {
    return this.events.map(({ key }) => key);
  }

  async until(what: string, condition: () => boolean): Promise<void> {
    await waitUntil(what, condition, { deadlineMs: 30_000 });
  }

  untilKeys(count: number): Promise<void> {
    return this.until(`${String(count)} events have come`, () => this.events.length >= count);
  }

  /** Saves a partition as settled up to a position, or what else is given. */
  async save(partition: number, change: Partial<Offset>): Promise<CommitResult> {
    const part = this.parts.get(partition);
    if (part === undefined) throw new Error(`The partition ${String(partition)} is not here.`);
    part.offset = { ...part.offset, ...change, revision: part.offset.revision + 1 };
    return this.store.commit(partOf(PIPELINE, partition), part.offset);
  }

  async leave(): Promise<void> {
    await this.#membership?.leave();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#abort.abort();
    await this.leave();
    await this.store.close();
  }

  async #open(partition: number, signal: AbortSignal): Promise<void> {
    const name = partOf(PIPELINE, partition);
    const stream = await this.#source.partition(partition).open({
      pipeline: name,
      load: () => this.store.load(name),
      claim: (seed) => this.store.claim(name, seed),
      standby: () => undefined,
      ...{ signal, log: this.log },
    });
    stream.onDoubt?.((inDoubt) => this.doubts.push(inDoubt));
    stream.lost.addEventListener('abort', () => this.parts.delete(partition));
    const over = this.#options.reads ? this.#read(partition, stream) : Promise.resolve();
    this.parts.set(partition, { stream, offset: stream.offset, over });
  }

  async #read(partition: number, stream: SourceStream): Promise<void> {
    try {
      for await (const { events, passed } of stream.read()) {
        this.events.push(...events);
        if (this.#options.settles && passed !== null) await this.save(partition, { watermark: passed });
      }
    } catch (error) {
      this.failures.push(error);
    }
  }

  async #close(partition: number): Promise<void> {
    await this.beforeRevoked();
    this.revoked.push(partition);
    const opening = this.#opening.get(partition);
    opening?.abort.abort();
    await opening?.opening;
    const part = this.parts.get(partition);
    await part?.stream.close();
    await part?.over;
    this.parts.delete(partition);
  }
}
