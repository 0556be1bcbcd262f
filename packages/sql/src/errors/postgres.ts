import { codeOf, messageOf, TLS_REFUSAL } from './driver-error.js';
import type { SqlErrorKind } from './kinds.js';

/**
 * SQLSTATEs, and their two-character classes. A full code takes precedence over its class.
 * https://www.postgresql.org/docs/current/errcodes-appendix.html
 */
const KINDS: Readonly<Record<string, SqlErrorKind>> = {
  '08': 'unreachable', // connection_exception
  '23502': 'columns', // not_null_violation
  '25006': 'read-only', // read_only_sql_transaction
  // idle_in_transaction_session_timeout and transaction_timeout end the session.
  '25P03': 'unreachable',
  '25P04': 'unreachable',
  '28': 'login', // invalid_authorization_specification
  '3D000': 'database-missing', // invalid_catalog_name
  '3F000': 'table-missing', // invalid_schema_name
  '40': 'conflict', // transaction_rollback
  // statement_completion_unknown: unlike the rest of its class, the transaction may have committed.
  '40003': 'server-failure',
  '42501': 'privilege', // insufficient_privilege
  '42703': 'columns', // undefined_column
  '42804': 'columns', // datatype_mismatch
  '42P01': 'table-missing', // undefined_table
  '53': 'resource-limit', // insufficient_resources
  '55': 'object-state', // object_not_in_prerequisite_state
  '55006': 'locked', // object_in_use
  // lock_not_available: lock_timeout or NOWAIT. The lock is free once its holder's transaction ends.
  '55P03': 'locked',
  '57': 'unreachable', // operator_intervention: a shutdown, a start-up or a terminated session
  // query_canceled: pg_cancel_backend() or statement_timeout. It is transient because Strandline sets that timeout
  // itself, and turns it off for its long statements.
  '57014': 'canceled',
  '58': 'server-failure', // system_error
  // undefined_file: a WAL segment, which may have been removed for good
  '58P01': 'object-state',
  XX: 'server-failure', // internal_error
};

/** The classes of bad data, violated constraints, invalid syntax, exceeded program limits, and errors raised by functions. */
const STATEMENT_FAULT = /^(2[0-46-9BDF]|3[489B]|4[24]|54|P0)/;

/**
 * Codes that have several meanings. PgBouncer sends all its own errors as 08P01, always in English. NOLOGIN is how a role is locked. A standby refuses
 * `begin read write` as an unsupported feature; in another language that is `unlisted`, and is waited out too.
 */
const BY_MESSAGE: readonly (readonly [string, RegExp, SqlErrorKind])[] = [
  ['08P01', /^(\S+ authentication failed|no such (user|database)|login rejected)/i, 'locked-out'],
  ['28000', /is not permitted to log in/, 'locked-out'],
  ['0A000', /during recovery|hot standby/, 'read-only'],
];

/** pg's own errors have no code. */
const LOST_CONNECTION = /terminat|timeout|closed|socket|not queryable|ECONN/i;

export function postgresErrorKind(error: unknown): SqlErrorKind {
  const code = codeOf(error);
  if (code === '') return LOST_CONNECTION.test(messageOf(error)) ? 'unreachable' : 'unknown';
  if (TLS_REFUSAL.test(code)) return 'tls';
  if (/^E[A-Z_]+$/.test(code)) return 'unreachable';
  const named = BY_MESSAGE.find(([state, message]) => state === code && message.test(messageOf(error)));
  const isUnlisted = /^[\dA-Z]{5}$/.test(code) && !STATEMENT_FAULT.test(code);
  return named?.[2] ?? KINDS[code] ?? KINDS[code.slice(0, 2)] ?? (isUnlisted ? 'unlisted' : 'rejected');
}
