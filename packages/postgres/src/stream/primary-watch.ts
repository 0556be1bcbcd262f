import { unlessAborted } from '@strandline/core/timing';
import { endClient, watchAddress, type ReachedServer } from '@strandline/sql';
import { readServer, type ServerFacts } from '../catalog/server.js';
import type { PostgresConfig } from '../config/config.js';

/** Notices a switchover that leaves the open connections with the former primary, whose log then stays silent. */
export function watchPrimary(
  config: PostgresConfig,
  { startedAt }: ServerFacts,
  listeners: Omit<Parameters<typeof watchAddress>[0], 'probe' | 'isInUse'>,
): void {
  void watchAddress({
    probe: () => probe(config, listeners.signal),
    isInUse: (server) => server === startedAt,
    ...listeners,
  });
}

async function probe(
  { connection, connectTimeout }: PostgresConfig,
  signal: AbortSignal,
): Promise<ReachedServer> {
  const { client } = await connection.connect(
    {
      application_name: 'strandline address check',
      connectionTimeoutMillis: connectTimeout,
      query_timeout: connectTimeout,
    },
    signal,
  );
  try {
    const { startedAt, inRecovery } = await unlessAborted(readServer(client), signal);
    return { server: startedAt, isPrimary: !inRecovery };
  } finally {
    await endClient(client);
  }
}
