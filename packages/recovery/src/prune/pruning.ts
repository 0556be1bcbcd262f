import {
  remedyOf,
  StrandlineError,
  withoutCredentials,
  type HistoryStore,
  type Logger,
  type PipelineOffsets,
  type OutboxPruner,
} from '@strandline/core';
import { pause } from '@strandline/core/timing';
import {
  errorWarning,
  PipelineError,
  type CompleteSource,
  type PipelineConfig,
  type PruneConfig,
  type PruneStatus,
} from '@strandline/delivery';
import { Candidates } from './candidates.js';
import { GapRows } from './gap-rows.js';
import { HistoryGuard } from './history-guard.js';
import { PartitionBackoff } from './throttle.js';
import { PipelineRegistry } from './registry.js';
import { PruneRound } from './round.js';
import { Settlement } from './settlement.js';
import { PruneTracker } from './tracker.js';

interface PruningOptions extends Partial<Pick<PipelineConfig, 'deadLetters' | 'history'>> {
  readonly pipeline: string;
  readonly source: CompleteSource;
  readonly offsets: PipelineOffsets;
  readonly config: PruneConfig;
  readonly log: Logger;
  /** Each round scans the whole table instead of one range. */
  readonly thorough?: boolean;
}

export type PruneOutcome = 'done' | 'heldBack' | 'elsewhere';

/**
 * A pipeline's pruner, which runs rounds while the pipeline owns its log. An error is logged, shown in the status and
 * retried in the next round; it does not affect delivery.
 */
export class Pruning {
  readonly #options: PruningOptions;
  readonly #tracker = new PruneTracker();
  readonly #candidates: Candidates;
  readonly #backoff = new PartitionBackoff();
  /** Pipelines that must have settled the rows, even if the stores do not list them. */
  readonly #names: readonly string[];
  readonly #registry: PipelineRegistry;
  readonly #history: HistoryStore | undefined;

  constructor(options: PruningOptions) {
    this.#options = options;
    this.#candidates = new Candidates(options.thorough);
    this.#names = [...new Set([options.pipeline, ...options.config.pipelines])];
    const { offsets, deadLetters } = options;
    this.#history = options.history?.store ?? deadLetters?.history?.('if-present');
    const stores = {
      offsets,
      checkpoints: deadLetters?.checkpoints,
      history: this.#history,
      keyMappings: deadLetters?.keyMappings?.(),
      lists: options.history && deadLetters?.idLists?.(),
      setups: deadLetters?.idLists?.(options.history ? undefined : 'if-present'),
    };
    this.#registry = new PipelineRegistry(stores, this.#names);
  }

  get status(): PruneStatus {
    return this.#tracker.status;
  }

  /**
   * Runs one round. An error is both thrown and recorded in the status.
   * @param timeout milliseconds to wait for readers that have not settled the old rows
   */
  async round(timeout: number, signal: AbortSignal): Promise<PruneOutcome> {
    try {
      const outcome = await this.#round(timeout, signal);
      const state = outcome === 'elsewhere' ? 'elsewhere' : 'idle';
      this.#tracker.setState(state, { error: null, paused: null, finishedAt: new Date().toISOString() });
      return outcome;
    } catch (error) {
      if (!signal.aborted) this.#tracker.setState('failed', { error: errorSummary(error), paused: null });
      throw error;
    }
  }

  /** Counts the rows and partitions that a round would delete. */
  async survey(timeout: number, signal: AbortSignal): Promise<PruneSurvey> {
    const pruner = await this.#open(signal, true);
    if (pruner === null) return { rows: 0, partitions: [] };
    try {
      const { old, oldest } = await pruner.survey();
      this.#tracker.setState('looking', { outbox: pruner.outbox, oldest, candidates: old });
      await this.#settlement(pruner, timeout, signal).until(await pruner.end());
      const history = this.#guard(pruner, signal);
      await history.refresh();
      const partitions: string[] = [];
      for (const partition of await pruner.partitions())
        if (await history.frees(partition)) partitions.push(partition.name);
      const rows = history.isActive ? await history.count() : old;
      this.#tracker.setState('idle', { heldBack: [...this.status.heldBack, ...history.heldBack()] });
      return { rows, partitions };
    } finally {
      await pruner[Symbol.asyncDispose]();
    }
  }

  /** Runs rounds until the signal aborts. Abandoning a round loses nothing. */
  readonly run = async (signal: AbortSignal): Promise<void> => {
    const { config, log } = this.#options;
    let lastLogged: string | null = null;
    while (!signal.aborted) {
      try {
        await this.round(Infinity, signal);
        lastLogged = null;
      } catch (error) {
        if (signal.aborted as boolean) break;
        // The same error recurs in every round, so only a new one is logged.
        const text = String(error);
        if (text !== lastLogged) log.warn(errorWarning(error), 'cannot prune the outbox; will retry');
        lastLogged = text;
      }
      await pause(config.every, signal);
    }
    if (this.#tracker.status.state !== 'failed') this.#tracker.setState('idle', { paused: null });
  };

  async #round(timeout: number, signal: AbortSignal): Promise<PruneOutcome> {
    const { config, log } = this.#options;
    this.#tracker.setState('looking');
    const pruner = await this.#open(signal, false);
    const tracker = this.#tracker;
    if (pruner === null) {
      tracker.set({ remaining: null });
      return 'elsewhere';
    }
    const before = tracker.status.rowsDeleted;
    try {
      signal.throwIfAborted();
      tracker.set({ outbox: pruner.outbox });
      const settlement = this.#settlement(pruner, timeout, signal);
      return await new PruneRound({
        pruner,
        settlement,
        config,
        tracker,
        signal,
        log,
        candidates: this.#candidates,
        history: this.#guard(pruner, signal),
        backoff: this.#backoff,
      }).run();
    } finally {
      const rows = tracker.status.rowsDeleted - before;
      if (rows > 0) log.debug({ outbox: pruner.outbox, rows }, 'pruned the outbox');
      await pruner[Symbol.asyncDispose]();
    }
  }

  async #open(signal: AbortSignal, dryRun: boolean): Promise<OutboxPruner | null> {
    const { source, pipeline, config, log } = this.#options;
    if (source.pruner === undefined) {
      throw new PipelineError(
        'PIPELINE_CONFIG',
        `The source ${source.name} does not support pruning.`,
        'Remove the prune option.',
      );
    }
    const { createdAt, ignoreSlots, replicas } = config;
    const { history } = this.#options;
    // A history without payloads needs every row within its retention. Raising `keep` to the retention saves looking
    // those rows up.
    const knowsAge = config.keep > 0 || createdAt !== null;
    const keep =
      history?.payloads === false && knowsAge ? Math.max(config.keep, history.retention) : config.keep;
    return source.pruner({ pipeline, signal, log, keep, createdAt, ignoreSlots, replicas, dryRun });
  }

  #guard(pruner: OutboxPruner, signal: AbortSignal): HistoryGuard {
    const { pipeline, history, offsets, source, deadLetters, log } = this.#options;
    const lists = history && deadLetters?.idLists?.();
    const gapRows =
      history &&
      lists &&
      new GapRows({ source, opening: { pipeline, signal, log }, store: history.store, lists });
    const options = { pruner, registry: this.#registry, store: this.#history, controls: offsets.controls };
    return new HistoryGuard({ ...options, gapRows, pipeline, isRecording: history !== undefined });
  }

  #settlement(pruner: OutboxPruner, timeout: number, signal: AbortSignal): Settlement {
    const options = { registry: this.#registry, names: this.#names, tracker: this.#tracker };
    return new Settlement({ ...options, pipeline: this.#options.pipeline, pruner, timeout, signal });
  }
}

/** The rows and partitions that a round would delete if no reader blocked it. */
export interface PruneSurvey {
  readonly rows: number;
  readonly partitions: readonly string[];
}

function errorSummary(error: unknown): NonNullable<PruneStatus['error']> {
  const message = withoutCredentials(error instanceof Error ? error.message : String(error));
  if (!(error instanceof StrandlineError)) return { code: null, message };
  const code = String(error.code);
  return { code, message: error.message, causeCode: error.causeCode ?? code, ...remedyOf(error) };
}
