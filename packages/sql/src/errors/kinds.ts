import { StrandlineError } from '@strandline/core';

/** The same statement may succeed later without intervention. */
const TRANSIENT = [
  /** The connection failed or was ended, or the server does not accept connections now. */
  'unreachable',
  /** An I/O or internal error in the server. If it ended a COMMIT, the outcome is unknown. */
  'server-failure',
  /** The server or the account has run out of connections, memory, disk space or quota. */
  'resource-limit',
  /** A deadlock or serialization failure. The transaction can be rolled back and run again at once. */
  'conflict',
  /** Another session holds a lock or uses the object. */
  'locked',
  /** The statement was canceled; the connection is still usable. */
  'canceled',
] as const;

/** The server refuses a valid statement, and a failover or the end of maintenance may change that. */
const SERVER_STATE = [
  'read-only',
  /** An object is unusable as it is, such as a slot that is being synchronized or was invalidated. */
  'object-state',
  /** A refused login that may be temporary: an account that is locked to fence a former primary, or a pooler's stale user list. */
  'locked-out',
  /** Neither listed nor in a class that blames the statement. Managed services and proxies have codes of their own. */
  'unlisted',
] as const;

/** The meaning of a driver's error. Each caller maps it to its own error codes. */
export type SqlErrorKind =
  | (typeof TRANSIENT)[number]
  | (typeof SERVER_STATE)[number]
  /** The statement ran longer than a limit that the server is configured with. */
  | 'time-limit'
  | 'tls'
  | 'login'
  | 'privilege'
  | 'database-missing'
  | 'table-missing'
  /** The table does not have the columns that the statement expects. */
  | 'columns'
  /** The statement or its data is at fault in another way. */
  | 'rejected'
  /** The error comes neither from the server nor from the connection. */
  | 'unknown';

export function isTransientKind(kind: SqlErrorKind): boolean {
  return TRANSIENT.some((one) => one === kind);
}

/**
 * Whether a running pipeline waits and tries again. This is the rule for the source, the SQL store and the inbox alike: only
 * an error that is known to be the fault of the statement, the login or the schema is final. Waiting loses nothing and is
 * reported as a problem, whereas stopping for an error that would have passed needs an operator.
 *
 * `isTransientKind` is narrower. It is for callers that otherwise blame a part of the user's config, such as a filter.
 */
export function mayPass(kind: SqlErrorKind): boolean {
  return isTransientKind(kind) || SERVER_STATE.some((one) => one === kind);
}

/**
 * The session has ended, or its state is unknown, or a new one may reach a server that works: a proxy reports the loss of its server
 * under codes of its own, and a read-only server may be a former primary.
 */
const SESSION_LOST = ['unreachable', 'unknown', 'read-only', 'locked-out', 'unlisted'] as const;

/** Whether a session can be used again after a statement's error, once a rollback has ended its transaction. */
export function keepsSession(kind: SqlErrorKind): boolean {
  return !SESSION_LOST.some((one) => one === kind);
}

/** Whether the statement lost to another transaction. */
export function isContention(kind: SqlErrorKind): boolean {
  return kind === 'locked' || kind === 'conflict';
}

/** For an error while connecting: whether the server refused the user, the password or the database. */
export function isRefusedLogin(kind: SqlErrorKind): boolean {
  return kind === 'login' || kind === 'locked-out' || kind === 'privilege' || kind === 'database-missing';
}

/** Whether a retry may succeed. A `StrandlineError` has already been classified. */
export function isTransientError(error: unknown, kindOf: (error: unknown) => SqlErrorKind): boolean {
  return error instanceof StrandlineError ? error.transient : isTransientKind(kindOf(error));
}
