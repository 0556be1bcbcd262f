import type { HandlerContext, Offset, OutboxEvent } from '@strandline/core';
import { MemoryDeadLetters } from '@strandline/test-kit';
import { configure } from '../../src/configure.js';
import type { BatchOptions } from '../../src/config/batch.js';
import type { PipelineOptions } from '../../src/config/options.js';
import { claimTable } from '../../src/dead-letters/table.js';
import { Session } from '../../src/session/session.js';
import { event, FakeStore, recordingLog, offsetAt } from './fixtures.js';
import { ScriptedLog } from './scripted-log.js';
import { pass } from './manual-clock.js';

export type Options = Partial<Omit<PipelineOptions, 'batch' | 'deadLetters'>> & {
  readonly batch?: BatchOptions;
  readonly deadLetters?: PipelineOptions['deadLetters'] | undefined;
};

/** Sessions on default settings and a manual clock, over one log and one dead-letter table. */
export class SessionHarness {
  readonly log = new ScriptedLog();
  readonly table = new MemoryDeadLetters(() => Date.now());
  readonly operator = this.table.desk();
  readonly logs = recordingLog();
  /** The first event of every call, and the number of its events. */
  readonly calls: { event: OutboxEvent; size: number; attempt: number; at: number }[] = [];
  readonly handled: OutboxEvent[] = [];
  behave: (event: OutboxEvent, ctx: HandlerContext) => unknown = () => undefined;
  mostAtOnce = 0;
  session!: Session;
  readonly #offsets = new FakeStore();

  ended: Promise<void> = Promise.resolve();
  #running = 0;

  async start(options: Options = {}): Promise<this> {
    const saved: Offset = this.#offsets.saved ?? offsetAt(0);
    const offset = { ...saved, epoch: saved.epoch + 1 };
    const { log } = this.logs;
    const config = configure({
      name: 'shop',
      source: this.log,
      offsets: this.#offsets,
      deadLetters: this.table.store(),
      log,
      handle: this.#handle,
      ...options,
    } as unknown as PipelineOptions);
    const claimed = await claimTable(config, offset);
    if (claimed === 'fenced') throw new Error('fenced');

    this.session = new Session({ config, stream: this.log.stream(offset), log, claimed });
    this.ended = this.session.run();
    return this;
  }

  async stop(): Promise<void> {
    this.session.shutdown.stop();
    await Promise.all([this.ended, pass(1_000)]);
  }

  /** Appends one event of each key, `times` over. */
  put(keys: readonly string[], times = 1, bytes = 1): void {
    const first = this.log.events.length + 1;
    const events = Array.from({ length: keys.length * times }, (_, n) =>
      event(keys[n % keys.length] ?? '', first + n, bytes),
    );
    this.log.append(...events);
  }

  get saved(): Offset | null {
    return this.#offsets.saved;
  }

  countOf(prefix: string): number {
    return this.handled.filter(({ key }) => key.startsWith(prefix)).length;
  }

  async waiting(): Promise<number> {
    return (await this.operator.counts('shop')).waiting;
  }

  /** Whether every event was handled once, in the order of its key, and every key is live. */
  get isComplete(): boolean {
    const byKey = (events: readonly OutboxEvent[]): string =>
      events
        .toSorted((a, b) => Number(a.key > b.key) - Number(a.key < b.key))
        .map(({ id }) => id)
        .join();
    return byKey(this.handled) === byKey(this.log.events) && this.session.executor.parked.size === 0;
  }

  readonly #handle = async (input: OutboxEvent | OutboxEvent[], ctx: HandlerContext): Promise<void> => {
    const events = [input].flat();
    const [first] = events;
    if (first === undefined) throw new Error('a call without events');
    this.calls.push({ event: first, size: events.length, attempt: ctx.attempt, at: Date.now() });
    this.#running += 1;
    this.mostAtOnce = Math.max(this.mostAtOnce, this.#running);
    try {
      for (const one of events) await this.behave(one, ctx);
      this.handled.push(...events);
    } finally {
      this.#running -= 1;
    }
  };
}
