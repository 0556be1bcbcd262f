import { startSentinelGroup, type RedisServer, type SentinelGroup } from '@strandline/servers';
import { Redis } from 'ioredis';
import { waitUntil } from '../wait-until.js';

/** Sentinels refresh their view of a replica every 10 s, and may need a second election. */
const SENTINEL_WAIT = { deadlineMs: 90_000, everyMs: 100 };

interface SentinelConnection {
  readonly sentinels: { host: string; port: number }[];
  readonly name: string;
  readonly password: string;
  readonly sentinelPassword: string;
}

/** Two Redis servers that take turns as the primary under three sentinels. Replication is asynchronous. */
export class SentinelPair implements AsyncDisposable {
  primary: RedisServer;
  replica: RedisServer;
  readonly #group: SentinelGroup;

  private constructor(group: SentinelGroup) {
    this.#group = group;
    [this.primary, this.replica] = group.servers;
  }

  static async start(): Promise<SentinelPair> {
    return new SentinelPair(await startSentinelGroup());
  }

  /** The `connection` option of `redisOffsets`. */
  get connection(): SentinelConnection {
    const { sentinels, name, password } = this.#group;
    const addresses = sentinels.map(({ host, port }) => ({ host, port }));
    return { sentinels: addresses, name, password, sentinelPassword: password };
  }

  /** `SENTINEL FAILOVER`. The former primary accepts writes for some more seconds, and then discards them. */
  switchOver(): Promise<void> {
    return this.#promote(() => this.#ask(this.#group.sentinels[0], 'failover'));
  }

  /** Kills the primary, which stays down. */
  failOver(): Promise<void> {
    return this.#promote(() => this.primary.kill());
  }

  /** Resolves when every sentinel knows the other two, and sees that the replica follows the primary. */
  async untilReady(): Promise<void> {
    await this.#untilAll('the sentinels are ready', async (sentinel) => {
      const [replica = []] = await this.#ask(sentinel, 'replicas');
      const peers = await this.#ask(sentinel, 'sentinels');
      return peers.length === 2 && replica[replica.indexOf('master-link-status') + 1] === 'ok';
    });
  }

  [Symbol.asyncDispose](): PromiseLike<void> {
    return this.#group[Symbol.asyncDispose]();
  }

  async #promote(cause: () => Promise<unknown>): Promise<void> {
    await this.untilReady();
    await cause();
    await this.#untilAll('the sentinels name the replica', async (sentinel) => {
      const [, port] = await this.#ask(sentinel, 'get-master-addr-by-name');
      return Number(port) === this.replica.port;
    });
    [this.primary, this.replica] = [this.replica, this.primary];
  }

  async #untilAll(what: string, check: (sentinel: RedisServer) => Promise<boolean>): Promise<void> {
    for (const sentinel of this.#group.sentinels) await waitUntil(what, () => check(sentinel), SENTINEL_WAIT);
  }

  async #ask(sentinel: RedisServer, command: string): Promise<string[][]> {
    const client = new Redis(sentinel.url);
    try {
      return (await client.call('sentinel', command, this.#group.name)) as string[][];
    } finally {
      client.disconnect();
    }
  }
}
