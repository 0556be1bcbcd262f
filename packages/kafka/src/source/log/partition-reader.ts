import type {
  LogReader,
  LogStart,
  Position,
  ReadOptions,
  SourceBatch,
  SourceIdentity,
} from '@strandline/core';
import { withReadOptions } from '@strandline/source-kit';
import { checkIdentity } from '../identity.js';
import { KafkaSourceError } from '../errors.js';
import { comparePositions, offsetOf, positionOf } from '../position.js';
import type { Feed } from './feed.js';
import type { Fetcher } from './fetcher.js';
import { whyUnreadable } from './log-errors.js';
import type { TopicLog } from './topic-log.js';

interface PartitionReaderOptions {
  readonly identity: SourceIdentity;
  readonly mayLackEarlier: boolean;
  readonly feed: Feed;
  readonly fetcher: Fetcher;
  readonly signal: AbortSignal;
  readonly closing: () => void;
}

/** Reads a partition without joining the consumer group, so the owner is not affected. */
export class PartitionReader implements LogReader {
  readonly identity: SourceIdentity;
  readonly start: Position;
  readonly mayLackEarlier: boolean;
  readonly #partition: number;
  readonly #options: PartitionReaderOptions;

  constructor(options: PartitionReaderOptions) {
    const { identity, feed, fetcher, signal } = options;
    this.identity = identity;
    this.mayLackEarlier = options.mayLackEarlier;
    this.start = positionOf(feed.partition, feed.next - 1);
    this.#partition = feed.partition;
    this.#options = options;
    signal.addEventListener('abort', this.#close);
    fetcher.add(feed);
  }

  read(options?: ReadOptions): AsyncIterable<SourceBatch> {
    return withReadOptions(this.#batches(), options);
  }

  compare(a: Position, b: Position): number {
    return comparePositions(a, b, this.#partition);
  }

  bytesBetween(): null {
    return null;
  }

  close(): Promise<void> {
    this.#close();
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async *#batches(): AsyncGenerator<SourceBatch> {
    try {
      yield* this.#options.feed.batches();
    } catch (error) {
      throw forReader(error);
    }
  }

  readonly #close = (): void => {
    const { signal, fetcher, closing } = this.#options;
    signal.removeEventListener('abort', this.#close);
    fetcher.close();
    closing();
  };
}

/** Resolves a starting point to an offset. Throws `KAFKA_HISTORY_GONE`, `KAFKA_LOG_TRUNCATED` and `KAFKA_START`. */
export async function offsetFrom(
  from: LogStart,
  topic: string,
  partition: number,
  log: TopicLog,
  identity: SourceIdentity,
): Promise<number> {
  if (from === 'earliest') return (await log.bounds(partition)).start;
  if (from === 'now') return (await log.bounds(partition)).end;
  if ('time' in from) {
    const time = Date.parse(from.time);
    if (Number.isNaN(time) || time < 0) {
      throw new KafkaSourceError(
        'KAFKA_START',
        `${JSON.stringify(from.time)} is not a valid start time.`,
        'Use ISO 8601, such as 2026-01-31T12:00:00Z.',
      );
    }
    return (await log.at(partition, time)) ?? (await log.bounds(partition)).end;
  }
  try {
    checkIdentity(from, identity);
    const next = offsetOf(from.after, partition) + 1;
    const reason = await whyUnreadable(log, topic, partition, next);
    if (reason !== null) throw reason;
    return next;
  } catch (error) {
    throw forReader(error);
  }
}

/** The commands of the log's errors move the pipeline's offset, and a reader's position is not that offset. */
function forReader(error: unknown): unknown {
  if (!(error instanceof KafkaSourceError) || error.commands === undefined) return error;
  const { code, message, remedy, position, cause } = error;
  return new KafkaSourceError(
    code,
    message.slice(0, -remedy.length).trim(),
    code === 'KAFKA_BATCH'
      ? 'Make a replica that can read the batch the leader, or choose a range without it.'
      : 'Choose a position that this topic still has, or earliest.',
    { position, cause },
  );
}
