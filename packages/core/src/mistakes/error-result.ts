import { callRecordOf } from '../handler/call-record.js';
import type { HandlerContext } from '../handler/handler-context.js';
import { report, type MistakeFinding } from './report.js';

const ERROR_RESULT: MistakeFinding = [
  'HANDLER_ERROR_RESULT',
  'A handler returned { data: null, error }, as some clients do instead of throwing. That counts as a success, and is not retried.',
  'Write const { error } = await …; if (error) throw error. If the value is no failure, return nothing.',
];

/** Warns of a client's failure that was returned. It never fails the call, because a row can have the same two columns. */
export function warnOfErrorResult(result: unknown, ctx: HandlerContext): void {
  // A handler that calls `ctx.fail` has looked at its results.
  const isFound = Array.isArray(result) ? result.some(isErrorResult) : isErrorResult(result);
  if (isFound && callRecordOf(ctx)?.hasFailures !== true) report(ctx, ERROR_RESULT);
}

function isErrorResult(result: unknown): boolean {
  if (typeof result !== 'object' || result === null) return false;
  if (!ownValue(result, 'error') || !Object.hasOwn(result, 'data')) return false;
  const data = ownValue(result, 'data') ?? null;
  if (data === null) return true;
  // Some clients keep the shape of the data, as in `{ user: null, session: null }`.
  const names = Object.getPrototypeOf(data) === Object.prototype ? Object.keys(data) : [];
  return names.length > 0 && names.every((name) => ownValue(data, name) === null);
}

/** Calls no getter, which on an ORM's entity could start a query. */
function ownValue(holder: unknown, name: string): unknown {
  return Object.getOwnPropertyDescriptor(holder, name)?.value;
}
