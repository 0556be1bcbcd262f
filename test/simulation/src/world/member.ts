import type { Logger, PipelineOffsets } from '@strandline/core';
import {
  completeSource,
  completeStore,
  configure,
  LivePipeline,
  type PipelineConfig,
  type PipelineOptions,
} from '@strandline/delivery';
import type { Machine, Scheduled } from '../clock.js';
import { Handlers } from './handlers.js';
import { simulatedLetters } from './dead-letters.js';
import { SimulatedOffsets } from './offsets.js';
import { RaisedThreshold } from './raised-threshold.js';
import type { LockConnection } from './server.js';
import { SimulatedSource } from './source.js';
import type { Stream } from './stream.js';
import type { World } from './world.js';

const ignore = (): void => undefined;
const silent: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore, child: () => silent };

/** The name of every simulated pipeline. */
export const PIPELINE = 'simulated';
export const PARKING_CONCURRENCY = 2;

/** One run of one process, from its start to its death. */
export class Member implements Machine {
  readonly overdue: Scheduled[] = [];
  isDead = false;
  isPaused = false;
  clockSkew = 0;
  session: LockConnection | null = null;
  stream: Stream | null = null;
  readonly threshold: RaisedThreshold;
  readonly #pipeline: LivePipeline | null;

  /**
   * @param index the index of the process
   * @param life counts the starts of all processes
   * @param config null for a placeholder without a pipeline
   */
  constructor(
    world: World,
    readonly index: number,
    readonly life: number,
    config: PipelineConfig | null,
  ) {
    this.threshold = new RaisedThreshold(world.scenario.unattended?.breakerKeys ?? Infinity);
    this.#pipeline = config === null ? null : new LivePipeline({ ...config, ...partsOf(world, this) });
  }

  get name(): string {
    return `process ${String(this.life)}`;
  }

  /** Its source has reported that ownership is unconfirmed. */
  get mayNotStart(): boolean {
    return this.stream?.isUnconfirmed === true;
  }

  get pipeline(): LivePipeline {
    if (this.#pipeline === null) throw new Error('nobody has a pipeline');
    return this.#pipeline;
  }
}

/** The configuration that all processes share. Each replaces the source, stores and handler with its own. */
export function configOf(world: World): PipelineConfig {
  const { options, unattended, batching, burst, grouping } = world.scenario;
  const placeholder = new Member(world, 0, 0, null);
  const common = {
    name: PIPELINE,
    ...partsOf(world, placeholder),
    concurrency: options.concurrency,
    retry: {
      attempts: options.attempts,
      initialDelay: options.initialDelay,
      maxDelay: Math.max(60, options.initialDelay),
      jitter: options.jitter,
    },
    window: { events: options.window },
    // Any limit turns automatic overflow off, even one that no key reaches.
    ...(options.overflow !== 'automatic' && {
      maxPerKey: Math.min(options.maxPerKey, Number.MAX_SAFE_INTEGER),
      overflow: options.overflow,
    }),
    onFailure: options.onFailure,
    handlerTimeout: options.handlerTimeout,
    commitInterval: options.commitInterval,
    drainTimeout: 50,
    log: silent,
    parking: {
      poll: 50,
      concurrency: PARKING_CONCURRENCY,
      schedule: options.schedule ? { initialDelay: 40, maxDelay: 160 } : null,
    },
  };
  const defaults = unattended && {
    retry: { ...common.retry, attempts: undefined },
    onFailure: undefined,
    // Without a limit, keys overflow automatically.
    ...(options.maxPerKey === Infinity && { maxPerKey: undefined, overflow: undefined }),
    parking: { ...common.parking, schedule: undefined },
    breaker: { keys: unattended.breakerKeys },
    rateLimit: unattended.rateLimit,
  };
  const across = batching?.acrossKeys && { across: 'keys', ...batching.acrossKeys };
  const batch = options.batch === 1 ? undefined : { max: options.batch, ...across };
  const inBurst = burst && { retry: burst.retry, onFailure: burst.onFailure, parking: undefined };
  const groups = grouping && {
    by: { column: 'tenant' },
    concurrency: grouping.concurrency,
    rateLimit: grouping.rateLimit,
  };
  const drawn = { ...common, ...defaults, ...inBurst, batch, groups };
  return configure(drawn as PipelineOptions);
}

/** The source, stores and handler of one process. */
function partsOf(
  world: World,
  member: Member,
): Pick<PipelineConfig, 'source' | 'offsets' | 'deadLetters' | 'handle'> {
  const handlers = new Handlers(world, member);
  const { batch, hasLetters } = world.scenario.options;
  return {
    source: completeSource(new SimulatedSource(world, member)),
    offsets: new SimulatedOffsets(world, member) as unknown as PipelineOffsets,
    deadLetters: hasLetters ? completeStore(simulatedLetters(world, member)) : undefined,
    handle: batch === 1 ? handlers.handle : handlers.handleBatch,
  };
}
