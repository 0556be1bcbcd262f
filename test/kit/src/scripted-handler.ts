import { setTimeout as sleep } from 'node:timers/promises';
import { PermanentError, type BatchContext, type OutboxEvent } from '@strandline/core';
import { recorded, type Recorder } from './history.js';
import { testRandom } from './seed.js';

/** What handlers do, as plain data. */
export interface HandlerBehaviour {
  /** Milliseconds that a handler takes; default 0. */
  readonly delay?: number;
  /** The same for single keys. */
  readonly delays?: Readonly<Record<string, number>>;
  /** Draw each delay evenly from zero up to it. */
  readonly jitter?: boolean;
  /** How often a handler of these keys fails before it succeeds, for each event anew. */
  readonly failFirst?: Readonly<Record<string, number>>;
  /** Share of the calls that fail at random, below 1. */
  readonly failRate?: number;
  /** Keys whose handlers wait until they are released; `*` stands for all of them. */
  readonly hold?: readonly string[];
  /** Payloads of events that fail for good. */
  readonly broken?: readonly string[];
  /** A pipeline process uses batches across keys, with `handleAcrossKeys`. */
  readonly acrossKeys?: boolean;
}

/** The slice of a handler's context that is looked at. */
export interface TurnView {
  readonly attempt: number;
}

export class ScriptedFailure extends Error {
  override readonly name = 'ScriptedFailure';
}

/** A handler that does what it was told, and writes down what it does. */
export class ScriptedHandler {
  readonly #record: Recorder;
  readonly #behaviour: HandlerBehaviour;
  readonly #run: (position: string) => number;
  readonly #held: ReadonlySet<string>;
  #broken: ReadonlySet<string>;
  readonly #released = new Set<string>();
  #isReleased = false;
  readonly #waiting = new Map<string, (() => void)[]>();

  /** @param run what calls are written down as, or what tells it of the position of a call that begins */
  constructor(
    record: Recorder,
    behaviour: HandlerBehaviour = {},
    run: number | ((position: string) => number) = 1,
  ) {
    this.#record = record;
    this.#behaviour = behaviour;
    this.#run = typeof run === 'number' ? () => run : run;
    this.#held = new Set(behaviour.hold);
    this.#broken = new Set(behaviour.broken);
  }

  /** Lets the handlers of a key go on, now and later; without one, those of all keys. */
  release(key?: string): void {
    if (key === undefined) this.#isReleased = true;
    else this.#released.add(key);
    for (const waiting of key === undefined ? [...this.#waiting.keys()] : [key]) this.step(waiting);
  }

  /** Lets the handler of a key that waits now go on; the next one waits again. */
  step(key: string): void {
    for (const go of this.#waiting.get(key) ?? []) go();
    this.#waiting.delete(key);
  }

  /** From now on the events with these payloads fail for good, and no others. */
  break(payloads: readonly string[]): void {
    this.#broken = new Set(payloads);
  }

  readonly handle = (event: OutboxEvent, ctx: TurnView): Promise<void> => this.handleBatch([event], ctx);

  readonly handleBatch = (events: readonly OutboxEvent[], { attempt }: TurnView): Promise<void> =>
    recorded(this.#record, { run: this.#run(events[0]?.position ?? ''), attempt, events }, () =>
      this.#work(events, attempt),
    );

  /** Records each key as a call of its own. Half of the batches fail as a whole, and the others report the failed events. */
  readonly handleAcrossKeys = async (events: readonly OutboxEvent[], ctx: BatchContext): Promise<void> => {
    const byKey = new Map<string, OutboxEvent[]>();
    for (const event of events) byKey.set(event.key, [...(byKey.get(event.key) ?? []), event]);
    const groups = [...byKey.values()];
    const { attempt } = ctx;
    const run = this.#run(events[0]?.position ?? '');
    if (testRandom() < 0.5) {
      await Promise.all(groups.map((group) => this.#handleReporting(group, ctx)));
      return;
    }
    const all = allEnded(groups.map((group) => this.#work(group, attempt)));
    await allEnded(groups.map((group) => recorded(this.#record, { run, attempt, events: group }, () => all)));
  };

  /** Handles one key's events up to the first broken one. */
  async #handleReporting(events: readonly OutboxEvent[], ctx: BatchContext): Promise<void> {
    const broken = events.findIndex(({ payloadText }) => this.#broken.has(payloadText ?? ''));
    const tried = broken < 0 ? events : events.slice(0, Math.max(1, broken));
    const [failed, error] = await this.handleBatch(tried, ctx).then(
      () => [events[tried.length], new ScriptedFailure('this event was not tried')] as const,
      (thrown: unknown) => [events[0], thrown] as const,
    );
    if (failed !== undefined) ctx.fail(failed, error);
  }

  async #work(events: readonly OutboxEvent[], attempt: number): Promise<void> {
    const key = events[0]?.key ?? '';
    const { delay = 0, delays = {}, jitter = false, failFirst = {}, failRate = 0 } = this.#behaviour;
    const time = (delays[key] ?? delay) * (jitter ? testRandom() : 1);
    if (time > 0) await sleep(time);
    await this.#untilReleased(key);
    if (events.some(({ payloadText }) => this.#broken.has(payloadText ?? '')))
      throw new PermanentError('this event is broken');
    if (attempt <= (failFirst[key] ?? 0)) throw new ScriptedFailure(`attempt ${String(attempt)} is to fail`);
    if (testRandom() < failRate) throw new ScriptedFailure('this call was drawn to fail');
  }

  async #untilReleased(key: string): Promise<void> {
    const isHeld = this.#held.has(key) || this.#held.has('*');
    if (!isHeld || this.#isReleased || this.#released.has(key)) return;
    await new Promise<void>((resolve) => {
      this.#waiting.set(key, [...(this.#waiting.get(key) ?? []), resolve]);
    });
  }
}

/** Like `Promise.all`, but rejects only after all have ended. */
async function allEnded(work: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(work);
  await Promise.all(work);
}
