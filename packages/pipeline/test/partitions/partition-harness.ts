import type { HandlerContext, OutboxEvent } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { MemoryDeadLetters, ScriptedPartitions, type ScriptedMember } from '@strandline/test-kit';
import { definePipeline } from '../../src/api/define-pipeline.js';
import type { Pipeline } from '../../src/api/pipeline.js';
import type { PipelineOptions } from '../../../delivery/src/config/options.js';
import { gate, recordingLog, STEADY, type Gate } from '../../../delivery/test/helpers/fixtures.js';

/** A handler call, which the test can end. */
export interface Call {
  readonly event: OutboxEvent;
  readonly ctx: HandlerContext;
  readonly process: string;
  readonly end: Gate;
  hasEnded: boolean;
}

export interface Process {
  readonly name: string;
  readonly pipeline: Pipeline;
  readonly member: ScriptedMember;
  readonly logs: ReturnType<typeof recordingLog>;
  /** How often its stores were closed. */
  readonly closed: () => number;
}

/** The processes of one pipeline, which share a partitioned log, an offset store and a dead-letter table. */
export class PartitionHarness {
  readonly group: ScriptedPartitions;
  readonly deadLetters = new MemoryDeadLetters();
  readonly offsets = memoryOffsets();
  readonly processes: Process[] = [];
  readonly calls: Call[] = [];
  /** The calls of all processes as `process key id`, in the order in which they started. */
  readonly callLog: string[] = [];
  /** Keys that had two calls at once. */
  readonly overlaps: string[] = [];
  mostAtOnce = 0;
  /** The handler. By default it returns at once. */
  handle: (call: Call) => unknown = () => undefined;

  constructor(partitions: number) {
    this.group = new ScriptedPartitions(partitions);
  }

  /** Defines a process without starting it. */
  process(first: readonly number[] = [], options: Partial<PipelineOptions> = {}): Process {
    const name = `p${String(this.processes.length + 1)}`;
    const member = this.group.source();
    member.first = first;
    const logs = recordingLog();
    let closed = 0;
    const { offsets } = this;
    const shared = new Proxy(offsets, {
      get: (target, property) => {
        if (property === 'close')
          return () => {
            closed += 1;
            return Promise.resolve();
          };
        const value: unknown = Reflect.get(target, property);
        return typeof value === 'function' ? (value.bind(target) as unknown) : value;
      },
    });
    const pipeline = definePipeline({
      name: 'orders',
      source: member,
      offsets: shared,
      retry: STEADY,
      commitInterval: 1,
      log: logs.log,
      handle: (event, ctx) => this.#handle(name, event, ctx),
      ...options,
    });
    const process = { name, pipeline, member, logs, closed: () => closed };
    this.processes.push(process);
    return process;
  }

  async started(first: readonly number[] = [], options: Partial<PipelineOptions> = {}): Promise<Process> {
    const process = this.process(first, options);
    await process.pipeline.start();
    return process;
  }

  async stop(): Promise<void> {
    for (const call of this.calls) call.end.open();
    this.handle = () => undefined;
    await Promise.all(this.processes.map(({ pipeline }) => pipeline.stop()));
  }

  /** Makes later calls run until the test ends them. */
  hold(): void {
    this.handle = (call) => call.end.promise;
  }

  end(key: string): void {
    this.calls.find((call) => call.event.key === key && !call.hasEnded)?.end.open();
  }

  get running(): string[] {
    return this.calls.map(({ event }) => event.key);
  }

  #handle(process: string, event: OutboxEvent, ctx: HandlerContext): unknown {
    const call: Call = { event, ctx, process, end: gate(), hasEnded: false };
    this.callLog.push(`${process} ${event.key} ${event.id}`);
    if (this.calls.some((other) => other.event.key === event.key)) this.overlaps.push(event.key);
    this.calls.push(call);
    this.mostAtOnce = Math.max(this.mostAtOnce, this.calls.length);
    const markEnded = (): void => {
      call.hasEnded = true;
      this.calls.splice(this.calls.indexOf(call), 1);
    };
    let result: unknown = null;
    try {
      result = this.handle(call);
    } finally {
      if (!(result instanceof Promise)) markEnded();
    }
    return result instanceof Promise ? result.finally(markEnded) : result;
  }
}
