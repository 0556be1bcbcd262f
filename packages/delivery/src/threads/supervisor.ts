import { backoff, warning, type Logger } from '@strandline/core';
import { errorFields } from '../support/error-fields.js';
import { threadEndedError, threadModuleError } from '../support/errors.js';
import { blame, type SuspectSet } from './blame.js';
import type { ThreadCall } from './call.js';
import type { InboxQuestion } from './inbox-questions.js';
import type { CallResult } from './wire/results.js';
import { wantedLevels } from './thread-log.js';
import type { ThreadSettings } from './messages.js';
import { Thread, type ThreadEnd, type ThreadFault } from './thread.js';

/**
 * A supervisor's state:
 *
 *     idle ──open, call──► loading ──ready──► up ──thread exits──► backoff ──delay──► loading
 *                             └──thread exits──► backoff, or idle if `open` is waiting for the first thread
 *     any ──close──► closed
 *
 * A thread that is being terminated (it hangs, or ignores an abort) stays `up` until it has exited. Its successor
 * starts only then, so two threads never handle one key at once.
 */
type SupervisorState = 'idle' | 'loading' | 'up' | 'backoff' | 'closed';

interface SupervisorOptions {
  readonly settings: ThreadSettings;
  /** Milliseconds; Infinity for never. */
  readonly abortTimeout: number;
  /** Counted from 1; 0 in quarantine. */
  readonly number: number;
  readonly log: Logger;
  readonly suspectSet: SuspectSet;
  /** Called when a thread has exited unexpectedly. */
  readonly lost: (why: ThreadFault, number: number) => void;
}

/** Keeps one worker thread running, replaces it when it ends, and queues the calls of its keys meanwhile. */
export class Supervisor {
  readonly #options: SupervisorOptions;
  /** The calls that arrived while no thread was ready, in order. */
  readonly #waiting = new Set<ThreadCall>();
  readonly #backoff = new RestartBackoff();
  #state: SupervisorState = 'idle';
  #thread: Thread | null = null;
  #restartTimer: NodeJS.Timeout | undefined;
  /** One of its threads has been ready. */
  #wasUp = false;
  #opening: PromiseWithResolvers<void> | null = null;

  constructor(options: SupervisorOptions) {
    this.#options = options;
  }

  get isUp(): boolean {
    return this.#state === 'up';
  }

  /** Its thread has exited, and the next one has not started. */
  get isInBackoff(): boolean {
    return this.#state === 'backoff';
  }

  /** Resolves when its thread accepts calls. Throws `THREAD_MODULE` if a module cannot be loaded. */
  open(): Promise<void> {
    if (this.isUp) return Promise.resolve();
    this.#opening ??= Promise.withResolvers();
    const { promise } = this.#opening;
    if (this.#state === 'idle') this.#start();
    return promise;
  }

  call(call: ThreadCall): Promise<unknown> {
    if (this.isUp) this.#thread?.call(call);
    else if (this.#state === 'closed') call.putBack();
    else this.#waiting.add(call);
    if (this.#state === 'idle') this.#start();
    call.ctx.onAbort((reason) => {
      this.#abort(call, reason);
    });
    return call.ended;
  }

  /** Waits for a thread, and rejects if that exits before it has answered. */
  async ask(question: InboxQuestion): Promise<unknown> {
    if (this.#state !== 'closed') await this.open();
    if (!this.isUp || this.#thread === null) throw new Error('The thread has exited.');
    return this.#thread.ask(question);
  }

  /** Requeues its calls and accepts no more. Resolves when its thread has exited. */
  async close(): Promise<void> {
    this.#setState('closed');
    clearTimeout(this.#restartTimer);
    for (const call of this.#waiting) call.putBack();
    this.#waiting.clear();
    await this.#thread?.close();
    this.#opening?.resolve();
  }

  #setState(next: SupervisorState): void {
    if (this.#state !== 'closed') this.#state = next;
  }

  #start(): void {
    const { settings, number, log } = this.#options;
    this.#setState('loading');
    this.#thread = new Thread({
      settings,
      log,
      name: `strandline ${String(number)}`,
      levels: () => wantedLevels(log),
      ready: () => {
        this.#setState('up');
        this.#wasUp = true;
        this.#opening?.resolve();
        this.#opening = null;
        for (const call of this.#waiting) this.#thread?.call(call);
        this.#waiting.clear();
      },
      onResult: (call, result) => {
        this.#onResult(call, result);
      },
      ended: (end) => {
        this.#ended(end);
      },
    });
  }

  #onResult(call: ThreadCall, result: CallResult): void {
    this.#backoff.reset();
    if (call.isSuspect && result.kind !== 'not-called')
      for (const fingerprint of call.fingerprints) this.#options.suspectSet.clear(fingerprint);
    if (result.kind === 'failed') call.fail(result.error, result);
    else if (result.kind === 'reported') call.report(result);
    else if (result.kind === 'not-called') call.putBack();
    else if (result.kind === 'ignored') call.ignore();
    else call.succeed();
  }

  #abort(call: ThreadCall, reason: unknown): void {
    if (this.#waiting.delete(call)) {
      call.putBack();
      return;
    }
    const thread = this.#thread;
    thread?.abort(call, reason);
    const { abortTimeout } = this.#options;
    if (abortTimeout === Infinity) return;
    const timer = setTimeout(() => thread?.terminateFor(call), abortTimeout);
    const cancel = (): void => {
      clearTimeout(timer);
    };
    call.ended.then(cancel, cancel);
  }

  #ended(end: ThreadEnd): void {
    const { why, begun, waiting } = end;
    this.#thread = null;
    if (why === 'closed' || this.#state === 'closed') {
      for (const call of begun) call.putBack();
    } else {
      this.#replaceThread(end, why);
      this.#assignBlame(end);
    }
    for (const call of waiting) call.putBack();
  }

  /** Fails the call that ended the thread. The other started calls are requeued without spending an attempt. */
  #assignBlame(end: ThreadEnd): void {
    const { suspectSet } = this.#options;
    const { culprit, suspects } = blame({ begun: end.begun.map(({ id }) => id), calling: end.calling });
    for (const call of end.begun) {
      const { id } = call;
      if (id === culprit || suspects.includes(id))
        for (const fingerprint of call.fingerprints) suspectSet.add(fingerprint);
      if (id === culprit) call.fail(threadEndedError(end));
      else call.putBack();
    }
  }

  /** Schedules a successor for a thread that exited unexpectedly. */
  #replaceThread(end: ThreadEnd, why: ThreadFault): void {
    const { settings, number, log, lost } = this.#options;
    if (!this.#wasUp && this.#opening !== null) {
      // The first thread never became ready, so `open` fails.
      this.#setState('idle');
      this.#opening.reject(threadModuleError(settings.modules[end.module ?? 0] ?? '', end));
      this.#opening = null;
      return;
    }
    this.#setState('backoff');
    const delay = this.#backoff.next();
    const { begun, exitCode } = end;
    const cause = why === 'not-loaded' ? threadModuleError('', end) : threadEndedError({ ...end, why });
    log.warn(
      {
        ...warning(cause.code, cause),
        thread: number,
        why,
        exitCode,
        begun: begun.length,
        delay,
        ...(end.error === null ? {} : { err: errorFields(end.error) }),
      },
      why === 'not-loaded'
        ? 'a thread cannot load the handler module; its keys wait while it is retried'
        : 'a handler thread exited; replacing it and redelivering its events in order',
    );
    lost(why, number);
    this.#restartTimer = setTimeout(() => {
      this.#start();
    }, delay);
  }
}

const FIRST_DELAY = 100;
const MAX_DELAY = 10_000;

/**
 * The delay before a thread is replaced. It is 0, unless the previous threads also exited without completing a call. It
 * then doubles up to ten seconds, because a module that cannot be loaded will probably fail again.
 */
export class RestartBackoff {
  #failures = 0;

  /** A thread has completed a call. */
  reset(): void {
    this.#failures = 0;
  }

  /** Milliseconds until the next thread. */
  next(): number {
    this.#failures += 1;
    return this.#failures === 1 ? 0 : backoff(FIRST_DELAY, MAX_DELAY, this.#failures - 2);
  }
}
