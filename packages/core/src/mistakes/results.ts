import { inspect, types } from 'node:util';
import type { HandlerContext } from '../handler-context.js';
import { NOT_AWAITED, unfinishedOf, unwrapped } from './own-handler.js';
import { report, type Finding } from './report.js';

type Members = Readonly<Record<PropertyKey, unknown>>;

/** Work that does nothing until it is started, by the methods that no row or entity has together. */
const UNSTARTED: readonly (readonly [methods: readonly PropertyKey[], name: string, start: string])[] = [
  [['subscribe', 'pipe'], 'an Observable', 'await lastValueFrom(observable)'],
  [['execute', 'compile'], 'a query builder', 'await query.execute()'],
  [['execute', 'getQuery'], 'a query builder', 'await query.execute()'],
  [['next', 'throw'], 'a generator', 'an async function without the *'],
];

/**
 * Judges a call of user code that has returned. If it is plainly no success and the pipeline fails such calls, the result is a promise
 * that rejects. It first waits for the work that the call has left running, which must not overlap the key's next call.
 *
 * @param endsCall false for a part of a call, beside which other handlers may rightly be running
 */
export function failureOf(result: unknown, ctx: HandlerContext, endsCall = true): Promise<never> | null {
  const unfinished = endsCall ? unfinishedOf(ctx) : null;
  if (result === undefined && !unfinished?.size) return null;
  const running: unknown[] = [...(unfinished ?? [])];
  let finding: Finding | null = running.length > 0 ? NOT_AWAITED : null;
  try {
    if (Object(result) === result) finding = findingOf(result as Members) ?? finding;
  } catch {
    // A proxy may refuse to be examined.
  }
  const error = finding && report(ctx, finding);
  if (error === null) return null;
  if (Array.isArray(result)) running.push(result.filter(types.isPromise));
  // An unread body would keep its connection.
  if (finding?.[0] === 'HANDLER_RETURNED_FAILURE') running.push(discardBody(result as Members));
  return Promise.allSettled(running.flat()).then(() => {
    throw isError(result) ? result : error;
  });
}

/** Awaits the result of user code, and rejects if `failureOf` does. */
export async function succeeded(result: unknown, ctx: HandlerContext, endsCall = true): Promise<unknown> {
  const value: unknown = await result;
  return failureOf(value, ctx, endsCall) ?? value;
}

export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof value === 'object' && value !== null && typeof (value as Members)['then'] === 'function';
}

function findingOf(result: Members): Finding | null {
  if (Array.isArray(result)) {
    if (!result.some(isPending)) return null;
    return [
      'HANDLER_NOT_AWAITED',
      'A handler returned an array of promises.',
      'Write await Promise.all(promises).',
    ];
  }
  if (isError(result))
    return [
      'HANDLER_RETURNED_FAILURE',
      'A handler returned an error.',
      'Write throw error instead of return error.',
    ];
  const status = statusOf(result);
  if (typeof status === 'number' && status >= 400)
    return [
      'HANDLER_RETURNED_FAILURE',
      `A handler returned an HTTP response with the status ${String(status)}.`,
      'Write if (!response.ok) throw new Error(`HTTP ${response.status}`).',
    ];
  // A client or a model class can be a function too, but has properties.
  const isTask =
    typeof result === 'function' &&
    (Object.keys(result).length === 0 || unwrapped<object>(result) !== undefined);
  const work = isTask
    ? ([[], 'a function', 'await work(event, ctx)'] as const)
    : UNSTARTED.find(([methods]) => methods.every((name) => typeof result[name] === 'function'));
  return work === undefined
    ? null
    : [
        'HANDLER_NOT_STARTED',
        `A handler returned ${work[1]}, which does nothing by itself.`,
        `Write ${work[2]}.`,
      ];
}

/** Under Jest, the errors of Node's own modules are no instances of `Error`. */
function isError(value: unknown): value is Error {
  return value instanceof Error || types.isNativeError(value);
}

/** The status of a response of `fetch`, Axios, undici or `node:http`. A row may have a `status` too. */
function statusOf(result: Members): unknown {
  if (result[Symbol.toStringTag] === 'Response') return result['status'];
  if ('statusText' in result && 'config' in result && 'request' in result) return result['status'];
  return 'trailers' in result ? result['statusCode'] : undefined;
}

/** Only `inspect` tells the state of a promise at once. An ORM's lazy query is no native one, and has not begun. */
function isPending(item: unknown): boolean {
  return isThenable(item) && !/^Promise \{\s*(?!\s|<pending>)/.test(inspect(item, { depth: 0 }));
}

async function discardBody(response: Members): Promise<void> {
  const body = response['body'] as { cancel?(): unknown; resume?(): unknown } | null | undefined;
  await (body?.cancel?.() ?? body?.resume?.());
}
