import { OffsetsError, type OffsetsErrorCode } from '../offsets-error.js';
import type { Endpoint } from './endpoint.js';

interface Rule {
  /** Errors from scripts and from old servers do not always begin with the error code. */
  readonly pattern: RegExp;
  readonly code: OffsetsErrorCode;
  readonly problem: (store: string) => string;
  readonly remedy: string;
}

export const RETRY_NOTE = 'A running pipeline retries automatically and loses nothing.';

/** Maps Redis errors to error codes. The first matching rule applies. */
const rules: readonly Rule[] = [
  {
    pattern: /\bWRONGPASS\b|invalid password/i,
    code: 'OFFSETS_AUTH',
    problem: (store) => `${store} refused the user name or password.`,
    remedy: 'Correct the credentials in `url` or `connection`.',
  },
  {
    pattern: /\bNOAUTH\b/,
    code: 'OFFSETS_AUTH',
    problem: (store) => `${store} requires a password, but none was given.`,
    remedy: 'Put it in `url` (redis://:password@host:port) or in `connection.password`.',
  },
  {
    pattern: /\bNOPERM\b/,
    code: 'OFFSETS_AUTH',
    problem: (store) => `The user at ${store} lacks a permission that the offset store needs.`,
    remedy:
      'Grant it: ACL SETUSER <user> ~<keyPrefix>:* +eval +evalsha +type +time +hgetall +hmget +hset +hsetnx +hdel +wait +scan +cluster|slots +cluster|info +info +@connection.',
  },
  {
    pattern: /^DENIED\b/,
    code: 'OFFSETS_AUTH',
    problem: (store) => `${store} is in protected mode and rejects connections from other machines.`,
    remedy: 'Set a password on the server and use it here.',
  },
  {
    pattern: /\b(READONLY|MASTERDOWN)\b/,
    code: 'OFFSETS_READONLY',
    problem: (store) =>
      `${store} is a read-only replica: it was demoted, or the address is not the primary's.`,
    remedy: `Point the store at the primary or at the sentinels. ${RETRY_NOTE}`,
  },
  {
    pattern: /\bWRONGTYPE\b/,
    code: 'OFFSETS_CORRUPT',
    problem: (store) => `A key of the offset store at ${store} is not a hash.`,
    remedy: 'Another application uses this key. Choose another keyPrefix, or delete the key.',
  },
  {
    pattern: /\bOOM\b/,
    code: 'OFFSETS_UNAVAILABLE',
    problem: (store) => `${store} is out of memory (maxmemory) and rejects writes.`,
    remedy: `Raise maxmemory, and keep a policy that never evicts offsets (noeviction). ${RETRY_NOTE}`,
  },
  {
    pattern: /\bMISCONF\b/,
    code: 'OFFSETS_UNAVAILABLE',
    problem: (store) => `${store} cannot save to its disk and rejects writes.`,
    remedy: `Check the Redis log. Usually the disk is full or not writable. ${RETRY_NOTE}`,
  },
  {
    pattern: /\bLOADING\b/,
    code: 'OFFSETS_UNAVAILABLE',
    problem: (store) => `${store} is still loading its data.`,
    remedy: RETRY_NOTE,
  },
  {
    pattern: /\b(CLUSTERDOWN|NOREPLICAS|TRYAGAIN)\b/,
    code: 'OFFSETS_UNAVAILABLE',
    problem: (store) => `${store} cannot serve the request: a cluster node or a required replica is down.`,
    remedy: `Check the state of the cluster and of replication. ${RETRY_NOTE}`,
  },
  {
    pattern: /\bBUSY\b/,
    code: 'OFFSETS_UNAVAILABLE',
    problem: (store) => `${store} is blocked by a long-running script.`,
    remedy: `Stop the script with SCRIPT KILL. ${RETRY_NOTE}`,
  },
  {
    pattern: /max number of clients/,
    code: 'OFFSETS_UNAVAILABLE',
    problem: (store) => `${store} has reached its connection limit (maxclients).`,
    remedy: `Raise maxclients, or find the source of the connections with CLIENT LIST. ${RETRY_NOTE}`,
  },
  {
    pattern: /^(MOVED|ASK) \d/,
    code: 'OFFSETS_CONFIG',
    problem: (store) => `${store} is a node of a Redis Cluster.`,
    remedy: 'Use the option `cluster` instead of naming one node.',
  },
  {
    pattern: /cluster support disabled/,
    code: 'OFFSETS_CONFIG',
    problem: (store) => `${store} is not a Redis Cluster.`,
    remedy: 'Use `url` or `connection` instead of `cluster`.',
  },
  {
    pattern: /DB index is out of range|invalid DB index|SELECT is not allowed/i,
    code: 'OFFSETS_CONFIG',
    problem: (store) => `${store} has no such database.`,
    remedy: "Use a database number below the server's `databases` setting. A cluster has only database 0.",
  },
];

/**
 * Converts an ioredis error to an `OffsetsError`. If a command fails with only "connection is closed", the cause is
 * `lastError`, the connection's previous error.
 */
export function explain(failure: unknown, endpoint: Endpoint, lastError?: Error): OffsetsError {
  if (failure instanceof OffsetsError) return failure;
  const cause = isConnectionLoss(failure) ? (lastError ?? failure) : failure;
  if (cause instanceof OffsetsError) return cause;
  const message = isConnectionLoss(cause) ? 'the connection was lost' : textOf(cause);
  const rule = rules.find(({ pattern }) => pattern.test(message));
  const details = { cause: withoutSecrets(cause, endpoint) };
  if (rule !== undefined)
    return new OffsetsError(rule.code, rule.problem(endpoint.name), rule.remedy, details);
  return new OffsetsError(
    'OFFSETS_UNAVAILABLE',
    `${endpoint.name} is unavailable: ${scrub(message, endpoint)}.`,
    `Check that Redis is running and reachable from this machine, and that the TLS settings match the server. ${RETRY_NOTE}`,
    details,
  );
}

/** Whether the error reports a lost connection without giving the reason. */
function isConnectionLoss(failure: unknown): boolean {
  return /^(Connection is closed|Stream isn't writeable|Reached the max retries|Cluster isn't ready|None of startup)/.test(
    textOf(failure),
  );
}

/** The error's message, without credentials. */
export function reasonOf(error: unknown, endpoint: Endpoint): string {
  return scrub(textOf(error), endpoint);
}

function textOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const last = (error as { lastNodeError?: unknown }).lastNodeError; // on a cluster, the error of the last node tried
  if (last instanceof Error) return textOf(last);
  if (error instanceof AggregateError && error.message === '') return error.errors.map(textOf).join(', ');
  return error.message.replace(/\.$/, ''); // it becomes part of a sentence
}

/**
 * Returns a copy that is safe to log. An ioredis error carries the command's arguments, which for a login include the
 * password.
 */
function withoutSecrets(error: unknown, endpoint: Endpoint): Error {
  const copy = new Error(reasonOf(error, endpoint));
  if (!(error instanceof Error)) return copy;
  copy.name = error.name;
  copy.stack = scrub(error.stack ?? '', endpoint);
  const { code } = error as { code?: unknown };
  return typeof code === 'string' ? Object.assign(copy, { code }) : copy;
}

function scrub(text: string, { secrets }: Endpoint): string {
  return secrets.reduce((clean, secret) => clean.replaceAll(secret, '***'), text);
}
