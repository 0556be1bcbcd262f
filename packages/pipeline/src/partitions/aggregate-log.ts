import { setMaxListeners } from 'node:events';
import type {
  DiagnosisRequest,
  Finding,
  JoinRequest,
  LogReader,
  LogReaderRequest,
  LogStart,
  LogState,
  PartitionedSource,
  Position,
  Source,
  SourceBatch,
  SourceIdentity,
  SourceStream,
} from '@strandline/core';
import { pipelineError } from '../support/errors.js';
import { merged } from './merge-streams.js';
import { sumOrNull } from '../status/together.js';
import { compareWholes, identityIn, readWhole, wholeIdentity, wholeOf } from './aggregate-position.js';

type Request = Pick<JoinRequest, 'pipeline' | 'signal' | 'log'>;

/** All partitions of a log together, to look at and to read: its positions are wholes. It has no owner. */
export class WholeLog implements Source {
  readonly name: string;
  readonly #source: PartitionedSource;

  constructor(source: PartitionedSource) {
    this.#source = source;
    this.name = source.name;
  }

  open(): Promise<SourceStream> {
    return Promise.reject(
      pipelineError(
        'PIPELINE_STATE',
        'A log in partitions is owned partition by partition, and never as a whole.',
        'Read it, or run a pipeline on it.',
      ),
    );
  }

  async inspect(request: Request): Promise<LogState> {
    const states = await this.#each(request, (partition) =>
      this.#source.partition(partition).inspect(request),
    );
    return new WholeState(states);
  }

  /** Of the partitions that a position names; of all for any other start. */
  async reader(request: LogReaderRequest): Promise<LogReader> {
    const { from } = request;
    const named = typeof from === 'object' && 'after' in from ? mustBeWhole(from.after) : null;
    const partitions = named === null ? await this.#numbers(request) : [...named.keys()];
    // Each partition listens, and Node takes more than ten listeners for a leak.
    setMaxListeners(Infinity, request.signal);
    const readers = await Promise.allSettled(
      partitions.map(async (partition) => {
        const start = startIn(from, partition);
        return [
          partition,
          await this.#source.partition(partition).reader({ ...request, from: start }),
        ] as const;
      }),
    );
    const open = readers.flatMap((reader) => (reader.status === 'fulfilled' ? [reader.value] : []));
    const failed = readers.find((reader) => reader.status === 'rejected');
    if (failed === undefined) return new WholeReader(new Map(open));
    await Promise.all(open.map(([, reader]) => reader.close()));
    throw failed.reason;
  }

  async diagnose(request: DiagnosisRequest): Promise<readonly Finding[]> {
    return (await this.#source.diagnose?.(request)) ?? [];
  }

  async #numbers(request: Request): Promise<readonly number[]> {
    return Array.from({ length: await this.#source.partitions(request) }, (_, partition) => partition);
  }

  async #each<T>(request: Request, ask: (partition: number) => Promise<T>): Promise<ReadonlyMap<number, T>> {
    const numbers = await this.#numbers(request);
    return new Map(
      await Promise.all(numbers.map(async (partition) => [partition, await ask(partition)] as const)),
    );
  }
}

class WholeState implements LogState {
  readonly identity: SourceIdentity;
  readonly head: Position;
  readonly earliest: Position | null;
  readonly retainedBytes: number | null;
  readonly #states: ReadonlyMap<number, LogState>;

  constructor(states: ReadonlyMap<number, LogState>) {
    this.#states = states;
    this.identity = wholeIdentity(mapped(states, ({ identity }) => identity));
    this.head = wholeOf(mapped(states, ({ head }) => head));
    const all = [...states].flatMap(([partition, { earliest }]) =>
      earliest === null ? [] : [[partition, earliest] as const],
    );
    this.earliest = all.length === states.size ? wholeOf(new Map(all)) : null;
    this.retainedBytes = sumOrNull([...states.values()].map(({ retainedBytes }) => retainedBytes));
  }

  bytesBehind(position: Position): number | null {
    const all = [...mustBeWhole(position)];
    return sumOrNull(all.map(([partition, one]) => this.#states.get(partition)?.bytesBehind(one) ?? null));
  }

  eventsBehind(position: Position): number | null {
    const all = [...mustBeWhole(position)];
    return sumOrNull(all.map(([partition, one]) => this.#states.get(partition)?.eventsBehind?.(one)));
  }

  compare(a: Position, b: Position): number {
    for (const partition of [...mustBeWhole(a).keys(), ...mustBeWhole(b).keys()])
      if (!this.#states.has(partition)) throw notThere(partition);
    return compareWholes(
      a,
      b,
      (partition, one, other) => this.#states.get(partition)?.compare(one, other) ?? 0,
    );
  }
}

class WholeReader implements LogReader {
  readonly identity: SourceIdentity;
  readonly start: Position;
  readonly #readers: ReadonlyMap<number, LogReader>;

  constructor(readers: ReadonlyMap<number, LogReader>) {
    this.#readers = readers;
    this.identity = wholeIdentity(mapped(readers, ({ identity }) => identity));
    this.start = wholeOf(mapped(readers, ({ start }) => start));
  }

  async *read(): AsyncGenerator<SourceBatch> {
    yield* merged([...this.#readers.values()].map((reader) => reader.read()));
  }

  compare(a: Position, b: Position): number {
    return compareWholes(a, b, (partition, one, other) => this.#reader(partition).compare(one, other));
  }

  bytesBetween(a: Position, b: Position): number | null {
    const [first, second] = [mustBeWhole(a), mustBeWhole(b)];
    return sumOrNull(
      [...first].map(([partition, one]) => {
        const other = second.get(partition);
        return other === undefined ? null : this.#reader(partition).bytesBetween(one, other);
      }),
    );
  }

  async close(): Promise<void> {
    await Promise.all([...this.#readers.values()].map((reader) => reader.close()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #reader(partition: number): LogReader {
    const reader = this.#readers.get(partition);
    if (reader === undefined) throw notThere(partition);
    return reader;
  }
}

function startIn(from: LogStart, partition: number): LogStart {
  if (typeof from === 'string' || 'time' in from) return from;
  const after = mustBeWhole(from.after).get(partition);
  if (after === undefined) throw notThere(partition);
  return { after, identity: identityIn(from.identity, partition) };
}

/** Throws `PIPELINE_POSITION`. */
export function mustBeWhole(position: Position): ReadonlyMap<number, Position> {
  const positions = readWhole(position);
  if (positions !== null) return positions;
  throw pipelineError(
    'PIPELINE_POSITION',
    `${JSON.stringify(position.slice(0, 200))} is no position of a log in partitions.`,
    'Write the partition first, such as 3:1042, and several of them with a space between: 0:17 3:1042.',
    { position },
  );
}

function notThere(partition: number): Error {
  return pipelineError(
    'PIPELINE_POSITION',
    `The log has no partition ${String(partition)}, or the position does not name it.`,
    'Correct the position: strandline offsets show tells the partitions.',
  );
}

function mapped<T, U>(map: ReadonlyMap<number, T>, of: (value: T) => U): ReadonlyMap<number, U> {
  return new Map([...map].map(([partition, value]) => [partition, of(value)]));
}
