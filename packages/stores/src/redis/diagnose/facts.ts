import type { ClockReading } from '@strandline/core';
import type { Calls } from '../calls.js';
import type { ValidOptions } from '../options.js';

/** Facts about the server. On a cluster, they come from one of its primaries. */
export interface RedisFacts {
  readonly options: Pick<ValidOptions, 'cluster' | 'replicas' | 'commandTimeout' | 'keyPrefix'> & {
    readonly sentinels: boolean;
  };
  /** The fields of INFO; null if the user may not run it. */
  readonly info: ReadonlyMap<string, string> | null;
  /** Settings that only CONFIG shows; null if the user may not run it, as on many managed servers. */
  readonly settings: ReadonlyMap<string, string> | null;
  /** Fields of CLUSTER INFO; null outside of clusters. */
  readonly cluster: ReadonlyMap<string, string> | null;
  readonly clock: ClockReading | null;
  /** The fastest of a few round trips, in milliseconds. */
  readonly roundTrip: number;
  readonly user: string | null;
  /** The store's commands that the user may not run; null if ACL WHOAMI or ACL DRYRUN is not allowed. */
  readonly forbidden: readonly string[] | null;
}

const INFO_SECTIONS = ['server', 'replication', 'persistence', 'memory'] as const;
const SETTINGS = ['save', 'appendfsync', 'min-replicas-to-write'] as const;
const ROUND_TRIPS = 3;

/** The commands that the store and its scripts use. */
function commandsOf(key: string, replicas: boolean): readonly (readonly string[])[] {
  return [
    ['eval', 'return 1', '1', key],
    ['evalsha', '0'.repeat(40), '1', key],
    ['type', key],
    ['hgetall', key],
    ['hmget', key, 'field'],
    ['hset', key, 'field', 'value'],
    ['hsetnx', key, 'field', 'value'],
    ['hdel', key, 'field'],
    ['time'],
    ['scan', '0'],
    ...(replicas ? [['wait', '0', '0']] : []),
  ];
}

/** Changes nothing: ACL DRYRUN checks the store's commands without running them. */
export async function factsOf(calls: Calls, options: ValidOptions): Promise<RedisFacts> {
  const askedAt = Date.now();
  const [time] = await calls.send([['time']]);
  const answeredAt = Date.now();
  const answers = await calls.send([
    ...INFO_SECTIONS.map((part) => ['info', part]),
    ...SETTINGS.map((name) => ['config', 'get', name]),
    ['acl', 'whoami'],
  ]);
  const info = answers.slice(0, INFO_SECTIONS.length);
  const settings = answers.slice(INFO_SECTIONS.length, -1);
  const whoami = answers.at(-1);
  const fields = info.some((answer) => answer instanceof Error) ? null : fieldsOf(info);
  const user = typeof whoami === 'string' ? whoami : null;
  return {
    options: { ...options, sentinels: options.connection.sentinels !== undefined },
    info: fields,
    settings: settings.slice(0, 2).some((answer) => answer instanceof Error) ? null : settingsOf(settings),
    cluster: fields !== null && isClusterNode(fields) ? await clusterInfo(calls) : null,
    clock: Array.isArray(time) ? { askedAt, answeredAt, there: millisecondsOf(time) } : null,
    roundTrip: await fastestRoundTrip(calls),
    user,
    forbidden: user === null ? null : await forbidden(calls, user, options.replicas !== undefined),
  };
}

/** Valkey has its own name for the field. */
export function isClusterNode(info: ReadonlyMap<string, string>): boolean {
  return (info.get('redis_mode') ?? info.get('server_mode')) === 'cluster';
}

/** TIME returns seconds and microseconds. */
function millisecondsOf([seconds, microseconds]: readonly unknown[]): number {
  return Number(seconds) * 1_000 + Number(microseconds) / 1_000;
}

async function clusterInfo(calls: Calls): Promise<ReadonlyMap<string, string> | null> {
  const [answer] = await calls.send([['cluster', 'info']]);
  return answer instanceof Error ? null : fieldsOf([answer]);
}

async function fastestRoundTrip(calls: Calls): Promise<number> {
  let best = Infinity;
  for (let i = 0; i < ROUND_TRIPS; i += 1) {
    const began = performance.now();
    await calls.send([['ping']]);
    best = Math.min(best, performance.now() - began);
  }
  return best;
}

async function forbidden(calls: Calls, user: string, replicas: boolean): Promise<readonly string[] | null> {
  const commands = commandsOf(calls.keyOf('doctor', 'offset'), replicas);
  const answers = await calls.send(commands.map((command) => ['acl', 'dryrun', user, ...command]));
  if (answers.some((answer) => answer instanceof Error)) return null;
  return commands.flatMap(([name = ''], index) => (answers[index] === 'OK' ? [] : [name]));
}

/** Parses lines of `name:value`. */
function fieldsOf(parts: readonly unknown[]): ReadonlyMap<string, string> {
  const lines = parts.flatMap((part) => (typeof part === 'string' ? part.split('\r\n') : []));
  return new Map(
    lines.flatMap((line) => {
      const colon = line.indexOf(':');
      return colon < 0 ? [] : [[line.slice(0, colon), line.slice(colon + 1)] as const];
    }),
  );
}

/** Parses CONFIG GET replies. The reply for a setting that the server lacks is empty. */
function settingsOf(parts: readonly unknown[]): ReadonlyMap<string, string> {
  return new Map(
    parts.flatMap((part) =>
      Array.isArray(part) && part.length === 2 ? [[String(part[0]), String(part[1])] as const] : [],
    ),
  );
}
