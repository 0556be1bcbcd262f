import { AsyncLocalStorage } from 'node:async_hooks';
import { callRecordOf } from '../call-record.js';
import type { HandlerContext } from '../handler-context.js';
import type { ReplayNotes } from '../replay-notes.js';
import { isThenable } from './results.js';

/*
 * Notices user code that writes events while `ctx.replay` is true. `insertEvent` gets no `ctx`, and the application or a live handler
 * may call it at the same moment, so only the async context tells whose call it is.
 *
 * Before Node 24, an enabled AsyncLocalStorage slows every promise of the process. This one is therefore enabled only while a replayed
 * call is running.
 */

/** `@strandline/outbox` calls the functions of this set in `globalThis` before it writes. The name is shared between versions. */
const LISTENERS: unique symbol = Symbol.for('strandline.writeListeners');

/** A timer or socket that the call has created keeps its context for good, so `notes` is removed when the call ends. */
interface ReplayedCall {
  notes: ReplayNotes | null;
}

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
  const call: ReplayedCall = { notes };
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
  if (!isThenable(result)) return result;
  return Promise.resolve(result).finally(() => {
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
  CURRENT.disable();
}

function onWrite(): void {
  CURRENT.getStore()?.notes?.wroteEvents();
}

function listeners(): Set<() => void> {
  return ((globalThis as { [LISTENERS]?: Set<() => void> })[LISTENERS] ??= new Set());
}

/** The user's code may call a route with any arguments. */
function notesOf(ctx: unknown): ReplayNotes | undefined {
  return ctx ? callRecordOf(ctx as HandlerContext)?.replayNotes : undefined;
}
