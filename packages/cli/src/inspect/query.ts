import { type RemedyCommand } from '@strandline/core';
import { withDeadline } from '@strandline/core/timing';
import { firstLineOf, isStrandlineError } from '../output/print-error.js';

/** Milliseconds allowed for each query. */
export const QUERY_TIMEOUT = 5_000;

export interface QueryError {
  /** The code of a Strandline error, or null for any other error. */
  readonly code: string | null;
  /** With the remedy. */
  readonly message: string;
  readonly remedy?: string;
  readonly commands?: readonly RemedyCommand[];
  readonly causeCode?: string;
}

export interface FailedQuery extends QueryError {
  readonly place: 'offsets' | 'source' | 'deadLetters';
}

export type QueryResult<T> = { readonly value: T } | { readonly error: QueryError };

/** Runs a query under a timeout. Returns its error instead of throwing. */
export async function query<T>(
  ask: (signal: AbortSignal) => Promise<T>,
  timeout = QUERY_TIMEOUT,
): Promise<QueryResult<T>> {
  const timedOut = (): Error => new Error(`no response within ${String(timeout / 1_000)} s`);
  try {
    return { value: await withDeadline(timeout, ask, timedOut) };
  } catch (error) {
    return { error: queryErrorOf(error) };
  }
}

export function valueOf<T>(result: QueryResult<T>): T | null {
  return 'value' in result ? result.value : null;
}

function queryErrorOf(error: unknown): QueryError {
  if (!isStrandlineError(error)) return { code: null, message: firstLineOf(error) };
  const { code, message, remedy, commands, causeCode } = error;
  return {
    code,
    message,
    remedy,
    ...(commands && { commands }),
    ...(causeCode !== undefined && { causeCode }),
  };
}
