import {
  requireDuration,
  type Duration,
  type LetterResult,
  type Strand,
  type StrandState,
} from '@strandline/core';
import { within } from '@strandline/core/timing';
import type { DeadLetterQueue } from '../dead-letters/dead-letter-queue.js';
import type { HeadWriter } from '../dead-letters/head-writer.js';
import type { SessionContext } from '../engine/session-context.js';
import { pipelineError, type PipelineError } from '../support/errors.js';
import { Condition } from '../support/promises.js';
import type { ControlSync } from './control-sync.js';

/** Milliseconds that are waited for a turn to end, and then for the dead-letter table. */
const DEFAULT_WAIT = 5_000;

export interface InterventionOptions {
  /**
   * Milliseconds to wait for the key's handler to end, when it runs, and for the dead-letter table; meanwhile the key
   * starts no further turn. Default 5,000.
   */
  readonly wait?: Duration;
  /** The position of the head that is meant: when it is another one by now, nothing is done. */
  readonly position?: string;
}

/** What was done to a key. */
export interface Intervention {
  readonly key: string;
  /** Where the head lies that it was done to. */
  readonly position: string;
  /** `under way`: the dead-letter table has not answered yet; it is done when it does, and the key holds meanwhile. */
  readonly outcome: 'done' | 'under way';
}

/** Why a key in this state is not retried. */
const NOT_RETRIED: Readonly<Record<Exclude<StrandState, 'backoff' | 'halted'>, readonly [string, string]>> = {
  ready: ['waits for its turn already', 'There is nothing to retry.'],
  running: ['has its handler running', 'Wait until it has ended.'],
  stuck: ['has a handler running that takes too long', 'It has to end first: see that it heeds ctx.signal.'],
  exhausted: ['is being stored in the dead-letter table', 'Look at that table, and retry its letters.'],
  held: ['is held', 'Release it: its head is tried at once then.'],
};

/** Operator commands on the head of a live strand. None of them touches an event whose handler is running. */
export class Interventions {
  readonly #context: SessionContext;
  readonly #heads: HeadWriter | undefined;
  readonly #controls: ControlSync | null;
  readonly #callEnded = new Condition();
  #closed = false;

  constructor(context: SessionContext, deadLetters: DeadLetterQueue | null, controls: ControlSync | null) {
    this.#context = context;
    this.#heads = deadLetters?.heads;
    this.#controls = controls;
  }

  /** Retries a head in backoff at once, or a halted one with a full set of attempts. An open breaker probes with it. */
  retry(key: string, options: InterventionOptions): Intervention {
    const { executor, gate, history, log } = this.#context;
    const strand = this.#strandOf(key, options.position);
    const { attempt, state } = strand;
    const { position } = strand.head.event;
    if (executor.holds.has(key)) throw notRetried(key, 'held');
    const awaitsProbe = state === 'ready' && gate.openFor > 0;
    if (state !== 'halted' && state !== 'backoff' && !awaitsProbe) throw notRetried(key, state);
    gate.probeWith(key);
    if (state === 'halted') {
      this.#restore(strand);
      executor.failures.tryAfresh(strand);
    } else executor.failures.tryNow(strand);
    history.add(key, { what: 'retried', position, attempt });
    log.info({ key, position, attempt }, 'an operator has the head of this key tried now');
    this.#context.advance();
    return { key, position, outcome: 'done' };
  }

  /** Stores the head in the dead-letter table, alone (`skip`) or with the key's later events (`park`). */
  async giveUp(key: string, how: 'park' | 'skip', options: InterventionOptions): Promise<Intervention> {
    if (this.#heads === undefined) throw noLetters(key, how);
    const deadline = performance.now() + requireDuration(options.wait ?? DEFAULT_WAIT, 'wait');
    const asked = this.#strandOf(key, options.position);
    // The operator means the event in flight now, not the one that may be the head after the wait.
    const meant = how === 'skip' ? asked.head.event.position : options.position;
    const release = this.#controls?.holdTemporarily(key);
    let stored: Promise<LetterResult | null>;
    let position: string;
    try {
      await this.#untilNotRunning(key, deadline);
      const strand = this.#strandOf(key, meant);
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

  settled(): void {
    this.#callEnded.notify();
  }

  close(): void {
    this.#closed = true;
    this.#callEnded.notify();
  }

  #restore(strand: Strand): void {
    if (this.#heads?.restore(strand) !== false) return;
    throw wrongState(strand.key, 'is stored in part', 'Park it: the rest is stored when the table has room.');
  }

  /** Throws `PIPELINE_KEY_BUSY` at the deadline. */
  async #untilNotRunning(key: string, deadline: number): Promise<void> {
    for (;;) {
      const state = this.#context.executor.strands.get(key)?.state;
      if (state !== 'running' && state !== 'stuck') return;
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

  /** Throws `PIPELINE_KEY_UNKNOWN` and `PIPELINE_KEY_STATE`. */
  #strandOf(key: string, position: string | undefined): Strand {
    const { executor } = this.#context;
    const strand = executor.strands.get(key);
    if (strand === undefined && executor.parked.has(key))
      throw wrongState(
        key,
        'is parked',
        'Its events are in the dead-letter table: retry, skip or discard there.',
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
  const what = position === undefined ? 'no live events here' : 'another event at its head, or none';
  return pipelineError(
    'PIPELINE_KEY_UNKNOWN',
    `${named(key)} has ${what}.`,
    'What it had is handled, or the log has not brought it yet: look again. Of a log in partitions another process may have it.',
    { key, position },
  );
}

function wrongState(key: string, problem: string, remedy: string): PipelineError {
  return pipelineError('PIPELINE_KEY_STATE', `${named(key)} ${problem}.`, remedy, { key });
}

function notRetried(key: string, state: keyof typeof NOT_RETRIED): PipelineError {
  const [problem, remedy] = NOT_RETRIED[state];
  return wrongState(key, problem, remedy);
}

function busy(key: string): PipelineError {
  return pipelineError(
    'PIPELINE_KEY_BUSY',
    `${named(key)} has a handler running that has not ended in time. Nothing was changed.`,
    'Hold the key, so that it starts nothing more, and ask again when its handler has ended.',
    { key, transient: true },
  );
}

function noLetters(key: string, how: 'park' | 'skip'): PipelineError {
  return pipelineError(
    'PIPELINE_NO_LETTERS',
    `${named(key)} can't be ${how === 'park' ? 'parked' : 'skipped'}: without a dead-letter table the event would be lost.`,
    'Hold the key, or give the pipeline deadLetters and restart it.',
    { key },
  );
}

function tableFull(key: string, position: string): PipelineError {
  return pipelineError(
    'PIPELINE_LETTERS_FULL',
    `The dead-letter table has no room for ${JSON.stringify(key.slice(0, 200))}, or does not take the event.`,
    'Release or discard letters, or raise parking.limits. The event waits in the pipeline as before.',
    { key, position },
  );
}
