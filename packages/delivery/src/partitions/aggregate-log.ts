import {
  advise,
  strandline,
  type DiagnosisRequest,
  type Finding,
  type JoinRequest,
  type LogReader,
  type LogReaderRequest,
  type LogStart,
  type LogState,
  type PartitionedSource,
  type Position,
  type ReadOptions,
  type Source,
  type SourceBatch,
  type SourceIdentity,
  type SourceStream,
} from '@strandline/core';
import { PipelineError } from '../support/errors.js';
import { sumOrNull } from '../support/sums.js';
import {
  aggregateIdentity,
  compareAggregates,
  identityIn,
  joinPositions,
  requirePositions,
} from './aggregate-position.js';
import { mergeStreams } from './merge-streams.js';
import { mapValues, openAll, partitionNumbers, queryAll } from './per-partition.js';

type Request = Pick<JoinRequest, 'pipeline' | 'signal' | 'log'>;

/** All partitions as one source with aggregate positions. It can be inspected and read, but not owned. */
export class AggregateLog implements Source {
  readonly name: string;
  readonly #source: PartitionedSource;

  constructor(source: PartitionedSource) {
    this.#source = source;
    this.name = source.name;
  }

  open(): Promise<SourceStream> {
    return Promise.reject(
      new PipelineError(
        'PIPELINE_STATE',
        'A partitioned source cannot be opened as a single log.',
        'Use a log reader, or run a pipeline on it.',
      ),
    );
  }

  async inspect(request: Request): Promise<LogState> {
    const count = await this.#source.partitions(request);
    return new AggregateState(
      await queryAll(count, (number) => this.#source.partition(number).inspect(request)),
    );
  }

  /** Reads the partitions that the start position names, or all of them for any other kind of start. */
  async reader(request: LogReaderRequest): Promise<LogReader> {
    const { from } = request;
    const named = typeof from === 'object' && 'after' in from ? requirePositions(from.after) : null;
    const partitions = named ? [...named.keys()] : partitionNumbers(await this.#source.partitions(request));
    const open = (partition: number): Promise<LogReader> =>
      this.#source.partition(partition).reader({ ...request, from: startIn(from, partition) });
    return new AggregateReader(await openAll(partitions, request.signal, open, (reader) => reader.close()));
  }

  async diagnose(request: DiagnosisRequest): Promise<readonly Finding[]> {
    return (await this.#source.diagnose?.(request)) ?? [];
  }
}

class AggregateState implements LogState {
  readonly identity: SourceIdentity;
  readonly head: Position;
  readonly earliest: Position | null;
  readonly retainedBytes: number | null;
  readonly #states: ReadonlyMap<number, LogState>;

  constructor(states: ReadonlyMap<number, LogState>) {
    this.#states = states;
    this.identity = aggregateIdentity(mapValues(states, ({ identity }) => identity));
    this.head = joinPositions(mapValues(states, ({ head }) => head));
    const all = [...states].flatMap(([partition, { earliest }]) =>
      earliest === null ? [] : [[partition, earliest] as const],
    );
    this.earliest = all.length === states.size ? joinPositions(new Map(all)) : null;
    this.retainedBytes = sumOrNull([...states.values()].map(({ retainedBytes }) => retainedBytes));
  }

  bytesBehind(position: Position): number | null {
    const all = [...requirePositions(position)];
    return sumOrNull(all.map(([partition, one]) => this.#states.get(partition)?.bytesBehind(one) ?? null));
  }

  eventsBehind(position: Position): number | null {
    const all = [...requirePositions(position)];
    return sumOrNull(all.map(([partition, one]) => this.#states.get(partition)?.eventsBehind?.(one)));
  }

  compare(a: Position, b: Position): number {
    for (const partition of [...requirePositions(a).keys(), ...requirePositions(b).keys()])
      if (!this.#states.has(partition)) throw unknownPartition(partition);
    return compareAggregates(
      a,
      b,
      (partition, one, other) => this.#states.get(partition)?.compare(one, other) ?? 0,
    );
  }
}

export class AggregateReader implements LogReader {
  readonly identity: SourceIdentity;
  readonly start: Position;
  readonly mayLackEarlier: boolean;
  readonly #readers: ReadonlyMap<number, LogReader>;

  constructor(readers: ReadonlyMap<number, LogReader>) {
    this.#readers = readers;
    this.identity = aggregateIdentity(mapValues(readers, ({ identity }) => identity));
    this.start = joinPositions(mapValues(readers, ({ start }) => start));
    this.mayLackEarlier = readers.values().some(({ mayLackEarlier }) => mayLackEarlier === true);
  }

  async *read(options?: ReadOptions): AsyncGenerator<SourceBatch> {
    yield* mergeStreams([...this.#readers.values()].map((reader) => reader.read(options)));
  }

  compare(a: Position, b: Position): number {
    return compareAggregates(a, b, (partition, one, other) => this.#reader(partition).compare(one, other));
  }

  bytesBetween(a: Position, b: Position): number | null {
    const [first, second] = [requirePositions(a), requirePositions(b)];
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
    if (reader === undefined) throw unknownPartition(partition);
    return reader;
  }
}

function startIn(from: LogStart, partition: number): LogStart {
  if (typeof from === 'string' || 'time' in from) return from;
  const after = requirePositions(from.after).get(partition);
  if (after === undefined) throw unknownPartition(partition);
  return { after, identity: identityIn(from.identity, partition) };
}

function unknownPartition(partition: number): Error {
  return new PipelineError(
    'PIPELINE_POSITION',
    `The log has no partition ${String(partition)}, or the position does not name it.`,
    advise`Correct the position. ${strandline('offsets', 'show')} lists the partitions.`,
  );
}
