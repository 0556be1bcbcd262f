import type {
  LogReader,
  LogReaderRequest,
  LogRecovery,
  LogState,
  OffsetChange,
  OffsetSeed,
  OpenRequest,
  OutboxPruner,
  OutboxReader,
  RepairLock,
  Source,
  SourceStream,
} from '@strandline/core';
import { gapOf, GONE, lastEventOf, relate, resumePoint, sourceError, UNAVAILABLE } from './continuity.js';
import { Cursor } from './cursor.js';
import { PIPELINE } from './oracle.js';
import { outboxPruner, outboxReader } from './outbox.js';
import { COMMIT, compare, endOf, pointOf, positionOf } from './positions.js';
import type { Link, Process } from './process.js';
import { Stream } from './stream.js';
import type { World } from './world.js';

type Named = Pick<LogReaderRequest, 'pipeline'>;

/** The real sources reconnect by themselves, so single calls do not fail here. */
const LINK: Link = { code: UNAVAILABLE, failing: () => 0 };

/** Milliseconds between attempts to take the lock. */
const STANDBY_POLL = 50;

/** One process's source, with the checks that the Postgres and MySQL sources have in common. */
export class RecoverySource implements Source {
  readonly name = 'simulated';
  readonly #world: World;
  readonly #process: Process;

  constructor(world: World, process: Process) {
    this.#world = world;
    this.#process = process;
  }

  async open(request: OpenRequest): Promise<SourceStream> {
    const { owners } = this.#world;
    const { pipeline, signal } = request;
    const process = this.#process;
    await process.wait();
    while (owners.get(pipeline)?.isDead === false) {
      request.standby('another process');
      await process.wait(STANDBY_POLL);
      signal.throwIfAborted();
    }
    owners.set(pipeline, process);
    const release = (): void => void owners.delete(pipeline);
    try {
      return await this.#claim(request, release);
    } catch (error) {
      release();
      throw error;
    }
  }

  async reader(request: LogReaderRequest): Promise<LogReader> {
    await this.#process.wait();
    const start = this.#startOf(request);
    const { database, scenario } = this.#world;
    const isFromTime = typeof request.from === 'object' && 'time' in request.from;
    const isWhole = scenario.setup.log === 'binlog' && database.isWhole;
    const cursor = new Cursor(this.#world, this.#process, start);
    const close = (): Promise<void> => {
      cursor.close();
      request.signal.removeEventListener('abort', aborted);
      return Promise.resolve();
    };
    const aborted = (): void => void close();
    request.signal.addEventListener('abort', aborted);
    return {
      identity: database.identity,
      start: positionOf(start),
      ...(isFromTime &&
        start === database.earliest(request.pipeline) &&
        !isWhole && { mayLackEarlier: true }),
      async *read() {
        yield* cursor.batches();
        if (!cursor.isClosed) throw sourceError(UNAVAILABLE, 'The connection has broken.');
      },
      compare,
      bytesBetween: () => null,
      close,
      [Symbol.asyncDispose]: close,
    };
  }

  inspect({ pipeline }: Named): Promise<LogState> {
    const { database, scenario, owners } = this.#world;
    return this.#process.call(LINK, () => {
      const earliest = database.earliest(pipeline);
      return {
        identity: database.identity,
        head: positionOf(database.end),
        earliest: earliest === null ? null : positionOf(earliest),
        ...(scenario.setup.log === 'binlog' && { isWhole: database.isWhole }),
        ...(scenario.hidesLock !== true && { isOwned: owners.get(pipeline)?.isDead === false }),
        retainedBytes: null,
        bytesBehind: () => null,
        compare,
      };
    });
  }

  outbox(): Promise<OutboxReader> {
    return this.#connect(outboxReader(this.#world));
  }

  pruner(): Promise<OutboxPruner> {
    return this.#connect({
      ...outboxPruner(this.#world),
      erasure: (isWanted) => Promise.resolve(this.#world.erasures.rowsOf(isWanted, this.#process)),
    });
  }

  async recovery({ pipeline, signal }: Pick<LogReaderRequest, 'pipeline' | 'signal'>): Promise<LogRecovery> {
    const { database } = this.#world;
    const {
      relate: relateTo,
      restart,
      undoRestart,
      isUnproven,
    } = await this.#connect({
      undoRestart: () => {
        this.#world.faults.dropLog(() => database.contents.slots.delete(pipeline));
        return Promise.resolve();
      },
      isUnproven: ({ identity }: OffsetSeed) =>
        Promise.resolve(
          identity['system'] === String(database.system) &&
            identity['timeline'] !== String(database.timeline),
        ),
      relate: (saved: OffsetSeed) => Promise.resolve(relate(database, saved)),
      restart: () =>
        Promise.resolve({
          identity: database.identity,
          watermark: positionOf(database.createSlot(pipeline)),
        }),
    });
    const checks = this.#world.scenario.setup.checks && { isUnproven };
    return { ...checks, gapOf, relate: relateTo, restart, undoRestart, lock: () => this.#lock(signal) };
  }

  async #lock(signal: AbortSignal): Promise<RepairLock> {
    const world = this.#world;
    const process = this.#process;
    const holder = (): World['repairLock'] => {
      const lock = world.repairLock;
      return lock?.process.isDead === false && lock.incarnation === world.database.incarnation ? lock : null;
    };
    while (holder() !== null) {
      await process.wait(STANDBY_POLL);
      signal.throwIfAborted();
    }
    const own = { process, incarnation: world.database.incarnation };
    world.repairLock = own;
    if (!world.isRepairing) world.oracle.repairingAutomatically();
    return {
      isHeld: () => process.call(LINK, () => holder() === own),
      release: () =>
        process.call(LINK, () => {
          if (world.repairLock === own) world.repairLock = null;
        }),
    };
  }

  async #connect<T extends object>(server: T): Promise<T> {
    await this.#process.wait();
    return this.#process.remote(LINK, () => server);
  }

  async #claim(request: OpenRequest, release: () => void): Promise<SourceStream> {
    const world = this.#world;
    const process = this.#process;
    const { database } = world;
    const { pipeline } = request;
    const { incarnation } = database;
    process.restoresAtOpen = world.storeRestores;
    process.openedAt = world.clock.now;
    const loaded = pipeline === PIPELINE ? world.moves.loading() : null;
    const saved = (await request.load()) ?? this.#firstOffset(pipeline);
    loaded?.(saved.watermark);
    const after = resumePoint(database, pipeline, saved);
    const fork = database.forkOf(Number(saved.identity['timeline']));
    // A watermark or range beyond a fork keeps its timeline until the first commit replaces both.
    const isForked =
      after !== pointOf(saved.watermark) || saved.completed.some(({ last }) => pointOf(last) > fork);
    const log = isForked ? saved.identity : database.identity;
    const identity = { ...log, lastEvent: positionOf(lastEventOf(saved)) };
    const server: Partial<LogRecovery> =
      world.scenario.setup.offersServer === true ? await this.recovery(request) : {};
    const [relateTo, isUnproven] = [server.relate?.bind(server), server.isUnproven?.bind(server)];
    // The connection of the start ends with its server.
    const onSession =
      <T>(ask: (seed: OffsetSeed) => Promise<T>) =>
      async (seed: OffsetSeed): Promise<T> => {
        const answer = await ask(seed);
        if (database.incarnation !== incarnation)
          throw sourceError(UNAVAILABLE, 'The connection has broken.');
        return answer;
      };
    const claimed = await request.claim(
      { identity, watermark: saved.watermark },
      {
        ...(relateTo && { relate: onSession(relateTo) }),
        ...(isUnproven && { isUnproven: onSession(isUnproven) }),
      },
    );
    if (database.incarnation !== incarnation || claimed.watermark !== saved.watermark)
      throw sourceError(UNAVAILABLE, 'The server or the offset changed while the source was opened.');
    const completed = claimed.completed.filter(({ last }) => pointOf(last) <= fork);
    const offset = { ...claimed, watermark: positionOf(after), completed };
    return new Stream({ world, process, pipeline, offset, release });
  }

  /** Without an offset, a source resumes at its slot, and otherwise starts from now. */
  #firstOffset(pipeline: string): OffsetChange {
    const { database } = this.#world;
    const point = database.contents.slots.get(pipeline) ?? database.createSlot(pipeline);
    return { identity: database.identity, watermark: positionOf(point), completed: [] };
  }

  #startOf(request: LogReaderRequest): number {
    const { pipeline, from } = request;
    const { database } = this.#world;
    if (from === 'now') return database.end;
    if (from === 'earliest') {
      const earliest = database.earliest(pipeline);
      if (earliest === null) throw sourceError(GONE, 'There is no slot.');
      return earliest;
    }
    if ('time' in from) {
      const earliest = this.#startOf({ ...request, from: 'earliest' });
      const before = database.contents.log.findLast(({ time }) => time < Date.parse(from.time));
      return Math.max(earliest, endOf(Math.floor((before?.point ?? 0) / COMMIT)));
    }
    // Like the real readers, it begins at a fork that has discarded only idle progress.
    return resumePoint(database, pipeline, { identity: from.identity, watermark: from.after });
  }
}
