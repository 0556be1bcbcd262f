import {
  CombinedSession,
  listTables,
  mappingsOf,
  type Avoided,
  type OutboxSession,
} from '@strandline/source-kit';
import { endClient } from '@strandline/sql';
import { refuseHiddenRows } from '../catalog/row-security.js';
import { findAllTables } from '../catalog/outboxes.js';
import { logEnd } from '../prune/log-end.js';
import { PostgresOutboxSession } from './outbox-session.js';
import type { SessionRequest } from '../continuity/session-request.js';

/** Opens a connection for queries of the outbox tables. */
export async function connectOutbox(request: SessionRequest, avoided: Avoided): Promise<OutboxSession> {
  const { connector, config } = request;
  const sql = await connector.sql();
  const findTables = async (): ReturnType<typeof findAllTables> => {
    const tables = await findAllTables(sql, config);
    await refuseHiddenRows(
      sql,
      tables.map(({ table }) => table),
      'session',
    );
    return tables;
  };
  try {
    const [first] = await findTables();
    if (first !== undefined && config.outboxes.length === 0)
      return new PostgresOutboxSession(sql, first, request, avoided);
    return new CombinedSession({
      table: listTables(mappingsOf(config).map(({ table }) => table)),
      tables: async () =>
        new Map(
          (await findTables()).map((mapped) => [
            mapped.outbox.idPrefix ?? '',
            () => new PostgresOutboxSession(sql, mapped, request, avoided),
          ]),
        ),
      logEnd: () => logEnd(sql),
      close: () => endClient(sql),
    });
  } catch (error) {
    await endClient(sql);
    throw error;
  }
}
