import { unlessAborted, withDeadline, within } from '@strandline/core/timing';
import type pg from 'pg';
import type { Connected } from '../owner/session.js';
import { selectAtLogin } from './session-settings.js';

/** An SQL expression for the time at which the server started, in ISO 8601. */
export const SERVER_START = `to_char(pg_postmaster_start_time() at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"')`;

export interface PostgresConnection {
  readonly client: pg.Client;
  /** Makes the config for one more client with the same host and TLS mode, and the current credentials. */
  readonly config: () => pg.ClientConfig;
}

export interface PostgresLogin extends PostgresConnection, Connected {
  readonly isRelayed: boolean;
  readonly facts: unknown;
}

/** Asks which server a new connection has reached, and closes it on failure. */
export async function describe(
  { client, config }: PostgresConnection,
  columns: string,
  timeout: number,
  signal: AbortSignal = new AbortController().signal,
): Promise<PostgresLogin> {
  const socket = client.connection.stream;
  try {
    // No parameters, since a replication session takes only simple queries.
    const answer = selectAtLogin<Record<string, unknown>>(
      client,
      `select pg_backend_pid() as pid, ${SERVER_START} as server, pg_is_in_recovery()::text as standby, ${columns}`,
    );
    const expired = (): Error => new Error(`timeout expired: no response within ${String(timeout)} ms`);
    const facts = (await withDeadline(timeout, unlessAborted(answer, signal), expired)) ?? {};
    const session = {
      server: String(facts['server']),
      isPrimary: facts['standby'] === 'false',
      socket,
      end: () => endClient(client),
      fail: (reason: Error) => void socket.destroy(reason),
    };
    return { client, config, session, facts, isRelayed: isRelayed(client, Number(facts['pid'])) };
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/**
 * Whether a pooler may lie in between. It answers the login itself, with a cancel key of its own, and so do some proxies.
 *
 * @param pid the result of pg_backend_pid()
 */
export function isRelayed(client: pg.Client, pid: number): boolean {
  return (client as pg.Client & { readonly processID?: number }).processID !== pid;
}

/** Ends a session, waiting at most a second for a server that may be gone. */
export async function endClient(client: pg.Client): Promise<void> {
  await within(
    1_000,
    client.end().catch(() => undefined),
  );
  client.connection.stream.destroy();
}
