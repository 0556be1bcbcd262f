import { errnoOf, mysqlErrorKind, type MysqlClient } from '@strandline/sql';
import type { MysqlConfig } from '../config/config.js';
import { queryRows } from '../connection/connection.js';
import { MysqlSourceError } from '../config/errors.js';
import { checksXa } from '../config/requirements.js';

/** MySQL refuses XA RECOVER with this error instead of a privilege error. */
export const ER_XAER_RMERR = 1401;

/**
 * Throws if an XA transaction is prepared. Its rows precede the start position, and its commit does not repeat them, so
 * they would be lost silently. A user who may not list such transactions is therefore refused too. Managed services
 * allow the grant that this needs, and a start from an offset does not need it.
 */
export async function refusePrepared(sql: MysqlClient, config: MysqlConfig): Promise<void> {
  if (!checksXa('now', config)) return;
  const prepared = await countPrepared(sql).catch((error: unknown) => {
    throw isDenied(error) ? deniedError(error) : error;
  });
  if (prepared === 0) return;
  throw new MysqlSourceError(
    'MYSQL_XA_PREPARED',
    `The server has prepared XA transactions (${String(prepared)}). ` +
      'If they commit, their rows precede the start position and are never delivered.',
    "Commit or roll them back (xa recover lists them), or use start: 'earliest'.",
  );
}

/** Whether any XA transaction is prepared; null if this user may not list them. */
export async function hasPrepared(sql: MysqlClient): Promise<boolean | null> {
  try {
    return (await countPrepared(sql)) > 0;
  } catch (error) {
    if (isDenied(error)) return null;
    throw error;
  }
}

export async function countPrepared(sql: MysqlClient): Promise<number> {
  return (await queryRows(sql, 'xa recover')).length;
}

function isDenied(error: unknown): boolean {
  return mysqlErrorKind(error) === 'privilege' || errnoOf(error) === ER_XAER_RMERR;
}

function deniedError(cause: unknown): Error {
  return new MysqlSourceError(
    'MYSQL_PRIVILEGE',
    `The user may not list prepared XA transactions (${cause instanceof Error ? cause.message : String(cause)}). ` +
      'If one commits after this first start, its rows are never delivered.',
    'Run: grant xa_recover_admin on *.* to <user>; You can revoke it once the pipeline has started. ' +
      "Alternatively use start: 'earliest', or set undecidedXa: 'ignore' on the source if no application uses XA.",
    { cause },
  );
}
