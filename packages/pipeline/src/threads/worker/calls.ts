import type { Logger } from '@strandline/core';
import { TurnContext, type HandlerScope } from '../../engine/handler-context.js';
import { Cells } from '../cells.js';
import { CallReader, type CrossingCall, type CrossingTerm } from '../crossing/calls.js';
import { restoreThrown } from '../crossing/thrown.js';
import { withinTrace } from '../trace.js';
import type { Answers } from './answers.js';
import type { Lines } from './lines.js';
import type { LoadedHandler } from './load-handler.js';

/** Milliseconds of calls that begin one after the other; then timers, sockets and the main thread have a turn. */
const SLICE = 1;

export interface CallsOptions {
  readonly handlers: readonly LoadedHandler[];
  readonly isBatched: boolean;
  readonly cells: Cells;
  readonly answers: Answers;
  readonly lines: Lines;
}

/** The calls of a thread: begins them in the order in which they came, and answers when they have ended. */
export class Calls {
  readonly #options: CallsOptions;
  /** Messages whose calls have not all begun, oldest first. */
  readonly #messages: CallReader[] = [];
  /** Calls that have begun and not ended. */
  readonly #running = new Map<number, TurnContext>();
  /** Calls that were aborted before they began: they don't. */
  readonly #aborted = new Set<number>();
  #working = false;

  constructor(options: CallsOptions) {
    this.#options = options;
  }

  take(bytes: ArrayBuffer): void {
    const message = new CallReader(bytes);
    this.#options.lines.wanted = message.levels;
    this.#messages.push(message);
    if (!this.#working) this.#work();
  }

  abort(id: number, reason: string): void {
    const ctx = this.#running.get(id);
    if (ctx === undefined) this.#aborted.add(id);
    else ctx.abort(restoreThrown(reason));
  }

  #work(): void {
    const until = performance.now() + SLICE;
    this.#working = true;
    for (let message = this.#messages[0]; message !== undefined; message = this.#messages[0]) {
      while (!message.atEnd) {
        if (performance.now() > until) {
          setImmediate(() => {
            this.#work();
          });
          return;
        }
        this.#next(message);
      }
      this.#messages.shift();
    }
    this.#working = false;
    // What was aborted and is not here has ended before the abort came.
    this.#aborted.clear();
  }

  #next(message: CallReader): void {
    const id = message.next();
    if (this.#aborted.delete(id)) {
      message.skip();
      this.#options.answers.add({ id, how: 'not-called' });
    } else {
      this.#begin(message.read(id));
    }
  }

  #begin(call: CrossingCall): void {
    const { handlers, isBatched, cells, lines } = this.#options;
    const { id, attempt, events } = call;
    const [head] = events;
    const handler = handlers[call.handler];
    if (head === undefined || handler === undefined) return;
    const ctx = new TurnContext(head, attempt, new TermHere(call.term, isBatched, lines));
    this.#running.set(id, ctx);
    const given = isBatched ? events : head;
    cells.write(Cells.BEGUN, id);
    cells.write(Cells.CALLING, id);
    try {
      const result = withinTrace(call.trace, () => handler(given, ctx));
      if (isThenable(result)) this.#await(id, ctx, result);
      else this.#succeeded(id);
    } catch (error) {
      this.#failed(id, ctx, error);
    } finally {
      cells.write(Cells.CALLING, 0);
    }
  }

  #await(id: number, ctx: TurnContext, result: PromiseLike<unknown>): void {
    void Promise.resolve(result).then(
      () => {
        this.#succeeded(id);
      },
      (error: unknown) => {
        this.#failed(id, ctx, error);
      },
    );
  }

  #succeeded(id: number): void {
    this.#running.delete(id);
    this.#options.answers.add({ id, how: 'succeeded' });
  }

  #failed(id: number, { notBefore, rateLimited }: TurnContext, error: unknown): void {
    this.#running.delete(id);
    this.#options.answers.add({ id, how: 'failed', error, notBefore, rateLimited });
  }
}

/** What a turn knows of its term in this thread. Most handlers log nothing: a logger is made when one is asked for. */
class TermHere implements HandlerScope {
  readonly pipeline: string;
  readonly eventsOf: string;
  readonly replayRun: CrossingTerm['replayRun'];
  readonly settledBefore: string | null;
  readonly isBatched: boolean;
  readonly #lines: Lines;

  constructor(
    { pipeline, eventsOf, replayRun, settledBefore }: CrossingTerm,
    isBatched: boolean,
    lines: Lines,
  ) {
    this.pipeline = pipeline;
    this.eventsOf = eventsOf;
    this.replayRun = replayRun;
    this.settledBefore = settledBefore;
    this.isBatched = isBatched;
    this.#lines = lines;
  }

  get log(): Logger {
    return this.#lines.with(this.pipeline === this.eventsOf ? {} : { replay: this.pipeline });
  }
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return (
    typeof value === 'object' && value !== null && typeof (value as { then?: unknown }).then === 'function'
  );
}
