import type { HeldBack, OutboxPruner, Position } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { blockers, leftBehind } from './blockers.js';
import type { KnownPipeline, PipelineRegistry } from './registry.js';
import type { PruneTracker } from './tracker.js';

/** Milliseconds between polls of the offsets. */
const MIN_POLL_INTERVAL = 100;
const MAX_POLL_INTERVAL = 5_000;
/** Milliseconds for which a listing of the pipelines counts as complete. */
export const LISTING_TTL = 10_000;

interface SettlementOptions {
  readonly pruner: OutboxPruner;
  readonly registry: PipelineRegistry;
  /** The pruning pipeline. */
  readonly pipeline: string;
  /** Pipelines that must have settled the rows, even if the stores do not list them. */
  readonly names: readonly string[];
  readonly tracker: PruneTracker;
  /** Milliseconds to wait; Infinity for no limit. */
  readonly timeout: number;
  readonly signal: AbortSignal;
}

/** Checks whether every reader has settled the log up to a position. */
export class Settlement {
  readonly #options: SettlementOptions;
  #listedAt = -Infinity;

  constructor(options: SettlementOptions) {
    this.#options = options;
  }

  /** Waits until every reader has settled the log up to `end`. Returns false at the timeout, or when the signal aborts. */
  async until(end: Position): Promise<boolean> {
    const { timeout, signal, tracker } = this.#options;
    const giveUpAt = performance.now() + timeout;
    for (let wait = MIN_POLL_INTERVAL; !signal.aborted; wait = Math.min(MAX_POLL_INTERVAL, wait * 1.5)) {
      // Polling the known pipelines is cheap. Once they have all settled, the store is listed to find any pipeline that
      // has registered meanwhile.
      if (
        (await this.#heldBack(end, 'known')).length === 0 &&
        (await this.#heldBack(end, 'all')).length === 0
      )
        return true;
      tracker.setState('waiting');
      if (performance.now() > giveUpAt) return false;
      await pause(wait, signal);
    }
    return false;
  }

  /**
   * Checks again: an operator may have moved an offset back, or a new pipeline may have begun to read the rows.
   * @param relist lists the pipelines even if the last listing is recent
   */
  async stillHolds(end: Position, relist: boolean): Promise<boolean> {
    const isListingFresh = !relist && performance.now() - this.#listedAt < LISTING_TTL;
    return (await this.#heldBack(end, isListingFresh ? 'known' : 'all')).length === 0;
  }

  async #heldBack(end: Position, which: 'known' | 'all'): Promise<readonly HeldBack[]> {
    const { pruner, registry, pipeline, names, tracker } = this.#options;
    // A listing may miss pipelines that register while it runs, so its time is that of its start.
    const now = performance.now();
    const awaited: string[] = [];
    for (const { pipeline: name, mapping } of await registry.awaited())
      if (mapping === null || (await pruner.isAccountedFor?.(name, mapping)) !== true) awaited.push(name);
    const found = which === 'all' ? await registry.all() : await registry.known();
    if (which === 'all') this.#listedAt = now;
    const required = [...names, ...(await leftBehind(pruner, registry, found, pipeline))];
    const relevant: KnownPipeline[] = [];
    for (const one of found)
      if (required.includes(one.pipeline) || !(await this.#isAccountedFor(one))) relevant.push(one);
    const heldBack = await blockers(pruner, end, relevant, required, awaited);
    tracker.set({ heldBack });
    return heldBack;
  }

  /**
   * Whether a pipeline of which only the name is known can be ignored, because it reads other tables or `heldBack`
   * waits for it anyway. That case is a pipeline of an older release, with its own offset store and no history.
   */
  async #isAccountedFor({ pipeline, offset, identity }: KnownPipeline): Promise<boolean> {
    const { pruner, registry } = this.#options;
    if (offset !== null || Object.keys(identity).length > 0) return false;
    return (await pruner.isAccountedFor?.(pipeline, await registry.keyMappingOf(pipeline))) ?? false;
  }
}
