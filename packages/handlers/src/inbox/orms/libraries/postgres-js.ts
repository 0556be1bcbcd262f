import { has } from '../../pools/recognize.js';

export const POSTGRES_JS_3 = {
  problem:
    "The inbox's client uses Postgres.js 3, which can apply an effect twice, or end the process, if it loses the connection of a transaction",
  remedy: 'Upgrade the package postgres to version 4, or use the driver pg.',
};

/**
 * The library does not tell its version, but only the queries of version 3 have a `canceller`. A query is not sent until it is awaited.
 * @param given a client or transaction, of Postgres.js or of Drizzle
 */
export function usesPostgresJs3(given: unknown): boolean {
  try {
    const sql =
      (given as { readonly session?: { readonly client?: unknown } } | null)?.session?.client ?? given;
    if (typeof sql !== 'function' || !has(sql, 'function', 'typed', 'unsafe')) return false;
    return 'canceller' in (sql as unknown as { unsafe(text: string): object }).unsafe('');
  } catch {
    // An adapter's proxy may refuse unknown members.
    return false;
  }
}
