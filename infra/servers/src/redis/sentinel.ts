import { randomBytes } from 'node:crypto';
import { startRedis, type RedisServer } from './redis.js';

export interface SentinelGroup extends AsyncDisposable {
  /** The name under which the sentinels know the primary. */
  readonly name: string;
  /** Of the servers and of the sentinels. */
  readonly password: string;
  /** The first one starts as the primary, and the second as its replica. */
  readonly servers: readonly [RedisServer, RedisServer];
  readonly sentinels: readonly [RedisServer, RedisServer, RedisServer];
}

/**
 * A local Redis with a replica, and three sentinels with a quorum of two. The sentinels discover the replica and each other
 * some seconds after this resolves.
 *
 * @throws ServerError as the start of any server.
 */
export async function startSentinelGroup(): Promise<SentinelGroup> {
  const name = 'offsets';
  const password = randomBytes(12).toString('hex');
  const started: RedisServer[] = [];
  const dispose = async (): Promise<void> => {
    await Promise.all(started.map((server) => server[Symbol.asyncDispose]()));
  };
  const start = async (args: readonly string[]): Promise<RedisServer> => {
    const server = await startRedis({ origin: 'local', password, args });
    started.push(server);
    return server;
  };
  try {
    // By default a primary waits 5 s for more replicas before it serves the first.
    const replication = ['--masterauth', password, '--repl-diskless-sync-delay', '0'];
    const primary = await start(replication);
    const replica = await start([...replication, '--replicaof', primary.host, String(primary.port)]);
    const monitor = [
      '--sentinel',
      `--sentinel monitor ${name} ${primary.host} ${String(primary.port)} 2`,
      `--sentinel auth-pass ${name} ${password}`,
      `--sentinel down-after-milliseconds ${name} 5000`,
      // After a split vote, or an earlier failover, the next election waits twice this long.
      `--sentinel failover-timeout ${name} 10000`,
    ];
    return {
      name,
      password,
      servers: [primary, replica],
      sentinels: [await start(monitor), await start(monitor), await start(monitor)],
      [Symbol.asyncDispose]: dispose,
    };
  } catch (error) {
    await dispose();
    throw error;
  }
}
