import type { Logger, ReplayNotes } from '@strandline/core';
import { isThenable } from '@strandline/core/mistakes';
import { CallOrigin } from '../../support/call-origin.js';
import { BatchCallContext } from '../../engine/batch-context.js';
import { CallContext, type HandlerScope } from '../../engine/handler-context.js';
import { SharedState } from '../shared-state.js';
import { writeResult, type CallResult } from '../wire/results.js';
import { ByteWriter } from '../wire/bytes.js';
import { CallReader, type CallScope, type EncodedCall } from '../wire/calls.js';
import { decodeThrown } from '../wire/thrown.js';
import type { FromThread } from '../messages.js';
import { withinTrace } from '@strandline/outbox/internal/trace';
import { CallWitnesses } from './call-witnesses.js';
import type { LogSender } from './log-sender.js';
import type { LoadedHandler } from './load-handler.js';

/** Milliseconds for which calls are started without yielding to timers, sockets and messages. */
const SLICE = 1;

interface CallRunnerOptions {
  readonly handlers: readonly LoadedHandler[];
  readonly isBatched: boolean;
  readonly acrossKeys: boolean;
  readonly hasGroups: boolean;
  readonly shared: SharedState;
  readonly results: ResultSender;
  readonly logs: LogSender;
  readonly mistakes: HandlerScope['mistakes'];
}

/** Starts a worker's calls in order of arrival, and sends their results. */
export class CallRunner {
  readonly #options: CallRunnerOptions;
  /** Messages whose calls have not all begun, oldest first. */
  readonly #messages: CallReader[] = [];
  readonly #running = new Map<number, CallContext>();
  /** Calls that were aborted before they started, and are therefore skipped. */
  readonly #aborted = new Set<number>();
  readonly #origin = new CallOrigin().capture();
  #working = false;

  constructor(options: CallRunnerOptions) {
    this.#options = options;
  }

  take(bytes: ArrayBuffer): void {
    const message = new CallReader(bytes);
    this.#options.logs.wanted = message.levels;
    this.#messages.push(message);
    if (!this.#working) this.#work();
  }

  abort(id: number, reason: string): void {
    const ctx = this.#running.get(id);
    if (ctx === undefined) this.#aborted.add(id);
    else ctx.abort(decodeThrown(reason));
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
    // Any remaining ids are of calls that had ended before their abort arrived.
    this.#aborted.clear();
  }

  #next(message: CallReader): void {
    const id = message.next();
    if (this.#aborted.delete(id)) {
      message.skip();
      this.#options.results.add({ id, kind: 'not-called' });
    } else {
      this.#begin(message.read(id));
    }
  }

  #begin(call: EncodedCall): void {
    const { handlers, isBatched, shared } = this.#options;
    const { id, attempt, events } = call;
    const [head] = events;
    const handler = handlers[call.handler];
    if (head === undefined || handler === undefined) return;
    const scope = new WorkerScope(call.scope, this.#options);
    if (scope.pipeline !== scope.eventsOf) scope.replayNotes = this.#notesOf(id);
    if (call.witnesses !== undefined)
      scope.witnesses = new CallWitnesses(call.witnesses, (...added) => {
        this.#options.results.add({ id, kind: 'witness', added });
      });
    const ctx = isBatched
      ? new BatchCallContext(head, events, attempt, scope)
      : new CallContext(head, attempt, scope);
    if (ctx instanceof BatchCallContext) {
      const onProgress = (): void => {
        this.#options.results.add({ id, kind: 'progress' });
      };
      ctx.onProgress = onProgress;
    }
    if (scope.hasGroups) {
      ctx.setQueued = (isQueued): void => {
        this.#options.results.add({ id, kind: isQueued ? 'queued' : 'dequeued' });
      };
    }
    this.#running.set(id, ctx);
    const input = isBatched ? events : head;
    shared.write(SharedState.BEGUN, id);
    shared.write(SharedState.CALLING, id);
    try {
      this.#origin.run(() => {
        const result = withinTrace(call.trace, () => handler(input, ctx));
        if (isThenable(result)) this.#await(id, ctx, result);
        else this.#returned(id, ctx, result);
      });
    } catch (error) {
      this.#failed(id, ctx, error);
    } finally {
      shared.write(SharedState.CALLING, 0);
    }
  }

  #notesOf(id: number): ReplayNotes {
    const { results } = this.#options;
    return {
      wroteEvents: () => {
        results.add({ id, kind: 'wrote-events' });
      },
      sent: () => {
        results.add({ id, kind: 'sent' });
      },
      metHiddenInbox: () => {
        results.add({ id, kind: 'hidden-inbox' });
      },
    };
  }

  #await(id: number, ctx: CallContext, result: PromiseLike<unknown>): void {
    void Promise.resolve(result).then(
      (value) => {
        this.#returned(id, ctx, value);
      },
      (error: unknown) => {
        this.#failed(id, ctx, error);
      },
    );
  }

  #returned(id: number, ctx: CallContext, value: unknown): void {
    const failure = ctx.failureIn(value);
    if (failure !== null) {
      this.#await(id, ctx, failure);
      return;
    }
    this.#running.delete(id);
    this.#options.results.add(endCall(id, ctx, false) ?? { id, kind: ctx.didWork ? 'succeeded' : 'ignored' });
  }

  #failed(id: number, ctx: CallContext, error: unknown): void {
    const { notBefore, rateLimited, isPresumed } = ctx;
    this.#running.delete(id);
    this.#options.results.add(
      endCall(id, ctx, true) ?? { id, kind: 'failed', error, notBefore, rateLimited, isPresumed },
    );
  }
}

/** Returns the result of a batch whose handler has reported failed or ignored events, and null for any other call. */
function endCall(id: number, ctx: CallContext, threw: boolean): CallResult | null {
  ctx.hasEnded = true;
  if (!(ctx instanceof BatchCallContext)) return null;
  const ignored = ctx.ignoredIn(ctx.events);
  if (!ctx.hasFailures && (threw || ignored.length === 0)) return null;
  const { notBefore, rateLimited, isPresumed } = ctx;
  return {
    id,
    kind: 'reported',
    failures: ctx.failuresIn(ctx.events),
    ignored,
    threw,
    notBefore,
    rateLimited,
    isPresumed,
  };
}

/** The scope of a call in a worker. The logger is created on demand, because most handlers log nothing. */
class WorkerScope implements HandlerScope {
  readonly pipeline: string;
  readonly eventsOf: string;
  readonly environment: CallScope['environment'];
  readonly sessionId: string | undefined;
  readonly replay: CallScope['replay'];
  readonly replayRun: CallScope['replayRun'];
  replayNotes: ReplayNotes | undefined;
  witnesses: CallWitnesses | undefined;
  readonly usesLiveRecords: CallScope['usesLiveRecords'];
  readonly outboxServer: CallScope['outboxServer'];
  readonly storeServers: CallScope['storeServers'];
  readonly settledBefore: string | null;
  readonly isBatched: boolean;
  readonly acrossKeys: boolean;
  readonly hasGroups: boolean;
  readonly mistakes: HandlerScope['mistakes'];
  readonly #logs: LogSender;

  constructor(
    {
      pipeline,
      eventsOf,
      environment,
      sessionId,
      replay,
      replayRun,
      usesLiveRecords,
      outboxServer,
      storeServers,
      settledBefore,
    }: CallScope,
    { isBatched, acrossKeys, hasGroups, logs, mistakes }: CallRunnerOptions,
  ) {
    this.pipeline = pipeline;
    this.eventsOf = eventsOf;
    this.environment = environment;
    this.sessionId = sessionId;
    this.replay = replay;
    this.replayRun = replayRun;
    this.usesLiveRecords = usesLiveRecords;
    this.outboxServer = outboxServer;
    this.storeServers = storeServers;
    this.settledBefore = settledBefore;
    this.isBatched = isBatched;
    this.acrossKeys = acrossKeys;
    this.hasGroups = hasGroups;
    this.mistakes = mistakes;
    this.#logs = logs;
  }

  get log(): Logger {
    return this.#logs.with(this.pipeline === this.eventsOf ? {} : { replay: this.pipeline });
  }
}

/** Sends the results of one event loop iteration in a single message. */
export class ResultSender {
  readonly #post: (message: FromThread) => void;
  readonly #writer = new ByteWriter(4_096);
  #flushing = false;

  constructor(post: (message: FromThread) => void) {
    this.#post = post;
  }

  add(result: CallResult): void {
    writeResult(this.#writer, result);
    if (this.#flushing) return;
    this.#flushing = true;
    setImmediate(() => {
      this.flush();
    });
  }

  flush(): void {
    this.#flushing = false;
    if (this.#writer.length > 0) this.#post(this.#writer.take());
  }
}
