import {
  OwnershipLostError,
  type JoinRequest,
  type LogReader,
  type LogReaderRequest,
  type LogState,
  type Membership,
  type Offset,
  type OffsetStore,
  type OpenRequest,
  type OutboxEvent,
  type PartitionedSource,
  type Position,
  type Source,
  type SourceBatch,
  type SourceIdentity,
  type SourceStatus,
  type SourceStream,
  WITHOUT_STORE,
} from '@strandline/core';

/** A position is `partition:number`, counted from 1, so `3:0` is the start of partition 3. */
function positionIn(partition: number, n: number): Position {
  return `${String(partition)}:${String(n)}`;
}

function numberIn(position: Position, partition: number): number {
  const [number, n] = position.split(':');
  if (number !== String(partition) || n === undefined)
    throw new Error(`${position} is not a position of partition ${String(partition)}`);
  return Number(n);
}

/** A partitioned log in memory, with its consumer group. A partition is reassigned only after its owner has given it up. */
export class ScriptedPartitions {
  /** A reader from an earlier time may lack events. */
  retainedSince = '';
  readonly log: OutboxEvent[][];
  /** The owner of each partition. */
  readonly owners = new Map<number, ScriptedMember>();
  readonly members = new Set<ScriptedMember>();
  readonly #wakers = new Set<() => void>();

  constructor(partitions: number) {
    this.log = Array.from({ length: partitions }, () => []);
  }

  identity(partition: number): SourceIdentity {
    return { system: 'scripted', partition: String(partition) };
  }

  /** Appends one event for each key, and returns the events. */
  append(partition: number, ...keys: readonly string[]): OutboxEvent[] {
    const events = this.log[partition];
    if (events === undefined) throw new Error(`there is no partition ${String(partition)}`);
    const added = keys.map((key, i) => scriptedEvent(partition, events.length + i + 1, key));
    events.push(...added);
    this.wake();
    return added;
  }

  /** Creates the source of one process. */
  source(): ScriptedMember {
    return new ScriptedMember(this);
  }

  /** Revokes the partition from its owner, and then assigns it to the member. */
  async give(partition: number, to: ScriptedMember | null): Promise<void> {
    const owner = this.owners.get(partition);
    if (owner === to) return;
    if (owner !== undefined) await owner.giveUp(partition);
    if (to === null) return;
    this.owners.set(partition, to);
    to.get(partition);
    this.wake();
  }

  /** Wakes the readers and standbys after a change. */
  wake(): void {
    const wakers = [...this.#wakers];
    this.#wakers.clear();
    for (const waker of wakers) waker();
  }

  /** Resolves at the next `wake`, or when the signal aborts. */
  nextChange(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        signal.removeEventListener('abort', wake);
        resolve();
      };
      this.#wakers.add(wake);
      signal.addEventListener('abort', wake);
    });
  }
}

export function scriptedEvent(partition: number, n: number, key: string): OutboxEvent {
  const commitTime = new Date(Date.UTC(2026, 0, 1) + n * 1_000).toISOString().replace('Z', '000Z');
  return {
    id: `${String(partition)}-${String(n)}`,
    key,
    type: null,
    position: positionIn(partition, n),
    payload: null,
    payloadText: null,
    payloadFormat: 'json',
    headers: {},
    headersText: null,
    columns: {},
    table: 'scripted',
    transaction: { id: positionIn(partition, n), ordinal: 1, commitTime },
    bytes: 10,
  };
}

/** One process of the group, as a source. */
export class ScriptedMember implements PartitionedSource {
  readonly [WITHOUT_STORE] = true;
  readonly name = 'scripted';
  /** The partitions that it is assigned on joining. */
  first: readonly number[] = [];
  /** Hooks that are awaited before joining, and before opening a partition. */
  beforeJoin: () => Promise<void> = () => Promise.resolve();
  beforeOpen: (partition: number) => Promise<void> = () => Promise.resolve();
  readonly streams = new Map<number, PartitionStream>();
  left = 0;
  request: JoinRequest | null = null;
  /** The error of `partitions`. */
  failure: Error | null = null;

  constructor(readonly group: ScriptedPartitions) {}

  partitions(): Promise<number> {
    return this.failure === null ? Promise.resolve(this.group.log.length) : Promise.reject(this.failure);
  }

  partition(partition: number): Source {
    return new ScriptedPartition(this, partition);
  }

  offsets(store: OffsetStore): OffsetStore {
    return store;
  }

  async join(request: JoinRequest): Promise<Membership> {
    await this.beforeJoin();
    if (request.signal.aborted) throw new Error('stopped while joining');
    this.request = request;
    this.group.members.add(this);
    for (const partition of this.first) await this.group.give(partition, this);
    return { leave: () => this.#leave() };
  }

  /** Takes the partition away without revoking it first, as when a member is evicted. */
  lose(partition: number): void {
    if (this.group.owners.get(partition) === this) this.group.owners.delete(partition);
    this.streams.get(partition)?.lose();
  }

  owns(partition: number): boolean {
    return this.group.owners.get(partition) === this;
  }

  get(partition: number): void {
    this.request?.assigned(partition);
  }

  async giveUp(partition: number): Promise<void> {
    await this.request?.revoked(partition);
    if (this.owns(partition)) this.group.owners.delete(partition);
  }

  async #leave(): Promise<void> {
    this.left += 1;
    const own = [...this.group.owners].filter(([, owner]) => owner === this);
    await Promise.all(own.map(([partition]) => this.giveUp(partition)));
    this.group.members.delete(this);
  }
}

class ScriptedPartition implements Source {
  readonly name = 'scripted';

  constructor(
    readonly member: ScriptedMember,
    readonly number: number,
  ) {}

  async open(request: OpenRequest): Promise<SourceStream> {
    const { signal } = request;
    const { member, number } = this;
    const { group } = member;
    await member.beforeOpen(number);
    let hasReportedStandby = false;
    while (!member.owns(number)) {
      if (signal.aborted) throw new Error('stopped while it stood by');
      if (!hasReportedStandby) request.standby('another member');
      hasReportedStandby = true;
      await group.nextChange(signal);
    }
    const offset = await request.claim({
      identity: group.identity(number),
      watermark: positionIn(number, 0),
    });
    const stream = new PartitionStream(group, number, offset);
    member.streams.set(number, stream);
    return stream;
  }

  async reader({ from, signal }: LogReaderRequest): Promise<LogReader> {
    const { number, member } = this;
    const events = member.group.log[number] ?? [];
    const start = ((): number => {
      if (from === 'earliest') return 0;
      if (from === 'now') return events.length;
      if ('after' in from) return numberIn(from.after, number);
      const first = events.findIndex(({ transaction }) => transaction.commitTime >= from.time);
      return first < 0 ? events.length : first;
    })();
    const mayLackEarlier =
      typeof from === 'object' && 'time' in from && from.time < member.group.retainedSince;
    return Promise.resolve(
      Object.assign(new PartitionReader(member.group, number, start, signal), { mayLackEarlier }),
    );
  }

  inspect(): Promise<LogState> {
    const { number, member } = this;
    const events = member.group.log[number] ?? [];
    return Promise.resolve({
      identity: member.group.identity(number),
      head: positionIn(number, events.length),
      earliest: positionIn(number, 0),
      retainedBytes: null,
      bytesBehind: () => null,
      compare: (a: Position, b: Position) => numberIn(a, number) - numberIn(b, number),
    });
  }
}

class PartitionReader implements LogReader {
  readonly start: Position;
  readonly identity: SourceIdentity;
  readonly #closing = new AbortController();

  constructor(
    readonly group: ScriptedPartitions,
    readonly number: number,
    readonly from: number,
    readonly signal: AbortSignal,
  ) {
    this.start = positionIn(number, from);
    this.identity = group.identity(number);
  }

  async *read(): AsyncGenerator<SourceBatch> {
    const signal = AbortSignal.any([this.#closing.signal, this.signal]);
    yield* read(this.group, this.number, this.from, signal);
  }

  compare(a: Position, b: Position): number {
    return numberIn(a, this.number) - numberIn(b, this.number);
  }

  bytesBetween(a: Position, b: Position): number {
    return this.compare(b, a);
  }

  close(): Promise<void> {
    this.#closing.abort();
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** The stream of an owned partition. */
export class PartitionStream implements SourceStream {
  readonly identity: SourceIdentity;
  readonly timesAreOrdered = false;
  readonly confirmed: Position[] = [];
  /** The number of delivered events. */
  given = 0;
  /** The error of the next read. */
  fault: unknown = null;
  doubt: (inDoubt: boolean) => void = () => undefined;
  readonly #loss = new AbortController();
  readonly #closing = new AbortController();

  constructor(
    readonly group: ScriptedPartitions,
    readonly number: number,
    readonly offset: Offset,
  ) {
    this.identity = group.identity(number);
  }

  get lost(): AbortSignal {
    return this.#loss.signal;
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  onDoubt(listener: (inDoubt: boolean) => void): void {
    this.doubt = listener;
  }

  async *read(): AsyncGenerator<SourceBatch> {
    const signal = AbortSignal.any([this.#closing.signal, this.#loss.signal]);
    const from = numberIn(this.offset.watermark, this.number);
    for await (const batch of read(this.group, this.number, from, signal, () => this.fault)) {
      this.given += batch.events.length;
      yield batch;
    }
    if (this.lost.aborted) throw this.lost.reason;
  }

  /** Reading fails from now on. */
  fail(error: unknown): void {
    this.fault = error;
    this.group.wake();
  }

  lose(): void {
    this.#loss.abort(new OwnershipLostError(`Partition ${String(this.number)} is another member's.`));
  }

  compare(a: Position, b: Position): number {
    return numberIn(a, this.number) - numberIn(b, this.number);
  }

  confirm(position: Position): void {
    this.confirmed.push(position);
  }

  status(): SourceStatus {
    const lagEvents = (this.group.log[this.number]?.length ?? 0) - this.given;
    return { state: this.isClosed ? 'closed' : 'streaming', lagBytes: null, lagEvents, reconnects: 0 };
  }

  close(): Promise<void> {
    this.#closing.abort();
    return Promise.resolve();
  }
}

/** Yields one event per batch. */
async function* read(
  group: ScriptedPartitions,
  partition: number,
  from: number,
  signal: AbortSignal,
  fault: () => unknown = () => null,
): AsyncGenerator<SourceBatch> {
  const isAborted = (): boolean => signal.aborted;
  for (let at = from; !isAborted();) {
    const error = fault();
    // A test may inject any value.
    // oxlint-disable-next-line typescript/only-throw-error
    if (error !== null) throw error;
    const event = group.log[partition]?.[at];
    if (event === undefined) {
      await group.nextChange(signal);
      continue;
    }
    at += 1;
    yield { events: [event], passed: event.position };
  }
}
