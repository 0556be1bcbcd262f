import {
  advise,
  requireDuration,
  type DeadLetter,
  type DeadLetterResult,
  type Duration,
  type OutboxEvent,
  type RemedyLike,
  type Strand,
  type StrandState,
} from '@strandline/core';
import { withDeadline, within } from '@strandline/core/timing';
import type { DeadLetterQueue } from '../dead-letters/dead-letter-queue.js';
import type { HeadWriter } from '../dead-letters/head-writer.js';
import type { StoredHeads } from '../dead-letters/stored-heads.js';
import type { SessionContext } from '../engine/session-context.js';
import { PipelineError } from '../support/errors.js';
import { deadLettersCommand } from '../support/key-commands.js';
import { Condition } from '../support/promises.js';
import type { ControlSync } from './control-sync.js';

/** Milliseconds to wait for a running handler call, and then for the dead-letter table. */
const DEFAULT_WAIT = 5_000;

export interface InterventionOptions {
  /**
   * How long to wait for the key's running handler and for the dead-letter table. The key starts no new call
   * meanwhile. Default 5 s.
   */
  readonly wait?: Duration;
  /** The expected position of the key's first event. If another event is first by now, nothing is changed. */
  readonly position?: string;
}

/** The one event that a skip would give up. */
export interface SkipPlan {
  readonly key: string;
  readonly events: 1;
  readonly id: string;
  readonly type: string | null;
  readonly position: string;
}

/** The result of retrying, parking or skipping a key. */
export interface Intervention {
  readonly key: string;
  /** The position of the affected event. */
  readonly position: string;
  /**
   * `under way`: the dead-letter table has not answered yet. The key waits, and the command completes when it
   * does.
   */
  readonly outcome: 'done' | 'under way';
}

/** Why a key in this state is not retried. */
const NOT_RETRIED: Readonly<Record<Exclude<StrandState, 'backoff' | 'halted'>, readonly [string, string]>> = {
  ready: ['is already queued to run', 'There is nothing to retry.'],
  running: ['has a running handler', 'Wait for the handler to finish.'],
  stuck: [
    'has a handler that timed out and is still running',
    'Wait for the handler to end. A handler of your own should observe ctx.signal.',
  ],
  exhausted: ['is being stored in the dead-letter table', 'Wait until it is stored.'],
  held: ['is held', 'Release the key, which retries its first event immediately.'],
};

/** Operator commands on the first event of a key that is not parked. None of them touches an event whose handler is running. */
export class Interventions {
  readonly #context: SessionContext;
  readonly #deadLetters: DeadLetterQueue | null;
  readonly #heads: HeadWriter | undefined;
  readonly #controls: ControlSync | null;
  readonly #callEnded = new Condition();
  #closed = false;

  constructor(context: SessionContext, deadLetters: DeadLetterQueue | null, controls: ControlSync | null) {
    this.#context = context;
    this.#deadLetters = deadLetters;
    this.#heads = deadLetters?.heads;
    this.#controls = controls;
  }

  /** Retries a head in backoff at once, or a halted one with a full set of attempts. An open breaker probes with it. */
  retry(key: string, options: InterventionOptions): Intervention {
    const { executor, gate } = this.#context;
    const resting = executor.holds.has(key) ? null : this.#deadLetters?.resting.wake(key, options.position);
    if (resting) return this.#retried(key, resting.position, resting.calls.attempt);
    if (executor.holds.has(key) && this.#deadLetters?.storedHeads.has(key) === true)
      throw notRetried(key, 'held');
    const strand = this.#strandOf(key, options.position, 'any');
    const { attempt, state } = strand;
    const { position } = strand.head.event;
    if (executor.holds.has(key)) throw notRetried(key, 'held');
    const awaitsProbe = state === 'ready' && (gate.openFor > 0 || (strand.group?.probe ?? null) !== null);
    if (state !== 'halted' && state !== 'backoff' && !awaitsProbe) throw notRetried(key, state);
    this.#context.stories?.acted(strand.head.event, 'retry');
    gate.probeWith(strand);
    if (state === 'halted') {
      this.#restore(strand);
      executor.failures.tryAfresh(strand);
    } else executor.failures.tryNow(strand);
    return this.#retried(key, position, attempt);
  }

  #retried(key: string, position: string, attempt: number): Intervention {
    const { happenings, log } = this.#context;
    happenings.add(key, { what: 'retried', position, attempt });
    log.info({ key, position, attempt }, "retrying the first event of this key at an operator's request");
    this.#context.advance();
    return { key, position, outcome: 'done' };
  }

  /** Throws as `giveUp` would. */
  async planSkip(key: string, expected: string | undefined): Promise<SkipPlan> {
    if (this.#heads === undefined) throw noDeadLetterTable(key, 'skip');
    const { storedHeads } = this.#deadLetters ?? {};
    const { id, type, position } =
      storedHeads?.has(key) === true
        ? await this.#storedHead(storedHeads, key)
        : this.#strandOf(key, expected).head.event;
    if ((expected ?? position) !== position) throw unknownEvent(key, expected);
    return { key, events: 1, id, type, position };
  }

  async #storedHead(heads: StoredHeads, key: string): Promise<OutboxEvent> {
    const loaded = this.#context.executor.strands.get(key);
    if (loaded !== undefined) return loaded.head.event;
    const letter = await withDeadline(DEFAULT_WAIT, heads.first(key), () => tableSilent(key));
    if (letter === null) throw unknownEvent(key);
    return letter.event;
  }

  /** Stores the head in the dead-letter table, alone (`skip`) or with the key's later events (`park`). */
  async giveUp(key: string, how: 'park' | 'skip', options: InterventionOptions): Promise<Intervention> {
    if (this.#heads === undefined) throw noDeadLetterTable(key, how);
    const deadline = performance.now() + requireDuration(options.wait ?? DEFAULT_WAIT, 'wait');
    const { storedHeads } = this.#deadLetters ?? {};
    if (storedHeads?.has(key) === true) return this.#giveUpStored(storedHeads, key, how, options, deadline);
    const initial = this.#strandOf(key, options.position);
    // The operator means the event in flight now, not the one that may be the head after the wait.
    const expectedPosition = how === 'skip' ? initial.head.event.position : options.position;
    const release = this.#controls?.holdTemporarily(key);
    let stored: Promise<DeadLetterResult | null>;
    let position: string;
    try {
      await this.#untilNotRunning(key, deadline);
      const strand = this.#strandOf(key, expectedPosition);
      position = strand.head.event.position;
      if (strand.state === 'exhausted') throw notRetried(key, 'exhausted');
      if (how === 'skip' && strand.state === 'halted') this.#restore(strand);
      stored = this.#heads.giveUp(strand, how);
    } finally {
      release?.();
    }
    const result = (await within(Math.max(0, deadline - performance.now()), stored)) ? await stored : null;
    if (result === 'full') throw tableFull(key, position);
    return { key, position, outcome: result === 'stored' ? 'done' : 'under way' };
  }

  async #giveUpStored(
    heads: StoredHeads,
    key: string,
    how: 'park' | 'skip',
    options: InterventionOptions,
    deadline: number,
  ): Promise<Intervention> {
    const inFlight =
      how === 'skip' ? this.#context.executor.strands.get(key)?.head.event.position : undefined;
    const expected = options.position ?? inFlight;
    const release = this.#controls?.holdTemporarily(key);
    const inTime = (work: Promise<unknown>): Promise<boolean> =>
      within(Math.max(0, deadline - performance.now()), work);
    let letter: DeadLetter | null;
    try {
      this.#context.advance();
      await this.#until(key, deadline, () => heads.isAtRest(key) || !heads.has(key));
      const first = heads.first(key);
      if (!(await inTime(first))) throw tableSilent(key);
      letter = await first;
      if (
        letter === null ||
        !heads.isAtRest(key) ||
        (expected ?? letter.event.position) !== letter.event.position
      )
        throw unknownEvent(key, expected);
    } catch (error) {
      release?.();
      throw error;
    }
    const { position } = letter.event;
    // The key stays held until the table has answered, or the event could run meanwhile.
    const done = heads.giveUp(letter, how).finally(release);
    if (!(await inTime(done))) return { key, position, outcome: 'under way' };
    if (!(await done)) throw unknownEvent(key, position);
    return { key, position, outcome: 'done' };
  }

  /** See `DeadLetterQueue.stop`. */
  stop(keys: readonly string[]): () => void {
    return (keys.length === 0 ? undefined : this.#deadLetters?.stop(keys)) ?? (() => undefined);
  }

  /** Waits until the stopped keys have no dead letter in memory, and the table knows of all that were handled. Returns the others. */
  async untilAtRest(keys: readonly string[], wait: number): Promise<string[]> {
    const isLoaded = (key: string): boolean => this.#deadLetters?.stored(key)?.state.is === 'delivering';
    const loaded = keys.filter(isLoaded);
    await this.#until('', performance.now() + wait, () => !loaded.some(isLoaded)).catch(() => undefined);
    return loaded.filter(isLoaded);
  }

  /** The dead-letter table was changed by a command in this process. */
  tableChanged(): void {
    this.#deadLetters?.pollNow();
  }

  settled(): void {
    this.#callEnded.notify();
  }

  close(): void {
    this.#closed = true;
    this.#callEnded.notify();
  }

  #restore(strand: Strand): void {
    if (this.#heads?.restore(strand) !== false) return;
    throw wrongState(
      strand.key,
      'is partly stored in the dead-letter table',
      'Park the key. Its remaining events are stored when the table has capacity.',
    );
  }

  #untilNotRunning(key: string, deadline: number): Promise<void> {
    const { strands } = this.#context.executor;
    return this.#until(key, deadline, () => !['running', 'stuck'].includes(strands.get(key)?.state ?? ''));
  }

  /** Throws `PIPELINE_KEY_BUSY` at the deadline. */
  async #until(key: string, deadline: number, isIdle: () => boolean): Promise<void> {
    while (!isIdle()) {
      const left = deadline - performance.now();
      if (left <= 0 || this.#closed) throw busy(key);
      // Not `within`, which resumes later than admission does: the command would then apply to newly admitted events.
      const timer = setTimeout(() => {
        this.#callEnded.notify();
      }, left);
      await this.#callEnded.wait();
      clearTimeout(timer);
    }
  }

  /** Only an admitted event can be parked or skipped. Throws `PIPELINE_KEY_UNKNOWN` and `PIPELINE_KEY_STATE`. */
  #strandOf(key: string, position: string | undefined, origin: 'log' | 'any' = 'log'): Strand {
    const { executor } = this.#context;
    const found = executor.strands.get(key);
    const strand = origin === 'any' || found?.origin === 'log' ? found : undefined;
    if (strand === undefined && executor.parked.has(key))
      throw wrongState(
        key,
        'is parked',
        advise`Its events are in the dead-letter table. To deliver them, run ${deadLettersCommand('retry', key)}.`,
      );
    if (strand === undefined || (position !== undefined && strand.head.event.position !== position))
      throw unknownEvent(key, position);
    return strand;
  }
}

function named(key: string): string {
  return `The key ${JSON.stringify(key.slice(0, 200))}`;
}

export function unknownEvent(key: string, position?: string): PipelineError {
  const what =
    position === undefined
      ? 'no pending events in this process'
      : 'no pending event at that position at the head of its queue';
  return new PipelineError(
    'PIPELINE_KEY_UNKNOWN',
    `${named(key)} has ${what}.`,
    'Its events were already handled or have not been read yet; ' +
      'refresh and try again. With a partitioned source, another process may own the key.',
    { key, position },
  );
}

function wrongState(key: string, problem: string, remedy: RemedyLike): PipelineError {
  return new PipelineError('PIPELINE_KEY_STATE', `${named(key)} ${problem}.`, remedy, { key });
}

function notRetried(key: string, state: keyof typeof NOT_RETRIED): PipelineError {
  const [problem, first] = NOT_RETRIED[state];
  const remedy =
    state === 'exhausted' ? advise`${first} Then run ${deadLettersCommand('retry', key)}.` : first;
  return wrongState(key, problem, remedy);
}

function busy(key: string): PipelineError {
  return new PipelineError(
    'PIPELINE_KEY_BUSY',
    `${named(key)} has a running handler that did not finish in time. Nothing was changed.`,
    'Hold the key so that no new call starts, and try again when the handler has ended.',
    { key, transient: true },
  );
}

function tableSilent(key: string): PipelineError {
  return new PipelineError(
    'PIPELINE_KEY_BUSY',
    `${named(key)} has overflowed to the dead-letter table, which has not answered in time. Nothing was changed.`,
    'Check the database of that table, and try again.',
    { key, transient: true },
  );
}

function noDeadLetterTable(key: string, how: 'park' | 'skip'): PipelineError {
  return new PipelineError(
    'PIPELINE_NO_LETTERS',
    `${named(key)} cannot be ${how === 'park' ? 'parked' : 'skipped'}: without a dead-letter table the event would be lost.`,
    'Hold the key instead, or add deadLetters to the config and restart the pipeline.',
    { key },
  );
}

function tableFull(key: string, position: string): PipelineError {
  return new PipelineError(
    'PIPELINE_LETTERS_FULL',
    `The dead-letter table is full or rejected the event of key ${JSON.stringify(key.slice(0, 200))}.`,
    'Retry or discard dead letters, or raise parking.limits. The event is still pending in the pipeline.',
    { key, position },
  );
}
