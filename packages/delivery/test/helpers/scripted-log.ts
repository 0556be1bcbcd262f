import {
  StrandlineError,
  type LogReader,
  type LogReaderRequest,
  type LogState,
  type Offset,
  type OpenRequest,
  type OutboxEvent,
  type Source,
  type SourceBatch,
  type SourceStream,
  WITHOUT_STORE,
} from '@strandline/core';
import { compare, position } from './fixtures.js';

import { ScriptedStream } from './scripted-stream.js';

export const IDENTITY = { system: '7301' };

/** A source whose log the test writes. It has no lock, so a test runs one owner at a time, beside any number of readers. */
export class ScriptedLog implements Source {
  readonly [WITHOUT_STORE] = true;
  readonly name = 'scripted';
  readonly readers: ScriptedReader[] = [];
  readonly requests: LogReaderRequest[] = [];
  /** Whether readers see all events inside one unfinished transaction, instead of one transaction each. */
  insideTransaction = false;
  /** The end of the log, if that is after its last event. */
  idleUntil = 0;
  /** The log retains everything after this position, or nothing if it is null. */
  earliest: number | null = 0;
  readonly #events: OutboxEvent[];
  #stream: ScriptedStream | undefined;

  constructor(events: readonly OutboxEvent[] = []) {
    this.#events = [...events];
  }

  get events(): readonly OutboxEvent[] {
    return this.#events;
  }

  get head(): number {
    return Math.max(this.idleUntil, Number(this.#events.at(-1)?.position.slice(1) ?? 0));
  }

  get openReaders(): number {
    return this.readers.filter(({ closed }) => closed === 0).length;
  }

  append(...events: readonly OutboxEvent[]): void {
    this.#events.push(...events);
    this.#stream?.give(events, this.head);
    for (const reader of this.readers) reader.wake();
  }

  fail(error: Error): void {
    this.#stream?.fail(error);
  }

  /** A pipeline without an offset starts at the end of the log. */
  async open(request: OpenRequest): Promise<SourceStream> {
    await request.load();
    return this.stream(await request.claim({ identity: IDENTITY, watermark: position(this.head) }));
  }

  /** The stream of an owner that has claimed the offset. It delivers the backlog in one batch, and then each append. */
  stream(offset: Offset, backlog = this.events): ScriptedStream {
    const stream = new ScriptedStream(offset);
    stream.give(
      backlog.filter((event) => stream.compare(event.position, offset.watermark) > 0),
      this.head,
    );
    this.#stream = stream;
    return stream;
  }

  reader(request: LogReaderRequest): Promise<LogReader> {
    this.requests.push(request);
    const { from } = request;
    if (typeof from === 'object' && 'after' in from && from.identity['system'] !== IDENTITY.system)
      return Promise.reject(new StrandlineError('LOG_FOREIGN', 'It belongs to another log.', 'Correct it.'));
    const reader = new ScriptedReader(this, position(this.#startOf(from)));
    this.readers.push(reader);
    return Promise.resolve(reader);
  }

  inspect(): Promise<LogState> {
    return Promise.resolve({
      identity: IDENTITY,
      head: position(this.head),
      earliest: this.earliest === null ? null : position(this.earliest),
      retainedBytes: null,
      bytesBehind: (at) => 10 * (this.head - Number(at.slice(1))),
      compare: strictCompare,
    });
  }

  #startOf(from: LogReaderRequest['from']): number {
    if (from === 'earliest') return this.earliest ?? this.head;
    if (from === 'now') return this.head;
    if ('after' in from) return Number(from.after.slice(1));
    const first = this.#events.find(({ transaction }) => transaction.commitTime >= from.time);
    return first === undefined ? this.head : Number(first.position.slice(1)) - 1;
  }
}

/** Rejects a position in another format, as a real source does. */
function strictCompare(a: string, b: string): number {
  if (![a, b].every((text) => /^p\d+$/.test(text)))
    throw new StrandlineError('LOG_POSITION', 'That is not a position.', 'Correct it.');
  return compare(a, b);
}

class ScriptedReader implements LogReader {
  readonly identity = IDENTITY;
  closed = 0;
  #wake: () => void = () => undefined;

  constructor(
    readonly log: ScriptedLog,
    readonly start: string,
  ) {}

  async *read(): AsyncGenerator<SourceBatch> {
    let at = Number(this.start.slice(1));
    let index = 0;
    while (this.closed === 0) {
      const { events } = this.log;
      while (index < events.length && compare(events[index]?.position ?? '', position(at)) <= 0) index += 1;
      const next = events[index];
      if (next !== undefined) {
        at = Number(next.position.slice(1));
        yield { events: [next], passed: this.log.insideTransaction ? null : next.position };
      } else if (at < this.log.head) {
        at = this.log.head;
        yield { events: [], passed: position(at) };
      } else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    }
  }

  wake(): void {
    this.#wake();
  }

  compare(a: string, b: string): number {
    return compare(a, b);
  }

  bytesBetween(a: string, b: string): number {
    return compare(b, a);
  }

  close(): Promise<void> {
    this.closed += 1;
    this.#wake();
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
