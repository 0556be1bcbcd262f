import type { HandlerContext, OutboxEvent } from '@strandline/core';
import { MemoryDeadLetters, ScriptedPartitions, testRandom } from '@strandline/test-kit';
import { memoryOffsets } from '@strandline/stores/local';
import { onTestFinished, vi } from 'vitest';
import { livePipeline } from './live-pipeline.js';
import type { LivePipeline } from '../../src/live-pipeline.js';
import type { PipelineOptions } from '../../src/config/options.js';
import { recordingLog } from './fixtures.js';
import { sleep } from './manual-clock.js';

export interface RecordedCall {
  readonly key: string;
  readonly attempt: number;
  readonly at: number;
}

const realImmediate = setImmediate;

/** Fires fake timers, one by one, until `work` is done. Vitest's own asynchronous advance waits for a real timer after each. */
export async function advanceUntil<T>(work: Promise<T>): Promise<T> {
  const state = { isDone: false };
  const done = (): void => {
    state.isDone = true;
  };
  work.then(done, done);
  for (;;) {
    await new Promise((resolve) => {
      realImmediate(resolve);
    });
    if (state.isDone) return work;
    vi.advanceTimersToNextTimer();
  }
}

export function pass(milliseconds: number): Promise<void> {
  return advanceUntil(sleep(milliseconds));
}

/** The most calls that started within any one second. */
export function peakRate(calls: readonly RecordedCall[]): number {
  return Math.max(
    ...calls.map((first) => calls.filter(({ at }) => at >= first.at && at < first.at + 1_000).length),
  );
}

/** A pipeline with dead letters and default settings, over two partitions in memory and on fake timers. */
export class OutageHarness {
  readonly log = new ScriptedPartitions(2);
  readonly logs = recordingLog();
  readonly calls: RecordedCall[] = [];
  readonly handled: OutboxEvent[] = [];
  readonly pipeline: LivePipeline;
  isDown = false;
  /** Milliseconds that a call takes. */
  latency = 5;
  /** Runs at the end of each call. By default, keys that begin with "poison" fail. */
  behave: (event: OutboxEvent, ctx: HandlerContext) => unknown = ({ key }) => {
    if (key.startsWith('poison')) throw new Error('refused');
  };

  private constructor(options: Partial<PipelineOptions>, define: typeof livePipeline) {
    const source = this.log.source();
    source.first = [0, 1];
    this.pipeline = define({
      name: 'orders',
      source,
      offsets: memoryOffsets(),
      deadLetters: new MemoryDeadLetters().store(),
      log: this.logs.log,
      handle: (event, ctx) => this.#handle(event, ctx),
      ...options,
    });
  }

  static async start(options: Partial<PipelineOptions> = {}, define = livePipeline): Promise<OutageHarness> {
    const harness = new OutageHarness(options, define);
    vi.useFakeTimers();
    vi.spyOn(Math, 'random').mockImplementation(testRandom);
    onTestFinished(async () => {
      await advanceUntil(harness.pipeline.stop());
      vi.useRealTimers();
      vi.restoreAllMocks();
    });
    await advanceUntil(harness.pipeline.start());
    return harness;
  }

  /** Keys parked after failures, however often they were retried since. */
  get parked(): number {
    return this.pipeline.totals().lettersStored.failed;
  }

  get openings(): number {
    return this.logs.matching('circuit breaker opened').length;
  }

  append(keys: readonly string[], partition = 0): void {
    this.log.append(partition, ...keys);
  }

  /** Every key's events were handled once each, in the order of the log. */
  get isInOrder(): boolean {
    const last = new Map<string, number>();
    return this.handled.every(({ key, position }) => {
      const n = Number(position.split(':')[1]);
      const isLater = n > (last.get(key) ?? 0);
      last.set(key, n);
      return isLater;
    });
  }

  async #handle(event: OutboxEvent, ctx: HandlerContext): Promise<void> {
    const { isDown } = this;
    this.calls.push({ key: event.key, attempt: ctx.attempt, at: Date.now() });
    await sleep(this.latency);
    if (isDown) throw new Error('unreachable');
    await this.behave(event, ctx);
    this.handled.push(event);
  }
}
