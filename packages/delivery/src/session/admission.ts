import {
  advise,
  givingUp,
  isUndeliverable,
  question,
  strandline,
  warning,
  type OutboxEvent,
  type SourceBatch,
  type StrandlineError,
  type UndeliverableEvent,
} from '@strandline/core';
import { pause } from '@strandline/core/timing';
import type { PipelineConfig } from '../config/config.js';
import { isRetryable } from '../support/errors.js';
import { yieldToEventLoop } from '../support/promises.js';
import { parkable } from '../support/undeliverable.js';
import { emit } from '../telemetry/channels.js';
import type { DeadLetterQueue } from '../dead-letters/dead-letter-queue.js';
import type { ProgressReading, Committer } from '../engine/committer.js';
import type { IdVerdict, SessionContext } from '../engine/session-context.js';
import type { Recorder } from '../engine/recorder.js';
import type { AlreadySettled } from './already-settled.js';
import type { Backpressure } from './backpressure.js';
import { KeySpellings } from './key-spellings.js';

/**
 * Events admitted between yields to the event loop. Without yielding, a backlog on few keys would fill the window before
 * its first event is handled and reach the old heap, which measured 1.8 times the CPU.
 */
const YIELD_EVERY = 512;

/** Milliseconds between attempts to write a full history queue. */
const HISTORY_RETRY = 100;

/** Milliseconds between checks whether a key has anything left, and the checks after which the wait is logged. */
const KEY_TYPE_POLL = 100;
const KEY_TYPE_REPORT = 10;

interface Components {
  readonly backpressure: Backpressure;
  readonly committer: Committer;
  readonly deadLetters: DeadLetterQueue | null;
  readonly recorder: Recorder | null;
  readonly earlier: AlreadySettled;
}

/** Reads the stream into the executor, leaving out events that an earlier owner has settled. */
export class Admission {
  /** The last event admitted or filtered. */
  newest: OutboxEvent | null = null;
  readonly #context: SessionContext;
  readonly #backpressure: Backpressure;
  readonly #deadLetters: DeadLetterQueue | null;
  readonly #committer: Committer;
  readonly #recorder: Recorder | null;
  readonly #earlier: AlreadySettled;
  readonly #spellings: KeySpellings | null;

  constructor(
    context: SessionContext,
    { backpressure, committer, deadLetters, recorder, earlier }: Components,
  ) {
    this.#context = context;
    this.#backpressure = backpressure;
    this.#deadLetters = deadLetters;
    this.#committer = committer;
    this.#recorder = recorder;
    this.#earlier = earlier;
    const collation = context.config.source.keyMapping?.collation?.() ?? null;
    this.#spellings = collation && new KeySpellings(collation, context.executor);
  }

  /** Everything that committed before this time, by the database's clock, is settled. Null when unknown. */
  get settledBefore(): string | null {
    const { stream, executor } = this.#context;
    if (stream.timesAreOrdered === false) return null;
    return (executor.progress.oldest ?? this.newest)?.transaction.commitTime ?? null;
  }

  checkpoint(): ProgressReading {
    const completed = this.#earlier.joinedTo(this.#context.executor.progress.completed());
    return { completed, settledBefore: this.settledBefore };
  }

  /** Reads until the log or the session ends. If it throws, the events admitted so far are still delivered. */
  async read(): Promise<void> {
    // Not `for await`: leaving that loop would end the stream, which must stay open until the last confirmation.
    const batches = this.#context.stream.read({ undeliverable: 'include' })[Symbol.asyncIterator]();
    const { erased: erasures, ids } = this.#context;
    let sinceYield = 0;
    while (!this.#backpressure.isStopped()) {
      const next = await batches.next();
      const events = next.done === true ? [] : next.value.events;
      const erased =
        erasures?.mayBeAmong(events) === true
          ? await this.#ask(erasures.among.bind(erasures, events))
          : undefined;
      const reused = ids?.mayBeReused(events) === true ? await this.#ask(ids.check.bind(ids)) : undefined;
      this.#deadLetters?.probes.beforeAdmission();
      if (next.done === true || this.#backpressure.isStopped()) return;
      await this.#admit(next.value, erased, reused);
      if (this.#recorder?.isFull === true) await this.#waitForHistory(this.#recorder);
      sinceYield += events.length;
      if (sinceYield < YIELD_EVERY) continue;
      sinceYield = 0;
      await yieldToEventLoop();
    }
  }

  /** Events that an earlier owner has settled, and payloads, fill the queue without counting against the window. */
  async #waitForHistory(recorder: Recorder): Promise<void> {
    this.#backpressure.publish('offsets');
    await this.#committer.commit();
    while (recorder.isFull && !this.#backpressure.isStopped()) {
      await pause(HISTORY_RETRY);
      if (!this.#backpressure.isStopped()) await this.#committer.commit();
    }
    this.#backpressure.publish(null);
  }

  /** See `KeyTypeWatch`. It is no stop, because only a running pipeline can retry the dead letters. */
  async #waitForKeys({ table }: OutboxEvent, column: string): Promise<void> {
    const { executor, log, signals } = this.#context;
    const isLeft = (): boolean =>
      executor.progress.unsettled + executor.parked.size + executor.holds.size > 0;
    signals.dispatch();
    this.#backpressure.publish('key');
    // Dead letters further on in the log show that the change was passed before.
    for (let polls = 1; isLeft() && this.#deadLetters?.catchUp.waitsForLog !== true; polls += 1) {
      if (this.#backpressure.isStopped()) break;
      if (polls === KEY_TYPE_REPORT)
        log.warn(
          {
            table,
            column,
            ...warning(
              'PIPELINE_KEY_MAPPING',
              advise`Run ${strandline('retry-all')} or discard the dead letters, and release the keys that ${strandline('keys', 'list')} shows as held. Delivery then continues.`,
            ),
          },
          'paused: a key column has changed its type, so later events could overtake those of a parked, held or failing key',
        );
      await pause(KEY_TYPE_POLL);
    }
    this.#backpressure.publish(null);
  }

  /** Waits while the SQL store is unreachable. Undefined if the session ends first. */
  async #ask<T>(query: () => Promise<T>): Promise<T | undefined> {
    try {
      while (!this.#backpressure.isStopped()) {
        try {
          return await query();
        } catch (error) {
          if (!isRetryable(error)) throw error;
          this.#backpressure.publish('offsets');
          await pause(HISTORY_RETRY);
        }
      }
      return undefined;
    } finally {
      this.#backpressure.publish(null);
    }
  }

  #lookUp(event: OutboxEvent): ReturnType<AlreadySettled['lookUp']> {
    return this.#earlier.passed ? 'new' : this.#earlier.lookUp(event.position);
  }

  async #admit(
    { events, passed }: SourceBatch,
    erased: ReadonlySet<OutboxEvent> | undefined,
    reused: ReadonlyMap<OutboxEvent, IdVerdict> | undefined,
  ): Promise<void> {
    const { config, executor, counters, labels, signals, keyTypes } = this.#context;
    const catchUp = this.#deadLetters?.catchUp;
    let duplicates = 0;
    let filtered = 0;
    const parks = config.onUndeliverable === 'park';
    // In an async function, `for…of` allocates a result for each element.
    for (let index = 0, read = events[0]; read !== undefined; read = events[++index]) {
      const event = parks ? parkable(read) : read;
      catchUp?.reached(event);
      let known = this.#lookUp(event);
      const isErased = erased?.has(read) === true;
      const verdict = reused?.get(read);
      if (verdict === 'moved' && known === 'new') known = 'settled';
      let isFiltered = false;
      if (known === 'new') {
        if (!parks && !isErased && isUndeliverable(event)) {
          signals.dispatch();
          throw stoppedAt(event, config);
        }
        isFiltered = isErased || config.filter?.rejects(event) === true;
        if (!isFiltered && typeof verdict === 'function') {
          signals.dispatch();
          throw await verdict();
        }
        const column = keyTypes?.changedColumn(read);
        if (column !== undefined) {
          await this.#waitForKeys(event, column);
          if (this.#backpressure.isStopped()) return;
          keyTypes?.adopt(read);
          known = this.#lookUp(event);
        }
        // With groups no limit on ready keys interrupts a long batch, so this lets fast handlers keep up with it.
        if (config.groups !== undefined && index > 0 && index % YIELD_EVERY === 0) {
          signals.dispatch();
          await yieldToEventLoop();
          if (this.#backpressure.isStopped()) return;
          known = this.#lookUp(event);
        }
        if (!isFiltered && this.#backpressure.blocks(event)) {
          await this.#backpressure.waitForCapacity(event);
          if (this.#backpressure.isStopped()) return;
          // A probe of the circuit breaker may have settled it meanwhile.
          known = this.#lookUp(event);
        }
      }
      if (known === 'new') {
        if (isFiltered) {
          executor.progress.pass(event.position);
          counters.filtered += 1;
          counters.types.of(event.type).filtered += 1;
          filtered += 1;
        } else {
          const conflict = this.#spellings?.conflictOf(event);
          if (conflict) {
            signals.dispatch();
            throw conflict;
          }
          (this.#deadLetters?.probes ?? executor).admit(event);
        }
        this.#recorder?.add(event, isFiltered, isErased);
        this.newest = event;
      } else {
        if (known === 'settled') {
          executor.progress.pass(event.position);
          // Unless it is parked, an undeliverable event is settled only by an operator's skip, and is never delivered.
          if ((parks || !isUndeliverable(event)) && verdict !== 'moved')
            this.#recorder?.add(event, isErased || config.filter?.rejects(event) === true, isErased);
        }
        duplicates += 1;
      }
      catchUp?.admitted(event);
    }
    if (passed !== null && this.#earlier.lookUp(passed) !== 'behind') {
      executor.progress.pass(passed);
      this.#recorder?.passed(passed);
      catchUp?.passed(passed);
    }
    counters.duplicates += duplicates;
    const admitted = events.length - duplicates - filtered;
    if (events.length > 0) emit('strandline:batch:admitted', () => ({ ...labels, admitted, duplicates }));
    signals.dispatch();
  }
}

/** The source's error, with the way past this one event. */
function stoppedAt(
  event: UndeliverableEvent,
  { deadLetters }: Pick<PipelineConfig, 'deadLetters'>,
): StrandlineError {
  const keep = deadLetters ? ['--dead-letter'] : [];
  const skipping = givingUp(
    advise`run ${strandline('offsets', 'skip', event.position, ...keep)}, and start the pipeline again.`,
    1,
  );
  const { remedy, commands } =
    deadLetters === undefined
      ? advise`If this event cannot be corrected, ${skipping}`
      : question(
          'May the later events of its key be delivered without it?',
          [
            'they must wait for it',
            "set onUndeliverable: 'park', and start the pipeline again. Other keys then continue.",
          ],
          ['they may go ahead', advise`${skipping} The dead-letter table keeps a copy.`],
        );
  // The port takes a text, and a user's own source implements it too.
  return Object.assign(event.undeliverable(`\n${remedy}`), { commands });
}
