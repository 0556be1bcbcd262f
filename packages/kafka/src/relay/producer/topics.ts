import type { ClusterView, TopicView } from '../../client/metadata.js';
import { brokerError } from '../../client/broker-error.js';
import { notAllowed, RelayRefusedError, topicMissing } from '../errors.js';
import { PartitionQueue, type BatchLimits } from './partition-queue.js';
import type { Compression } from '../wire/record-batch.js';

export type TopicQueues = PartitionQueue[];

export interface TopicsOptions {
  readonly maxBatch: BatchLimits;
  readonly compression: Compression;
}

/**
 * Milliseconds for which a topic or partition must be reported as missing or forbidden before its records fail. A
 * lagging broker may report stale metadata, and the pending records may already have been written.
 */
const MISSING_GRACE = 5_000;

export class Topics {
  readonly #options: TopicsOptions;
  readonly #queues = new Map<string, TopicQueues>();
  /**
   * The queues of partitions that disappeared, by `topic:partition`. One that reappears continues its sequence: if it
   * restarted at 0 in the same epoch, the broker would discard new records as duplicates.
   */
  readonly #former = new Map<string, PartitionQueue>();

  constructor(options: TopicsOptions) {
    this.#options = options;
  }

  get names(): readonly string[] {
    return [...this.#queues.keys()];
  }

  of(topic: string): TopicQueues | null {
    return this.#queues.get(topic) ?? null;
  }

  *all(): Generator<PartitionQueue> {
    for (const queues of this.#queues.values()) yield* queues;
  }

  /** The number of records not yet written. */
  waiting(): number {
    let sum = 0;
    for (const { length } of this.all()) sum += length;
    return sum;
  }

  /**
   * Creates the queues of a new topic. Returns null if its metadata is not available yet, and throws if it is unusable.
   */
  load(topic: string, view: ClusterView): TopicQueues | null {
    const found = view.topics.get(topic);
    if (found !== undefined && found.partitions.length > 0) {
      this.#update(found);
      return this.of(topic);
    }
    const error = failureOf(topic, view);
    if (error !== null) throw error;
    return null;
  }

  /**
   * Applies new metadata: changed leaders, and added partitions, which may move keys. Records for a topic or partition
   * that stays missing fail.
   */
  update(view: ClusterView): void {
    for (const [topic, queues] of this.#queues) {
      const found = view.topics.get(topic);
      if (found !== undefined) {
        this.#update(found);
        continue;
      }
      const error = failureOf(topic, view);
      if (error !== null) this.#markMissing(queues, 0, error);
      if (queues.length === 0) this.#queues.delete(topic);
    }
  }

  #update({ name: topic, partitions }: TopicView): void {
    const queues = this.#queues.get(topic) ?? [];
    this.#queues.set(topic, queues);
    // `partitions` may be sparse, and `forEach` would skip the holes.
    for (let partition = 0; partition < partitions.length; partition += 1) {
      const queue = (queues[partition] ??= this.#queueOf(topic, partition));
      queue.leader = partitions[partition]?.leader ?? null;
      queue.missingSince = null;
    }
    this.#markMissing(queues, partitions.length, topicMissing(topic));
  }

  #queueOf(topic: string, partition: number): PartitionQueue {
    const name = nameOf({ topic, partition });
    const former = this.#former.get(name);
    this.#former.delete(name);
    const { maxBatch, compression } = this.#options;
    return former ?? new PartitionQueue({ topic, partition, leader: null }, maxBatch, compression);
  }

  /** Marks the partitions from `count` on as missing. They wait without a leader, and fail after `MISSING_GRACE`. */
  #markMissing(queues: TopicQueues, count: number, error: Error): void {
    const now = performance.now();
    for (const queue of queues.slice(count)) {
      queue.leader = null;
      queue.missingSince ??= now;
    }
    for (let last = queues.at(-1); last !== undefined && isGone(last, now); last = queues.at(-1)) {
      queues.pop();
      this.#former.set(nameOf(last), last);
      last.failAll(error);
    }
  }
}

function isGone({ missingSince }: PartitionQueue, now: number): boolean {
  return missingSince !== null && now - missingSince >= MISSING_GRACE;
}

function nameOf({ topic, partition }: Pick<PartitionQueue, 'topic' | 'partition'>): string {
  return `${topic}:${String(partition)}`;
}

/** Returns null if the topic's error is temporary. */
function failureOf(topic: string, view: ClusterView): Error | null {
  const error = brokerError(view.missing.get(topic) ?? 0);
  switch (error?.name) {
    case 'UNKNOWN_TOPIC_OR_PARTITION':
      return topicMissing(topic);
    case 'TOPIC_AUTHORIZATION_FAILED':
      return notAllowed(topic);
    case 'INVALID_TOPIC_EXCEPTION':
      return new RelayRefusedError(
        'RELAY_TOPIC',
        `The broker rejected ${JSON.stringify(topic)} as an invalid topic name.`,
        "Correct the relay's option topic.",
      );
    default:
      return null;
  }
}
