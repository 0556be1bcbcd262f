import { types } from 'node:util';
import { callRecordOf } from '../handler/call-record.js';
import type { OutboxEvent } from '../events/event.js';
import type { HandlerContext } from '../handler/handler-context.js';
import { followsFrom, isOfMissingValue, markAsUsers } from './blame.js';
import { needsWriteWatch, watchingWrites } from './follow-ups.js';
import { unfinishedOf, unwrapped, withOwnCalls } from './own-handler.js';
import { canObserve, Reads, type Misread } from './reads.js';
import { report, type MistakeFinding } from './report.js';
import { isThenable, succeeded } from './results.js';

/** The calls after which a function that reads nothing is no longer observed. */
const OBSERVED_CALLS = 100;

type Call = (this: unknown, ...args: readonly unknown[]) => unknown;

/**
 * Notices a function that mistakes its arguments, as `(event) => { if (event.type !== 'Paid') return; … }` does with a batch. A call is
 * flagged if it looks for its input in the wrong shape or place, and reads nothing of the input itself. A function that tells a batch
 * from an event by `length` is therefore right. Once a call has read its input, later ones are not observed and cost nothing.
 *
 * All handlers, routes and effects of the user pass through here, so this also tells a replay of the events that they write.
 *
 * @param inputAt the index of the event or batch among the arguments: 1 for an effect. The context follows it.
 */
export function checked<F extends (...args: never[]) => unknown>(given: F, inputAt: 0 | 1 = 0): F {
  const own = unwrapped(given);
  if (own !== undefined) return own;
  const handler = given as unknown as Call;
  let left = OBSERVED_CALLS;
  const observe = (self: unknown, args: readonly unknown[]): unknown => {
    const [input, ctx] = args.slice(inputAt) as [unknown, HandlerContext];
    const record = canObserve(input) && !types.isProxy(input) ? callRecordOf(ctx) : undefined;
    if (record?.mistakes === undefined) return handler.apply(self, [...args]);
    const reads = new Reads(args, inputAt, record);
    const end = (value: unknown, threw: boolean): unknown => {
      reads.end();
      const { isUsed, misreads } = reads;
      if (isUsed || misreads[0] === undefined) left = isUsed ? 0 : left - 1;
      else if (!threw || isOfMissingValue(value)) {
        const error = report(ctx, findingOf(misreads[0], Array.isArray(input), inputAt === 1));
        // Iterating over an event throws a TypeError that does not name the cause. Any other error is the user's own.
        const isCertain = !threw || misreads.some(({ name }) => followsFrom(value as TypeError, name));
        if (error !== null && isCertain) throw error;
      }
      if (threw) throw value;
      return value;
    };
    let result: unknown;
    try {
      result = handler.apply(self, [...reads.args]);
    } catch (error) {
      return end(error, true);
    }
    if (reads.isUsed || !isThenable(result)) return end(result, false);
    return Promise.resolve(result).then(
      (value) => end(value, false),
      (error: unknown) => end(error, true),
    );
  };
  const watch = (self: unknown, args: unknown[]): unknown =>
    watchingWrites(args[inputAt + 1], () => (left > 0 ? observe(self, args) : handler.apply(self, args)));
  return function (this: unknown, ...args: unknown[]): unknown {
    if (needsWriteWatch(args[inputAt + 1])) return watch(this, args);
    return left > 0 ? observe(this, args) : handler.apply(this, args);
  } as unknown as F;
}

/** `checked` for an inbox's effect. That must also be judged before the commit, after which its record would skip the retry. */
export function checkedEffect<
  Tx,
  Input extends OutboxEvent | readonly OutboxEvent[],
  Context extends HandlerContext,
>(given: (tx: Tx, input: Input, ctx: Context) => unknown): typeof given {
  const effect = checked(given, 1);
  const isOwn = unwrapped(given) !== undefined;
  return (tx, input, ctx) => {
    const call = async (endsCall: boolean): Promise<unknown> => {
      try {
        return await succeeded(() => effect(tx, input, ctx), ctx, { input, endsCall });
      } catch (error) {
        throw isOwn ? error : markAsUsers(error);
      }
    };
    // Under a wrapper, the effect's calls must be told from the wrapper's. That costs time, which a mere warning is not worth.
    const isAlone = !unfinishedOf(ctx)?.size;
    if (isAlone || callRecordOf(ctx)?.mistakes?.fails !== true) return call(isAlone);
    return withOwnCalls(ctx, () => call(true));
  };
}

function findingOf({ name, isOnInput }: Misread, isBatch: boolean, isEffect: boolean): MistakeFinding {
  const [who, tx] = isEffect ? ['An effect', 'tx, '] : ['A handler', ''];
  const [single, batch] = [
    `(${tx}event, ctx) => { … }`,
    `(${tx}events, ctx) => { for (const event of events) … }`,
  ];
  if (!isOnInput)
    return [
      'HANDLER_PARAMETERS',
      `${who} read ${name} of ${isEffect ? 'its transaction or context' : 'its context'}, and never read its event.`,
      `Write ${isBatch ? batch : single}.`,
    ];
  if (isBatch)
    return [
      'HANDLER_GOT_BATCH',
      `${who} read ${name} of a batch, which is an array, instead of looking at its events.`,
      `Write ${batch}.`,
    ];
  return [
    'HANDLER_GOT_EVENT',
    `${who} read ${name} of a single event, as if it were an array.`,
    `Write ${single}. Only ${isEffect ? 'the effect of batchInbox' : "a pipeline's own handler with the option batch"} gets an array.`,
  ];
}
