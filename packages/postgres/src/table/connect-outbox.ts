import type { Boundaries } from '@strandline/core';
import { CombinedSession, listTables, mappingsOf, type ConnectedOutbox } from '@strandline/source-kit';
import { endClient } from '@strandline/sql';
import { refuseHiddenRows } from '../catalog/row-security.js';
import { findAllTables } from '../catalog/outboxes.js';
import { untilCommitsVisible } from '../catalog/visible-commits.js';
import { logEnd } from '../prune/log-end.js';
import { PostgresOutboxSession, type OutboxRequest } from './outbox-session.js';

/** Borrows a connection for queries of the outbox tables. */
export async function connectOutbox(
  request: OutboxRequest,
  boundaries: Boundaries,
): Promise<ConnectedOutbox> {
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
  const close = (isIdle: boolean): Promise<void> => (isIdle ? connector.release(sql) : endClient(sql));
  const untilVisible = (signal: AbortSignal): Promise<void> =>
    untilCommitsVisible({ ...request, signal }, sql);
  try {
    const [first] = await findTables();
    if (first !== undefined && config.outboxes.length === 0)
      return { session: new PostgresOutboxSession(sql, first, request, boundaries), untilVisible, close };
    let isInSnapshot = false;
    const session = new CombinedSession({
      table: listTables(mappingsOf(config).map(({ table }) => table)),
      tables: async () =>
        new Map(
          (await findTables()).map((mapped) => [
            mapped.outbox.idPrefix ?? '',
            () => new PostgresOutboxSession(sql, mapped, request, boundaries, isInSnapshot),
          ]),
        ),
      async *inSnapshot(scan) {
        await sql.query('begin isolation level repeatable read read only');
        isInSnapshot = true;
        yield* scan;
        isInSnapshot = false;
        await sql.query('commit');
      },
      logEnd: () => logEnd(sql),
    });
    return { session, untilVisible, close };
  } catch (error) {
    await endClient(sql);
    throw error;
  }
}
