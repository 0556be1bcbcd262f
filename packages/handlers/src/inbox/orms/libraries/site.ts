import { fieldsOf } from '../../common/members.js';

/** `release` returns the connection to the pool, or is a timeout that is about to. */
export type Ending = 'commit' | 'rollback' | 'release';

/**
 * An object of a library, and for each of its methods, how a call with these arguments ends the transaction. Only calls that write
 * nothing belong here. MikroORM's `em.commit()`, for one, flushes first.
 */
export interface Site {
  readonly owner: object;
  readonly methods: Readonly<Record<string, (...args: unknown[]) => Ending | null>>;
  /** Runs a statement while one of these calls waits, if the library's own way is closed by then. */
  readonly runSql?: (sql: string) => PromiseLike<unknown>;
  /** Rolls back in place of the library's timer. */
  readonly expire?: () => void;
}

export const BY_NAME = { commit: () => 'commit', rollback: () => 'rollback' } satisfies Site['methods'];
export const BY_QUERY = { query: endingOf, release: () => 'release' } satisfies Site['methods'];

/** The inbox's own rollbacks say `NO RELEASE`, and so do not match. */
export function endingOf(query: unknown): Ending | null {
  const text = typeof query === 'string' ? query : fieldsOf(query)['sql'];
  const match = typeof text === 'string' ? /^\s*(commit|rollback)(?:\s+work)?[\s;]*$/i.exec(text) : null;
  return (match?.[1]?.toLowerCase() as Ending | undefined) ?? null;
}
