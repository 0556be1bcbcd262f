import { setMaxListeners } from 'node:events';
import {
  partOf,
  shortError,
  StrandlineError,
  type JoinRequest,
  type Membership,
  type PartitionedSource,
} from '@strandline/core';
import { openHandlers } from '../engine/handlers.js';
import { sharedLimits, type SharedLimits } from '../engine/session-context.js';
import { AggregateOffsets } from '../partitions/aggregate-offsets.js';
import { partitionNumbers } from '../partitions/per-partition.js';
import type { Session } from '../session/session.js';
import { withState } from '../state/route-state.js';
import { aggregateStatus, mergeDetails } from '../status/aggregate.js';
import type { InstanceDetails } from '../status/instance-details.js';
import { faultOf } from '../status/reported-error.js';
import type { RunnerStatus } from '../status/status.js';
import { completeSource } from '../support/complete-ports.js';
import { raceWithAbort } from '../support/promises.js';
import { addTotals, Counters, type Totals } from '../telemetry/counters.js';
import { Lifecycle } from './lifecycle.js';
import { LogRunner } from './log-runner.js';
import type { Runner, RunnerOptions } from './runner.js';

interface Partition {
  readonly runner: LogRunner;
  readonly lifecycle: Lifecycle;
  /** Resolves when it runs, stands by or has failed. */
  readonly started: Promise<void>;
  /** The revocation in progress. */
  ending: Promise<void> | null;
}

/**
 * Joins the group that shares a partitioned source, and keeps a `LogRunner` for each partition that this process has, or has
 * lost and waits for. The pipeline is running while it owns any partition, and fails when one of them does.
 */
export class PartitionedRunner implements Runner {
  readonly offsets: AggregateOffsets;
  readonly #options: RunnerOptions;
  readonly #source: PartitionedSource;
  readonly #request: Pick<JoinRequest, 'pipeline' | 'signal' | 'log'>;
  readonly #shared: SharedLimits;
  readonly #partitions = new Map<number, Partition>();
  readonly #failed: PromiseWithResolvers<void> = Promise.withResolvers();
  #revokedTotals: Totals = new Counters().totals();

  constructor(options: RunnerOptions, source: PartitionedSource) {
    const { config, lifecycle, log } = options;
    this.#options = options;
    this.#source = source;
    this.#request = { pipeline: config.name, signal: lifecycle.signal, log };
    this.#shared = sharedLimits(config, log);
    this.offsets = new AggregateOffsets({
      pipeline: config.name,
      store: withState(source.offsets(config.offsets), config.offsets),
      partitions: () => source.partitions(this.#request),
      inspect: () => config.source.inspect(this.#request),
    });
    // Each partition listens, and Node takes more than ten listeners for a leak.
    setMaxListeners(Infinity, lifecycle.signal);
  }

  async run(): Promise<void> {
    const { config, lifecycle, log } = this.#options;
    const { signal } = lifecycle;
    let membership: Membership | undefined;
    try {
      await openHandlers(config, log, signal);
      membership = await this.#join();
      const started = Promise.all([...this.#partitions.values()].map((partition) => partition.started));
      await raceWithAbort(signal, started, this.#failed.promise);
      if (lifecycle.failure === null) this.#updateState();
      await raceWithAbort(signal, this.#failed.promise);
    } catch (error) {
      if (!signal.aborted) this.#fail(error);
    }
    await membership?.leave();
    // Leaving does not revoke the partitions that were lost and stand by.
    await Promise.all([...this.#partitions.keys()].map((number) => this.#revoke(number)));
    if (lifecycle.failure !== null) throw lifecycle.failure as unknown;
  }

  get epoch(): number | null {
    return this.status().epoch;
  }

  sessions(): readonly Session[] {
    return this.#runners().flatMap(([, runner]) => runner.sessions());
  }

  async storedNames(): Promise<readonly string[]> {
    const count = await this.#source.partitions(this.#request);
    return partitionNumbers(count).map((number) => partOf(this.#request.pipeline, number));
  }

  status(): RunnerStatus {
    const statuses = new Map(this.#runners().map(([number, runner]) => [number, runner.status()]));
    return aggregateStatus(this.#options.config, this.#options.lifecycle.state, statuses);
  }

  details(): InstanceDetails {
    const { failure } = this.#options.lifecycle;
    const owned = this.#runners().filter(([, runner]) => runner.sessions().length > 0);
    return {
      ...mergeDetails(owned.map(([, runner]) => runner.details())),
      partitions: owned.map(([number]) => number),
      error: failure === null ? null : shortError(failure),
      ...faultOf(failure),
    };
  }

  totals(): Totals {
    return addTotals(this.#revokedTotals, ...this.#runners().map(([, runner]) => runner.totals()));
  }

  #runners(): [number, LogRunner][] {
    return [...this.#partitions].sort(([a], [b]) => a - b).map(([number, { runner }]) => [number, runner]);
  }

  #join(): Promise<Membership> {
    const { log } = this.#options;
    return this.#source.join({
      ...this.#request,
      assigned: (partition) => {
        log.info({ partition }, 'a partition is assigned to this process');
        this.#assign(partition);
      },
      revoked: (partition) => {
        log.info({ partition }, 'a partition was revoked; draining it');
        return this.#revoke(partition);
      },
      failed: this.#fail,
    });
  }

  #assign(number: number): void {
    if (this.#request.signal.aborted) return;
    const known = this.#partitions.get(number);
    if (known === undefined) this.#start(number);
    // A runner that had lost its partition resumes by itself. One that is being revoked must finish draining first.
    void known?.ending?.then(() => {
      this.#assign(number);
    });
  }

  #start(partition: number): void {
    const { happenings, handled, recovery, lifecycle: parent } = this.#options;
    const source = completeSource(this.#source.partition(partition));
    const config = { ...this.#options.config, source, partition, offsets: this.offsets.store };
    const log = this.#options.log.child({ partition });
    const changed = (): void => {
      if (parent.hasWorked) this.#updateState();
    };
    const lifecycle = new Lifecycle({ name: config.name, log, changed });
    const runner = new LogRunner({
      config,
      log,
      lifecycle,
      happenings,
      handled,
      recovery,
      parent,
      shared: this.#shared,
    });
    lifecycle.finished.catch((error: unknown) => {
      this.#fail(inPartition(error, partition));
    });
    // Deferred, so that the partition is registered before its source is opened.
    const started = lifecycle.start(() => Promise.resolve().then(() => runner.run())).catch(() => undefined);
    this.#partitions.set(partition, { runner, lifecycle, started, ending: null });
  }

  async #revoke(number: number): Promise<void> {
    const partition = this.#partitions.get(number);
    if (partition !== undefined) await (partition.ending ??= this.#drain(number, partition));
  }

  async #drain(number: number, { runner, lifecycle }: Partition): Promise<void> {
    await lifecycle.stop({ wait: true });
    // Handlers are awaited beyond `drainTimeout` unless the pipeline stops: their keys would run in two processes.
    await raceWithAbort(this.#request.signal, runner.idle());
    this.#revokedTotals = addTotals(this.#revokedTotals, runner.totals());
    this.#partitions.delete(number);
  }

  #updateState(): void {
    const { lifecycle, log } = this.#options;
    const state = this.sessions().length > 0 ? 'running' : 'standby';
    if (state === lifecycle.state || lifecycle.signal.aborted) return;
    log.info({}, state === 'running' ? state : 'standing by: other processes own all partitions');
    lifecycle.working(state);
  }

  /** Keeps the first error; later ones follow from it. */
  readonly #fail = (error: unknown): void => {
    this.#options.lifecycle.failure ??= error;
    this.#failed.resolve();
  };
}

/** A copy of one of our errors, with the same class and fields, whose message names the partition. */
function inPartition(error: unknown, partition: number): unknown {
  if (!(error instanceof StrandlineError)) return error;
  const message = `Partition ${String(partition)}: ${error.message}`;
  return Object.assign(Reflect.construct(Error, [message, { cause: error }], error.constructor), error);
}
