import { withJitter } from '@strandline/core/timing';
import { backoff } from '@strandline/core';
import { Cluster, Redis, type ClusterOptions, type RedisOptions } from 'ioredis';
import type { Endpoint } from './endpoint.js';
import { restoreFastStrings } from './fast-strings.js';
import { replyTimeout, disconnectTimeout, type ValidOptions } from './options.js';
import { QuietSentinelConnector } from './sentinel-connector.js';
import { withClusterName, withServerName } from './server-name.js';

/** A standalone server, or one node of a cluster. */
export interface RedisNode {
  scan(
    cursor: string,
    match: 'MATCH',
    pattern: string,
    count: 'COUNT',
    keys: number,
  ): Promise<[cursor: string, keys: string[]]>;
}

/** The part of ioredis that the store uses. The server, sentinel and cluster clients all have it. */
export interface RedisClient extends RedisNode {
  readonly status: string;
  connect(): Promise<void>;
  disconnect(): void;
  on(event: string, listener: (error: Error) => void): unknown;
  once(event: string, listener: () => void): unknown;
  hgetall(key: string): Promise<Record<string, string>>;
  evalsha(sha: string, keys: number, ...keysAndArguments: string[]): Promise<unknown>;
  eval(lua: string, keys: number, ...keysAndArguments: string[]): Promise<unknown>;
  pipeline(commands: unknown[][]): { exec(): Promise<[Error | null, unknown][] | null> };
}

/** Creates an ioredis client without connecting it. */
export function createClient(endpoint: Endpoint, options: ValidOptions): RedisClient {
  restoreFastStrings();
  const shared = {
    // Subscribes to the sentinels' failover events. A replaced primary accepts writes, and later loses them, until the
    // sentinels reconfigure it, which can take 20 s.
    failoverDetector: true,
    sentinelReconnectStrategy: reconnectDelay,
    sentinelCommandTimeout: options.commandTimeout,
    ...endpoint.connection,
    lazyConnect: true,
    replyMapping: 'legacy',
    // A command runs now on this connection, or fails; it is never queued or resent. With 0 retries, ioredis rejects
    // pending commands when the connection breaks, instead of leaving them pending.
    autoResendUnfulfilledCommands: false,
    autoResubscribe: false,
    maxRetriesPerRequest: 0,
    connectTimeout: options.connectTimeout,
    disconnectTimeout,
    // Detects a half-open connection, which looks healthy while TCP retransmits, and a stopped server, which accepts
    // connections but never replies. It fires after the store's own deadline, which has a better message.
    socketTimeout: replyTimeout(options) + 100,
    maxLoadingRetryTime: 500,
  } satisfies RedisOptions;
  const { tls } = shared;
  if (endpoint.nodes === undefined) {
    if (tls && shared.sentinels === undefined) shared.tls = withServerName(tls, shared.host);
    const connector = shared.sentinels === undefined ? {} : { Connector: QuietSentinelConnector };
    return new Redis({ ...shared, ...connector, retryStrategy: reconnectDelay, enableOfflineQueue: false });
  }
  const cluster = {
    ...options.cluster?.options,
    redisOptions: shared,
    lazyConnect: true,
    enableOfflineQueue: false,
    scaleReads: 'master',
    // Either retry would resend a command that may already have run.
    retryDelayOnFailover: 0,
    retryDelayOnClusterDown: 0,
    clusterRetryStrategy: reconnectDelay,
  } satisfies ClusterOptions;
  const client = new Cluster([...endpoint.nodes], cluster);
  const seeds = endpoint.nodes.map(({ host }) => host);
  // Emitted before the node connects.
  client.on('+node', (node: Redis) => {
    if (tls) node.options.tls = withClusterName(tls, node.options.host ?? 'localhost', seeds);
  });
  return client;
}

/**
 * Waits up to `timeout` milliseconds until every primary of a cluster is ready or has failed. Without an offline queue,
 * ioredis rejects the second command to a node while the first is still making it connect.
 */
export async function nodesConnected(client: RedisClient, timeout: number): Promise<void> {
  if (client instanceof Cluster)
    await Promise.all(client.nodes('master').map((node) => nodeConnected(node, timeout)));
}

/** The nodes that currently hold keys: the single server, or every primary of a cluster. */
export interface Keyspace {
  readonly nodes: readonly RedisNode[];
  /** Changes when a hash slot moves to another node. */
  readonly layout: string;
}

/**
 * Refreshes a cluster's slot map, because ioredis otherwise learns of a new node only when a key in use moves there.
 */
export async function keyspaceOf(client: RedisClient, timeout: number): Promise<Keyspace> {
  if (!(client instanceof Cluster)) return { nodes: [client], layout: '' };
  await new Promise<void>((resolve, reject) => {
    client.refreshSlotsCache((error) => {
      if (error) reject(error);
      else resolve();
    });
  });
  await nodesConnected(client, timeout);
  return { nodes: client.nodes('master'), layout: client.slots.map(([primary]) => primary).join() };
}

function nodeConnected(node: Redis, timeout: number): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      clearTimeout(timer);
      node.off('ready', done);
      node.off('end', done);
      resolve();
    };
    const timer = setTimeout(done, timeout);
    node.once('ready', done);
    node.once('end', done);
    if (node.status === 'ready' || node.status === 'end') done();
    else if (node.status === 'wait') node.connect().catch(() => undefined); // reported by the events
  });
}

function reconnectDelay(attempt: number): number {
  return Math.round(withJitter(backoff(50, 2_000, attempt - 1)));
}
