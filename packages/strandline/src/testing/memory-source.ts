import { randomUUID } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import {
  recordOf,
  restoreEvent,
  SNAPSHOT_PREFIX,
  StrandlineError,
  WITHOUT_STORE,
  type EventRecord,
  type LogReader,
  type LogReaderRequest,
  type LogStart,
  type LogState,
  type OpenRequest,
  type OutboxEvent,
  type Position,
  type Source,
  type SourceBatch,
  type SourceIdentity,
  type SourceStream,
} from '@strandline/core';
import { testEvent, type TestEventOptions } from './event.js';

/** A log in memory. A pipeline without an offset reads it from the beginning; replays and standbys work as on a server. */
export interface MemorySource extends Source {
  /** Commits one event for each argument, and returns them with their positions. `id` defaults to the position. */
  append(...events: readonly TestEventOptions[]): readonly OutboxEvent[];
}

export function memorySource(events: readonly TestEventOptions[] = []): MemorySource {
  const source = new MemoryLog();
  for (const event of events) source.append(event);
  return source;
}

const BATCH_EVENTS = 256;

/** The position of an event is its number, counted from 1. A dead letter from an earlier log precedes them all. */
const rank = (position: Position): number => (position.startsWith(SNAPSHOT_PREFIX) ? -1 : Number(position));
const compare = (a: Position, b: Position): number => rank(a) - rank(b);

class MemoryLog implements MemorySource {
  readonly [WITHOUT_STORE] = true;
  readonly name = 'memory';
  readonly #identity: SourceIdentity = { kind: 'memory', log: randomUUID() };
  readonly #records: EventRecord[] = [];
  /** The pipelines that have the log open. */
  readonly #owners = new Set<string>();
  readonly #changes = new EventEmitter().setMaxListeners(0);

  append(...events: readonly TestEventOptions[]): readonly OutboxEvent[] {
    const appended = events.map((options) => {
      const position = String(this.#records.length + 1);
      const record = { ...recordOf(testEvent(options)), id: options.id ?? position, position };
      const transaction = { ...record.transaction, id: position };
      this.#records.push({ ...record, transaction });
      return restoreEvent({ ...record, transaction });
    });
    this.#changes.emit('change');
    return appended;
  }

  async open(request: OpenRequest): Promise<SourceStream> {
    const { pipeline, signal } = request;
    if (this.#owners.has(pipeline)) request.standby('another pipeline in this process');
    while (this.#owners.has(pipeline)) await once(this.#changes, 'change', { signal });
    this.#owners.add(pipeline);
    let isOwner = true;
    const close = (): Promise<void> => {
      if (isOwner) this.#owners.delete(pipeline);
      isOwner = false;
      return this.#notify();
    };
    try {
      const offset = await request.claim({ identity: this.#identity, watermark: '0' });
      const after = this.#startOf({ after: offset.watermark, identity: offset.identity });
      return {
        offset,
        identity: this.#identity,
        lost: new AbortController().signal,
        read: () => this.#read(after, () => isOwner),
        compare,
        confirm: () => undefined,
        status: () => ({ state: isOwner ? 'streaming' : 'closed', lagBytes: null, reconnects: 0 }),
        close,
      };
    } catch (error) {
      await close();
      throw error;
    }
  }

  async reader({ from }: LogReaderRequest): Promise<LogReader> {
    const after = this.#startOf(from);
    let isOpen = true;
    const close = (): Promise<void> => {
      isOpen = false;
      return this.#notify();
    };
    return Promise.resolve({
      identity: this.#identity,
      start: String(after),
      read: () => this.#read(after, () => isOpen),
      compare,
      bytesBetween: () => null,
      close,
      [Symbol.asyncDispose]: close,
    });
  }

  inspect(): Promise<LogState> {
    const head = String(this.#records.length);
    return Promise.resolve({
      identity: this.#identity,
      head,
      earliest: '0',
      isWhole: true,
      retainedBytes: null,
      bytesBehind: () => null,
      eventsBehind: (position) => compare(head, position),
      compare,
    });
  }

  #notify(): Promise<void> {
    this.#changes.emit('change');
    return Promise.resolve();
  }

  /** The number of events before the start. */
  #startOf(from: LogStart): number {
    if (from === 'earliest') return 0;
    if (from === 'now') return this.#records.length;
    if ('time' in from) {
      const first = this.#records.findIndex(({ transaction }) => transaction.commitTime >= from.time);
      return first < 0 ? this.#records.length : first;
    }
    if (from.identity['log'] === this.#identity['log']) return Number(from.after);
    throw new StrandlineError(
      /** In a test, the saved offset belongs to another `memorySource()`. Reuse the same source, or use a new offset store. */
      'MEMORY_IDENTITY',
      'The saved position belongs to another source.',
      'Reuse the same memorySource(), or use a new offset store.',
    );
  }

  async *#read(after: number, isOpen: () => boolean): AsyncGenerator<SourceBatch> {
    let next = after;
    while (isOpen()) {
      // New objects for each reader, so that a handler that changes a payload does not change the log.
      const events = this.#records.slice(next, next + BATCH_EVENTS).map(restoreEvent);
      next += events.length;
      if (events.length > 0) yield { events, passed: String(next) };
      else await once(this.#changes, 'change');
    }
  }
}
