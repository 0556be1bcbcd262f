import nodeModule from 'node:module';
import { Worker } from 'node:worker_threads';
import { activeTrace, loadTracing } from '@strandline/outbox/internal/trace';
import type { Logger } from '@strandline/core';
import { PipelineError } from '../support/errors.js';
import type { ThreadCall } from './call.js';
import type { InboxQuestion } from './inbox-questions.js';
import { hasBegun, nextId, SharedState } from './shared-state.js';
import { readResult, type CallResult } from './wire/results.js';
import { ByteReader } from './wire/bytes.js';
import { CallWriter } from './wire/calls.js';
import { decodeThrown, encodeThrown } from './wire/thrown.js';
import { writeLine } from './thread-log.js';
import type { FromThread, ThreadData, ThreadSettings, ToThread } from './messages.js';

/** Buffered calls are sent at this size, without waiting for the end of the event loop iteration. */
const FLUSH_BYTES = 262_144;
/** Milliseconds that a thread gets to close its handlers. */
const CLOSE_GRACE = 2_000;

/**
 * Why a thread exited unexpectedly: it died, blocked its event loop, ignored an abort signal, or could not load a
 * module.
 */
export type ThreadFault = 'died' | 'hung' | 'unheeding' | 'not-loaded';

export interface ThreadEnd {
  readonly why: ThreadFault | 'closed';
  /** Its uncaught error, or the error from loading a module; null without one. */
  readonly error: unknown;
  readonly exitCode: number;
  /** The index of the module that could not be loaded. */
  readonly module: number | null;
  /** The calls that had started, and those that had not. */
  readonly begun: readonly ThreadCall[];
  readonly waiting: readonly ThreadCall[];
  /** The id of the call that was on the stack or ignored its abort signal; 0 for none. */
  readonly calling: number;
}

interface ThreadOptions {
  readonly settings: ThreadSettings;
  readonly name: string;
  readonly log: Logger;
  /** Returns a bit for each enabled log level. */
  readonly levels: () => number;
  /** Called when its modules are loaded. */
  readonly ready: () => void;
  readonly onResult: (call: ThreadCall, result: CallResult) => void;
  /** Called once, after the thread has exited. */
  readonly ended: (end: ThreadEnd) => void;
}

/** One worker thread from its start to its exit. It sends the calls and receives their results. */
export class Thread {
  readonly #options: ThreadOptions;
  readonly #worker: Worker;
  readonly #shared = new SharedState();
  /** By id, oldest first. */
  readonly #calls = new Map<number, ThreadCall>();
  /** By id, the questions that have no answer yet. */
  readonly #questions = new Map<number, { resolve(answer: unknown): void; reject(error: unknown): void }>();
  #lastQuestion = 0;
  readonly #writer = new CallWriter();
  readonly #hangTimer: NodeJS.Timeout | undefined;
  #lastId = 0;
  #flushing = false;
  #isReady = false;
  #error: unknown = null;
  #module: number | null = null;
  #why: ThreadEnd['why'] = 'died';
  #ignoredAbort = 0;
  readonly #exited: Promise<void>;

  constructor(options: ThreadOptions) {
    this.#options = options;
    const { modules, isBatched, acrossKeys, hasGroups, hangTimeout, resourceLimits, mistakes } =
      options.settings;
    const heartbeatInterval = hangTimeout === Infinity ? null : hangTimeout / (2 * CHECKS_PER_TIMEOUT);
    const data: ThreadData = {
      shared: this.#shared.memory,
      modules,
      isBatched,
      acrossKeys,
      hasGroups,
      failsMistakes: mistakes.fails,
      lacksTypes: mistakes.lacksTypes,
      heartbeatInterval,
    };
    const worker = new Worker(mainModule(), {
      workerData: data,
      name: options.name,
      ...(resourceLimits === undefined ? {} : { resourceLimits }),
    });
    this.#worker = worker;
    worker.on('message', (message: FromThread) => {
      this.#onMessage(message);
    });
    worker.on('error', (error) => {
      this.#error ??= error;
    });
    this.#exited = new Promise((resolve) => {
      worker.once('exit', (exitCode) => {
        this.#end(exitCode);
        resolve();
      });
    });
    if (hangTimeout < Infinity) this.#hangTimer = this.#watchForHangs(hangTimeout);
  }

  /** Sends a call. The calls of one event loop iteration share a message. */
  call(call: ThreadCall): void {
    this.#lastId = nextId(this.#lastId);
    call.id = this.#lastId;
    this.#calls.set(call.id, call);
    const { id, handler, events, ctx } = call;
    const witnesses = ctx.witnesses?.due(events);
    // The application may register its SDK after the pipeline's start.
    void loadTracing();
    this.#writer.add(
      { id, scope: ctx, handler, attempt: ctx.attempt, trace: activeTrace(), witnesses, events },
      this.#options.levels,
    );
    if (this.#writer.length >= FLUSH_BYTES) this.#flush();
    else if (!this.#flushing) {
      this.#flushing = true;
      setImmediate(() => {
        this.#flushing = false;
        this.#flush();
      });
    }
  }

  /** Rejects if the thread exits before it has answered. */
  ask(question: InboxQuestion): Promise<unknown> {
    const id = (this.#lastQuestion += 1);
    return new Promise((resolve, reject) => {
      this.#questions.set(id, { resolve, reject });
      this.#post({ type: 'question', id, question });
    });
  }

  /** Whether the thread keeps the process from exiting, as it does at first. */
  keepAlive(keeps: boolean): void {
    if (keeps) this.#worker.ref();
    else this.#worker.unref();
  }

  /** Aborts the signal of a call. A call that has not started is not made. */
  abort({ id }: ThreadCall, reason: unknown): void {
    if (!this.#calls.has(id)) return;
    this.#flush();
    this.#post({ type: 'abort', id, reason: encodeThrown(reason) });
  }

  /** Terminates the thread because this call ignores its abort signal. Does nothing unless the call is running. */
  terminateFor({ id }: ThreadCall): void {
    if (!this.#calls.has(id) || !hasBegun(id, this.#shared.read(SharedState.BEGUN))) return;
    this.#ignoredAbort = id;
    this.#terminate('unheeding');
  }

  /** Lets the thread close its handlers, and terminates it after `CLOSE_GRACE`. Resolves when it has exited. */
  async close(): Promise<void> {
    this.#why = 'closed';
    // A thread that is still loading does not read messages.
    if (this.#isReady) this.#post({ type: 'close' });
    else void this.#worker.terminate();
    const timer = setTimeout(() => void this.#worker.terminate(), CLOSE_GRACE);
    await this.#exited;
    clearTimeout(timer);
  }

  #post(message: ToThread): void {
    this.#worker.postMessage(message, message instanceof ArrayBuffer ? [message] : []);
  }

  #flush(): void {
    if (this.#writer.length > 0) this.#post(this.#writer.take());
  }

  #onMessage(message: FromThread): void {
    if (message instanceof ArrayBuffer) {
      const results = new ByteReader(message);
      while (!results.atEnd) this.#onResult(readResult(results));
    } else if (message.type === 'line') {
      this.#shared.count(SharedState.LINES);
      writeLine(this.#options.log, message);
    } else if (message.type === 'mistake') {
      this.#options.settings.mistakes.report(message.mistake);
    } else if (message.type === 'answer') {
      const asked = this.#questions.get(message.id);
      this.#questions.delete(message.id);
      if (message.error === undefined) asked?.resolve(message.answer);
      else asked?.reject(decodeThrown(message.error));
    } else if (message.type === 'ready') {
      this.#isReady = true;
      this.#options.ready();
    } else {
      this.#why = 'not-loaded';
      this.#module = message.module;
      this.#error = decodeThrown(message.error);
    }
  }

  #onResult(result: CallResult): void {
    const call = this.#calls.get(result.id);
    if (call === undefined) return;
    if (result.kind === 'progress') {
      call.progress();
      return;
    }
    if (result.kind === 'queued' || result.kind === 'dequeued') {
      call.ctx.setQueued?.(result.kind === 'queued');
      return;
    }
    if (result.kind === 'wrote-events' || result.kind === 'sent') {
      if (result.kind === 'sent') call.ctx.replayNotes?.sent(call.events);
      else call.ctx.replayNotes?.wroteEvents();
      return;
    }
    if (result.kind === 'witness') {
      call.ctx.witnesses?.add(...result.added);
      return;
    }
    if (result.kind === 'hidden-inbox') {
      call.ctx.replayNotes?.metHiddenInbox();
      return;
    }
    this.#calls.delete(result.id);
    this.#options.onResult(call, result);
  }

  #watchForHangs(hangTimeout: number): NodeJS.Timeout {
    const detector = new HangDetector();
    return setInterval(() => {
      if (detector.isHung(this.#shared.read(SharedState.HEARTBEAT), this.#calls.size > 0))
        this.#terminate('hung');
    }, hangTimeout / CHECKS_PER_TIMEOUT).unref();
  }

  #terminate(why: ThreadEnd['why']): void {
    clearInterval(this.#hangTimer);
    this.#why = why;
    void this.#worker.terminate();
  }

  #end(exitCode: number): void {
    clearInterval(this.#hangTimer);
    for (const asked of this.#questions.values()) asked.reject(new Error('The thread has exited.'));
    const [begun, waiting]: [ThreadCall[], ThreadCall[]] = [[], []];
    const last = this.#shared.read(SharedState.BEGUN);
    for (const call of this.#calls.values())
      (last !== 0 && hasBegun(call.id, last) ? begun : waiting).push(call);
    this.#calls.clear();
    this.#options.ended({
      why: this.#why,
      error: this.#error,
      exitCode,
      module: this.#module,
      begun,
      waiting,
      calling: this.#ignoredAbort === 0 ? this.#shared.read(SharedState.CALLING) : this.#ignoredAbort,
    });
  }
}

/**
 * The worker's entry point. It is always the built file, because a thread cannot load the TypeScript sources. It is
 * resolved only when a thread starts, so that a program that is bundled into one file and uses no threads does not need
 * it. `createRequire` is not imported by name, because the banner of many bundles declares that name.
 */
function mainModule(): string {
  try {
    return nodeModule.createRequire(import.meta.url).resolve('@strandline/delivery/thread');
  } catch (cause) {
    throw new PipelineError(
      'THREAD_MODULE',
      'Cannot start a thread: threads start from a file of the strandline package, which a bundle does not contain.',
      'Leave strandline out of the bundle (--external:strandline in esbuild) and install it beside the bundle, or remove threads.',
      { cause },
    );
  }
}

const CHECKS_PER_TIMEOUT = 4;

/**
 * Detects a blocked event loop. It counts checks instead of reading a clock, so a stall of the whole process does not
 * make a thread look hung. A hang is detected after 1 to 1.5 times the timeout.
 */
export class HangDetector {
  #heartbeat = -1;
  #missed = 0;

  /**
   * @param heartbeat the thread's heartbeat counter
   * @param busy whether it has calls in flight; an idle thread never counts as hung
   */
  isHung(heartbeat: number, busy: boolean): boolean {
    if (heartbeat !== this.#heartbeat || !busy) {
      this.#heartbeat = heartbeat;
      this.#missed = 0;
      return false;
    }
    this.#missed += 1;
    return this.#missed > CHECKS_PER_TIMEOUT;
  }
}
