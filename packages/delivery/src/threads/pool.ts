import {
  INBOX_NEEDS,
  invariant,
  setInboxAccess,
  type HandlerContext,
  type HandlerParts,
  type Logger,
  type OutboxEvent,
} from '@strandline/core';
import { loadTracing } from '@strandline/outbox/internal/trace';
import type { BatchConfig } from '../config/batch.js';
import type { Mistakes } from '../config/mistakes.js';
import { hangTimeoutOf, type ThreadsConfig, type ThreadsStatus } from '../config/threads.js';
import { emit } from '../telemetry/channels.js';
import { ThreadCall, suspectFingerprints, type ThreadCallContext } from './call.js';
import { diagnoseThreads } from './diagnose.js';
import { IdleThread } from './idle-thread.js';
import { askingThread, resourcesInThread, type InboxQuestion } from './inbox-questions.js';
import type { ThreadSettings } from './messages.js';
import { Quarantine } from './quarantine.js';
import { Supervisor } from './supervisor.js';
import { SuspectSet } from './blame.js';

interface ThreadPoolOptions {
  readonly threads: ThreadsConfig;
  readonly handlerTimeout: number;
  readonly batch: BatchConfig | undefined;
  readonly hasGroups: boolean;
  readonly mistakes: Mistakes;
}

/** The main thread's proxy for the handler of a module. */
type ThreadedHandler = ((events: OutboxEvent | readonly OutboxEvent[], ctx: HandlerContext) => unknown) &
  Required<Omit<HandlerParts, 'concurrency'>>;

/**
 * The threads of a pipeline, shared by all its handlers. A call goes to the supervisor that its key hashes to, or to
 * the quarantine if it is a suspect. The executor still schedules the calls, so a key never runs in two threads at
 * once.
 */
export class ThreadPool {
  readonly #options: ThreadPoolOptions;
  /** By module URL, in the order of the indexes by which calls refer to them. */
  readonly #handlers = new Map<string, ThreadedHandler>();
  readonly #suspectSet = new SuspectSet();
  #supervisors: readonly Supervisor[] = [];
  #quarantine: Quarantine | null = null;
  #idle: IdleThread | null = null;
  #replaced = 0;
  #closing: Promise<unknown> | null = null;

  constructor(options: ThreadPoolOptions) {
    this.#options = options;
  }

  /** Returns the proxy for a module's handler. Must be called before the pool opens. */
  handler({ href }: URL): ThreadedHandler {
    const known = this.#handlers.get(href);
    if (known !== undefined) return known;
    const handler = this.#createHandler(this.#handlers.size);
    this.#handlers.set(href, handler);
    return handler;
  }

  #createHandler(number: number): ThreadedHandler {
    const call = (given: OutboxEvent | readonly OutboxEvent[], ctx: HandlerContext): unknown =>
      this.#call(
        number,
        Array.isArray(given) ? (given as readonly OutboxEvent[]) : [given as OutboxEvent],
        ctx,
      );
    setInboxAccess(
      call,
      askingThread(number, (question) => this.#ask(question)),
    );
    return Object.assign(call, {
      open: ({ pipeline, log, signal }: Parameters<NonNullable<HandlerParts['open']>>[0]) =>
        this.#open(pipeline, log, signal),
      // Each module is checked separately. The pool's own checks run with the first one.
      diagnose: () => diagnoseThreads(this.#settings, number, this.#options.threads.count),
      resources: resourcesInThread(number, (question) => this.#ask(question)),
      [INBOX_NEEDS]: () => this.#ask({ handler: number, method: 'needs' }),
      close: () => this.#close(),
    });
  }

  /** A batch across keys holds only keys of one thread, so that a key's thread never changes. */
  readonly threadOf = (key: string): number => threadOfKey(key, this.#options.threads.count);

  status(): ThreadsStatus {
    const { count } = this.#options.threads;
    const alive = this.#supervisors.filter((supervisor) => supervisor.isUp).length;
    return { count, alive, replaced: this.#replaced };
  }

  get #settings(): ThreadSettings {
    const { threads, handlerTimeout, batch, hasGroups, mistakes } = this.#options;
    const { resourceLimits } = threads;
    const hangTimeout = hangTimeoutOf(threads, handlerTimeout);
    return {
      modules: [...this.#handlers.keys()],
      isBatched: batch !== undefined,
      acrossKeys: batch?.across !== undefined,
      hasGroups,
      hangTimeout,
      mistakes,
      resourceLimits,
    };
  }

  async #open(pipeline: string, log: Logger, signal: AbortSignal): Promise<void> {
    if (this.#closing !== null || signal.aborted) return;
    this.#createSupervisors(pipeline, log);
    await loadTracing();
    const stop = (): void => {
      void this.#close();
    };
    signal.addEventListener('abort', stop);
    try {
      await Promise.all(this.#supervisors.map((supervisor) => supervisor.open()));
    } finally {
      signal.removeEventListener('abort', stop);
    }
  }

  #createSupervisors(pipeline: string, log: Logger): void {
    if (this.#supervisors.length > 0) return;
    void this.#idle?.close();
    const { threads } = this.#options;
    const settings = this.#settings;
    const supervisorOf = (number: number): Supervisor =>
      new Supervisor({
        settings,
        log,
        number,
        suspectSet: this.#suspectSet,
        abortTimeout: threads.abortTimeout,
        lost: (why, thread) => {
          this.#replaced += 1;
          emit('strandline:thread:lost', () => ({ pipeline, replay: null, thread, why }));
        },
      });
    this.#supervisors = Array.from({ length: threads.count }, (_, at) => supervisorOf(at + 1));
    this.#quarantine = new Quarantine(() => supervisorOf(0));
  }

  #call(handler: number, events: readonly OutboxEvent[], given: HandlerContext): unknown {
    // Only the dispatcher calls this, and it passes its own context.
    const ctx = given as ThreadCallContext;
    const isSuspect =
      !this.#suspectSet.isEmpty &&
      suspectFingerprints(events, ctx).some((fingerprint) => this.#suspectSet.has(fingerprint));
    const supervisor = isSuspect ? this.#quarantine : this.#supervisors[this.threadOf(events[0]?.key ?? '')];
    // Returning undefined would settle the event as handled.
    invariant(
      supervisor !== null && supervisor !== undefined,
      'Threads are opened before a handler is called.',
    );
    return supervisor.call(new ThreadCall(handler, events, ctx, isSuspect));
  }

  /** Any thread can answer, because all have the same modules. */
  async #ask(question: InboxQuestion): Promise<unknown> {
    const supervisor = this.#supervisors.find(({ isUp }) => isUp) ?? this.#supervisors[0];
    if (supervisor !== undefined) return supervisor.ask(question);
    if (this.#closing !== null) throw new Error('The threads are closed.');
    if (this.#idle?.hasEnded !== false) this.#idle = new IdleThread(this.#settings);
    return this.#idle.ask(question);
  }

  async #close(): Promise<void> {
    this.#closing ??= Promise.all(
      [...this.#supervisors, this.#quarantine, this.#idle].map(async (one) => one?.close()),
    );
    await this.#closing;
  }
}

/**
 * The index of a key's thread among `count`, the same in every process and at every start. It is FNV-1a over the bytes
 * of the UTF-16 units, with a final mix that spreads keys that differ only in their last digit.
 */
export function threadOfKey(key: string, count: number): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < key.length; i += 1) {
    const unit = key.charCodeAt(i);
    hash = Math.imul(hash ^ (unit & 0xff), 0x01000193);
    if (unit > 0xff) hash = Math.imul(hash ^ (unit >>> 8), 0x01000193);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return ((hash ^ (hash >>> 16)) >>> 0) % count;
}
