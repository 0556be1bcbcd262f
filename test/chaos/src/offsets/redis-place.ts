import { rm } from 'node:fs/promises';
import path from 'node:path';
import { startRedis, type RedisServer } from '@strandline/servers';
import { waitUntil, type OffsetsChoice } from '@strandline/test-kit';
import { Redis } from 'ioredis';
import { PIPELINE } from '../names.js';
import type { SeatNetwork } from '../seat-network.js';
import type { OffsetsPlace, SavedOffset } from './offsets-place.js';

const PREFIX = 'chaos';

/** A Redis of the run's own. What it has acknowledged is on its disk: who loses it is who empties it. */
export class RedisPlace implements OffsetsPlace {
  readonly #server: RedisServer;
  readonly #client: Redis;

  static async start(): Promise<RedisPlace> {
    return new RedisPlace(await startRedis({ exclusive: true, args: ['--appendfsync', 'always'] }));
  }

  private constructor(server: RedisServer) {
    this.#server = server;
    this.#client = new Redis(server.url, {
      enableOfflineQueue: false,
      maxRetriesPerRequest: 0,
      commandTimeout: 1_000,
      retryStrategy: () => 100,
    });
    this.#client.on('error', () => undefined); // the command that meets it tells
  }

  get url(): string {
    return this.#server.url;
  }

  choice({ redis }: SeatNetwork): OffsetsChoice {
    return { kind: 'redis', url: redis?.url ?? this.url, keyPrefix: PREFIX, commandTimeout: 1_000 };
  }

  /** Without a network between. */
  directChoice(): OffsetsChoice {
    return { kind: 'redis', url: this.url, keyPrefix: PREFIX, commandTimeout: 1_000 };
  }

  async look(pipeline: string = PIPELINE): Promise<SavedOffset | null> {
    const [key] = await this.#client.keys(`${PREFIX}:{${pipeline}/*}:offset`);
    if (key === undefined) return null;
    const [watermark, epoch] = await this.#client.hmget(key, 'watermark', 'epoch');
    return typeof watermark === 'string' ? { watermark, epoch: Number(epoch) } : null;
  }

  async empty(): Promise<void> {
    // The fault before may have restarted the server.
    await waitUntil('the client has reconnected', () => this.#client.status === 'ready');
    await this.#client.flushall();
  }

  async kill(): Promise<void> {
    await this.#server.kill();
  }

  async start(): Promise<void> {
    await this.#server.start();
  }

  /** Between `kill` and `start`: nothing of what it had is left. False where its disk is out of reach. */
  async loseDisk(): Promise<boolean> {
    const { dataDirectory } = this.#server;
    if (dataDirectory === undefined) return false;
    await rm(path.join(dataDirectory, 'appendonlydir'), { recursive: true, force: true });
    return true;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#client.disconnect();
    await this.#server[Symbol.asyncDispose]();
  }
}
