import { MemoryDeadLetters, waitUntil } from '@strandline/test-kit';
import { definePipeline, memoryOffsets, type Pipeline, type PipelineOptions } from 'strandline';
import { memorySource, type TestEventOptions } from 'strandline/testing';
import { silent } from '../../shared/inbox-database.js';
import { KEYS, ORDINALS, type Journal } from './journal.js';
import { stepOf } from './kinds.js';
import type { Policy, Steps } from './oracle.js';
import type { Recipe } from './thread.js';

export const MODES = { 'no batch': undefined, 'per key': { max: 10 }, 'across keys': { across: 'keys' } };
export type Mode = keyof typeof MODES;

/** By the ordinal of the event. */
const TYPES = ['A', 'B', 'C', 'B'];
/** Milliseconds that never pass. Each stage adds its number, by which it finds its timer. */
const NEVER = 10_000_000;
/** The pipeline looks for calls that have timed out this often in each `handlerTimeout`. */
const SWEEPS = 4;

/** The callbacks of the intervals that sweep for timed-out calls, by their delay. */
const sweepers = new Map<number, () => void>();
let stages = 0;

/** A `setInterval` that lets a stage time out its calls on demand. A real timeout would be slow, or would depend on the load. */
export function capturingSweepers(original: typeof setInterval): typeof setInterval {
  return ((callback: () => void, delay = 0) => {
    if (delay >= NEVER) sweepers.set(delay, callback);
    return original(callback, delay);
  }) as typeof setInterval;
}

/** A real pipeline on a log, offsets and dead letters in memory. */
export class Stage {
  readonly pipeline: Pipeline;
  readonly #source = memorySource();
  readonly #sweepInterval = NEVER + (stages += 1);
  readonly #policy: Policy;
  #events = 0;

  /** @param handlers the options `handle`, `handlers` and `threads` */
  constructor(mode: Mode, policy: Policy, handlers: object) {
    this.#policy = policy;
    const isStored = policy === 'park' || policy === 'skip';
    this.pipeline = definePipeline({
      name: `p${String(stages)}`,
      source: this.#source,
      offsets: memoryOffsets(),
      log: silent,
      filter: { types: TYPES },
      batch: MODES[mode],
      handlerTimeout: SWEEPS * this.#sweepInterval,
      commitInterval: 10,
      retry: { initialDelay: 0, ...(policy !== 'retry' && { attempts: 2 }) },
      ...(policy !== 'retry' && { onFailure: policy }),
      ...(isStored && {
        deadLetters: new MemoryDeadLetters(() => Date.now()).store(),
        parking: { poll: 10, schedule: null },
      }),
      ...handlers,
    } as unknown as PipelineOptions);
  }

  /** Commits the events of a run. The keys take turns, and the types alternate within each. */
  append(run: number, recipe: Recipe): void {
    const events: TestEventOptions[] = ORDINALS.flatMap((n) =>
      KEYS.map((key) => ({
        key: `${key}-${String(run)}`,
        type: TYPES[n - 1] ?? null,
        payload: { run, key, n },
        headers: { ...recipe },
      })),
    );
    const filtered = { key: `middle-${String(run)}`, type: 'Filtered' };
    this.#events += this.#source.append(...events.toSpliced(KEYS.length, 0, filtered)).length;
  }

  /** Waits, and lets `handlerTimeout` pass whenever the destination hangs. */
  async until(what: string, journal: Journal, look: () => Promise<boolean> | boolean): Promise<void> {
    const timeOut = (): void => {
      for (let sweep = 0; sweep <= SWEEPS; sweep += 1) sweepers.get(this.#sweepInterval)?.();
    };
    await waitUntil(what, () => (journal.ifHanging(timeOut), look()), { everyMs: 10, deadlineMs: 60_000 });
  }

  /** Whether every event is settled, filtered or halted. */
  get isAtRest(): boolean {
    const { settled, unsettled, filtered, strands, halted } = this.pipeline.status();
    return settled + unsettled + filtered >= this.#events && strands === halted;
  }

  /** The events of a run that are dead letters, or wait in memory behind a halted one. */
  async kept(run: number): Promise<Steps> {
    if (this.pipeline.deadLetters !== null) {
      const state = this.#policy === 'skip' ? 'skipped' : 'waiting';
      const letters = await this.pipeline.deadLetters.list({ state });
      return letters.map(({ event }) => stepOf(event)).filter((step) => step.run === run);
    }
    if (this.pipeline.status().unsettled === 0) return [];
    const { strands } = await this.pipeline.strands();
    return strands.flatMap(({ key, depth }) =>
      ORDINALS.slice(-depth).map((n) => ({ key: key.replace(/-\d+$/, ''), n })),
    );
  }
}
