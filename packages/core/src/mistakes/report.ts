import { callRecordOf } from '../call-record.js';
import { PermanentError } from '../errors.js';
import type { HandlerContext } from '../handler-context.js';
import type { MistakeErrorCode } from '../mistake.js';

export type Finding = readonly [code: MistakeErrorCode, problem: string, remedy: string];

/** Tells the pipeline of a mistake. Returns the error that fails the call, or null if the pipeline only warns. */
export function report(ctx: HandlerContext, [code, problem, remedy]: Finding): Error | null {
  const message = `${problem} ${remedy}`;
  const mistakes = callRecordOf(ctx)?.mistakes;
  mistakes?.report({ code, message });
  if (mistakes?.fails !== true) return null;
  const error = code === 'HANDLER_RETURNED_FAILURE' ? new Error(message) : new PermanentError(message);
  return Object.assign(error, { code, remedy });
}
