import { AsyncLocalStorage } from 'node:async_hooks';
import { callRecordOf } from '../handler/call-record.js';
import type { HandlerContext } from '../handler/handler-context.js';
import { getOwnMark, setOwnMark } from '../handler/own-mark.js';
import { explaining, lackOf } from './incomplete.js';
import { report, type MistakeFinding } from './report.js';

/** The same in any copy of Strandline. */
const UNWRAPPED = Symbol.for('strandline.ownHandler');

/** The running effect under a wrapper: the record of its call, and the unfinished calls that it has made. */
const EFFECT = new AsyncLocalStorage<{ readonly record: unknown; readonly unfinished: Set<Promise<void>> }>();

type Call = (...args: readonly unknown[]) => Promise<void>;

export const NOT_AWAITED: MistakeFinding = [
  'HANDLER_NOT_AWAITED',
  'A handler did not wait for a route, inbox, webhook or relay that it called.',
  'Write await send(event, ctx), and in a batch use for…of instead of forEach.',
];

/**
 * Prepares one of Strandline's own handlers for being called by the user's code. The call's record learns which of them are
 * unfinished, and an error that incomplete arguments have caused says so.
 *
 * @param inputAt as for `checked`
 */
export function ownHandler<F extends (...args: never[]) => Promise<void>>(given: F, inputAt: 0 | 1 = 0): F {
  const handle = given as unknown as Call;
  const wrapper: Call = (...args) => {
    const ctx = Object(args[inputAt + 1]) as HandlerContext;
    const lack = lackOf(args[inputAt], ctx);
    const done =
      lack === null ? handle(...args) : explaining(() => handle(...args), args[inputAt], ctx, lack);
    const record = callRecordOf(ctx);
    if (record?.unfinished === undefined) return done;
    // The event has been settled already, so this can only be a warning.
    if (record.hasEnded === true) report(ctx, NOT_AWAITED);
    const unfinished = unfinishedOf(ctx) ?? (record.unfinished = new Set());
    // The caller gets the derived promise, so that a rejection which nobody awaits is still unhandled.
    const tracked: Promise<void> = done.finally(() => unfinished.delete(tracked));
    unfinished.add(tracked);
    return tracked;
  };
  // Middleware may choose the arguments by the number of parameters.
  Object.defineProperty(wrapper, 'length', { value: given.length });
  setOwnMark(wrapper, UNWRAPPED, given);
  return wrapper as unknown as F;
}

/** An own handler for a caller that awaits it, and so need not pay for the above. Undefined for any other function. */
export function unwrapped<F extends object>(handler: F): F | undefined {
  return getOwnMark(handler, UNWRAPPED) as F | undefined;
}

export function unfinishedOf(ctx: HandlerContext): Set<Promise<void>> | null | undefined {
  const record = callRecordOf(ctx);
  if (!record?.unfinished) return record?.unfinished;
  const effect = EFFECT.getStore();
  return effect?.record === record ? effect.unfinished : record.unfinished;
}

/** For an own handler: whether the user's code has called it, or a route around it. Strandline itself calls them unwrapped. */
export async function isCalledByUser(ctx: HandlerContext): Promise<boolean> {
  // A call is listed only once it has returned its promise.
  await Promise.resolve();
  return (unfinishedOf(ctx)?.size ?? 0) > 0;
}

/** Keeps the unfinished calls of an effect apart from the others. A view of `ctx` could too, but a program may use `ctx` as a key. */
export function withOwnCalls<T>(ctx: HandlerContext, effect: () => T): T {
  return EFFECT.run({ record: callRecordOf(ctx), unfinished: new Set() }, effect);
}
