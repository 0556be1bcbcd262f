import { backoff, type JoinRequest } from '@strandline/core';
import { KafkaError } from '../../client/errors.js';
import type { Cluster } from '../../client/cluster.js';
import type { KafkaConfig } from '../config.js';
import type { CoordinatorContact } from './coordinator-contact.js';
import { OwnedPartitions, type PartitionOwnership } from './owned-partitions.js';

/** The first and the longest retry delay while the coordinator is unreachable, in milliseconds. */
const FIRST_DELAY = 50;
export const MAX_DELAY = 1_000;

/** The membership that a commit presents, so that the broker can refuse commits of removed members. */
export interface MemberFence {
  readonly member: string;
  /** The member epoch or, in the classic protocol, the group's generation. */
  readonly epoch: number;
  readonly instanceId: string | null;
}

export interface GroupMemberOptions {
  readonly cluster: Cluster;
  readonly config: KafkaConfig;
  readonly group: string;
  /** The topic's id at the time of joining. */
  readonly topicId: string;
  readonly request: JoinRequest;
}

/**
 * This process's membership of a consumer group, in either of Kafka's protocols. It tracks the partitions that the
 * process owns, and whether that ownership is confirmed.
 *
 * All partitions are lost when the broker reports that it removed the member, or has been silent for so long that it
 * may have. The member then rejoins without partitions.
 */
export abstract class GroupMember {
  protected readonly options: GroupMemberOptions;
  protected readonly owned: OwnedPartitions;
  protected abstract readonly contact: CoordinatorContact;
  #leaving: Promise<void> | null = null;
  #isEnded = false;
  #running: Promise<void> = Promise.resolve();
  #failures = 0;

  constructor(options: GroupMemberOptions) {
    this.options = options;
    this.owned = new OwnedPartitions(options.request);
  }

  abstract get fence(): MemberFence;

  /** Sends a heartbeat soon, to learn the current epoch. */
  abstract refresh(): void;

  /** Resolves when the group has accepted this member. */
  async join(): Promise<void> {
    const { signal } = this.options.request;
    let onAbort: () => void = () => undefined;
    const joined = new Promise<void>((resolve, reject) => {
      onAbort = (): void => {
        reject(signal.reason as Error);
      };
      this.#running = this.run(resolve).then(resolve, (error: unknown) => {
        reject(error instanceof Error ? error : new Error(String(error)));
        this.#fail(error);
      });
    });
    this.contact.start();
    signal.addEventListener('abort', onAbort);
    if (signal.aborted) onAbort();
    await joined.finally(() => {
      signal.removeEventListener('abort', onAbort);
    });
  }

  /** Null if this process does not own the partition, or is draining it. */
  ownership(partition: number): PartitionOwnership | null {
    return this.owned.ownership(partition);
  }

  /** Whether this process may commit the partition's offset. That includes a partition that it is draining. */
  has(partition: number): boolean {
    return this.owned.has(partition);
  }

  get isUnconfirmed(): boolean {
    return this.contact.isUnconfirmed;
  }

  /** Resolves when the set of partitions changes, or the signal aborts. */
  change(signal: AbortSignal): Promise<void> {
    return this.owned.change(signal);
  }

  /**
   * Calls the listener when ownership becomes unconfirmed or is confirmed again. Returns a function that unsubscribes.
   */
  onDoubt(listener: (unconfirmed: boolean) => void): () => void {
    return this.contact.onDoubt(listener);
  }

  /** Resolves when a heartbeat sent after this call has been answered. */
  confirmMembership(): Promise<void> {
    return this.contact.confirmMembership(() => {
      this.refresh();
    });
  }

  /** Drains all partitions and leaves the group. Idempotent; never rejects. */
  leave(): Promise<void> {
    this.#leaving ??= this.#leave();
    return this.#leaving;
  }

  /** Maintains the membership until `isEnded`. Rejects on a permanent error. */
  protected abstract run(joined: () => void): Promise<void>;
  /** Interrupts the sleeps and requests that `run` is waiting for. */
  protected abstract wake(): void;
  /** Notifies the broker that this member leaves, if it had joined. */
  protected abstract sendLeave(): Promise<unknown>;
  /** Drops all partitions, and rejoins without any. */
  protected abstract lose(why: string): void;

  protected get isLeaving(): boolean {
    return this.#leaving !== null;
  }

  protected get isEnded(): boolean {
    return this.#isEnded;
  }

  /** The timeout of requests that the coordinator answers at once, in milliseconds. */
  protected get timeout(): number {
    const { requestTimeout, sessionTimeout } = this.options.config;
    return Math.max(1_000, Math.min(requestTimeout, sessionTimeout / 3));
  }

  /** The next retry delay in milliseconds. It doubles with each call. */
  protected nextDelay(): number {
    return backoff(FIRST_DELAY, MAX_DELAY, this.#failures++);
  }

  protected resetDelay(): void {
    this.#failures = 0;
  }

  /** Forgets the coordinator after a transient error, so that the retry finds it again. Rethrows any other error. */
  protected unreachable(error: unknown): void {
    if (!(error instanceof KafkaError && error.transient)) throw error;
    const { cluster, group, request } = this.options;
    cluster.forgetCoordinator(group);
    const { code, message } = error;
    const level = code === 'KAFKA_AUTHENTICATION' ? 'warn' : 'debug';
    request.log[level]({ err: { code, message } }, 'the request to the group coordinator failed; retrying');
  }

  /** Called when the coordinator has been silent for almost the broker's whole timeout. */
  protected readonly onSilence = (): void => {
    if (this.owned.partitions.length > 0)
      this.lose('The group coordinator has not answered for almost the whole session timeout');
  };

  async #leave(): Promise<void> {
    await this.owned.releaseAll();
    this.#end();
    await this.#running;
    // If this fails, the broker removes the member when its session times out.
    await this.sendLeave().catch(() => undefined);
  }

  #end(): void {
    this.#isEnded = true;
    this.contact.end();
    this.wake();
  }

  #fail(error: unknown): void {
    if (this.#isEnded) return;
    this.lose('This process is no longer a member of the consumer group');
    this.#end();
    this.options.request.failed(error);
  }
}
