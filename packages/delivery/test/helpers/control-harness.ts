import { PermanentError, type Offset } from '@strandline/core';
import { livePipeline } from './live-pipeline.js';
import type { LivePipeline } from '../../src/live-pipeline.js';
import type { Handler, PipelineOptions } from '../../src/config/options.js';
import type { FaultyDeadLetters } from './faulty-dead-letters.js';
import { FakeStore, gate, recordingLog, offsetAt, STEADY, until, type Gate } from './fixtures.js';
import { ScriptedStream, sourceOf } from './scripted-stream.js';

/** A pipeline over a scripted stream. Its handler fails for the ids in `bad`, and waits for a gate for those in `slow`. */
export class ControlHarness {
  readonly store: FakeStore;
  readonly logs = recordingLog();
  readonly stream: ScriptedStream;
  readonly pipeline: LivePipeline;
  readonly seen: string[] = [];
  readonly bad = new Set<string>();
  /** The ids of events that fail permanently. */
  readonly permanent = new Set<string>();
  /** Other values for the handler to throw, by event id. */
  readonly throws = new Map<string, () => unknown>();
  readonly slow = new Map<string, Gate>();

  constructor(
    table: FaultyDeadLetters | null = null,
    options: Partial<PipelineOptions> = {},
    store = new FakeStore(),
    offset: Offset = offsetAt(0),
  ) {
    this.store = store;
    this.stream = new ScriptedStream(offset);
    this.pipeline = livePipeline({
      name: 'shop',
      source: sourceOf(this.stream),
      offsets: store,
      retry: STEADY,
      commitInterval: 1,
      log: this.logs.log,
      ...(table === null ? {} : { deadLetters: table.store, parking: { poll: 10 } }),
      ...options,
      batch: undefined,
      handle: options.handle ?? this.handle,
    });
  }

  readonly handle: Handler = async ({ id }) => {
    this.seen.push(id);
    await this.slow.get(id)?.promise;
    if (this.permanent.has(id)) throw new PermanentError('hopeless');
    const thrown = this.throws.get(id);
    if (thrown !== undefined) throw thrown();
    if (this.bad.has(id)) throw Object.assign(new Error('bad\nsecret'), { code: 'E_BAD' });
  };

  async start(): Promise<this> {
    await this.pipeline.start();
    return this;
  }

  /** Makes the event's handler run until the gate is opened. */
  slowDown(id: string): Gate {
    const made = gate();
    this.slow.set(id, made);
    return made;
  }

  async untilSeen(...ids: string[]): Promise<void> {
    await until(`${ids.join(', ')} were handled`, () => ids.every((id) => this.seen.includes(id)));
  }

  async untilState(key: string, state: string): Promise<void> {
    let found: string | undefined;
    await until(`the key ${key} is ${state}`, () => {
      void this.pipeline.strands({ search: key }).then(({ strands }) => {
        found = strands.find((one) => one.key === key)?.state;
      });
      return found === state;
    });
  }

  async untilSettled(n: number): Promise<void> {
    await until(`${String(n)} is settled`, () => this.pipeline.status().watermark === `p${String(n)}`);
  }
}
