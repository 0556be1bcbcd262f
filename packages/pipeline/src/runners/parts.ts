import { setMaxListeners } from 'node:events';
import type { Logger, OffsetStore } from '@strandline/core';
import type { PartitionedConfig } from './partitioned-config.js';
import { RunningPipeline } from '../api/pipeline.js';
import { raceWithAbort } from '../support/promises.js';
import { Ledger, type Totals } from '../telemetry/counters.js';
import type { Run } from '../session/session.js';
import type { PartParts } from './part-parts.js';
import { addTotals } from '../telemetry/whole-totals.js';

export interface PartsOptions {
  readonly config: PartitionedConfig;
  /** What parts share, beside their partition. */
  readonly shared: Omit<PartParts, 'partition'> & { readonly offsets: OffsetStore };
  /** Aborts when the pipeline stops: handlers that do not end are not waited for any longer than a pipeline's are. */
  readonly stopping: AbortSignal;
  readonly log: Logger;
  /** A part can't go on. */
  readonly failed: (partition: number, error: unknown) => void;
}

interface Part {
  readonly pipeline: RunningPipeline;
  /** Resolves when it runs or stands by, and when it can't: that is told elsewhere. */
  readonly started: Promise<void>;
  /** Of the revocation that is under way. */
  ending: Promise<void> | null;
}

/**
 * A pipeline for each partition that this process has, or has lost and waits for: begun when the partition is assigned, drained
 * when it is revoked. At most one of a partition at a time.
 */
export class Parts {
  readonly #options: PartsOptions;
  readonly #parts = new Map<number, Part>();
  /** Of those that have ended. */
  #totals: Totals = new Ledger().totals();

  constructor(options: PartsOptions) {
    this.#options = options;
    // Each partition listens, and Node takes more than ten listeners for a leak.
    setMaxListeners(Infinity, options.stopping);
  }

  /** By their partitions, in order. */
  get all(): ReadonlyMap<number, RunningPipeline> {
    const parts = [...this.#parts].sort(([a], [b]) => a - b);
    return new Map(parts.map(([partition, { pipeline }]) => [partition, pipeline]));
  }

  /** Terms of ownership that go on, by their partitions, in order. */
  runs(): readonly Run[] {
    return [...this.all.values()].flatMap(({ term }) => (term === null ? [] : [term]));
  }

  /** Whether the caller is a handler, before its first await. */
  get insideHandler(): boolean {
    return [...this.#parts.values()].some(({ pipeline }) => pipeline.insideHandler);
  }

  totals(): Totals {
    return addTotals(this.#totals, ...[...this.#parts.values()].map(({ pipeline }) => pipeline.totals()));
  }

  /** The partition is this process's. A part that had lost it goes on by itself when its source says so. */
  assigned(partition: number): void {
    const { stopping } = this.#options;
    const known = this.#parts.get(partition);
    if (known?.ending === null || stopping.aborted) return;
    // It comes back while it is being given away: what runs of it has to end first.
    if (known?.ending)
      void known.ending.then(() => {
        this.assigned(partition);
      });
    else this.#begin(partition);
  }

  /** The partition is wanted back. Resolves when nothing of it runs here. Never rejects. */
  async revoked(partition: number): Promise<void> {
    const part = this.#parts.get(partition);
    if (part === undefined) return;
    part.ending ??= this.#end(partition, part);
    await part.ending;
  }

  /** Resolves when every part runs or stands by that has begun until now. */
  async started(): Promise<void> {
    await Promise.all([...this.#parts.values()].map(({ started }) => started));
  }

  /** Drains all that are left, such as those that stand by for what they have lost. */
  async end(): Promise<void> {
    await Promise.all([...this.#parts.keys()].map((partition) => this.revoked(partition)));
  }

  #begin(partition: number): void {
    const { config, shared, failed } = this.#options;
    const { offsets, ...rest } = shared;
    const pipeline = new RunningPipeline({
      ...config,
      source: config.partitioned.partition(partition),
      offsets,
      partitioned: undefined,
      part: { ...rest, partition },
    });
    // Also what it has failed with while it started.
    pipeline.finished.catch((error: unknown) => {
      failed(partition, error);
    });
    const started = pipeline.start().catch(() => undefined);
    this.#parts.set(partition, { pipeline, started, ending: null });
  }

  async #end(partition: number, { pipeline }: Part): Promise<void> {
    await pipeline.stop();
    await pipeline.finished.catch(() => undefined);
    await raceWithAbort(this.#options.stopping, pipeline.idle());
    this.#totals = addTotals(this.#totals, pipeline.totals());
    this.#parts.delete(partition);
  }
}
