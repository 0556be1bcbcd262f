import { differingFields, type IdentityMismatch, type IdentityRequest } from '@strandline/core';
import { inspectServer } from '../catalog/server.js';
import { withSession } from '../connection/connection.js';
import type { SessionRequest } from './session-request.js';

/** Needs neither table nor publication, which the wrong database may lack. */
export async function compareIdentity(
  request: SessionRequest,
  { saved, connect }: IdentityRequest,
): Promise<IdentityMismatch | null> {
  const server = connect
    ? await readServerIdentity(request)
    : { database: request.config.connection.options.database };
  const fields = differingFields(saved.identity, { source: 'postgres', ...server, slot: request.slot });
  if (fields.size === 0) return null;
  return { differences: [...fields.values()], mayHaveMoved: !(fields.has('database') && fields.has('slot')) };
}

async function readServerIdentity({
  connector,
}: SessionRequest): Promise<{ system: string; database: string }> {
  const { systemIdentifier: system, database } = await withSession(connector, (sql) =>
    inspectServer(connector, sql),
  );
  return { system, database };
}
