import { setTimeout as sleep } from 'node:timers/promises';
import { KafkaError } from '../../client/errors.js';
import type { Cluster } from '../../client/cluster.js';
import type { ClusterView } from '../../client/metadata.js';
import { retryDelay } from './backoff.js';
import type { CallContext } from './submission.js';
import type { Topics, TopicQueues } from './topics.js';
import { abortError } from '../errors.js';
import type { OutageLog } from './outage-log.js';

/** Milliseconds after which metadata is refreshed even without an error, as in the Java client. */
const METADATA_MAX_AGE = 300_000;

/** Loads and refreshes the partitions and leaders of the relay's topics. */
export class MetadataLoader {
  readonly #cluster: Cluster;
  readonly #topics: Topics;
  readonly #outage: OutageLog;
  readonly #loading = new Map<string, Promise<ClusterView>>();
  #refreshing = false;
  #refreshedAt = performance.now();

  constructor(cluster: Cluster, topics: Topics, outage: OutageLog) {
    this.#cluster = cluster;
    this.#topics = topics;
    this.#outage = outage;
  }

  /** Loads a topic on its first use. Retries until a broker can describe it. */
  async load(topic: string, context: CallContext): Promise<TopicQueues> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        const view = await this.#fetchMetadata(topic);
        const found = this.#topics.of(topic) ?? this.#topics.load(topic, view);
        if (found !== null) {
          this.#outage.end(topic);
          return found;
        }
        this.#outage.begin(topic, 'LEADER_NOT_AVAILABLE', context.log);
      } catch (error) {
        if (!(error instanceof KafkaError)) {
          this.#outage.forget(topic);
          throw error;
        }
        this.#outage.begin(topic, error, context.log);
      }
      await this.#pause(topic, attempt, context.signal);
    }
  }

  /** Refreshes the leaders in the background. A failure is ignored, because the next failed send refreshes again. */
  refresh(): void {
    if (this.#refreshing) return;
    this.#refreshing = true;
    this.#refreshedAt = performance.now();
    this.#cluster
      .metadata(this.#topics.names)
      .then((view) => {
        this.#topics.update(view);
      })
      .catch(() => undefined)
      .finally(() => {
        this.#refreshing = false;
      });
  }

  /** Detects added partitions, which cause no error. */
  refreshWhenOld(now: number): void {
    if (now - this.#refreshedAt > METADATA_MAX_AGE) this.refresh();
  }

  #fetchMetadata(topic: string): Promise<ClusterView> {
    let request = this.#loading.get(topic);
    if (request === undefined) {
      request = this.#cluster.metadata([topic]).finally(() => this.#loading.delete(topic));
      this.#loading.set(topic, request);
    }
    return request;
  }

  async #pause(topic: string, attempt: number, signal: AbortSignal): Promise<void> {
    const { code } = this.#outage;
    try {
      await sleep(retryDelay(attempt), undefined, { signal });
    } catch {
      this.#outage.forget(topic);
      throw abortError(signal.reason, code);
    }
  }
}
