import type { Boundaries, Logger } from '@strandline/core';
import {
  CombinedSession,
  listTables,
  mappingsOf,
  type ConnectedOutbox,
  type OutboxSession,
} from '@strandline/source-kit';
import { findHiddenTables } from '../catalog/hidden-tables.js';
import { inspectServer } from '../catalog/server.js';
import { findSourceTables, tablesOf } from '../catalog/source-tables.js';
import type { MappedTable } from '../catalog/table.js';
import { readVisibleEnd } from '../catalog/visible-end.js';
import type { MysqlConfig } from '../config/config.js';
import type { Connector } from '../connection/connection.js';
import { leaseSnapshot } from '../connection/lease.js';
import { LongQueries } from '../connection/long-queries.js';
import { formatPoint } from '../position/position.js';
import { logEnd } from '../prune/log-end.js';
import { MysqlOutboxSession } from './outbox-session.js';

/** Borrows a connection for queries of the outbox tables. */
export async function connectOutbox(
  connector: Connector,
  config: MysqlConfig,
  boundaries: Boundaries,
  log: Logger,
): Promise<ConnectedOutbox> {
  const sql = await connector.connect();
  const close = (isIdle: boolean): Promise<void> => {
    if (isIdle) return connector.release(sql);
    sql.destroy();
    return config.connection.killed();
  };
  try {
    const facts = await inspectServer(connector, sql, config.metadata);
    const tables = await findSourceTables(sql, config);
    const queries = new LongQueries(connector, sql, config.silenceTimeout);
    const sessionOf = (mapped: MappedTable): OutboxSession =>
      new MysqlOutboxSession({ sql, queries, facts, ...mapped }, config, boundaries);
    const untilVisible = async (signal: AbortSignal): Promise<void> => {
      await readVisibleEnd(sql, facts, { log, signal });
    };
    const [first] = tablesOf(tables, config);
    if (first !== undefined && tables.outboxes === null)
      return { session: sessionOf(first), untilVisible, close };
    const session = new CombinedSession({
      table: listTables(mappingsOf(config).map(({ table }) => table)),
      tables: async () => {
        await tables.outboxes?.refresh(sql);
        return new Map(
          tablesOf(tables, config).map((mapped) => [mapped.outbox.idPrefix ?? '', () => sessionOf(mapped)]),
        );
      },
      hiddenTables: async () => {
        const hidden = tables.outboxes && (await findHiddenTables(sql, facts, tables.outboxes));
        return hidden && `${hidden.problem} Run: ${hidden.remedy}`;
      },
      async *inSnapshot(scan) {
        await leaseSnapshot(sql);
        await sql.run('start transaction with consistent snapshot, read only');
        yield* scan;
        await sql.run('commit');
      },
      logEnd: async () => formatPoint(facts.server, await logEnd(sql, facts)),
    });
    return { session, untilVisible, close };
  } catch (error) {
    sql.destroy();
    throw error;
  }
}
