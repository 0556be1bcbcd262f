import { invariant, type Logger } from '@strandline/core';
import type { ClusterConfig } from '../../client/cluster-options.js';
import { Cluster } from '../../client/cluster.js';
import { partitionOf } from '../wire/murmur2.js';
import { PRODUCE } from '../wire/produce.js';
import type { EncodedRecord } from '../wire/record.js';
import { resultsOf, verdictOf, type PartitionResult } from './verdict.js';
import { retryDelay } from './backoff.js';
import { MetadataLoader } from './metadata-loader.js';
import type { ProducerIdAndEpoch, PartitionQueue } from './partition-queue.js';
import { Fenced, nextIdAndEpoch } from './producer-id.js';
import { abortError, rejectionError } from '../errors.js';
import { requestsOf, type Request } from './requests.js';
import { Submission, type PendingCount, type OnFailure, type CallContext } from './submission.js';
import type { ProducerStatus } from './status.js';
import { Sweeper } from './sweeper.js';
import { Topics, type TopicQueues, type TopicsOptions } from './topics.js';
import { OutageLog } from './outage-log.js';

interface ProducerOptions extends TopicsOptions {
  readonly cluster: ClusterConfig;
  /** Lets the cluster fence this producer when a successor starts. Null disables fencing. */
  readonly transactionalId: string | null;
  /** Milliseconds. */
  readonly linger: number;
  readonly maxRequestBytes: number;
}

/**
 * Milliseconds after which the epoch is renewed. Brokers forget a transactional id that has requested no epoch for
 * seven days (`transactional.id.expiration.ms`), and could then not fence this producer.
 */
const EPOCH_LIFETIME = 86_400_000;
/**
 * Milliseconds that a fenced producer waits. A process that has lost ownership notices that within this time and aborts
 * its submissions. One that still owns the pipeline then starts with a new epoch.
 */
const FENCED_DELAY = 5_000;
/**
 * The fraction of `requestTimeout` for which the leader may wait for replicas, so that it responds before the client
 * times out.
 */
const REPLICATION_SHARE = 2 / 3;

/**
 * An idempotent producer with acks=all. Each broker has one request in flight, which carries batches of many
 * partitions. Records that arrive meanwhile go into the next request.
 *
 * A batch whose outcome is unknown is resent byte for byte, until the broker responds or the signals of all its
 * submissions have aborted.
 */
export class Producer {
  readonly #options: ProducerOptions;
  readonly #cluster: Cluster;
  readonly #topics: Topics;
  readonly #outage = new OutageLog();
  readonly #metadata: MetadataLoader;
  /** Partitions that have records and may send them now. */
  readonly #ready = new Set<PartitionQueue>();
  readonly #backingOff = new Set<PartitionQueue>();
  /** Brokers with a request in flight. */
  readonly #busy = new Set<number>();
  readonly #pending: PendingCount = { size: 0 };
  readonly #timers = new Timers();
  readonly #sweeper: Sweeper;
  #awaitingMetadata = 0;
  /** The latest producer id and epoch. A partition keeps earlier ones until it needs a new epoch. */
  #idAndEpoch: ProducerIdAndEpoch | null = null;
  #identifiedAt = 0;
  #identifying = false;
  #failedIdRequests = 0;
  /** The latest response has asked for a pause. */
  #isThrottled = false;
  #isScheduled = false;
  #isClosed = false;

  constructor(options: ProducerOptions) {
    this.#options = options;
    this.#cluster = new Cluster(options.cluster);
    this.#topics = new Topics(options);
    this.#metadata = new MetadataLoader(this.#cluster, this.#topics, this.#outage);
    this.#sweeper = new Sweeper(this);
  }

  /**
   * Writes records that have one key, in order. `resolve` is called when all in-sync replicas have them. `reject` gets
   * a RelayError, a RelayRefusedError, or the reason of the call's signal.
   *
   * @param first the index of the first record among the caller's events, so that many submissions can share `reject`
   */
  submit(
    topic: string,
    records: readonly EncodedRecord[],
    context: CallContext,
    resolve: () => void,
    reject: OnFailure,
    first = 0,
  ): void {
    const queues = this.#topics.of(topic);
    if (queues === null) this.#enqueueWhenLoaded(topic, records, context, resolve, reject, first);
    else this.#enqueue(queues, records, context, resolve, reject, first);
  }

  /** True if no submission is pending. */
  get isIdle(): boolean {
    return this.#pending.size === 0 && this.#awaitingMetadata === 0;
  }

  get hasOutage(): boolean {
    return this.#outage.code !== null;
  }

  sweep(newest: number): void {
    const code = this.#outage.code ?? (this.#isThrottled ? 'THROTTLING_QUOTA_EXCEEDED' : null);
    for (const queue of this.#topics.all()) queue.sweep(newest, (reason) => abortError(reason, code));
  }

  status(): ProducerStatus {
    const { code, since } = this.#outage;
    const waiting = this.#topics.waiting() + this.#awaitingMetadata;
    return { waiting, trouble: code === null ? null : { code, since } };
  }

  /** Closes the connections and cancels the timers. Call it only when the producer is idle. */
  close(): void {
    this.#isClosed = true;
    this.#sweeper.stop();
    this.#timers.close();
    this.#cluster.close();
  }

  #enqueue(
    queues: TopicQueues,
    records: readonly EncodedRecord[],
    context: CallContext,
    resolve: () => void,
    reject: OnFailure,
    first: number,
  ): void {
    const queue = queues[partitionOf(records[0]?.key ?? '', queues.length)];
    invariant(queue !== undefined, 'A known topic has partitions.');
    const { sweeps } = this.#sweeper;
    queue.add(
      new Submission(first, records.length, context, sweeps, this.#pending, resolve, reject),
      records,
    );
    this.#sweeper.start();
    this.#proceed(queue);
  }

  /** Apart from `submit`, which would otherwise allocate the scope of these closures for every event. */
  #enqueueWhenLoaded(
    topic: string,
    records: readonly EncodedRecord[],
    context: CallContext,
    resolve: () => void,
    reject: OnFailure,
    first: number,
  ): void {
    this.#loadTopic(topic, records.length, context)
      .then((queues) => {
        if (context.signal.aborted) throw abortError(context.signal.reason, null);
        this.#enqueue(queues, records, context, resolve, reject, first);
      })
      .catch((error: unknown) => {
        reject(error, first);
      });
  }

  async #loadTopic(topic: string, records: number, context: CallContext): Promise<TopicQueues> {
    this.#awaitingMetadata += records;
    try {
      return await this.#metadata.load(topic, context);
    } finally {
      this.#awaitingMetadata -= records;
    }
  }

  #proceed(queue: PartitionQueue): void {
    if (queue.length === 0) this.#outage.forget(queue);
    if (queue.length === 0 || queue.isInFlight || this.#backingOff.has(queue)) return;
    this.#ready.add(queue);
    this.#schedule();
  }

  /** Waits for one iteration of the event loop, or for `linger`, so that concurrent handler calls share a request. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    if (this.#options.linger > 0) this.#timers.after(this.#options.linger, this.#flush);
    else setImmediate(this.#flush);
  }

  readonly #flush = (): void => {
    this.#isScheduled = false;
    // A flush that was scheduled before `close` must not reconnect.
    if (this.#isClosed) return;
    for (const queue of this.#ready) this.#prepare(queue);
    for (const request of requestsOf(this.#ready, this.#busy, this.#options.maxRequestBytes))
      void this.#send(request);
    const now = performance.now();
    this.#metadata.refreshWhenOld(now);
    if (this.#idAndEpoch !== null && now - this.#identifiedAt > EPOCH_LIFETIME) this.#identify();
  };

  #prepare(queue: PartitionQueue): void {
    if (queue.failedAttempts > 0) queue.dropEnded();
    if (queue.length === 0) {
      this.#ready.delete(queue);
      this.#outage.forget(queue);
      return;
    }
    if (queue.idAndEpoch === null) {
      if (this.#idAndEpoch === null || !isLater(this.#idAndEpoch, queue.outdated)) this.#identify();
      else queue.identify(this.#idAndEpoch);
    }
    if (queue.leader === null) {
      this.#ready.delete(queue);
      queue.waitForLeader();
      this.#backOff(queue, queue.failedAttempts, 'LEADER_NOT_AVAILABLE');
      this.#metadata.refresh();
    }
  }

  async #send({ leader, queues, batchesByTopic }: Request): Promise<void> {
    this.#busy.add(leader);
    let throttled = 0;
    try {
      const timeout = Math.round(this.#options.cluster.requestTimeout * REPLICATION_SHARE);
      const response = await this.#cluster.send(leader, PRODUCE, [timeout, batchesByTopic], {
        purpose: 'produce',
      });
      throttled = response.throttleTimeMs;
      this.#isThrottled = throttled > 0;
      const resultOf = resultsOf(response);
      for (const queue of queues) this.#settle(queue, resultOf(queue));
    } catch (error) {
      for (const queue of queues) this.#unknown(queue, error);
      if (!this.#isClosed) this.#metadata.refresh();
    }
    const free = (): void => {
      this.#busy.delete(leader);
      if (this.#ready.size > 0) this.#schedule();
    };
    if (throttled > 0) this.#timers.after(throttled, free);
    else free();
  }

  #settle(queue: PartitionQueue, response: PartitionResult | null): void {
    if (response === null) {
      this.#unknown(queue, 'NO_ANSWER');
      return;
    }
    const verdict = verdictOf(response);
    queue.settle(verdict, (code, what) => rejectionError(queue.topic, code, what));
    if (verdict.kind === 'moved') this.#metadata.refresh();
    if (queue.failedAttempts > 0) {
      this.#backOff(queue, queue.failedAttempts, response.code ?? '');
      return;
    }
    this.#outage.end(queue);
    this.#proceed(queue);
  }

  /** No response arrived, so the batch may or may not have been written. */
  #unknown(queue: PartitionQueue, why: unknown): void {
    queue.settleUnknown();
    this.#backOff(queue, queue.failedAttempts, why);
  }

  #backOff(queue: PartitionQueue, attempts: number, why: unknown): void {
    // One failure is routine, such as a leader change or a connection closed for being idle, and is not logged.
    if (attempts > 1) this.#outage.begin(queue, why, this.#log());
    this.#backingOff.add(queue);
    this.#timers.after(retryDelay(attempts), () => {
      this.#backingOff.delete(queue);
      this.#proceed(queue);
    });
  }

  /** Requests a new producer id or epoch, unless a request is already running. */
  #identify(): void {
    if (this.#identifying) return;
    this.#identifying = true;
    nextIdAndEpoch(this.#cluster, this.#options.transactionalId, this.#idAndEpoch)
      .then((idAndEpoch) => {
        // A process that was paused may have lost ownership meanwhile, and has then just fenced its successor. Drop
        // aborted submissions before sending anything.
        if (this.#idAndEpoch === null) this.sweep(this.#sweeper.sweeps);
        this.#idAndEpoch = idAndEpoch;
        this.#identifiedAt = performance.now();
        this.#failedIdRequests = 0;
        this.#outage.end(this);
        this.#identifying = false;
        this.#schedule();
      })
      .catch((error: unknown) => {
        this.#failedIdRequests += 1;
        const isFenced = error instanceof Fenced;
        if (isFenced) this.#idAndEpoch = null;
        if (isFenced) this.#outage.fenced(this, this.#log());
        // A cluster that has just started cannot assign producer ids for a moment.
        else if (this.#failedIdRequests > 2) this.#outage.begin(this, error, this.#log());
        this.#timers.after(isFenced ? FENCED_DELAY : retryDelay(this.#failedIdRequests), () => {
          this.#identifying = false;
          if (this.#ready.size > 0) this.#schedule();
        });
      });
  }

  /** The producer has no logger of its own, so it uses that of the oldest pending submission. */
  #log(): Logger {
    let oldest: Submission | null = null;
    for (const queue of this.#topics.all()) {
      const submission = queue.oldest;
      if (submission !== null && (oldest === null || submission.since < oldest.since)) oldest = submission;
    }
    return oldest?.context.log ?? SILENT;
  }
}

/** Whether this producer id and epoch can replace the outdated ones, `than`. */
function isLater({ producerId, epoch }: ProducerIdAndEpoch, than: ProducerIdAndEpoch | null): boolean {
  return than === null || producerId !== than.producerId || epoch > than.epoch;
}

const SILENT: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  child: () => SILENT,
};

/** A set of timeouts that are cancelled together. */
class Timers {
  readonly #timers = new Set<NodeJS.Timeout>();
  #isClosed = false;

  after(milliseconds: number, then: () => void): void {
    if (this.#isClosed) return;
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      then();
    }, milliseconds);
    this.#timers.add(timer);
  }

  close(): void {
    this.#isClosed = true;
    for (const timer of this.#timers) clearTimeout(timer);
  }
}
