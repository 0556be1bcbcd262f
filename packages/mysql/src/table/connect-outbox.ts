import {
  CombinedSession,
  listTables,
  mappingsOf,
  type Avoided,
  type OutboxSession,
} from '@strandline/source-kit';
import { findHiddenTables } from '../catalog/hidden-tables.js';
import { inspectServer } from '../catalog/server.js';
import { findSourceTables, tablesOf } from '../catalog/source-tables.js';
import type { MappedTable } from '../catalog/table.js';
import type { MysqlConfig } from '../config/config.js';
import type { Connector } from '../connection/connection.js';
import { LongQueries } from '../connection/long-queries.js';
import { formatPoint } from '../position/position.js';
import { logEnd } from '../prune/log-end.js';
import { MysqlOutboxSession } from './outbox-session.js';

/** Opens a connection for queries of the outbox tables. */
export async function connectOutbox(
  connector: Connector,
  config: MysqlConfig,
  avoided: Avoided,
): Promise<OutboxSession> {
  const sql = await connector.connect();
  try {
    const facts = await inspectServer(connector, sql, config.metadata);
    const tables = await findSourceTables(sql, config);
    // One statement then reads one snapshot of committed rows, whatever the server's default is.
    await sql.run('set session transaction isolation level read committed');
    // Server defaults that would cut a scan short, or keep a transaction open.
    await sql.run('set session sql_select_limit = 18446744073709551615, session autocommit = 1');
    const queries = new LongQueries(connector, sql, config.silenceTimeout);
    const sessionOf = (mapped: MappedTable): OutboxSession =>
      new MysqlOutboxSession({ sql, queries, facts, ...mapped }, config, avoided);
    const [first] = tablesOf(tables, config);
    if (first !== undefined && tables.outboxes === null) return sessionOf(first);
    return new CombinedSession({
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
      logEnd: async () => formatPoint(facts.server, await logEnd(sql, facts)),
      close: () => {
        sql.destroy();
        return config.connection.killed();
      },
    });
  } catch (error) {
    sql.destroy();
    throw error;
  }
}
