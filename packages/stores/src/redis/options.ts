import type { Duration } from '@strandline/core';
import type { ConnectionOptions as TlsOptions } from 'node:tls';
import type { ClusterNode, ClusterOptions, RedisOptions } from 'ioredis';

/**
 * Options that the store sets itself. Most of them could make a command run twice, run late, run on a replica or wait
 * forever, so they are rejected instead of ignored.
 */
export const reservedConnectionOptions = [
  'autoResendUnfulfilledCommands',
  'autoResubscribe',
  'enableOfflineQueue',
  'lazyConnect',
  'maxRetriesPerRequest',
  'reconnectOnError',
  'retryStrategy',
  'maxLoadingRetryTime',
  'commandTimeout',
  'connectTimeout',
  'disconnectTimeout',
  'socketTimeout',
  'blockingTimeout',
  'keyPrefix',
  'readOnly',
  'role',
  'monitor',
  'scripts',
  'stringNumbers',
  'replyMapping',
  'enableAutoPipelining',
  'Connector',
  'himportFieldsets',
] as const;

export const reservedClusterOptions = [
  'clusterRetryStrategy',
  'enableOfflineQueue',
  'enableAutoPipelining',
  'keyPrefix',
  'lazyConnect',
  'redisOptions',
  'retryDelayOnClusterDown',
  'retryDelayOnFailover',
  'scaleReads',
  'scripts',
  'himportFieldsets',
] as const;

/** ioredis options for a server (`host`, `port`, `path`, `tls`, …) or for sentinels (`sentinels`, `name`, …). */
export type RedisConnection = Omit<RedisOptions, (typeof reservedConnectionOptions)[number] | 'tls'> & {
  /** Without the names of ioredis's deprecated TLS profiles. */
  tls?: TlsOptions | undefined;
};

/** A Redis Cluster: its seed nodes and ioredis cluster options. */
export interface RedisCluster {
  /** The seed nodes. */
  readonly nodes: readonly ClusterNode[];
  /** Cluster options of ioredis, such as `natMap`. */
  readonly options?: Omit<ClusterOptions, (typeof reservedClusterOptions)[number]>;
}

export interface RedisOffsetsOptions {
  /** `redis://[user:password@]host[:port][/db]`, or `rediss://…` for TLS. */
  readonly url?: string;
  /** Options of ioredis, such as `tls`, or `sentinels` and `name` for Sentinel. They also apply to sentinels and cluster nodes. */
  readonly connection?: RedisConnection;
  /** Connects to a Redis Cluster. */
  readonly cluster?: RedisCluster;
  /** The first part of each key, as in `strandline:{<pipeline>}:offset`. Give each environment its own. Default `strandline`. */
  readonly keyPrefix?: string;
  /** How long `load` and `claim` wait for a connection. Default 5 s. */
  readonly connectTimeout?: Duration;
  /** Time allowed for each command, and how long `commit` waits for a connection. Default 2 s. */
  readonly commandTimeout?: Duration;
  /** An offset counts as saved only when `count` replicas acknowledge it within `timeout` (Redis `WAIT`). Not with `cluster`. */
  readonly replicas?: { readonly count: number; readonly timeout: Duration };
}

export interface ValidOptions {
  readonly url: string | undefined;
  readonly connection: RedisConnection;
  readonly cluster: RedisCluster | undefined;
  readonly keyPrefix: string;
  readonly connectTimeout: number;
  readonly commandTimeout: number;
  readonly replicas: { readonly count: number; readonly timeout: number } | undefined;
}

/** Milliseconds that the server has to close the connection before the socket is destroyed. */
export const disconnectTimeout = 200;

/** Milliseconds to wait for the reply to a command, including its WAIT. */
export function replyTimeout(options: ValidOptions): number {
  return options.commandTimeout + (options.replicas?.timeout ?? 0);
}
