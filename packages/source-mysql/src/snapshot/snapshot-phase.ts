import type { Offset, Position, SourceBatch } from '@strandline/core';
import type { LiveLogOptions } from '../protocol/live-log-options.js';
import { PatientQueries } from '../connection/patient-queries.js';
import { formatPosition, type LogPosition } from '../position/position.js';
import { SnapshotOrder, type Ids } from '@strandline/source-kit';
import type { Session } from '../connection/session.js';
import { SnapshotReader } from './snapshot-reader.js';

export interface SnapshotPhaseRequest {
  readonly live: Omit<LiveLogOptions, 'start'>;
  /** In the snapshot. */
  readonly sql: Session;
  readonly order: readonly string[];
  readonly offset: Offset;
  /** What commits from here on is in the stream. */
  readonly from: LogPosition;
  readonly streamed: Ids;
}

/** The first part of a pipeline that starts with the rows that are there, until they are all handed over. */
export class SnapshotPhase {
  readonly #request: SnapshotPhaseRequest;
  readonly #ranks: SnapshotOrder;

  constructor(request: SnapshotPhaseRequest) {
    this.#request = request;
    this.#ranks = new SnapshotOrder(request.offset.watermark);
  }

  /** The rest of the rows; then the position from which the log goes on. */
  async *read(): AsyncGenerator<SourceBatch> {
    const { live, sql, order, offset, from, streamed } = this.#request;
    const { table, config, connector } = live;
    try {
      const reader = new SnapshotReader({
        sql,
        patient: new PatientQueries(connector, sql, config.silenceTimeout),
        table,
        outbox: config.outbox,
        nullKey: config.nullKey,
        order,
        after: offset.watermark,
        completed: offset.completed,
        ranks: this.#ranks,
        streamed,
      });
      for await (const events of reader.read()) yield { events, passed: null };
      yield { events: [], passed: formatPosition(from) };
    } finally {
      this.close();
    }
  }

  /** Orders two positions of the snapshot. */
  compare(a: Position, b: Position): number {
    return this.#ranks.compare(a, b);
  }

  /** Ends the session that holds the snapshot. */
  close(): void {
    this.#request.sql.destroy();
  }
}
