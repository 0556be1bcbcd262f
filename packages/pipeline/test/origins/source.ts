import {
  SNAPSHOT_PREFIX,
  type LogReader,
  type LogReaderRequest,
  type LogRecovery,
  type OpenRequest,
  type OutboxEvent,
  type OutboxReader,
  type Position,
  type Source,
  type SourceStream,
} from '@strandline/core';
import { compare, position } from '../fixtures.js';
import { ScriptedLog } from '../scripted-log.js';
import { ScriptedStream } from '../scripted-source.js';

/** As in the real sources, a row of the start snapshot precedes the whole log. */
class SnapshotStream extends ScriptedStream {
  override compare(a: Position, b: Position): number {
    const [isRowA, isRowB] = [a.startsWith(SNAPSHOT_PREFIX), b.startsWith(SNAPSHOT_PREFIX)];
    if (isRowA !== isRowB) return isRowA ? -1 : 1;
    return isRowA ? a.localeCompare(b) : compare(a, b);
  }
}

function snapshotPosition(id: string): Position {
  return SNAPSHOT_PREFIX + JSON.stringify([id.padStart(6, '0')]);
}

/** An outbox table and its log. It has no lock, because a test runs one process at a time. */
export class TableSource implements Source {
  readonly name = 'table';
  /** A row that is added here and not committed is missing from the log. */
  readonly table: OutboxEvent[] = [];
  /** Whether a pipeline without an offset first reads the table. */
  startsWithSnapshot = false;
  readonly #log = new ScriptedLog([]);
  #stream: SnapshotStream | null = null;

  readonly inspect: Source['inspect'] = () => this.#log.inspect();

  commit(events: readonly OutboxEvent[]): void {
    this.table.push(...events);
    this.#log.append(...events);
    this.#stream?.give(events, this.#log.head);
  }

  async open(request: OpenRequest): Promise<SourceStream> {
    const { identity, head } = await this.#log.inspect();
    await request.load();
    const watermark = this.startsWithSnapshot ? snapshotPosition('0') : head;
    const stream = new SnapshotStream(await request.claim({ identity, watermark }));
    const events = this.startsWithSnapshot
      ? this.table.map((row) => ({ ...row, position: snapshotPosition(row.id) }))
      : this.#log.events;
    const unread = events.filter((event) => stream.compare(event.position, stream.offset.watermark) > 0);
    stream.give(unread, this.#log.head);
    this.#stream = stream;
    return stream;
  }

  /** Like the stream, it hands over its backlog at once. */
  async reader(request: LogReaderRequest): Promise<LogReader> {
    const log = this.#log;
    const reader = await log.reader(request);
    const rest = await log.reader({ ...request, from: 'now' });
    const backlog = log.events.filter((event) => compare(event.position, reader.start) > 0);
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
            return row === undefined ? null : { ...row, ...reference };
          }),
        ),
      existing: (ids) => Promise.resolve(ids.filter(rowOf)),
      async *scan(rows) {
        if (rows !== 'filtered-out' && table.length > 0)
          yield await Promise.resolve(table.map(({ id }) => id));
      },
      logEnd: () => Promise.resolve(position(this.#log.head)),
      close: () => Promise.resolve(),
    });
  }
}
