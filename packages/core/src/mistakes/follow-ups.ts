import { AsyncLocalStorage } from 'node:async_hooks';
import { callRecordOf } from '../handler/call-record.js';
import type { HandlerContext } from '../handler/handler-context.js';
import type { ReplayNotes } from '../handler/replay-notes.js';
import { errorOf, type MistakeFinding } from './report.js';
import { isThenable } from './results.js';

/*
 * Notices user code that writes events while `ctx.replay` is true. `insertEvent` gets no `ctx`, and the application or a live handler
 * may call it at the same moment, so only the async context tells whose call it is.
 *
 * Where such a write fails the call, the listener throws before the statement is sent. The call fails even if it catches that error,
 * because it would otherwise settle without the work that follows the write.
 */

/** `@strandline/outbox` calls the functions of this set in `globalThis` before it writes. The name is shared between versions. */
const LISTENERS: unique symbol = Symbol.for('strandline.writeListeners');

/** A timer or socket that the call has created keeps its context for good, so `notes` is removed when the call ends. */
interface ReplayedCall {
  notes: ReplayNotes | null;
  readonly failsWrites: boolean;
  refusal?: Error;
}

const FOLLOW_UP: MistakeFinding = [
  'HANDLER_FOLLOW_UP',
  'A handler called insertEvent, insertEvents or emitEvent while ctx.replay was true. The event was not written, because it would exist twice.',
  "Put the call under if (!ctx.replay), and run the command again. If the replay is meant to write events, run it with onMistake: 'warn'.",
];

const CURRENT = new AsyncLocalStorage<ReplayedCall | null>();
const RUNNING = new Set<ReplayedCall>();

/** False for every live call, unless a replay is running in the same thread. */
export function needsWriteWatch(ctx: unknown): boolean {
  return RUNNING.size > 0 || notesOf(ctx) !== undefined;
}

/**
 * Calls a handler, route or effect. Each sets the context anew, and a live one clears it: a pool may begin the transaction of one call
 * in the context of another, which has just released the connection.
 */
export function watchingWrites(ctx: unknown, run: () => unknown): unknown {
  const notes = notesOf(ctx);
  if (notes === undefined) return CURRENT.run(null, run);
  const failsWrites = callRecordOf(ctx as HandlerContext)?.mistakes?.fails === true;
  const call: ReplayedCall = { notes, failsWrites };
  RUNNING.add(call);
  listeners().add(onWrite);
  let result: unknown;
  try {
    result = CURRENT.run(call, () => {
      const value = run();
      // An ORM's query begins only in its `then`, which must have this context too.
      return isThenable(value) ? Promise.resolve(value) : value;
    });
  } finally {
    if (!isThenable(result)) end(call);
  }
  const unlessRefused = (value: unknown): unknown => {
    if (call.refusal !== undefined) throw call.refusal;
    return value;
  };
  if (!isThenable(result)) return unlessRefused(result);
  return Promise.resolve(result)
    .then(unlessRefused)
    .finally(() => {
      end(call);
    });
}

/** For a replay that has ended. A handler that it has given up on may never return. */
export function stopWatchingWrites(notes: ReplayNotes): void {
  for (const call of RUNNING) if (call.notes === notes) end(call);
}

function end(call: ReplayedCall): void {
  call.notes = null;
  if (!RUNNING.delete(call) || RUNNING.size > 0) return;
  listeners().delete(onWrite);
}

function onWrite(): void {
  const call = CURRENT.getStore();
  if (!call?.notes) return;
  if (call.failsWrites) throw (call.refusal ??= errorOf(FOLLOW_UP));
  call.notes.wroteEvents();
}

function listeners(): Set<() => void> {
  return ((globalThis as { [LISTENERS]?: Set<() => void> })[LISTENERS] ??= new Set());
}

/** The user's code may call a route with any arguments. */
function notesOf(ctx: unknown): ReplayNotes | undefined {
  return ctx ? callRecordOf(ctx as HandlerContext)?.replayNotes : undefined;
}
