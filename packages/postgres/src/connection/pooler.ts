import type { Hazard } from '@strandline/core';
import { endClient, PostgresEndpoint } from '@strandline/sql';
import { directAddress, serviceOfHost } from '../config/advice.js';
import { connectError } from './connect-errors.js';
import { createConnector } from './connection.js';
import { isPooled } from './session-settings.js';

/** A pooler that passes replication on, as PgBouncer does from version 1.23. */
export function poolerHazard(target: string): Hazard {
  return {
    problem: `a connection pooler answers at ${target}, so delivery stalls whenever its pool is exhausted or paused`,
    remedy: directAddress(serviceOfHost(target)),
  };
}

/**
 * Whether a connection pooler refuses or shares the sessions that a pipeline needs. A proxy that passes them on is not a
 * pooler, even if it has its own cancel keys. Other failures, such as a user who may not replicate, give false.
 */
export async function isBehindPooler(url: string, timeout: number): Promise<boolean> {
  const options = { pipeline: 'init', instance: 'probe', connectTimeout: timeout, answerTimeout: timeout };
  const connector = createConnector(new PostgresEndpoint(url), options);
  try {
    const sql = await connector.sql();
    await endClient(sql);
    if (isPooled(sql)) return true;
    const client = await connector.replication();
    try {
      // Some poolers accept the session as an ordinary one.
      await client.query('IDENTIFY_SYSTEM');
    } finally {
      await endClient(client);
    }
    return false;
  } catch (error) {
    return connectError(error, connector.target).code === 'PG_POOLER';
  }
}
