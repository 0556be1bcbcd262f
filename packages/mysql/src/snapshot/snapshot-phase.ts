import type { Offset, OpenRequest, Position, SourceBatch } from '@strandline/core';
import { quoteTable, type MysqlClient } from '@strandline/sql';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { isDropped } from '../catalog/outboxes.js';
import { checkUnchanged, type MappedTable } from '../catalog/table.js';
import { MysqlSourceError } from '../config/errors.js';
import { withSession } from '../connection/connection.js';
import { LongQueries } from '../connection/long-queries.js';
import { formatPosition, type LogPosition } from '../position/position.js';
import { SnapshotOrder, unreadTables, type Ids } from '@strandline/source-kit';
import { SnapshotReader } from './snapshot-reader.js';

/** A table with the columns that order its rows. */
export interface OrderedTable extends MappedTable {
  readonly order: readonly string[];
}

interface SnapshotPhaseRequest {
  readonly live: Omit<LiveLogOptions, 'start'>;
  /** The connection whose transaction holds the snapshot. */
  readonly sql: MysqlClient;
  readonly tables: readonly OrderedTable[];
  readonly offset: Offset;
  /** The log delivers every transaction that commits from this position on. */
  readonly from: LogPosition;
  readonly streamed: Ids;
  readonly checkOrder: OpenRequest['checkOrder'];
}

/** Delivers the rows that existed at the start, before the pipeline streams from the log. */
export class SnapshotPhase {
  readonly #request: SnapshotPhaseRequest;
  readonly #order: SnapshotOrder;

  constructor(request: SnapshotPhaseRequest) {
    this.#request = request;
    this.#order = new SnapshotOrder(request.offset.watermark);
  }

  /** Yields the remaining rows, then the position at which the log continues. */
  async *read(): AsyncGenerator<SourceBatch> {
    const { live, sql, tables, offset, from, streamed, checkOrder } = this.#request;
    const { config, connector } = live;
    const queries = new LongQueries(connector, sql, config.silenceTimeout);
    const shared = {
      queries,
      nullKey: config.nullKey,
      completed: offset.completed,
      order: this.#order,
      streamed,
    };
    try {
      const readers: SnapshotReader[] = [];
      for (const table of unreadTables(tables, offset.watermark)) {
        try {
          // The first query takes a metadata lock, which keeps DDL out until the snapshot ends. Before that, an online
          // schema change may have swapped in a table whose rows the snapshot does not see.
          await queries.bytes(`select 1 from ${quoteTable(table.table)} limit 0`);
          await withSession(connector, (catalog) => checkUnchanged(catalog, table.table));
          readers.push(new SnapshotReader({ ...table, ...shared, orderColumns: table.order }));
        } catch (error) {
          if (table.table === live.table || !isDropped(error)) throw error;
          // The next session finds the drop in the log: see `doubtDroppedTables`.
          throw new MysqlSourceError(
            'MYSQL_TABLE_CHANGED',
            `The table ${table.table.label} was dropped before the start snapshot read it.`,
            'Reconnecting to check the log.',
            { cause: error, transient: true },
          );
        }
      }
      await checkOrder?.(readers.map((reader) => reader.table(sql)));
      for (const reader of readers) for await (const events of reader.read()) yield { events, passed: null };
      await sql.run('commit');
      yield { events: [], passed: formatPosition(from) };
    } finally {
      this.close();
    }
  }

  /** Orders two positions of the snapshot. */
  compare(a: Position, b: Position): number {
    return this.#order.compare(a, b);
  }

  /** Ends the session that holds the snapshot. */
  close(): void {
    this.#request.sql.destroy();
  }
}
