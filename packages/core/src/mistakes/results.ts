import { inspect, types } from 'node:util';
import type { OutboxEvent } from '../events/event.js';
import { callRecordOf } from '../handler/call-record.js';
import { eventsIn } from '../handler/events-in.js';
import type { HandlerContext } from '../handler/handler-context.js';
import { ERROR_RESULT, isErrorResult } from './error-result.js';
import { NOT_AWAITED, unfinishedOf, unwrapped } from './own-handler.js';
import { report, type MistakeFinding } from './report.js';
import { UNUSED_DELAY } from './unused-delay.js';

type Members = Readonly<Record<PropertyKey, unknown>>;

/** A route, an effect or a part of a batch. It is judged by itself, because its caller may catch its failure. */
interface Part {
  readonly input: OutboxEvent | readonly OutboxEvent[];
  /** False if other handlers may rightly be running beside it. */
  readonly endsCall: boolean;
}

const FAILURE = 'HANDLER_RETURNED_FAILURE';

/** Work that does nothing until it is started, by two methods that no row or entity has together. */
const UNSTARTED: readonly (readonly [string, string, MistakeFinding])[] = [
  ['subscribe', 'pipe', unstarted('an Observable', 'await lastValueFrom(observable)')],
  ['execute', 'compile', unstarted('a query builder', 'await query.execute()')],
  ['execute', 'getQuery', unstarted('a query builder', 'await query.execute()')],
  ['next', 'throw', unstarted('a generator', 'an async function without the *')],
];

/**
 * Judges a call of user code that has returned. If it is plainly no success and the pipeline fails such calls, the result is a promise
 * that rejects. It first waits for the work that the call has left running, which must not overlap the key's next call.
 *
 * @param delaysBefore the `unusedDelays` with which the part began
 */
export function failureOf(
  result: unknown,
  ctx: HandlerContext,
  part?: Part,
  delaysBefore = 0,
): Promise<never> | null {
  const unfinished = part?.endsCall === false ? null : unfinishedOf(ctx);
  const hasUnusedDelay = (callRecordOf(ctx)?.unusedDelays ?? 0) > delaysBefore;
  if (result === undefined && !unfinished?.size && !hasUnusedDelay) return null;
  const running: unknown[] = [...(unfinished ?? [])];
  let finding: MistakeFinding | null = running.length > 0 ? NOT_AWAITED : null;
  try {
    if (Object(result) === result) finding = findingOf(result as Members) ?? finding;
    if (
      finding === null &&
      (Array.isArray(result) ? result.some(isErrorResult) : isErrorResult(result)) &&
      !hasReported(ctx, part)
    )
      finding = ERROR_RESULT;
  } catch {
    // A proxy may refuse to be examined.
  }
  if (finding === null && hasUnusedDelay && !hasReported(ctx, part)) finding = UNUSED_DELAY;
  const error = finding && report(ctx, finding);
  if (error === null) return null;
  if (Array.isArray(result)) running.push(result.filter(types.isPromise));
  // An unread body would keep its connection.
  if (finding?.[0] === FAILURE) running.push(discardBody(result as Members));
  return Promise.allSettled(running.flat()).then(() => {
    throw isError(result) ? result : error;
  });
}

/** Calls user code and awaits its result. Rejects if `failureOf` does. */
export async function succeeded(call: () => unknown, ctx: HandlerContext, part: Part): Promise<unknown> {
  const record = callRecordOf(ctx);
  const delaysBefore = record?.unusedDelays ?? 0;
  try {
    const value: unknown = await call();
    return failureOf(value, ctx, part, delaysBefore) ?? value;
  } finally {
    // The part's delays have been judged, or belong to its error.
    if (record?.unusedDelays) record.unusedDelays = Math.min(record.unusedDelays, delaysBefore);
  }
}

/** Code that has called `ctx.fail` has looked at its results, and its delay has a failure to apply to. */
function hasReported(ctx: HandlerContext, part: Part | undefined): boolean {
  const record = callRecordOf(ctx);
  if (record?.hasFailures !== true) return false;
  return part === undefined || eventsIn(part.input).some((event) => record.hasFailed?.(event));
}

export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof value === 'object' && value !== null && typeof (value as Members)['then'] === 'function';
}

function findingOf(result: Members): MistakeFinding | null {
  if (Array.isArray(result)) {
    // Errors and responses in an array may have been dealt with, as by `ctx.fail`.
    const remedy = 'Write for (const event of events) await …';
    if (result.some(isPending))
      return ['HANDLER_NOT_AWAITED', 'A handler returned an array of promises.', remedy];
    return unstartedIn(Object(result.find((item) => unstartedIn(Object(item) as Members))) as Members);
  }
  if (isError(result))
    return [FAILURE, 'A handler returned an error.', 'Write throw error instead of return error.'];
  // Axios is left out: it returns only a status that its caller has accepted. A row may have a `status` too.
  const isFetch = result[Symbol.toStringTag] === 'Response';
  const field = isFetch ? 'status' : 'statusCode';
  if ((isFetch || 'trailers' in result) && Number(result[field]) >= 400)
    return [
      FAILURE,
      `A handler returned an HTTP response with the status ${String(result[field])}.`,
      `Write if (response.${field} >= 400) throw new Error('…').`,
    ];
  // A client or a model class can be a function too, but has properties.
  if (
    typeof result === 'function' &&
    (Object.keys(result).length === 0 || unwrapped<object>(result) !== undefined)
  )
    return unstarted('a function', 'await work(event, ctx)');
  return unstartedIn(result);
}

function unstartedIn(value: Members): MistakeFinding | null {
  return (
    UNSTARTED.find(
      ([one, other]) => typeof value[one] === 'function' && typeof value[other] === 'function',
    )?.[2] ?? null
  );
}

function unstarted(name: string, start: string): MistakeFinding {
  return [
    'HANDLER_NOT_STARTED',
    `A handler returned ${name}, which does nothing by itself.`,
    `Write ${start}.`,
  ];
}

/** Under Jest, the errors of Node's own modules are no instances of `Error`. */
function isError(value: unknown): value is Error {
  return value instanceof Error || Error.isError(value);
}

/** Only `inspect` tells the state of a promise at once. An ORM's lazy query is no native one, and has not begun. */
function isPending(item: unknown): boolean {
  return isThenable(item) && !/^Promise \{\s*(?!\s|<pending>)/.test(inspect(item, { depth: 0 }));
}

async function discardBody(response: Members): Promise<void> {
  const body = response['body'] as { cancel?(): unknown; resume?(): unknown } | null | undefined;
  await (body?.cancel?.() ?? body?.resume?.());
}
