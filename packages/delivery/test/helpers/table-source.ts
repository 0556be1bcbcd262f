import {
  SNAPSHOT_PREFIX,
  type LogReader,
  type LogReaderRequest,
  type LogRecovery,
  type OpenRequest,
  type OutboxEvent,
  type OutboxReader,
  type Position,
  type SourceStream,
} from '@strandline/core';
import { compare, position } from './fixtures.js';
import { IDENTITY, ScriptedLog } from './scripted-log.js';

function snapshotPosition(id: string): Position {
  return SNAPSHOT_PREFIX + JSON.stringify([id.padStart(6, '0')]);
}

/** An outbox table and its log. */
export class TableSource extends ScriptedLog {
  /** A row that is added here and not committed is missing from the log. */
  readonly table: OutboxEvent[] = [];
  /** Whether a pipeline without an offset first reads the table. */
  startsWithSnapshot = false;

  commit(events: readonly OutboxEvent[]): void {
    this.table.push(...events);
    this.append(...events);
  }

  override async open(request: OpenRequest): Promise<SourceStream> {
    if (!this.startsWithSnapshot) return super.open(request);
    await request.load();
    const offset = await request.claim({ identity: IDENTITY, watermark: snapshotPosition('0') });
    return this.stream(
      offset,
      this.table.map((row) => ({ ...row, position: snapshotPosition(row.id) })),
    );
  }

  /** Like the stream, it hands over its backlog at once. */
  override async reader(request: LogReaderRequest): Promise<LogReader> {
    const reader = await super.reader(request);
    const rest = await super.reader({ ...request, from: 'now' });
    const backlog = this.events.filter((event) => compare(event.position, reader.start) > 0);
    return Object.assign(reader, {
      async *read() {
        yield { events: backlog, passed: rest.start };
        yield* rest.read();
      },
      close: () => rest.close(),
    });
  }

  recovery(): Promise<LogRecovery> {
    return Promise.resolve({
      gapOf: () => null,
      restart: () => Promise.reject(new Error('the log has no gap')),
    });
  }

  outbox(): Promise<OutboxReader> {
    const { table } = this;
    const rowOf = (id: string): OutboxEvent | undefined => table.find((row) => row.id === id);
    return Promise.resolve({
      table: 'public.outbox',
      order: 'id',
      read: (references) =>
        Promise.resolve(
          references.map((reference) => {
            const row = rowOf(reference.id);
            return row === undefined
              ? null
              : { ...row, position: reference.position, transaction: reference.transaction };
          }),
        ),
      existing: (ids) => Promise.resolve(ids.filter(rowOf)),
      async *scan(rows) {
        if (rows !== 'filtered-out' && table.length > 0)
          yield await Promise.resolve(table.map(({ id }) => id));
      },
      logEnd: () => Promise.resolve(position(this.head)),
      close: () => Promise.resolve(),
    });
  }
}
